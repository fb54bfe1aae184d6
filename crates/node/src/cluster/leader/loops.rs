//! Proposes the steps of Trainings and Optimizations.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ringrift_blobs::data::{Data, DataError, Source};
use ringrift_consensus::duty::{DutyHealth, clipped, leads, record_incident};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::command::{Command, Refusal};
use ringrift_core::data::BlobId;
use ringrift_core::event::{Duty, Incident};
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::plan::optimization::OptimizationPlan;
use ringrift_core::plan::training::{Move, Syllabus};
use ringrift_core::time::Span;
use ringrift_core::training::{TrainingState, WindowLines};

use crate::requests::StepProblems;

/// The end of a run is an event, and wakes the planners at once. Their rules about time are looked at this often.
const LOOK_PERIOD: Duration = Duration::from_secs(1);
/// While the log stands still, a paused or complete Training is looked at only this often. A look may read its whole window.
const REST_MAX: Span = Span::seconds(300);
/// A training does not wait longer for the manifest before its own, which only saves space.
const BASE_TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest pause of idle planners, however many events come.
const PAUSE_MIN: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Loop {
    Training(RunId),
    Optimization(RunId),
}

impl Loop {
    const fn id(&self) -> &RunId {
        let (Self::Training(id) | Self::Optimization(id)) = self;
        id
    }

    fn rests(&self, machine: &Machine) -> bool {
        let training = machine.trainings().get(self.id());
        training.is_some_and(|training| training.state != TrainingState::Running)
    }
}

fn all_loops(machine: &Machine) -> Vec<Loop> {
    let trainings = machine.trainings().keys().cloned().map(Loop::Training);
    trainings.chain(machine.optimizations().keys().cloned().map(Loop::Optimization)).collect()
}

/// Steps all loops while this agent leads. Returns when consensus has stopped.
pub(super) async fn step(consensus: &Consensus, data: &Data, shared: &StepProblems) {
    let mut events = consensus.last_event();
    let mut problems = BTreeMap::<RunId, String>::new();
    let mut health = DutyHealth::new(Duty::Planner);
    let mut last_whole_look = None;
    while leads(consensus).await {
        events.borrow_and_update();
        let (loops, applied) = consensus.read(|machine| (all_loops(machine), machine.applied()));
        let now = consensus.next_moment();
        let is_unchanged = last_whole_look
            .is_some_and(|(position, at)| position == applied && now.since(at) < REST_MAX);
        if !is_unchanged {
            last_whole_look = Some((applied, now));
        }
        problems.retain(|id, _| loops.iter().any(|known| known.id() == id));
        let mut has_moved = false;
        for it in &loops {
            if is_unchanged
                && !problems.contains_key(it.id())
                && consensus.read(|machine| it.rests(machine))
            {
                continue;
            }
            match one_step(consensus, data, it).await {
                Ok(moved) => {
                    problems.remove(it.id());
                    has_moved |= moved;
                }
                Err(problem) if problems.get(it.id()) == Some(&problem) => {}
                Err(problem) => {
                    tracing::warn!(of = ?it, problem, "cannot take the next step; trying again");
                    let of = it.id().clone();
                    // The text of a problem may change with each try.
                    if problems.insert(of.clone(), problem.clone()).is_none() {
                        let incident = Incident::StepFailed { of, error: clipped(&problem) };
                        record_incident(consensus, data.node_id(), incident).await;
                    }
                }
            }
        }
        shared.send_replace(problems.clone());
        let problem = problems.values().next().map(String::as_str);
        health.update(consensus, data.node_id(), problem).await;
        if !has_moved {
            tokio::time::sleep(PAUSE_MIN).await;
            let patience = if loops.is_empty() { Duration::MAX } else { LOOK_PERIOD };
            let _is_due = tokio::time::timeout(patience, events.changed()).await;
        }
        if !consensus.leadership().borrow().is_leader {
            shared.send_replace(BTreeMap::new());
        }
    }
}

/// Returns whether there was a step.
async fn one_step(consensus: &Consensus, data: &Data, of: &Loop) -> Result<bool, String> {
    let command = match of {
        Loop::Training(id) => of_training(consensus, data, id).await?,
        Loop::Optimization(id) => of_optimization(consensus, id).await?,
    };
    let Some(command) = command else { return Ok(false) };
    match consensus.propose(vec![command]).await.map_err(|error| error.to_string())?.replies.pop() {
        Some(Ok(_) | Err(Refusal::StaleRun { .. })) | None => Ok(true),
        Some(Err(refusal)) => Err(refusal.to_string()),
    }
}

async fn of_training(
    consensus: &Consensus,
    data: &Data,
    id: &RunId,
) -> Result<Option<Command>, String> {
    let now = consensus.next_moment();
    let planned = consensus.read(|machine| {
        let training = Arc::clone(machine.trainings().get(id)?);
        Some((machine.ask_planner(&training, now, |planner| planner.next())?, training))
    });
    let change = match planned {
        None => return Ok(None),
        Some((Move::Propose(change), _)) => change,
        Some((Move::Store(syllabus), training)) => {
            let manifest = data.store(syllabus.manifest.as_bytes(), Source::Manifest);
            let details = data.store(syllabus.details.as_bytes(), Source::Manifest);
            let stored =
                futures::future::try_join3(manifest, details, store_changes(data, &syllabus));
            let (manifest, details, changes) = stored.await.map_err(|error| error.to_string())?;
            syllabus.change(&training, manifest, details, changes)
        }
    };
    Ok(Some(Command::ChangeTraining { training: id.clone(), change }))
}

/// Stores the changes from the manifest before; `None` if the whole manifest is to be kept.
async fn store_changes(data: &Data, syllabus: &Syllabus) -> Result<Option<BlobId>, DataError> {
    let Some(base) = syllabus.base else { return Ok(None) };
    let Ok(Ok(old)) = tokio::time::timeout(BASE_TIMEOUT, data.text(base)).await else {
        return Ok(None);
    };
    let new = syllabus.manifest.clone();
    let changes = aside(move || Some(WindowLines::of(&old)?.changes_to(&WindowLines::of(&new)?)));
    let Ok(Some(changes)) = changes.await else { return Ok(None) };
    data.store(changes.as_bytes(), Source::Manifest).await.map(Some)
}

async fn of_optimization(consensus: &Consensus, id: &RunId) -> Result<Option<Command>, String> {
    let now = consensus.next_moment();
    let planned = consensus.read(|machine| {
        let optimization = machine.optimizations().get(id)?;
        Some((machine.plan_optimization(optimization, now), Arc::clone(optimization)))
    });
    let Some((OptimizationPlan::Go(next), optimization)) = planned else { return Ok(None) };
    let change =
        aside(move || next.change(&optimization)).await.map_err(|error| error.to_string())?;
    let change = change.ok_or("the state of the search does not fit its spec")?;
    Ok(Some(Command::ChangeOptimization { id: id.clone(), change }))
}
