//! The first page.

use ringrift_wire::event::Event;
use ringrift_wire::run::{Phase, RunKind, RunStatus};
use ringrift_wire::status::{Status, WorkStats};
use ringrift_wire::tenancy::NodeCapacity;
use ringrift_wire::usage::IdleTask;

use super::nodes::reserved_gpus;
use super::{events, login, needs, run, runs};
use crate::figures::{amount, count};
use crate::frame::{Made, Page, Section};
use crate::parts::{Fact, Link, Part};

/// Lines of the list of things that need somebody, so that running work is seen too.
const NEEDS_MAX: usize = 5;
/// Active runs that are shown.
const ACTIVE_MAX: usize = 30;
/// Ended runs that are shown.
const ENDED_MAX: usize = 5;

/// The data of the first page.
#[derive(Debug, Clone, Copy)]
pub struct Overview<'a> {
    /// The cluster as the agent sees it.
    pub status: &'a Status,
    /// The counts of work items; `None` if no agent tells them.
    pub work: Option<&'a WorkStats>,
    /// The part that only some may see.
    pub insight: Insight<'a>,
}

/// The part of the first page that shows names and errors of runs.
#[derive(Debug, Clone, Copy)]
pub enum Insight<'a> {
    /// The browser has not logged in.
    Closed,
    /// The browser may see this.
    Open {
        /// The newest runs, newest first.
        runs: &'a [RunStatus],
        /// The nodes with known capacity.
        nodes: &'a [NodeCapacity],
        /// The tasks that leave their GPUs idle.
        idle: &'a [IdleTask],
        /// The newest events that people care about, newest first.
        events: &'a [Event],
    },
}

/// The page: the things that need somebody, the runs, and the state of the cluster.
#[must_use]
pub fn page(overview: &Overview<'_>, made: Made) -> Page {
    let Overview { status, work, insight } = *overview;
    let (runs, nodes, idle, events) = match insight {
        Insight::Open { runs, nodes, idle, events } => (runs, nodes, idle, events),
        Insight::Closed => Default::default(),
    };
    let mut needs = needs::all(status, runs, nodes, idle, made);
    let is_closed = matches!(insight, Insight::Closed);
    let answer = match needs.len() {
        0 if is_closed => "The cluster works".to_owned(),
        0 => "Nothing needs you".to_owned(),
        1 => "1 thing needs you".to_owned(),
        things => format!("{things} things need you"),
    };
    let more = (needs.len() > NEEDS_MAX)
        .then(|| Link::new(format!("{} more", needs.len() - NEEDS_MAX), "/ui/runs?show=trouble"));
    needs.truncate(NEEDS_MAX);
    let with_phase =
        |is_active: bool| runs.iter().filter(move |run| (run.phase == Phase::Active) == is_active);
    let mut main =
        run::table(with_phase(true).take(ACTIVE_MAX), made).under("Running and waiting", "");
    main.extend(run::table(with_phase(false).take(ENDED_MAX), made).under("Ended lately", ""));
    match insight {
        Insight::Closed => main.extend(login::form("/dashboard")),
        Insight::Open { runs: [], .. } => main.extend(runs::first_commands()),
        Insight::Open { .. } => {}
    }
    main.extend(events::table(events, made).under("Lately", ""));
    Page { is_live: !is_closed, ..Page::new(Section::Overview, answer, lead(&insight, work)) }
        .with((!needs.is_empty()).then_some(Part::Needs(needs)))
        .with([Part::Buttons(more.into_iter().collect())])
        .split(main, vec![Part::heading("Cluster", ""), Part::Facts(facts(overview))])
}

fn lead(insight: &Insight<'_>, work: Option<&WorkStats>) -> String {
    let tasks = match work {
        Some(work) if work.pending + work.claimed + work.running > 0 => {
            let running = count(work.claimed + work.running);
            let waiting = count(work.pending);
            format!("Tasks: {running} running, {waiting} waiting.")
        }
        Some(_) => "No task runs or waits.".to_owned(),
        None => "No agent reports what is running.".to_owned(),
    };
    match insight {
        Insight::Closed => format!("{tasks} Log in to see runs, tasks and errors."),
        Insight::Open { runs, .. } => {
            // A large Job puts only its next tasks into the queue.
            let jobs =
                runs.iter().filter(|it| it.phase == Phase::Active && it.kind == RunKind::Job);
            match jobs.map(|it| it.total.saturating_sub(it.done + it.failed)).sum() {
                0 => tasks,
                left => format!("{tasks} Jobs have {} left.", amount(left, "task")),
            }
        }
    }
}

fn facts(overview: &Overview<'_>) -> Vec<Fact> {
    let Overview { status, work, insight } = overview;
    let leader = status
        .leader_id
        .as_ref()
        .map_or_else(|| "none leads".to_owned(), |id| format!("{id} leads"));
    let alive = status.voters_alive;
    let voters = status.voter_node_ids.len();
    let nodes = format!("{} of {}", status.alive_peers, status.peers.len());
    let mut facts =
        vec![Fact::new("Nodes", nodes, format!("{leader}; {alive} of {voters} voters answer"))];
    if let Some(work) = work {
        facts.push(Fact::new("Running", amount(work.claimed + work.running, "task"), ""));
        facts.push(Fact::new("Waiting", amount(work.pending, "task"), ""));
    }
    if let Insight::Open { nodes, .. } = insight {
        let (reserved, devices) = reserved_gpus(nodes);
        if devices > 0 {
            facts.push(Fact::new("GPUs", format!("{reserved} of {devices} reserved"), ""));
        }
    }
    facts
}
