//! The deadlines of an object, and the time for which it stays after its end.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use ringrift_crds::Status;
use ringrift_crds::condition::{ConditionType, State};
use ringrift_spec::control::Control;

use crate::summary::condition;

/// Returns a sentence if a deadline has passed. `has_begun` is whether an item of the run has begun.
pub(super) fn exceeded(
    control: &Control,
    status: &Status,
    has_begun: bool,
    now: Timestamp,
) -> Option<String> {
    let resumed = condition(&status.summary, ConditionType::Suspended)
        .filter(|it| it.status == "False" && !control.suspend)?;
    // The time of an object that is extended after its end begins anew.
    let reopened =
        condition(&status.summary, ConditionType::Finished).map_or(Timestamp::MIN, |it| {
            if it.status == "True" { now } else { it.last_transition_time.0 }
        });
    let resumed = resumed.last_transition_time.0.max(reopened);
    let has_passed =
        |since: Timestamp, seconds: &i32| now.duration_since(since).as_secs() > i64::from(*seconds);
    let is_pending = !has_begun && status.summary.state.as_deref() != Some(State::Running.as_str());
    if let Some(seconds) =
        control.pending_deadline_seconds.filter(|it| is_pending && has_passed(resumed, it))
    {
        let why = status.summary.message.as_deref().unwrap_or_default();
        return Some(format!(
            "no work began within the {seconds} s of pendingDeadlineSeconds; {why}"
        ));
    }
    let started = status.start_time.as_ref()?.0.max(resumed);
    let seconds = control.active_deadline_seconds.filter(|it| has_passed(started, it))?;
    Some(format!("it did not end within the {seconds} s of activeDeadlineSeconds"))
}

/// The time until an ended object is deleted; `None` if it stays.
pub(super) fn time_to_live(
    control: &Control,
    status: &Status,
    is_complete: bool,
    now: Timestamp,
) -> Option<Duration> {
    let seconds = if is_complete {
        control.ttl_seconds_after_succeeded
    } else {
        control.ttl_seconds_after_failed
    };
    // `completionTime` is the time of the agents, which is behind after a stop of all of them.
    // The condition `Finished` has the time at which the controller saw the end.
    let ended = status.completion_time.as_ref()?.0;
    let ended = condition(&status.summary, ConditionType::Finished)
        .map_or(ended, |finished| finished.last_transition_time.0.max(ended));
    let age = Duration::try_from(now.duration_since(ended)).unwrap_or_default();
    Some(Duration::from_secs(seconds?.try_into().ok()?).saturating_sub(age))
}
