//! Finds out why a node cannot prepare the volumes, the devices or the network of a pod. Only the events of the pod say so.
//!
//! The API server scans all events of a namespace for each list. So the controller reads those of one pod at a time.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ListParams};
use ringrift_crds::condition::Reason;

use super::plan::Sight;
use super::seen::SeenPod;
use super::trouble::Trouble;
use crate::server::{ServerError, in_time, name_of, namespace_of};

/// The events of a pod are read when it has been starting for this long. Most pods run by then, and cost no request.
const SLOW_START_SECONDS: i64 = 10;
/// The most events that are read for one pod. It has one or two for each volume, and a tenant can forge some of a megabyte.
const EVENTS_MAX: u32 = 16;
/// The events of a failed preparation.
const FAILED: [&str; 5] = [
    "FailedAttachVolume",
    "FailedMapVolume",
    "FailedMount",
    "FailedPrepareDynamicResources",
    "FailedCreatePodSandBox",
];
/// The events that come only after the preparation.
const DONE: [&str; 2] = ["Pulling", "Pulled"];

/// The state of the starting pods of one pool, according to their events.
#[derive(Debug, Default)]
pub(super) struct Preparation {
    /// The time of the last list, also of one that failed.
    pub(super) asked: Option<Duration>,
    /// The uids of the starting pods that are prepared. Their events are not read again.
    done: BTreeSet<String>,
    /// The uid of a pod that is not prepared, and the cause.
    failed: Option<(String, Trouble)>,
}

impl Preparation {
    /// The pod whose events are read next: the oldest one that starts slowly and may be unprepared.
    pub(super) fn suspect<'a>(&self, sight: &'a Sight, now: Timestamp) -> Option<&'a SeenPod> {
        let silent =
            starting(sight).filter(|pod| pod.trouble.is_none() && !self.done.contains(uid(pod)));
        let pod = silent.min_by_key(|pod| (pod.starting_since, name_of(&pod.metadata)))?;
        (now.duration_since(pod.starting_since?).as_secs() >= SLOW_START_SECONDS).then_some(pod)
    }

    /// Takes in the events of a pod. Events stay for an hour, so a warning may be about a failure that has passed.
    pub(super) fn learn(&mut self, sight: &Sight, pod: &SeenPod, events: &[Event]) {
        let among = |reasons: &'static [&str]| {
            events
                .iter()
                .filter(|event| reasons.contains(&event.reason.as_deref().unwrap_or_default()))
        };
        let present: BTreeSet<_> = starting(sight).map(uid).collect();
        self.done.retain(|done| present.contains(done.as_str()));
        self.failed = None;
        if among(&DONE).next().is_some() {
            self.done.insert(uid(pod).to_owned());
        } else if let Some(newest) =
            among(&FAILED).max_by_key(|it| (&it.metadata.creation_timestamp, &it.note))
        {
            let (name, note) = (name_of(&pod.metadata), newest.note.as_deref().unwrap_or_default());
            let cause = Trouble::new(
                Reason::PodsUnprepared,
                format!("the pod {name} cannot start: {note}"),
            );
            self.failed = Some((uid(pod).to_owned(), cause));
        }
    }

    /// The cause for which this pod is not prepared, if it is known.
    pub(super) fn trouble_of(&self, pod: &SeenPod) -> Option<Trouble> {
        let (failed, cause) = self.failed.as_ref()?;
        (failed == uid(pod) && pod.starting_since.is_some()).then(|| cause.clone())
    }
}

fn starting(sight: &Sight) -> impl Iterator<Item = &SeenPod> {
    sight.pods.iter().map(AsRef::as_ref).filter(|pod: &&SeenPod| pod.starting_since.is_some())
}

fn uid(pod: &SeenPod) -> &str {
    pod.metadata.uid.as_deref().unwrap_or_default()
}

/// Lists the events of a pod. It leaves out those of a long wait for a node, which would fill the list.
pub(super) async fn list_events(
    kube: &kube::Client,
    pod: &SeenPod,
) -> Result<Vec<Event>, ServerError> {
    let events: Api<Event> = Api::namespaced(kube.clone(), namespace_of(&pod.metadata));
    let fields = format!("regarding.uid={},reason!=FailedScheduling", uid(pod));
    let wanted = ListParams::default().fields(&fields).limit(EVENTS_MAX);
    Ok(in_time(events.list(&wanted)).await?.items)
}
