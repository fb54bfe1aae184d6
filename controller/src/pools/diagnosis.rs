//! Finds the one cause for which a pool lacks runners, among the states of its pods and its Deployment.

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use ringrift_crds::condition::Reason;

use super::plan::{Plan, Sight, Trouble};
use crate::server::{ServerError, in_time, name_of, namespace_of};

/// The beginning of the scheduling gates of Kueue, and the label by which a Workload names its pod.
const KUEUE_GATE: &str = "kueue.x-k8s.io/";
const KUEUE_POD: &str = "kueue.x-k8s.io/job-uid";

/// The trouble of a Deployment that could not be applied.
pub(super) fn refusal(error: &ServerError) -> Trouble {
    match error {
        ServerError::Api(kube::Error::Api(status)) if status.code < 500 && status.code != 429 => {
            Trouble::new(
                Reason::PodsRefused,
                format!("the Deployment cannot be made: {}", status.message),
            )
        }
        error => Trouble::new(Reason::ApiServerRefused, error.to_string()),
    }
}

/// A cause that needs a person comes before one that may pass. `None` if the pods are there, or just starting.
pub(super) fn diagnose(sight: &Sight, plan: &Plan) -> Option<Trouble> {
    if sight.pool.spec.suspend || sight.pool.spec.runners.max == 0 {
        return Some(Trouble::new(
            Reason::PoolSuspended,
            "the RunnerPool has spec.suspend, or spec.runners.max 0",
        ));
    }
    if plan.ready >= plan.replicas {
        return None;
    }
    let conditions =
        sight.deployment.iter().filter_map(|it| it.status.as_ref()?.conditions.as_ref()).flatten();
    let failure =
        conditions.into_iter().find(|it| it.type_ == "ReplicaFailure" && it.status == "True");
    let refused =
        failure.map(|it| Trouble::new(Reason::PodsRefused, it.message.clone().unwrap_or_default()));
    let waiting = sight.pods.iter().filter(|pod| sight.held_by(pod).is_none());
    // The order of the pods changes from look to look, and the sentence must not.
    waiting
        .filter_map(|pod| of_pod(pod))
        .chain(refused)
        .min_by_key(|it| (!it.reason.stalls(), it.reason, it.message.clone()))
}

fn of_pod(pod: &Pod) -> Option<Trouble> {
    if is_gated(pod) {
        return Some(Trouble::new(Reason::KueueWaiting, "Kueue has not admitted a pod"));
    }
    let status = pod.status.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    if let Some(unscheduled) =
        conditions.find(|it| it.type_ == "PodScheduled" && it.status == "False")
    {
        return Some(Trouble::new(
            Reason::PodsUnschedulable,
            unscheduled.message.clone().unwrap_or_default(),
        ));
    }
    let containers =
        status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    containers.into_iter().find_map(|container| of_container(name_of(&pod.metadata), container))
}

fn of_container(pod: &str, container: &ContainerStatus) -> Option<Trouble> {
    let state = container.state.as_ref()?;
    let waiting = state.waiting.clone().unwrap_or_default();
    let message = waiting.message.unwrap_or_default();
    match waiting.reason.as_deref() {
        Some(
            "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull"
            | "ImageInspectError",
        ) => Some(Trouble::new(Reason::ImagePullFailed, message)),
        Some("CreateContainerConfigError" | "CreateContainerError" | "RunContainerError") => {
            Some(Trouble::new(Reason::ContainerRefused, message))
        }
        Some(_) | None => {
            let ended = state
                .terminated
                .as_ref()
                .or_else(|| container.last_state.as_ref()?.terminated.as_ref());
            ended.filter(|ended| ended.exit_code != 0).map(|ended| of_end(pod, ended))
        }
    }
}

fn of_end(pod: &str, ended: &ContainerStateTerminated) -> Trouble {
    if ended.reason.as_deref() == Some("OOMKilled") {
        return Trouble::new(
            Reason::RunnerOutOfMemory,
            format!("the pod {pod} ran out of memory; raise resources.memory"),
        );
    }
    let last_words = ended
        .message
        .as_deref()
        .and_then(|text| text.trim().lines().last())
        .unwrap_or("it printed nothing");
    Trouble::new(
        Reason::RunnerCannotStart,
        format!("the pod {pod} ended with status {}: {last_words}", ended.exit_code),
    )
}

fn is_gated(pod: &Pod) -> bool {
    pod.spec
        .iter()
        .filter_map(|spec| spec.scheduling_gates.as_ref())
        .flatten()
        .any(|gate| gate.name.starts_with(KUEUE_GATE))
}

/// Kueue's own words for the oldest pod that it holds back. They stand on a Workload, where no user looks.
pub(super) async fn ask_kueue(kube: &kube::Client, sight: &Sight) -> Option<String> {
    let pod = sight
        .pods
        .iter()
        .filter(|pod| is_gated(pod))
        .min_by_key(|pod| (pod.metadata.creation_timestamp.clone(), name_of(&pod.metadata)))?;
    let kind =
        ApiResource::from_gvk(&GroupVersionKind::gvk("kueue.x-k8s.io", "v1beta2", "Workload"));
    let workloads: Api<DynamicObject> =
        Api::namespaced_with(kube.clone(), namespace_of(&pod.metadata), &kind);
    let of_pod =
        ListParams::default().labels(&format!("{KUEUE_POD}={}", pod.metadata.uid.as_ref()?));
    let workload = in_time(workloads.list(&of_pod)).await.ok()?.items.pop()?;
    let conditions = workload.data["status"]["conditions"].as_array()?;
    Some(
        conditions.iter().find(|it| it["type"] == "QuotaReserved")?["message"].as_str()?.to_owned(),
    )
}
