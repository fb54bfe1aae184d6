//! The lines of `ringrift status` about versions.

use std::collections::BTreeMap;

use ringrift_wire::status::{PeerState, Status};
use ringrift_wire::version::ProgramBuild;

/// Agents that are named for each build. During an upgrade, hundreds may have the same.
const NAMED_MAX: usize = 5;

/// The build of the agent that has replied, and then each build that differs from it, with its agents.
pub(super) fn lines(status: &Status) -> Vec<String> {
    let own = ProgramBuild::reported(status.build.as_ref(), &status.version);
    let mut first = format!("version {own}");
    if let Some(format) = status.format
        && status.joining.is_none()
        && Some(format) != own.format
    {
        first += &format!("; the cluster still uses format {format}");
    }

    let mut others = BTreeMap::<ProgramBuild, Vec<&str>>::new();
    for (node, peer) in &status.peers {
        if peer.state != PeerState::Failed
            && let Some(facts) = &peer.facts
        {
            let build = ProgramBuild::reported(facts.build.as_ref(), &facts.version);
            if build.differs_from(&own) {
                others.entry(build).or_default().push(node);
            }
        }
    }

    let mut lines = vec![first];
    for (build, nodes) in others {
        lines.push(format!("version {build} on {}", names(&nodes)));
    }
    lines
}

fn names(nodes: &[&str]) -> String {
    if nodes.len() <= NAMED_MAX {
        return nodes.join(", ");
    }
    let named = nodes[..NAMED_MAX].join(", ");
    format!("{named} and {} more, which `ringrift doctor` lists", nodes.len() - NAMED_MAX)
}
