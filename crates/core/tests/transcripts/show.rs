//! Replies, events and the state of the machine in plain sentences.

use std::collections::BTreeSet;

use ringrift_core::command::{Refusal, Reply};
use ringrift_core::event::Event;
use ringrift_core::id::{LockName, QueueName, SessionId, WorkId};
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::{Item, State};
use ringrift_core::run::Run;
use ringrift_core::run::report::report;
use ringrift_core::time::Moment;

use super::words::Words;

/// Seconds since the story began.
pub(crate) fn moment(moment: Moment) -> String {
    format!("{}s", whole(moment.0))
}

/// The number of which these are the thousandths.
fn whole(thousandths: u64) -> f64 {
    thousandths as f64 / 1_000.0
}

fn joined<T: ToString>(things: impl IntoIterator<Item = T>) -> String {
    things.into_iter().map(|it| it.to_string()).collect::<Vec<_>>().join(", ")
}

pub(crate) fn reply(reply: &Result<Reply, Refusal>) -> String {
    let ids = |ids: &[(WorkId, bool)]| joined(ids.iter().map(|(id, _)| id));
    let text = match reply {
        Err(refusal) => return format!("refused: {refusal}"),
        Ok(Reply::Enqueued(items)) => ids(items),
        Ok(Reply::Claimed(items)) if items.is_empty() => "no item".into(),
        Ok(Reply::Claimed(items)) => joined(items.iter().map(|item| item.id)),
        Ok(Reply::Renewed { lost, .. }) if lost.is_empty() => "renewed".into(),
        Ok(Reply::Renewed { lost, .. }) => format!("no longer yours: {}", joined(lost)),
        Ok(Reply::Failed { retry_at: Some(at) }) => format!("tried again at {}", moment(*at)),
        Ok(Reply::Failed { retry_at: None }) => "not tried again".into(),
        Ok(Reply::Locked { token, expires }) => {
            format!("yours until {} under token {token}", moment(*expires))
        }
        Ok(Reply::LockQueued { position, until }) => {
            format!("{position} before you; you wait until {}", moment(*until))
        }
        Ok(Reply::Ticked { expired }) => format!("claims ended: {expired}"),
        Ok(Reply::Completed { then }) if !then.is_empty() => format!("done, then {}", ids(then)),
        Ok(Reply::SessionOpened(session)) => session.to_string(),
        Ok(Reply::RunRetried { tasks }) => format!("tasks that run again: {tasks}"),
        Ok(Reply::RunAccepted { .. } | Reply::Completed { .. } | Reply::Done) => "done".into(),
    };
    format!("reply: {text}")
}

/// The event, unless no transcript can bring it about.
pub(crate) fn event(event: &Event) -> Option<String> {
    let about = match event {
        Event::ItemDied { work_id, cause, .. } => format!("{work_id}, {cause:?}"),
        Event::ItemEnded { work_id, status, .. } => format!("{work_id}, {status}"),
        Event::RunSubmitted { run, .. }
        | Event::RunEnded { run, .. }
        | Event::RunChanged { run, .. }
        | Event::OfTraining { training: run, .. }
        | Event::OptimizationStarted { optimization: run }
        | Event::OptimizationEnded { optimization: run, .. }
        | Event::RunRetried { run, .. } => run.to_string(),
        Event::NodeGone { node, .. }
        | Event::OnNode { node, .. }
        | Event::NodeDrained { node, .. }
        | Event::NodeCame { node, .. }
        | Event::NodeResumed { node } => node.to_string(),
        Event::QueueSet { queue, .. }
        | Event::QueueCapped { queue, .. }
        | Event::QueueRemoved { queue } => queue.to_string(),
        Event::ArrayCancelled { array, items } => format!("{array}, {items} items"),
        Event::MembersChanged { .. }
        | Event::ClusterNamed { .. }
        | Event::TermBegan { .. }
        | Event::ModeChanged { .. }
        | Event::HealthChanged(_)
        | Event::CheckpointLost { .. }
        | Event::CheckpointTorn { .. }
        | Event::DataAlarm(_)
        | Event::PairDiffers { .. }
        | Event::RatingsChanged { .. }
        | Event::RatingsFull { .. }
        | Event::BudgetReached { .. }
        | Event::Note(_)
        | Event::ReceiverFailed { .. }
        | Event::AccessChanged(_) => {
            return None;
        }
    };
    Some(format!("event: {} {about}", event.kind()))
}

/// All that is true of the machine, one sentence for each thing.
pub(crate) fn sentences(machine: &Machine, locks: &BTreeSet<LockName>) -> Vec<String> {
    let mut all = Vec::new();
    for id in (1..=machine.totals().enqueued).map(WorkId) {
        all.extend(array(machine, id));
        all.extend(
            machine.item(id).map(|item| format!("{} is {}", name(machine, item), state(item))),
        );
    }
    all.extend(machine.runs().flat_map(|run| gauntlet(machine, run)));
    all.extend(machine.capacities().map(|(node, has, taken)| {
        let cpu = whole(taken.cpu_milli);
        let cpus = whole(has.capacity.cpu_milli.into());
        let gpu = taken.gpus.values().map(|it| u64::from(*it)).sum();
        let gpus = has.capacity.gpu_devices;
        format!(
            "node {node} has taken {cpu} of {cpus} processors and {} of {gpus} GPUs",
            whole(gpu)
        )
    }));
    let drains = machine.drains();
    all.extend(
        drains.map(|(node, drain)| format!("node {node} is drained: {}", drain.request.reason)),
    );
    all.extend(locks.iter().map(|name| match machine.lock(name) {
        None => format!("lock {name} is free"),
        Some(lock) => {
            let line = joined(lock.waiters.iter().map(|waiter| &waiter.owner));
            let until = moment(lock.expires);
            format!("lock {name} is held by {} until {until}; in line: [{line}]", lock.owner)
        }
    }));
    all.extend((1..=machine.totals().sessions).map(SessionId).map(
        |id| match machine.session(id) {
            Some((_, answers)) => format!("session {id} is open; replies kept: {answers}"),
            None => format!("session {id} has ended"),
        },
    ));
    all
}

fn array(machine: &Machine, id: WorkId) -> Option<String> {
    let array = machine.array(id)?;
    let parts = [
        (array.unclaimed, "never claimed"),
        (array.outstanding, "on their way"),
        (array.ended.completed.into(), "completed"),
        (array.ended.dead.into(), "dead"),
        (array.ended.cancelled.into(), "cancelled"),
    ];
    let parts = parts.iter().filter(|(items, _)| *items > 0);
    let parts = joined(parts.map(|(items, what)| format!("{items} {what}")));
    Some(format!("array {id} of {} items: {parts}", array.count))
}

/// The item's number; for a pair also where it belongs.
fn name(machine: &Machine, item: &Item) -> String {
    let pair = item.origin().and_then(|origin| {
        let [_, baseline] = machine.run(&origin.run)?.spec.contestants(origin.matchup)?;
        Some(format!("{} (pair {} against {})", item.id, origin.index, baseline.name))
    });
    pair.unwrap_or_else(|| item.id.to_string())
}

fn state(item: &Item) -> String {
    let status = item.status();
    match &item.state {
        State::Delayed { until } => format!("delayed until {}", moment(*until)),
        State::Blocked { open } => format!("blocked by {}", joined(open.keys())),
        State::Claimed(lease) => {
            let gpus = lease.share.gpus.iter();
            let gpus =
                gpus.map(|(gpu, milli)| format!(" with {} of GPU {gpu}", whole((*milli).into())));
            let gpus = gpus.collect::<String>();
            let until = moment(lease.deadline);
            format!("{status} on {}{gpus} until {until}, token {}", lease.node, lease.token)
        }
        State::Dead { error, .. } => format!("dead: {error}"),
        State::Ready { .. } | State::Completed(_) | State::Cancelled { .. } => status.to_string(),
    }
}

/// How the tests of a gauntlet stand, and how it ended.
fn gauntlet(machine: &Machine, run: &Run) -> Vec<String> {
    let report = report(run, machine.run_items(&run.id));
    let matchups = report.matchups.iter().map(|matchup| {
        let decided =
            matchup.decision.map_or_else(|| "undecided".to_owned(), |it| format!("{it:?}"));
        let [_, baseline] = &matchup.contestants;
        format!("{} against {baseline}: {decided}, pairs read: {}", run.id, matchup.pairs_used)
    });
    matchups.chain(run.ended.map(|_| format!("{} has ended: {}", run.id, report.message))).collect()
}

/// The output of `show` for one thing.
pub(crate) fn thing(machine: &Machine, words: &mut Words<'_>) -> Result<String, String> {
    let shown = if words.skip("queue") {
        let name: QueueName = words.next("a queue")?;
        machine.queues().get(&name).map(|(settings, load)| {
            format!("weight {}, {} wait, {} held", settings.weight, load.queued, load.held)
        })
    } else {
        machine.find(words.next("queue or an item")?).map(|item| {
            let request = &item.request;
            let started = item.attempts;
            let attempts = format!("{started} of {} attempts started", request.attempts_max);
            format!(
                "{} in queue {}, {}, {attempts}",
                request.work_type,
                request.queue,
                state(&item)
            )
        })
    };
    Ok(shown.unwrap_or_else(|| "unknown".into()))
}
