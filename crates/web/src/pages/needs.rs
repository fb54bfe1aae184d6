//! The things that need somebody: failed runs, runs that cannot start, lost nodes, full disks, a missing leader.

use ringrift_wire::run::{Phase, RunStatus};
use ringrift_wire::status::{LowDisk, PeerState, Status};
use ringrift_wire::tenancy::NodeCapacity;
use ringrift_wire::usage::IdleTask;

use super::{action, run};
use crate::figures::{amount, count, moment};
use crate::frame::Made;
use crate::parts::{Link, Mark, Need};

/// Seconds for which a failed run needs somebody. Later it stands among the ended ones, so that old failures do not hide
/// new ones.
const FAILURE_SHOWN_SECONDS: f64 = 24.0 * 3_600.0;
/// Names of lost nodes in one sentence.
const NAMES_MAX: usize = 5;

/// The number of things that have failed, and of those that stand still.
#[must_use]
pub fn counts(
    status: &Status,
    runs: &[RunStatus],
    nodes: &[NodeCapacity],
    idle: &[IdleTask],
    made: Made,
) -> [usize; 2] {
    let needs = all(status, runs, nodes, idle, made);
    let failed = needs.iter().filter(|need| need.mark.is_bad()).count();
    [failed, needs.len() - failed]
}

/// Everything that needs somebody, failures first.
pub(super) fn all(
    status: &Status,
    runs: &[RunStatus],
    nodes: &[NodeCapacity],
    idle: &[IdleTask],
    made: Made,
) -> Vec<Need> {
    let set_aside = nodes.iter().flat_map(|node| {
        let fault = |fault: &String| {
            about_nodes(Mark::warn("set aside"), &node.node_id, format!("has a bad GPU: {fault}"))
        };
        node.capacity.gpu_faults.iter().map(fault)
    });
    let mut needs = of_cluster(status, made);
    needs.extend(
        runs.iter().filter_map(|run| of_run(run, made)).chain(lost(status)).chain(set_aside),
    );
    needs.extend(status.peers.iter().filter_map(|(id, peer)| {
        Some(about_nodes(Mark::warn("clock skew"), id, peer.clock_warning()?))
    }));
    needs.extend(of_idle_tasks(idle));
    needs.sort_by_key(|need| !need.mark.is_bad());
    needs
}

fn about_nodes(mark: Mark, name: &str, text: String) -> Need {
    Need {
        mark,
        subject: Link::new(name, "/ui/nodes"),
        text,
        since: String::new(),
        buttons: Vec::new(),
    }
}

fn of_run(run: &RunStatus, made: Made) -> Option<Need> {
    let at = run.ended_at.unwrap_or(run.submitted_at);
    let (mark, text, word) = match run::stuck(run) {
        _ if run.is_exhausted() => {
            (Mark::warn("budget"), format!("is paused: {}", run.message), "submitted")
        }
        Some(reason) => {
            (Mark::warn("stuck"), format!("cannot start: {}", reason.message), "submitted")
        }
        None if run.phase == Phase::Failed && made.at - at < FAILURE_SHOWN_SECONDS => {
            (Mark::bad("failed"), run.message.clone(), "ended")
        }
        None => return None,
    };
    let since = format!("{word} {}", moment(at, made.at));
    let buttons = action::of_run(run, made).pop();
    Some(Need {
        mark,
        subject: Link::run(&run.run_id),
        text,
        since,
        buttons: buttons.into_iter().collect(),
    })
}

/// All in one sentence, since the tasks of a Job usually share the cause.
fn of_idle_tasks(idle: &[IdleTask]) -> Option<Need> {
    let (longest, others) = idle.split_first()?;
    let mut text = longest.in_words();
    if !others.is_empty() {
        let names = Vec::from_iter(others.iter().take(NAMES_MAX).map(|task| task.name.as_str()));
        let more = if others.len() > NAMES_MAX {
            format!(" and {} more", others.len() - NAMES_MAX)
        } else {
            String::new()
        };
        text += &format!("; also idle: {}{more}", names.join(", "));
    }
    Some(Need {
        mark: Mark::warn("idle GPU"),
        subject: Link::work(&longest.name),
        text,
        since: String::new(),
        buttons: vec![Link { text: "Node".to_owned(), ..Link::node(&longest.node_id) }],
    })
}

fn of_cluster(status: &Status, made: Made) -> Vec<Need> {
    let mut needs = Vec::new();
    if status.leader_id.is_none()
        && let Some(reason) = &status.joining
    {
        let text = format!("is not part of a cluster yet: {reason}");
        needs.push(about_nodes(Mark::bad("alone"), &status.node_id, text));
    } else if status.leader_id.is_none() || made.age.is_some() {
        let alive = status.voters_alive;
        let all = status.voter_node_ids.len();
        let needed = status.voter_quorum_size;
        let text = if alive >= needed {
            "has no leader at the moment, and elects one".to_owned()
        } else {
            format!("has no leader: {alive} of {all} voters reply, and it needs {needed}")
        };
        needs.push(about_nodes(Mark::bad("no leader"), "The cluster", text));
    }
    if let Some(problem) = &status.problem {
        needs.push(about_nodes(
            Mark::warn("problem"),
            &status.node_id,
            format!("has a problem: {problem}"),
        ));
    }
    needs.extend(status.warnings.iter().map(|warning| {
        about_nodes(Mark::warn("problem"), &status.node_id, format!("warns: {warning}"))
    }));
    if let Some(risk) = &status.data_at_risk {
        needs.push(about_nodes(Mark::bad("at risk"), "Data", format!("is at risk: {risk}")));
    }
    needs.extend(status.near_limits.iter().map(|near| {
        let mark = if near.reached { Mark::bad("full") } else { Mark::warn("filling") };
        about_nodes(mark, "A limit", near.warning())
    }));
    if let Some(reason) = &status.refuses_new_work {
        needs.push(about_nodes(Mark::warn("full"), "New work", format!("is refused: {reason}")));
    }
    needs.extend(status.low_disks.iter().map(|LowDisk { node_id, free_bytes }| {
        let text = format!("has only {} MiB of free disk", count(free_bytes / 1_048_576));
        about_nodes(Mark::warn("full"), node_id, text)
    }));
    needs
}

/// All lost nodes in one sentence.
fn lost(status: &Status) -> Option<Need> {
    let gone = status.peers.iter().filter(|(_, peer)| peer.state == PeerState::Failed);
    let gone: Vec<&str> = gone.map(|(name, _)| name.as_str()).collect();
    let (named, others) = gone.split_at(gone.len().min(NAMES_MAX));
    let mut names = named.join(", ");
    if !others.is_empty() {
        names += &format!(" and {} more", others.len());
    }
    let text = match gone.len() {
        0 => return None,
        1 => "does not answer; its tasks go to other nodes".to_owned(),
        nodes => format!(
            "do not answer; the tasks of these {} go to others",
            amount(nodes as u64, "node")
        ),
    };
    Some(about_nodes(Mark::warn("gone"), &names, text))
}
