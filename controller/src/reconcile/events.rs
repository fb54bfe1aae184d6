//! Kubernetes events, which `kubectl describe` shows: one for each phase of an object. If publishing one
//! fails, it is logged and has no other effect.

use std::time::Duration;

use kube::api::{ObjectMeta, PartialObjectMetaExt as _};
use kube::runtime::events::{Event as KubeEvent, EventType, Recorder, Reporter};
use kube::{Client, Resource as _};
use ringrift_crds::condition::Reason;
use tracing::warn;

use super::Kind;

/// The name under which events are reported.
const CONTROLLER: &str = "ringrift.dev/controller";
/// Longest time of one call: an event is worth no more.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(3);
/// Kubernetes refuses a longer note.
const NOTE_BYTES_MAX: usize = 1_000;

/// The events.
#[derive(Debug)]
pub(super) enum Event<'a> {
    /// The agents have accepted the run.
    Submitted { run_id: &'a str },
    /// No work can begin until a person acts.
    Stalled { reason: Reason, message: &'a str },
    /// The run has ended, well or badly.
    Ended { well: bool, reason: Reason, message: &'a str },
    /// The object cannot be read.
    Malformed { error: &'a str },
    /// The object went before its run was cancelled.
    RunAbandoned { run_id: &'a str, cause: &'a str },
    /// The agents do not know a run that they had accepted.
    RunLost { message: &'a str },
}

/// Publishes events, and joins repeated ones.
pub(crate) struct Events(Recorder);

impl Events {
    pub(super) fn new(client: Client, identity: &str) -> Self {
        let reporter =
            Reporter { controller: CONTROLLER.to_owned(), instance: Some(identity.to_owned()) };
        Self(Recorder::new(client, reporter))
    }

    pub(super) async fn publish<K: Kind>(&self, metadata: &ObjectMeta, event: &Event<'_>) {
        let about = metadata.clone().into_response_partial::<K>().object_ref(&());
        let event = wording(event);
        let publish = self.0.publish(&event, &about);
        match tokio::time::timeout(PUBLISH_TIMEOUT, publish).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn!(%error, "event could not be published"),
            Err(_elapsed) => warn!("event could not be published in time"),
        }
    }
}

fn wording(event: &Event<'_>) -> KubeEvent {
    let (type_, reason, action, note) = match event {
        Event::Submitted { run_id } => {
            (EventType::Normal, "Submitted", "Submit", format!("the agents accepted run {run_id}"))
        }
        Event::Ended { well: true, reason, message } => {
            (EventType::Normal, reason.as_str(), "Observe", (*message).to_owned())
        }
        Event::Ended { well: false, reason, message } | Event::Stalled { reason, message } => {
            (EventType::Warning, reason.as_str(), "Observe", (*message).to_owned())
        }
        Event::Malformed { error } => {
            let note = format!(
                "the object cannot be read; upgrade the controller, or delete the object and create it again: {error}"
            );
            (EventType::Warning, "Malformed", "Read", note)
        }
        Event::RunAbandoned { run_id, cause } => (
            EventType::Warning,
            "RunAbandoned",
            "Cancel",
            format!(
                "the object was deleted before run {run_id} was cancelled ({cause}); the controller that \
                 submitted the run will cancel it when it can reach its agents"
            ),
        ),
        Event::RunLost { message } => {
            (EventType::Warning, "RunLost", "Observe", (*message).to_owned())
        }
    };
    let note = crate::summary::cut(&note, NOTE_BYTES_MAX);
    KubeEvent {
        type_,
        reason: reason.to_owned(),
        action: action.to_owned(),
        note: Some(note),
        secondary: None,
    }
}
