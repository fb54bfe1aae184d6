//! Reads the reason why a runner is missing from a pod, a Deployment or an error.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::Reason;
use ringrift_wire::pool::{PoolObstacle, PoolObstacles};

use crate::origin::{CONTAINER, INSTALLER};
use crate::server::{ServerError, name_of};
use crate::summary::cut;

/// Obstacles that the agents are told.
const OBSTACLES_MAX: usize = 1_000;
/// The bytes of a sentence. Those of all obstacles fit into one request to the agents, even if JSON escapes each quote.
const MESSAGE_BYTES_MAX: usize = 700;
/// The lines of a failed container that a sentence quotes, and their bytes. The rest of the sentence needs 250.
const LAST_LINES_MAX: usize = 5;
const LAST_BYTES_MAX: usize = 400;
/// The beginning of the scheduling gates of Kueue.
const KUEUE_GATE: &str = "kueue.x-k8s.io/";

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

/// The troubles that the agents are told, by names such as `lab:gpu`. Namespaces take turns, so one cannot use up all places.
pub(super) fn obstacles(troubles: &BTreeMap<String, Trouble>) -> PoolObstacles {
    let mut counts = BTreeMap::<_, usize>::new();
    let mut in_turns = BTreeMap::new();
    for (pool, trouble) in troubles {
        let turn = counts.entry(pool.split(':').next()).or_default();
        *turn += 1;
        in_turns.insert((*turn, pool), trouble);
    }
    let obstacles = in_turns.into_iter().take(OBSTACLES_MAX).map(|((_, pool), trouble)| {
        // A tenant can choose the words, and JSON needs six bytes for a control character.
        let message = cut(&trouble.message, MESSAGE_BYTES_MAX).replace(char::is_control, " ");
        (pool.clone(), PoolObstacle { reason: trouble.reason.to_string(), message })
    });
    PoolObstacles { obstacles: obstacles.collect() }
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
    // A ReplicaSet replaces such a pod and does not delete it, so it may be weeks old.
    if has_ended(pod) {
        return None;
    }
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
    let name = &container.name;
    let message = format!("the container {name}: {}", waiting.message.unwrap_or_default());
    match waiting.reason.as_deref() {
        Some(
            "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull"
            | "ImageInspectError",
        ) => Some(Trouble::new(Reason::ImagePullFailed, message)),
        Some("CreateContainerConfigError" | "CreateContainerError" | "RunContainerError") => {
            Some(Trouble::new(Reason::ContainerRefused, message))
        }
        Some(_) | None => last_failure(container).map(|ended| of_end(pod, name, ended)),
    }
}

/// The time and the cause of the last end of a pod's runner, if that was a failure.
pub(super) fn last_crash(pod: &Pod) -> Option<(Timestamp, Trouble)> {
    if let Some(eviction) = eviction(pod) {
        return Some(eviction);
    }
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    let ended = last_failure(containers.iter().find(|container| container.name == CONTAINER)?)?;
    Some((ended.finished_at.as_ref()?.0, of_end(name_of(&pod.metadata), CONTAINER, ended)))
}

/// The time and the cause, if the node has ended the pod or has rejected it. The pod of a Deployment ends in no other way.
fn eviction(pod: &Pod) -> Option<(Timestamp, Trouble)> {
    if !has_ended(pod) {
        return None;
    }
    let name = name_of(&pod.metadata);
    let status = pod.status.as_ref()?;
    // The kubelet often loses its message if the runner ends with status 0.
    let unknown = format!("`kubectl describe pod {name}` says why, for example too much disk");
    let cause = status.message.as_deref().map_or(unknown.as_str(), str::trim);
    // A rejected pod has no conditions.
    let changes = status
        .conditions
        .iter()
        .flatten()
        .filter_map(|condition| condition.last_transition_time.as_ref());
    let at = changes.chain(&status.start_time).map(|time| time.0).max()?;
    Some((
        at,
        Trouble::new(Reason::RunnerEvicted, format!("the node has ended the pod {name}: {cause}")),
    ))
}

fn has_ended(pod: &Pod) -> bool {
    matches!(pod.status.as_ref().and_then(|it| it.phase.as_deref()), Some("Failed" | "Succeeded"))
}

fn last_failure(container: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    let mut states = container.state.iter().chain(&container.last_state);
    states.find_map(|state| state.terminated.as_ref()).filter(|ended| ended.exit_code != 0)
}

fn of_end(pod: &str, container: &str, ended: &ContainerStateTerminated) -> Trouble {
    let subject = format!("the container {container} of the pod {pod}");
    if ended.reason.as_deref() == Some("OOMKilled") {
        let remedy = if [CONTAINER, INSTALLER].contains(&container) {
            "raise resources.memory"
        } else {
            "raise its resources.limits.memory in the PodTemplate"
        };
        return Trouble::new(
            Reason::RunnerOutOfMemory,
            format!("{subject} ran out of memory; {remedy}"),
        );
    }
    let output = last_lines(ended.message.as_deref().unwrap_or_default());
    let output = if output.is_empty() { "it printed nothing" } else { &output };
    Trouble::new(
        Reason::RunnerCannotStart,
        format!("{subject} ended with status {}: {output}", ended.exit_code),
    )
}

/// The end of a container's output in one line. The last line is there even if it is too long.
fn last_lines(output: &str) -> String {
    let mut lines = output.lines().map(str::trim).filter(|line| !line.is_empty()).rev();
    let mut text = lines.next().unwrap_or_default().to_owned();
    for line in lines.take(LAST_LINES_MAX - 1) {
        if text.len() + line.len() > LAST_BYTES_MAX {
            break;
        }
        text = format!("{line} | {text}");
    }
    text
}

fn is_gated(pod: &Pod) -> bool {
    pod.spec
        .iter()
        .filter_map(|spec| spec.scheduling_gates.as_ref())
        .flatten()
        .any(|gate| gate.name.starts_with(KUEUE_GATE))
}
