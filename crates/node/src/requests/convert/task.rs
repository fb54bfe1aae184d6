//! Tasks of Jobs between the wire and the core.

use ringrift_core::id::RunId;
use ringrift_core::machine::{JobTask, Machine, TaskState};
use ringrift_core::run::Parameters;
use ringrift_core::time::Span;
use ringrift_wire::task as wire;

use super::{data, seconds};
use crate::requests::failure::Failure;

/// The state that a caller filters by.
pub fn state(status: &wire::TaskStatus) -> Result<TaskState, Failure> {
    match status {
        wire::TaskStatus::Waiting => Ok(TaskState::Waiting),
        wire::TaskStatus::Running => Ok(TaskState::Running),
        wire::TaskStatus::Done => Ok(TaskState::Done),
        wire::TaskStatus::Failed => Ok(TaskState::Failed),
        wire::TaskStatus::Cancelled => Ok(TaskState::Cancelled),
        wire::TaskStatus::Unknown(word) => {
            let problem =
                format!("is {word:?}, not one of waiting, running, done, failed, cancelled");
            Err(Failure::invalid("status", problem))
        }
    }
}

/// A task as callers see it. `lag` is the time since the replica's last entry: a running task has run on meanwhile.
pub fn task(
    machine: &Machine,
    run: &RunId,
    task: &JobTask<'_>,
    parameters: &Parameters,
    lag: Span,
) -> wire::Task {
    let JobTask { index, state, work_id, node, attempts, took, text } = task;
    let status = match state {
        TaskState::Waiting => wire::TaskStatus::Waiting,
        TaskState::Running => wire::TaskStatus::Running,
        TaskState::Done => wire::TaskStatus::Done,
        TaskState::Failed => wire::TaskStatus::Failed,
        TaskState::Cancelled => wire::TaskStatus::Cancelled,
    };
    let (kept, fallback) = machine.checkpoints_of_task(run, *index);
    let record = machine.provenance(run).filter(|record| record.code.len() > 1);
    let error = if *state == TaskState::Done { None } else { text.map(ToOwned::to_owned) };
    wire::Task {
        task: format!("{run}/{index}"),
        index: *index,
        status,
        parameters: parameters
            .row(*index)
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
        work_id: work_id.map(|id| id.to_string()),
        node_id: node.map(ToString::to_string),
        attempts: *attempts,
        seconds: took.map(|took| match state {
            TaskState::Running => seconds(Span(took.0.saturating_add(lag.0))),
            _ => seconds(took),
        }),
        error,
        checkpoints: data::checkpoints(machine, kept),
        fallback: fallback.map(|(fallback, cause)| data::fallback(fallback, cause)),
        upload: record.and_then(|record| Some(record.code_of((*work_id)?)?.snapshot.to_string())),
    }
}
