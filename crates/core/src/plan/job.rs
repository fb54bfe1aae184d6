//! A Job: keep `parallelism` tasks outstanding until each has ended.
//!
//! Each replica computes this step when it applies [`crate::command::Command::StepJob`], and all must get the same result.
//! So a change of the result needs a new [format](crate::command::FORMAT), also if it comes from a function or a limit that
//! is used here.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use crate::queue::item::{NewItem, Origin, Payload};
use crate::queue::{process, work_type};
use crate::run::tasks::in_one_line;
use crate::run::{Advance, JobSpec, Run, RunOutcome};
use crate::time::Span;

/// The next step of a Job, with at most `items_max` new tasks.
///
/// A failed task does not end the Job, unless more tasks fail than its spec allows. The machine cancels the
/// outstanding items of an ended run.
pub(super) fn step(run: &Run, spec: &JobSpec, items_max: usize) -> Advance {
    let mut advance = Advance {
        plan: run.plan.clone(),
        enqueue: Vec::new(),
        fallen_handled: u32::try_from(run.fallen.len()).unwrap_or(u32::MAX),
        close: Vec::new(),
        outcome: outcome(run, spec),
    };
    if advance.outcome.is_some() {
        return advance;
    }
    let mut next = run.plan.next_task();
    // With a parallelism of 0 the run would never end. Validation refuses it, and `max(1)` makes sure.
    let room =
        spec.parallelism.max(1).saturating_sub(next.saturating_sub(run.ledger.tasks_settled(next)));
    let batch = usize::try_from(room).unwrap_or(usize::MAX).min(items_max);
    let again = run.ledger.tasks.again.iter().take(batch);
    advance.enqueue = again.map(|(index, replay)| task(run, spec, index, *replay)).collect();
    advance.enqueue.reserve(batch.saturating_sub(advance.enqueue.len()));
    while advance.enqueue.len() < batch && next < spec.completions {
        // A task can be cancelled before its turn.
        if !run.ledger.tasks.failed.contains_key(&next) {
            advance.enqueue.push(task(run, spec, next, 0));
        }
        next += 1;
    }
    advance.plan.next = vec![next];
    advance
}

fn outcome(run: &Run, spec: &JobSpec) -> Option<RunOutcome> {
    let done = run.ledger.tasks_done;
    let failed = run.ledger.tasks_failed;
    let is_over = run.ledger.tasks_ended() >= spec.completions;
    let most = spec.failures_max.filter(|most| failed > *most);
    if !is_over && most.is_none() {
        return None;
    }
    if failed == 0 {
        return Some(RunOutcome::Succeeded);
    }
    let first = run.failures.first();
    let first = first
        .map(|failure| format!("; task {}: {}", failure.origin.index, in_one_line(&failure.error)));
    let counts = format!("{failed} of {} tasks failed, {done} are done", spec.completions);
    let stopped = if is_over { None } else { most };
    let stopped = stopped.map(|most| format!(", and the rest was cancelled (max_failures {most})"));
    let stopped = stopped.unwrap_or_default();
    let first = first.unwrap_or_default();
    let message = format!("{counts}{stopped}{first}");
    Some(RunOutcome::Failed { reason: "TasksFailed".to_string(), message })
}

pub(super) fn attempt_timeout(spec: &JobSpec) -> Span {
    let with_grace = process::with_time_to_end(spec.attempt_timeout)
        .0
        .saturating_add(spec.task.grace.unwrap_or_default().0);
    Span(with_grace).min(crate::limits::ATTEMPT_TIMEOUT_MAX)
}

fn task(run: &Run, spec: &JobSpec, index: u32, replay: u16) -> NewItem {
    let origin = Origin { run: run.id.clone(), matchup: 0, index, replay };
    NewItem {
        key: Some(key(run, &origin)),
        queue: run.queue.clone(),
        work_type: work_type::PROCESS.to_string(),
        priority: spec.priority,
        payload: Payload::OfRun(origin),
        needs: spec.needs.clone(),
        attempts_max: spec.attempts_max,
        attempt_timeout: attempt_timeout(spec),
        pending_timeout: None,
        total_timeout: spec.task_deadline,
        delay: Span(0),
        group: None,
        after: Box::default(),
        notify: false,
    }
}

/// The idempotency key of a run's item: the same part of a run is never enqueued twice. A later run may have the same
/// id, so the key has the time of the submission.
pub(super) fn key(run: &Run, origin: &Origin) -> String {
    let Origin { run: id, matchup, index, replay } = origin;
    format!("run/{id}/{}/{matchup}/{index}/{replay}", run.submitted.0)
}
