//! The parts of pods and Deployments that the controller keeps in memory.
//!
//! A tenant can put the label of a pool on any object of a megabyte. So each object shrinks to a few fields when it is read.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use kube::api::ObjectMeta;
use serde::Deserialize;
use serde_json::json;

use super::deployment::{Digests, LABEL, digest};
use super::trouble::{self, Trouble};
use crate::origin::Origin;
use crate::summary::whole;

/// Kubernetes deletes the pod with the lowest cost first when a Deployment shrinks.
pub(super) const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// A pod with the label of a pool.
#[derive(Debug, Clone, Deserialize, Resource)]
#[resource(inherit = Pod)]
#[serde(from = "Pod")]
pub(super) struct SeenPod {
    pub(super) metadata: ObjectMeta,
    /// The name of its pool in its namespace.
    pub(super) pool: String,
    /// Kubernetes deletes pods with a low cost first. A pod without one has 0.
    pub(super) deletion_cost: i32,
    /// The time at which its node took it; `None` before that, and once it runs.
    pub(super) starting_since: Option<Timestamp>,
    /// The reason for which it does not run.
    pub(super) trouble: Option<Trouble>,
    /// Its eviction, or the last failure of its runner, which may be running again.
    pub(super) crash: Option<(Timestamp, Trouble)>,
    pub(super) origin: Arc<Origin>,
}

impl From<Pod> for SeenPod {
    fn from(pod: Pod) -> Self {
        let labels = &pod.metadata.labels;
        let annotations = &pod.metadata.annotations;
        let pending =
            pod.status.as_ref().filter(|status| status.phase.as_deref() == Some("Pending"));
        let trouble = trouble::of_pod(&pod);
        Self {
            origin: Arc::new(Origin::of(&pod, trouble.is_some())),
            starting_since: pending.and_then(|status| Some(status.start_time.as_ref()?.0)),
            pool: labels.as_ref().and_then(|it| it.get(LABEL)).cloned().unwrap_or_default(),
            deletion_cost: annotations
                .as_ref()
                .and_then(|it| it.get(DELETION_COST)?.parse().ok())
                .unwrap_or(0),
            trouble,
            crash: trouble::last_crash(&pod),
            metadata: identity(pod.metadata),
        }
    }
}

pub(super) fn uid(pod: &SeenPod) -> &str {
    pod.metadata.uid.as_deref().unwrap_or_default()
}

/// A Deployment with the label of a pool.
#[derive(Debug, Clone, Deserialize, Resource)]
#[resource(inherit = Deployment)]
#[serde(from = "Deployment")]
pub(super) struct SeenDeployment {
    pub(super) metadata: ObjectMeta,
    pub(super) replicas: u32,
    /// The digests that the controller has written on it.
    pub(super) applied: Option<Digests>,
    /// The digest of its pod template as the API server stores it, with all defaults.
    pub(super) template: u64,
    /// The reason for which it cannot create pods.
    pub(super) trouble: Option<Trouble>,
}

impl From<Deployment> for SeenDeployment {
    fn from(deployment: Deployment) -> Self {
        let spec = deployment.spec.as_ref();
        Self {
            replicas: spec.and_then(|spec| spec.replicas).map_or(0, whole),
            applied: Digests::read(&deployment.metadata),
            template: digest(&json!(spec.map(|spec| &spec.template))),
            trouble: trouble::of_deployment(&deployment),
            metadata: identity(deployment.metadata),
        }
    }
}

/// The fields of the metadata whose size Kubernetes bounds.
fn identity(metadata: ObjectMeta) -> ObjectMeta {
    ObjectMeta {
        name: metadata.name,
        namespace: metadata.namespace,
        uid: metadata.uid,
        resource_version: metadata.resource_version,
        creation_timestamp: metadata.creation_timestamp,
        deletion_timestamp: metadata.deletion_timestamp,
        ..ObjectMeta::default()
    }
}
