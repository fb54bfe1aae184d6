//! Proposes the steps of Trainings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_core::command::{Command, Refusal};
use ringrift_core::id::RunId;
use ringrift_core::plan::training::Move;

use crate::data::{Data, Source};
use crate::leader::leads;

/// The end of a run is an event, and wakes the planner at once. Its rules about time are looked at this often.
const LOOK_PERIOD: Duration = Duration::from_secs(1);
/// The shortest pause of an idle planner, however many events come.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// Steps all Trainings while this agent leads. Returns when consensus has stopped.
pub(super) async fn step(consensus: &Consensus, data: &Data) {
    let (mut events, mut problems) = (consensus.last_event(), BTreeMap::new());
    while leads(consensus).await {
        events.borrow_and_update();
        let ids: Vec<RunId> =
            consensus.read(|machine| machine.trainings().keys().cloned().collect());
        problems.retain(|id, _| ids.contains(id));
        let mut has_moved = false;
        for id in &ids {
            match one_step(consensus, data, id).await {
                Ok(moved) => has_moved |= moved,
                Err(problem) if problems.get(id) == Some(&problem) => {}
                Err(problem) => {
                    tracing::warn!(training = %id, problem, "cannot take the next step of a Training; trying again");
                    problems.insert(id.clone(), problem);
                }
            }
        }
        if !has_moved {
            tokio::time::sleep(PAUSE_MIN).await;
            let patience = if ids.is_empty() { Duration::MAX } else { LOOK_PERIOD };
            let _is_due = tokio::time::timeout(patience, events.changed()).await;
        }
    }
}

/// Returns whether there was a step.
async fn one_step(consensus: &Consensus, data: &Data, id: &RunId) -> Result<bool, String> {
    let now = consensus.next_moment();
    let planned = consensus.read(|machine| {
        let training = Arc::clone(machine.trainings().get(id)?);
        Some((machine.ask_planner(&training, now, |planner| planner.next())?, training))
    });
    let change = match planned {
        None => return Ok(false),
        Some((Move::Propose(change), _)) => change,
        Some((Move::Store(syllabus), training)) => {
            let manifest = data
                .store(syllabus.manifest.as_bytes(), Source::Manifest)
                .await
                .map_err(|error| error.to_string())?;
            syllabus.change(&training, manifest).ok_or("the parent has no model")?
        }
    };
    let committed =
        consensus.propose(vec![Command::ChangeTraining { training: id.clone(), change }]).await;
    match committed.map_err(|error| error.to_string())?.replies.pop() {
        Some(Ok(_) | Err(Refusal::StaleRun { .. })) | None => Ok(true),
        Some(Err(refusal)) => Err(refusal.to_string()),
    }
}
