//! The events of a run, which `kubectl describe` shows: one for each phase of its object.

use kube::api::ObjectMeta;
use ringrift_crds::condition::Reason;

use super::Kind;
use crate::context::Context;
use crate::events::{self, NORMAL, WARNING};

/// The events.
#[derive(Debug)]
pub(super) enum Event<'a> {
    /// The agents have accepted the run.
    Submitted { run_id: &'a str },
    /// No work can begin until a person acts.
    Stalled { reason: Reason, message: &'a str },
    /// The run has ended, well or badly.
    Ended { well: bool, reason: Reason, message: &'a str },
    /// The spec of a finished object has changed.
    EditIgnored { can_reopen: bool },
    /// The object cannot be read.
    Malformed { error: &'a str },
    /// The object went before its run was cancelled.
    RunAbandoned { run_id: &'a str, cause: &'a str },
    /// The agents do not know a run that they had accepted.
    RunLost { message: &'a str },
}

pub(super) async fn publish<K: Kind>(context: &Context, metadata: &ObjectMeta, event: &Event<'_>) {
    let (type_, reason, action, note) = match event {
        Event::Submitted { run_id } => {
            (NORMAL, "Submitted", "Submit", format!("the agents accepted run {run_id}"))
        }
        Event::Ended { well: true, reason, message } => {
            (NORMAL, reason.as_str(), "Observe", (*message).to_owned())
        }
        Event::Ended { well: false, reason, message } | Event::Stalled { reason, message } => {
            (WARNING, reason.as_str(), "Observe", (*message).to_owned())
        }
        Event::EditIgnored { can_reopen } => {
            let generation = metadata.generation.unwrap_or_default();
            let remedy = if *can_reopen {
                "raise spec.generations to continue with the changes"
            } else {
                "`kubectl replace --force` runs it again"
            };
            let note = format!(
                "the object has finished, so only the clean-up fields of its generation {generation} take effect; {remedy}"
            );
            (WARNING, "EditIgnored", "Observe", note)
        }
        Event::Malformed { error } => {
            let note = format!(
                "the object cannot be read; upgrade the controller, or delete the object and create it again: {error}"
            );
            (WARNING, "Malformed", "Read", note)
        }
        Event::RunAbandoned { run_id, cause } => (
            WARNING,
            "RunAbandoned",
            "Cancel",
            format!(
                "the object was deleted before run {run_id} was cancelled ({cause}); the controller that \
                 submitted the run will cancel it when it can reach its agents"
            ),
        ),
        Event::RunLost { message } => (WARNING, "RunLost", "Observe", (*message).to_owned()),
    };
    events::publish::<K>(context, metadata, type_, reason, action, &note).await;
}
