//! Steps the planners of active runs after each change.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, ProposeError, aside};
use ringrift_core::command::{CommandClass, Refusal};
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::plan::next_command;
use ringrift_core::run::Run;

/// Runs that are planned at once. A run that changes meanwhile is copied, so this bounds that memory too.
const PLANS_AT_ONCE_MAX: usize = 4;
/// Changes are collected for this long: a run that gets a thousand results a second is planned a hundred
/// times a second, not a thousand times.
const PLAN_INTERVAL: Duration = Duration::from_millis(10);
/// With fewer active runs, a new one is planned without that wait. Each round looks at all of them.
const FEW_RUNS: usize = 64;

/// The result of planning a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Planned {
    /// There is nothing to do until its version changes.
    Settled(u64),
    /// There is nothing to do until its version changes or its queue has room.
    Crowded(u64),
    /// The step was applied; look again. The number is how many of the run's tasks had ended when it was planned.
    Moved(u32),
    /// The step did not go through; look again soon.
    Failed,
    /// Consensus has stopped.
    Stopped,
}

/// A run whose planner had nothing to do.
#[derive(Debug, Clone, Copy)]
struct Settled {
    version: u64,
    /// Whether room in its queue might give the planner something to do.
    crowded: bool,
}

/// Steps runs whenever they change. Returns when consensus has stopped.
pub(super) async fn step_runs(consensus: &Consensus) {
    let mut applied = consensus.applied();
    while leads(consensus).await {
        let mut settled: BTreeMap<RunId, Settled> = BTreeMap::new();
        // Tasks of each run that had ended when it last moved on.
        let mut ended: BTreeMap<RunId, u32> = BTreeMap::new();
        let leadership = consensus.leadership();
        while leadership.borrow().is_leader {
            applied.borrow_and_update();
            let newest = consensus.read(newest_run);
            let due = runs_to_plan(consensus, &mut settled, &mut ended);
            let idle = due.is_empty();
            let planned: Vec<(RunId, Planned)> = futures::stream::iter(due)
                .map(|(id, before)| step(consensus, id, before))
                .buffer_unordered(PLANS_AT_ONCE_MAX)
                .collect()
                .await;
            for (id, planned) in planned {
                match planned {
                    Planned::Settled(version) => {
                        settled.insert(id, Settled { version, crowded: false });
                    }
                    Planned::Crowded(version) => {
                        settled.insert(id, Settled { version, crowded: true });
                    }
                    Planned::Moved(count) => {
                        ended.insert(id, count);
                    }
                    Planned::Failed => {}
                    Planned::Stopped => return,
                }
            }
            tokio::select! {
                () = tokio::time::sleep(PLAN_INTERVAL) => {}
                () = until_submitted(consensus, newest), if settled.len() < FEW_RUNS => {}
            }
            // While something is unsettled the loop goes on by itself; else a change wakes it.
            if idle && applied.changed().await.is_err() {
                return;
            }
        }
    }
}

fn newest_run(machine: &Machine) -> Option<RunId> {
    machine.runs().next().map(|run| run.id.clone())
}

async fn until_submitted(consensus: &Consensus, newest: Option<RunId>) {
    let mut applied = consensus.applied();
    while consensus.read(newest_run) == newest && applied.changed().await.is_ok() {}
}

/// The active runs for which something changed since their planner had nothing to do, each with the number of its tasks
/// in `ended`. Forgets runs that ended.
fn runs_to_plan(
    consensus: &Consensus,
    settled: &mut BTreeMap<RunId, Settled>,
    ended: &mut BTreeMap<RunId, u32>,
) -> Vec<(RunId, u32)> {
    let mut due = Vec::new();
    let mut still = BTreeMap::new();
    consensus.read(|machine| {
        for run in machine.active_runs() {
            let before = ended.get(&run.id).copied();
            // Of a run that another leader has planned, none has ended since.
            let before = before.unwrap_or_else(|| run.ledger.tasks_ended());
            match settled.get(&run.id) {
                Some(known) if is_settled(machine, run, *known, before) => {
                    still.insert(run.id.clone(), *known);
                }
                Some(_) | None => due.push((run.id.clone(), before)),
            }
        }
        ended.retain(|id, _| machine.run(id).is_some_and(|run| run.ended.is_none()));
    });
    *settled = still;
    due
}

fn is_settled(machine: &Machine, run: &Run, known: Settled, before: u32) -> bool {
    let Settled { version, crowded } = known;
    version == run.version && !(crowded && room(machine, run, before) > 0)
}

/// The number of items that the planner may add. `before` of the run's tasks had ended when it last added some.
fn room(machine: &Machine, run: &Run, before: u32) -> u64 {
    machine.room_for_step(run, run.ledger.tasks_ended().saturating_sub(before))
}

/// Plans one run as it is now and proposes the step.
async fn step(consensus: &Consensus, id: RunId, before: u32) -> (RunId, Planned) {
    let run = consensus.read(|machine| {
        let run = machine.shared_run(&id).filter(|run| run.outcome.is_none())?;
        Some((Arc::clone(&run), room(machine, &run, before), machine.format()))
    });
    let planned = match run {
        None => Planned::Failed,
        Some((run, room, format)) => propose_step(consensus, run, room, format).await,
    };
    (id, planned)
}

async fn propose_step(consensus: &Consensus, run: Arc<Run>, room: u64, format: u16) -> Planned {
    let version = run.version;
    let ended = run.ledger.tasks_ended();
    let id = run.id.clone();
    // Many new pairs take milliseconds to judge; the runtime's threads serve others meanwhile.
    let command = match aside(move || next_command(&run, room, format)).await {
        Ok(Some(command)) => command,
        // No step is written to the log while the queue is full.
        Ok(None) if room == 0 => return Planned::Crowded(version),
        Ok(None) => return Planned::Settled(version),
        Err(error) => {
            tracing::error!(run = %id, version, %error, "planning failed; the run waits for its next change");
            return Planned::Settled(version);
        }
    };
    if command.class() == CommandClass::Brings && consensus.admit().is_err() {
        return Planned::Failed;
    }
    let committed = match consensus.propose(vec![command]).await {
        Ok(committed) => committed,
        Err(ProposeError::Stopped { .. }) => return Planned::Stopped,
        Err(error @ ProposeError::TooLarge { .. }) => {
            tracing::error!(run = %id, version, %error, "a planner's step is too large");
            return Planned::Settled(version);
        }
        Err(
            ProposeError::NotLeader { .. }
            | ProposeError::Timeout
            | ProposeError::Overloaded { .. },
        ) => return Planned::Failed,
    };
    match committed.replies.into_iter().next() {
        Some(Ok(_)) => Planned::Moved(ended),
        // Another result came in between, or somebody ended the run.
        Some(Err(Refusal::StaleRun { .. } | Refusal::RunEnded(_) | Refusal::UnknownRun(_))) => {
            Planned::Failed
        }
        // Others have taken the room meanwhile.
        Some(Err(
            Refusal::Full { .. }
            | Refusal::TooHeavy { .. }
            | Refusal::TooManyKinds { .. }
            | Refusal::QueueFull { .. },
        )) => Planned::Failed,
        Some(Err(refusal)) => {
            tracing::error!(run = %id, version, %refusal, "the state machine refuses a planner's step");
            Planned::Settled(version)
        }
        None => Planned::Failed,
    }
}
