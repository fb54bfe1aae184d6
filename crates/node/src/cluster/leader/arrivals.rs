//! Records the leader of each term, and the agents that come online. Log entries name neither.

use std::collections::BTreeSet;
use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::command::{Command, FORMAT_10};
use ringrift_core::event::{Event, EventKind, Incident};
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::pool;
use ringrift_net::gossip::{Gossip, State};

/// Agents that start together share a log entry.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// A raised format causes no wake-up.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The facts that already have their event.
#[derive(Default)]
struct Announced {
    term: Option<u64>,
    online: BTreeSet<NodeId>,
}

impl Announced {
    fn read(machine: &Machine, online: &BTreeSet<NodeId>) -> Self {
        let kinds = [EventKind::LeaderElected, EventKind::AgentOnline].into();
        let page = machine.events(0, usize::MAX, &kinds);
        let mut announced = Self::default();
        // The events of long-running agents may have been dropped.
        if page.gap {
            announced.online.clone_from(online);
        }
        for recorded in page.events {
            let Event::OnNode { node, incident } = &recorded.event else { continue };
            if let Incident::Elected { term } = incident {
                announced.term = Some(*term);
            } else {
                announced.online.insert(node.clone());
            }
        }
        announced
    }
}

/// Records while this agent leads. Returns when consensus has stopped.
pub(super) async fn announce(consensus: &Consensus, gossip: &Gossip) {
    let mut members = gossip.changes();
    let mut events = consensus.last_event();
    let mut announced = None;
    while leads(consensus).await {
        if consensus.read(Machine::format) >= FORMAT_10 {
            announced = record(consensus, gossip, announced).await;
            tokio::time::sleep(PAUSE_MIN).await;
            if announced.is_none() {
                continue;
            }
        }
        tokio::select! {
            Ok(()) = members.changed() => {}
            Ok(()) = events.changed() => {}
            () = tokio::time::sleep(PAUSE_MAX) => {}
        }
    }
}

/// Returns `None` if the outcome is unknown, so that the next call reads it from the events.
async fn record(
    consensus: &Consensus,
    gossip: &Gossip,
    before: Option<Announced>,
) -> Option<Announced> {
    let leadership = consensus.leadership().borrow().clone();
    if !leadership.is_leader {
        return None;
    }
    let term = leadership.term;
    let leader = leadership.leader?;
    let online = online(consensus, gossip);
    let before = match before.filter(|announced| announced.term == Some(term)) {
        Some(before) => before,
        None => {
            consensus.barrier().await.ok()?;
            consensus.read(|machine| Announced::read(machine, &online))
        }
    };
    let elected =
        (before.term != Some(term)).then_some((leader.node_id, Incident::Elected { term }));
    let arrived = online.difference(&before.online).map(|node| (node.clone(), Incident::Online));
    let command = |(node, incident)| Command::RecordIncident { node, incident };
    let commands: Vec<_> = elected.into_iter().chain(arrived).map(command).collect();
    for batch in commands.chunks(limits::BATCH_ITEMS_MAX) {
        consensus.propose(batch.to_vec()).await.ok()?;
    }
    Some(Announced { term: Some(term), online })
}

/// Nodes that are reached over SSH are known only by their capacity. Pods come and go too often for events.
fn online(consensus: &Consensus, gossip: &Gossip) -> BTreeSet<NodeId> {
    let members = gossip.members().into_iter().filter(|it| it.state != State::Failed);
    let mut online: BTreeSet<_> = members.map(|it| it.node_id).collect();
    consensus.read(|machine| {
        let nodes = machine.capacities().map(|(node, _, _)| node);
        online.extend(nodes.filter(|node| machine.is_counted_on(node)).cloned());
    });
    online.retain(|node| pool::of_runner(node.as_str()).is_none());
    online
}
