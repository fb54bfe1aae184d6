//! Finds out why a node cannot prepare the volumes, the devices or the network of a pod. Only the events of the pod say so.
//!
//! The controller keeps one sentence for each pod, and no event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::Reason;

use super::seen::{SeenPod, uid};
use super::trouble::Trouble;
use crate::server::{name_of, namespace_of};

/// The events of a pod are read when it has been starting for this long. Most pods run by then, and cost no request.
const SLOW_START_SECONDS: i64 = 10;
/// The kubelet repeats a failed step every 122 s or sooner. A failure is over if its last repeat is this much older than that of
/// another failure.
const REPEAT_SECONDS_MAX: i64 = 150;
/// The only failure that can stop a pod after its first image was pulled.
const SANDBOX_FAILED: &str = "FailedCreatePodSandBox";
/// The events of a failed preparation.
const FAILED: [&str; 5] = [
    "FailedAttachVolume",
    "FailedMapVolume",
    "FailedMount",
    "FailedPrepareDynamicResources",
    SANDBOX_FAILED,
];
/// The events that come only after the preparation.
const DONE: [&str; 2] = ["Pulling", "Pulled"];
/// A field selector has no "or". So this one leaves out the frequent reasons that are in neither list.
pub(super) const SELECTOR: &str = "regarding.kind=Pod,reason!=FailedScheduling,reason!=Scheduled,reason!=Created,\
reason!=Started,reason!=Killing,reason!=BackOff,reason!=Unhealthy";

/// One event of a failure, with its repeats.
#[derive(Debug)]
struct FailedStep {
    first: Timestamp,
    last: Timestamp,
    cause: Trouble,
}

impl FailedStep {
    /// If both still repeat, the one that began later wins. This keeps the message steady.
    fn replaces(&self, known: &Self) -> bool {
        let lead = self.last.duration_since(known.last).as_secs();
        if lead.abs() > REPEAT_SECONDS_MAX {
            return lead > 0;
        }
        (self.first, &self.cause.message, self.last)
            > (known.first, &known.cause.message, known.last)
    }
}

/// The state of a pod according to its events.
#[derive(Debug, Default)]
struct Preparation {
    /// The last time at which the pod was seen prepared.
    done: Option<Timestamp>,
    /// The failure of a volume or a device.
    failure: Option<FailedStep>,
    sandbox_failure: Option<FailedStep>,
}

/// The states of the pods of all pools, by their uids.
#[derive(Debug, Default)]
pub(super) struct Preparations(Mutex<BTreeMap<String, Preparation>>);

impl Preparations {
    /// Takes in an event with the name of this pod. Events may come in any order, and stay for an hour after a failure has passed.
    pub(super) fn learn(&self, pod: &SeenPod, event: &Event) {
        if event.regarding.as_ref().and_then(|it| it.uid.as_deref()) != Some(uid(pod)) {
            return;
        }
        let reason = event.reason.as_deref().unwrap_or_default();
        let (first, last) = times(event);
        let mut states = self.states();
        let state = states.entry(uid(pod).to_owned()).or_default();
        if DONE.contains(&reason) {
            state.done = state.done.max(Some(last));
        } else if FAILED.contains(&reason) {
            let name = name_of(&pod.metadata);
            let note = event.note.as_deref().unwrap_or_default();
            let message = format!("the pod {name} cannot start: {note}");
            let cause = Trouble::new(Reason::PodsUnprepared, message);
            let failure = FailedStep { first, last, cause };
            let known = match reason {
                SANDBOX_FAILED => &mut state.sandbox_failure,
                _ => &mut state.failure,
            };
            if known.as_ref().is_none_or(|known| failure.replaces(known)) {
                *known = Some(failure);
            }
        }
    }

    /// Forgets all pods but these.
    pub(super) fn keep_only(&self, pods: &[&SeenPod]) {
        let present: BTreeSet<&str> = pods.iter().map(|pod| uid(pod)).collect();
        self.states().retain(|uid, _| present.contains(uid.as_str()));
    }

    /// The cause for which this pod starts slowly, if it is known. The first try to mount a volume often fails.
    pub(super) fn trouble_of(&self, pod: &SeenPod, now: Timestamp) -> Option<Trouble> {
        let states = self.states();
        let Preparation { done, failure, sandbox_failure } = states.get(uid(pod))?;
        // The kubelet makes the sandbox last, so its failure means that the other steps have succeeded.
        let of_sandbox = sandbox_failure.as_ref().filter(|failure| Some(failure.last) > *done);
        let of_other_step = if done.is_none() { failure.as_ref() } else { None };
        let failure = of_sandbox.or(of_other_step)?;
        is_slow(pod, now).then(|| failure.cause.clone())
    }

    fn states(&self) -> MutexGuard<'_, BTreeMap<String, Preparation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The namespaces with a slow pod whose own status gives no cause.
pub(super) fn namespaces_in_doubt<'a>(pods: &[&'a SeenPod], now: Timestamp) -> BTreeSet<&'a str> {
    let in_doubt = pods.iter().filter(|pod| is_slow(pod, now) && pod.trouble.is_none());
    in_doubt.map(|pod| namespace_of(&pod.metadata)).collect()
}

/// The times of an event and of its last repeat. The kubelet writes the older fields, and other programs write a series.
fn times(event: &Event) -> (Timestamp, Timestamp) {
    let first = event.metadata.creation_timestamp.as_ref().map(|it| it.0).unwrap_or_default();
    let in_series = event.series.as_ref().map(|series| series.last_observed_time.0);
    let last = in_series.or(event.deprecated_last_timestamp.as_ref().map(|it| it.0));
    (first, last.unwrap_or(first))
}

fn is_slow(pod: &SeenPod, now: Timestamp) -> bool {
    pod.starting_since
        .is_some_and(|since| now.duration_since(since).as_secs() >= SLOW_START_SECONDS)
}
