//! Finds out why a node cannot prepare the volumes, the devices or the network of a pod. Only the events of the pod say so.
//!
//! One watch brings the events of all pods, since the API server would scan a whole namespace for each list. The controller
//! keeps one sentence for each pod of a pool, and no event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::TryStreamExt as _;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Api;
use kube::runtime::reflector::{ObjectRef, Store};
use ringrift_crds::condition::Reason;

use super::seen::SeenPod;
use super::trouble::Trouble;
use crate::server::{self, name_of, namespace_of};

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
/// A selector cannot name several reasons that it wants. So this one leaves out the frequent others.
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

impl Preparations {
    /// Reads the events of pods until the watch ends. If an event comes before its pod, the kubelet's next try repeats it.
    pub(super) async fn follow(&self, events: Api<Event>, pods: &Store<SeenPod>) {
        let pod_of = |event: &Event| {
            let name = event.regarding.as_ref()?.name.as_ref()?;
            // The namespace of the event counts, since a tenant can name any pod in it.
            pods.get(&ObjectRef::new(name).within(namespace_of(&event.metadata)))
        };
        if pods.wait_until_ready().await.is_ok() {
            let learn = |event: &Event| pod_of(event).iter().for_each(|pod| self.learn(pod, event));
            server::follow(server::changes(events, SELECTOR).inspect_ok(learn)).await;
        }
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

    /// The cause for which this pod is not prepared, if it is known.
    pub(super) fn trouble_of(&self, pod: &SeenPod) -> Option<Trouble> {
        match self.states().get(uid(pod))? {
            Preparation::Failed(_, cause) => Some(cause.clone()),
            Preparation::Done => None,
        }
    }

    fn states(&self) -> MutexGuard<'_, BTreeMap<String, Preparation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn uid(pod: &SeenPod) -> &str {
    pod.metadata.uid.as_deref().unwrap_or_default()
}
