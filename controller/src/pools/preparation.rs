//! Finds out why a node cannot prepare the volumes, the devices or the network of a pod. Only the events of the pod say so.
//!
//! The API server scans all events of a namespace for each list. So the controller watches the events of a namespace, and only
//! while a pod of a pool starts slowly there. It keeps one sentence for each such pod, and no event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::TryStreamExt as _;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::{ObjectRef, Store};
use ringrift_crds::condition::Reason;
use tokio_util::task::AbortOnDropHandle;

use super::seen::SeenPod;
use super::trouble::Trouble;
use crate::server::{self, name_of, namespace_of};

/// The events of a pod are read when it has been starting for this long. Most pods run by then, and cost no request.
const SLOW_START_SECONDS: i64 = 10;
/// Namespaces that are watched at once. Each takes a connection, and many machines allow a process 1,024.
const WATCHES_MAX: usize = 256;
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
/// A field selector has no "or". So this one leaves out the frequent reasons that are in neither list.
const SELECTOR: &str = "regarding.kind=Pod,reason!=FailedScheduling,reason!=Scheduled,reason!=Created,reason!=Started,\
reason!=Killing,reason!=BackOff,reason!=Unhealthy";

/// The state of a pod according to its events.
#[derive(Debug)]
enum Preparation {
    /// The newest failure, and the time of its event.
    Failed(Option<Time>, Trouble),
    Done,
}

/// The states of the pods of all pools, by their uids.
#[derive(Debug, Default)]
pub(super) struct Preparations(Mutex<BTreeMap<String, Preparation>>);

/// The watches of events, by their namespaces.
#[derive(Default)]
pub(super) struct EventWatches {
    pub(super) preparations: Arc<Preparations>,
    watches: BTreeMap<String, AbortOnDropHandle<()>>,
}

impl EventWatches {
    /// Begins the watches that these pods need, and ends the others.
    pub(super) fn adjust(&mut self, kube: &kube::Client, pods: &Store<SeenPod>, now: Timestamp) {
        let present = pods.state();
        self.preparations.keep_only(&present);
        let wanted = self.preparations.namespaces_in_doubt(&present, now);
        self.watches.retain(|namespace, _| wanted.contains(namespace.as_str()));
        for namespace in wanted {
            if self.watches.len() < WATCHES_MAX && !self.watches.contains_key(namespace) {
                let events = Api::namespaced(kube.clone(), namespace);
                let watch = follow(events, pods.clone(), Arc::clone(&self.preparations));
                self.watches
                    .insert(namespace.to_owned(), AbortOnDropHandle::new(tokio::spawn(watch)));
            }
        }
    }
}

/// Reads the events of one namespace for ever. An event that cannot be read is left out.
async fn follow(
    events: Api<DeserializeGuard<Event>>,
    pods: Store<SeenPod>,
    preparations: Arc<Preparations>,
) {
    let pod_of = |event: &Event| {
        let name = event.regarding.as_ref()?.name.as_ref()?;
        // This uses the event's own namespace, since `regarding` can name a pod of another tenant.
        pods.get(&ObjectRef::new(name).within(namespace_of(&event.metadata)))
    };
    let learn = |event: &DeserializeGuard<Event>| {
        if let Ok(event) = &event.0
            && let Some(pod) = pod_of(event)
        {
            preparations.learn(&pod, event);
        }
    };
    server::follow(server::changes(events, SELECTOR).inspect_ok(learn)).await;
}

impl Preparations {
    /// The namespaces with a pod that starts slowly for no other known reason, and may be unprepared.
    pub(super) fn namespaces_in_doubt<'a>(
        &self,
        pods: &'a [Arc<SeenPod>],
        now: Timestamp,
    ) -> BTreeSet<&'a str> {
        let states = self.states();
        let is_in_doubt = |pod: &&Arc<SeenPod>| {
            is_slow(pod, now)
                && pod.trouble.is_none()
                && !matches!(states.get(uid(pod)), Some(Preparation::Done))
        };
        pods.iter().filter(is_in_doubt).map(|pod| namespace_of(&pod.metadata)).collect()
    }

    /// Takes in an event with the name of this pod. Events may come in any order, and stay for an hour after a failure has passed.
    pub(super) fn learn(&self, pod: &SeenPod, event: &Event) {
        if event.regarding.as_ref().and_then(|it| it.uid.as_deref()) != Some(uid(pod)) {
            return;
        }
        let (reason, at) =
            (event.reason.as_deref().unwrap_or_default(), &event.metadata.creation_timestamp);
        let (name, note) = (name_of(&pod.metadata), event.note.as_deref().unwrap_or_default());
        let cause =
            Trouble::new(Reason::PodsUnprepared, format!("the pod {name} cannot start: {note}"));
        let mut states = self.states();
        let is_newer = match states.get(uid(pod)) {
            None => true,
            // The sentences decide between two events of one second, so that their repeats do not change the status.
            Some(Preparation::Failed(known_at, known)) => {
                (at, &cause.message) > (known_at, &known.message)
            }
            Some(Preparation::Done) => false,
        };
        if DONE.contains(&reason) {
            states.insert(uid(pod).to_owned(), Preparation::Done);
        } else if FAILED.contains(&reason) && is_newer {
            states.insert(uid(pod).to_owned(), Preparation::Failed(at.clone(), cause));
        }
    }

    /// Forgets all pods but these.
    pub(super) fn keep_only(&self, pods: &[Arc<SeenPod>]) {
        let present: BTreeSet<&str> = pods.iter().map(|pod| uid(pod)).collect();
        self.states().retain(|uid, _| present.contains(uid.as_str()));
    }

    /// The cause for which this pod starts slowly, if it is known. The first try to mount a volume often fails.
    pub(super) fn trouble_of(&self, pod: &SeenPod, now: Timestamp) -> Option<Trouble> {
        match self.states().get(uid(pod))? {
            Preparation::Failed(_, cause) => is_slow(pod, now).then(|| cause.clone()),
            Preparation::Done => None,
        }
    }

    fn states(&self) -> MutexGuard<'_, BTreeMap<String, Preparation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_slow(pod: &SeenPod, now: Timestamp) -> bool {
    pod.starting_since
        .is_some_and(|since| now.duration_since(since).as_secs() >= SLOW_START_SECONDS)
}

fn uid(pod: &SeenPod) -> &str {
    pod.metadata.uid.as_deref().unwrap_or_default()
}
