//! Finds the one cause for which a pool lacks runners, among the states of its pods and its Deployment.

use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ApiResource, GroupVersionKind, ListParams, NotUsed, Object};
use ringrift_crds::condition::Reason;
use serde::Deserialize;

use super::plan::{Plan, Sight};
use super::preparation::Preparations;
use super::seen::SeenPod;
use super::trouble::Trouble;
use crate::server::{in_time, name_of, namespace_of};

/// The label by which a Workload of Kueue names its pod.
const KUEUE_POD: &str = "kueue.x-k8s.io/job-uid";
/// A pod may take so long to start. An image with CUDA has 10 GB, and takes several minutes.
const START_MINUTES_MAX: i64 = 15;
/// Statuses report a runner that was killed for this long. Each of 1,000 active objects has a turn meanwhile.
const KILL_SECONDS: i64 = 60;

/// A cause that needs a person comes before one that may pass. `None` if the pods are there, or just starting.
pub(super) fn diagnose(
    sight: &Sight,
    plan: &Plan,
    preparations: &Preparations,
    now: Timestamp,
) -> Option<Trouble> {
    if sight.pool.spec.suspend || sight.pool.spec.runners.max == 0 {
        return Some(Trouble::new(
            Reason::PoolSuspended,
            "the RunnerPool has spec.suspend, or spec.runners.max 0",
        ));
    }
    if sight.outage.is_some() || plan.ready >= plan.replicas {
        return missing_gpus(sight);
    }
    let refused = sight.deployment.as_ref().and_then(|it| it.trouble.clone());
    let waiting = sight.pods.iter().filter(|pod| sight.held_by(pod).is_none());
    // The order of the pods changes from look to look, and the sentence must not.
    waiting
        .filter_map(|pod| {
            pod.trouble
                .clone()
                .or_else(|| of_gpu(sight, pod))
                .or_else(|| of_start(pod, preparations, now))
        })
        .chain(refused)
        .chain(missing_gpus(sight))
        // An evicted pod has ended, so it has no trouble of its own. This reason does not stall the pool.
        .chain(recent_kill(&sight.pods, now).filter(|it| it.reason == Reason::RunnerEvicted))
        .min_by_key(|it| (!it.reason.stalls(), it.reason, it.message.clone()))
}

/// The kill of a runner that ran out of memory or was evicted a moment ago. Kubernetes replaces that runner at once, so the pool
/// may lack none.
pub(super) fn recent_kill(pods: &[Arc<SeenPod>], now: Timestamp) -> Option<Trouble> {
    let is_recent_kill = |(at, trouble): &&(Timestamp, Trouble)| {
        // The clock of its node may be ahead.
        now.duration_since(*at).as_secs().abs() < KILL_SECONDS
            && matches!(trouble.reason, Reason::RunnerOutOfMemory | Reason::RunnerEvicted)
    };
    let kills = pods.iter().filter_map(|pod| pod.crash.as_ref()).filter(is_recent_kill);
    kills.map(|(_, trouble)| trouble).min_by_key(|it| (it.reason, &it.message)).cloned()
}

/// Kubernetes may not know of a broken GPU, and then it leaves the pod where it is.
fn of_gpu(sight: &Sight, pod: &SeenPod) -> Option<Trouble> {
    let name = name_of(&pod.metadata);
    let fault = sight.gpu_fault_of(pod)?;
    let message = format!(
        "no GPU of the pod {name} works: {fault}; if the pod lacks the driver, set the pool's runtimeClassName or the \
         chart's runners.gpuRuntimeClassName; otherwise mend it, or cordon its node and delete the pod"
    );
    Some(Trouble::new(Reason::RunnerCannotStart, message))
}

/// A pod with some working GPUs stays ready, since smaller tasks can use them.
fn missing_gpus(sight: &Sight) -> Option<Trouble> {
    let faults = sight
        .pods
        .iter()
        .filter_map(|pod| Some((name_of(&pod.metadata), sight.partial_gpu_fault_of(pod)?)));
    let (name, fault) = faults.min()?;
    Some(Trouble::new(
        Reason::GpusMissing,
        format!("only some GPUs of the pod {name} work: {fault}"),
    ))
}

/// The trouble of a pod that is starting. It stalls the pool only when the start takes so long that a person must look.
fn of_start(pod: &SeenPod, preparations: &Preparations, now: Timestamp) -> Option<Trouble> {
    let name = name_of(&pod.metadata);
    let known = preparations.trouble_of(pod, now);
    if now.duration_since(pod.starting_since?).as_mins() < START_MINUTES_MAX {
        return known;
    }
    let unknown = format!(
        "the pod {name} has not started within {START_MINUTES_MAX} minutes; `kubectl describe pod {name}` says why"
    );
    Some(Trouble::new(Reason::RunnerCannotStart, known.map_or(unknown, |known| known.message)))
}

/// The spec of a Workload has a tenant's text, so only this part is decoded.
#[derive(Debug, Clone, Default, Deserialize)]
struct WorkloadStatus {
    conditions: Vec<Condition>,
}

/// Kueue's own words for the oldest pod that it holds back. They stand on a Workload, where no user looks.
pub(super) async fn ask_kueue(kube: &kube::Client, sight: &Sight) -> Option<String> {
    let pod = sight
        .pods
        .iter()
        .filter(|pod| pod.trouble.as_ref().is_some_and(|it| it.reason == Reason::KueueWaiting))
        .min_by_key(|pod| (pod.metadata.creation_timestamp.clone(), name_of(&pod.metadata)))?;
    let kind =
        ApiResource::from_gvk(&GroupVersionKind::gvk("kueue.x-k8s.io", "v1beta2", "Workload"));
    let workloads: Api<Object<NotUsed, WorkloadStatus>> =
        Api::namespaced_with(kube.clone(), namespace_of(&pod.metadata), &kind);
    let of_pod =
        ListParams::default().labels(&format!("{KUEUE_POD}={}", pod.metadata.uid.as_ref()?));
    let workload = in_time(workloads.list(&of_pod)).await.ok()?.items.pop()?;
    let mut conditions = workload.status?.conditions.into_iter();
    Some(conditions.find(|it| it.type_ == "QuotaReserved")?.message)
}
