//! Reads the reason why a runner is missing from a pod, a Deployment or an error.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::Reason;

use crate::server::{ServerError, name_of};
use crate::summary::cut;

/// The bytes of a sentence. Those of 1,000 pools fit into one request to the agents.
pub(super) const MESSAGE_BYTES_MAX: usize = 700;
/// The beginning of the scheduling gates of Kueue.
const KUEUE_GATE: &str = "kueue.x-k8s.io/";
/// The name of the container in which the tasks run.
pub(super) const CONTAINER: &str = "runner";

/// A cause in one word and one sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Trouble {
    pub(super) reason: Reason,
    pub(super) message: String,
}

impl Trouble {
    pub(super) fn new(reason: Reason, message: impl AsRef<str>) -> Self {
        Self { reason, message: cut(message.as_ref(), MESSAGE_BYTES_MAX) }
    }
}

/// The trouble of a Deployment that could not be applied.
pub(super) fn refusal(error: ServerError) -> Trouble {
    match error.refusal() {
        Some(words) => {
            Trouble::new(Reason::PodsRefused, format!("the Deployment cannot be made: {words}"))
        }
        None => Trouble::new(Reason::ApiServerRefused, error.to_string()),
    }
}

pub(super) fn of_deployment(deployment: &Deployment) -> Option<Trouble> {
    let conditions = deployment.status.as_ref()?.conditions.as_ref()?;
    let failure =
        conditions.iter().find(|it| it.type_ == "ReplicaFailure" && it.status == "True")?;
    Some(Trouble::new(Reason::PodsRefused, failure.message.as_deref().unwrap_or_default()))
}

pub(super) fn of_pod(pod: &Pod) -> Option<Trouble> {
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
        Some(_) | None => last_failure(container).map(|ended| of_end(pod, ended)),
    }
}

/// The time and the cause of the last end of a pod's runner, if that was a failure.
pub(super) fn last_crash(pod: &Pod) -> Option<(Timestamp, Trouble)> {
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    let ended = last_failure(containers.iter().find(|container| container.name == CONTAINER)?)?;
    Some((ended.finished_at.as_ref()?.0, of_end(name_of(&pod.metadata), ended)))
}

fn last_failure(container: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    let mut states = container.state.iter().chain(&container.last_state);
    states.find_map(|state| state.terminated.as_ref()).filter(|ended| ended.exit_code != 0)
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
