//! The things that a pod took when its containers started, and that a new pod could find changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod, PodSpec, PodStatus};
use k8s_openapi::jiff::Timestamp;

/// The name of the container in which the tasks run.
pub(crate) const CONTAINER: &str = "runner";
/// The name of the init container that copies the runner into the pod.
pub(crate) const INSTALLER: &str = "install-runner";
/// The annotation of a pod with its [`ValuesRecord`].
pub(crate) const VALUES: &str = "ringrift.dev/values";
/// The annotation of a pod with the digest of the pool's spec and PodTemplate that it was made from.
pub(crate) const INPUTS: &str = "ringrift.dev/inputs";
/// Secrets and ConfigMaps of a pod that are checked for each new object. A pod with more is always replaced.
const SOURCES_MAX: usize = 32;
/// Kubernetes mounts this ConfigMap beside the token of a service account.
const CLUSTER_AUTHORITY: &str = "kube-root-ca.crt";

/// By the names of pools, such as `lab:gpu`, and then by those of their runners.
pub(crate) type Origins = BTreeMap<String, BTreeMap<String, Arc<Origin>>>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Secret(String),
    ConfigMap(String),
}

/// The contents that the containers of a pod have read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ValuesRecord {
    /// [`Origin::starts`] when it was written.
    pub(crate) starts: u32,
    /// That of all sources; `None` if they may have changed while the containers started.
    pub(crate) digest: Option<u64>,
}

impl ValuesRecord {
    fn parse(text: &str) -> Option<Self> {
        let (starts, digest) = text.split_once('-')?;
        Some(Self { starts: starts.parse().ok()?, digest: u64::from_str_radix(digest, 16).ok() })
    }
}

impl fmt::Display for ValuesRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.digest {
            Some(digest) => write!(f, "{}-{digest:016x}", self.starts),
            None => write!(f, "{}-unknown", self.starts),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Origin {
    pub(crate) sources: BTreeSet<Source>,
    pub(crate) values: Option<ValuesRecord>,
    /// 0 until the runner runs, and once the pod is deleted. It grows with each restart of a container, which reads its values again.
    pub(crate) starts: u32,
    /// Whether the pod may hold values. If not, the kubelet will read them for the next start.
    has_read: bool,
    /// The earliest time at which it took something that cannot be compared, such as a tag that is pulled at each start.
    /// The controller asks no registry.
    pulled_since: Option<Timestamp>,
    /// Whether it takes such things at all.
    pulls: bool,
    /// Whether it is on its way to running.
    pub(crate) is_starting: bool,
    /// See [`INPUTS`].
    pub(crate) inputs: Option<u64>,
    /// With its digest.
    pub(crate) image: Option<String>,
}

impl Origin {
    pub(crate) fn of(pod: &Pod, is_in_trouble: bool) -> Self {
        let (Some(spec), Some(status)) = (&pod.spec, &pod.status) else {
            return Self { image: image_of(pod.status.as_ref()), ..Self::default() };
        };
        let annotation = |name| pod.metadata.annotations.as_ref()?.get(name);
        // The kubelet may still start a deleted pod, whose runner then claims tasks until SIGTERM. Objects do not wait for it.
        let is_deleted = pod.metadata.deletion_timestamp.is_some();
        let is_running = !is_deleted && runner_of(status).is_some_and(is_running);
        let is_pending = status.phase.as_deref() == Some("Pending");
        let is_starting = !is_deleted && !is_running && is_pending && !is_in_trouble;
        let statuses =
            status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
        let restarts: u32 = statuses
            .clone()
            .map(|container| container.restart_count.unsigned_abs())
            .fold(0, u32::saturating_add);
        let mut of_user = statuses.filter(|container| container.name != INSTALLER);
        let has_started = of_user.any(is_running_or_done);
        let has_read = is_deleted || has_started || is_starting && status.start_time.is_some();
        let sources = sources(spec);
        let mut early =
            spec.init_containers.iter().flatten().filter(|container| container.name != INSTALLER);
        let pulls_early = sources.is_none() || early.any(is_always_pulled);
        let pulls = pulls_early || spec.containers.iter().any(is_always_pulled);
        let pulled_since = if pulls_early || pulls && is_deleted {
            status.start_time.as_ref().map(|time| time.0)
        } else {
            initialized_at(status).filter(|_| pulls)
        };
        Self {
            sources: sources.unwrap_or_default(),
            values: annotation(VALUES).and_then(|text| ValuesRecord::parse(text)),
            starts: if is_running { restarts.saturating_add(1) } else { 0 },
            has_read,
            pulled_since,
            pulls,
            is_starting,
            inputs: annotation(INPUTS).and_then(|text| u64::from_str_radix(text, 16).ok()),
            image: image_of(Some(status)),
        }
    }

    /// Whether every pod of its pool starts the same.
    pub(crate) fn is_fixed(&self) -> bool {
        self.sources.is_empty() && !self.pulls
    }

    /// Whether an object that has been ready to run `since` a time could find something else in a new pod. `values` is the digest of the
    /// sources now, if they can be read. Times have whole seconds, so a tie is stale.
    pub(crate) fn is_stale(&self, since: Timestamp, values: Option<u64>) -> bool {
        let is_same = values.is_some() && self.values.and_then(|record| record.digest) == values;
        let has_changed = !self.sources.is_empty() && !is_same;
        self.has_read && (has_changed || self.pulled_since.is_some_and(|pulled| pulled <= since))
    }
}

fn runner_of(status: &PodStatus) -> Option<&ContainerStatus> {
    status.container_statuses.as_ref()?.iter().find(|container| container.name == CONTAINER)
}

fn image_of(status: Option<&PodStatus>) -> Option<String> {
    let image = runner_of(status?)?.image_id.trim_start_matches("docker-pullable://");
    (!image.is_empty()).then(|| image.to_owned())
}

fn is_running(container: &ContainerStatus) -> bool {
    container.state.as_ref().is_some_and(|state| state.running.is_some())
}

fn is_running_or_done(container: &ContainerStatus) -> bool {
    let end = container.state.as_ref().and_then(|state| state.terminated.as_ref());
    is_running(container) || end.is_some_and(|end| end.exit_code == 0)
}

fn initialized_at(status: &PodStatus) -> Option<Timestamp> {
    let mut conditions = status.conditions.iter().flatten();
    let initialized = conditions
        .find(|condition| condition.type_ == "Initialized" && condition.status == "True")?;
    Some(initialized.last_transition_time.as_ref()?.0)
}

fn is_always_pulled(container: &Container) -> bool {
    container.image_pull_policy.as_deref() == Some("Always")
        && container.image.as_ref().is_some_and(|image| !image.contains('@'))
}

/// The Secrets and ConfigMaps from which any container of a pod takes variables or files; `None` if they are too many.
pub(crate) fn sources(pod: &PodSpec) -> Option<BTreeSet<Source>> {
    let mut secrets = Vec::new();
    let mut maps = Vec::new();
    let mut mounted = BTreeSet::new();
    for container in pod.init_containers.iter().flatten().chain(&pod.containers) {
        for from in
            container.env.iter().flatten().filter_map(|variable| variable.value_from.as_ref())
        {
            secrets.extend(from.secret_key_ref.as_ref().map(|key| &key.name));
            maps.extend(from.config_map_key_ref.as_ref().map(|key| &key.name));
        }
        for from in container.env_from.iter().flatten() {
            secrets.extend(from.secret_ref.as_ref().map(|secret| &secret.name));
            maps.extend(from.config_map_ref.as_ref().map(|map| &map.name));
        }
        mounted.extend(container.volume_mounts.iter().flatten().map(|mount| &mount.name));
    }
    // The kubelet renews such files only after a minute, and never under a subPath.
    for volume in pod.volumes.iter().flatten().filter(|volume| mounted.contains(&volume.name)) {
        secrets.extend(volume.secret.as_ref().and_then(|secret| secret.secret_name.as_ref()));
        maps.extend(volume.config_map.as_ref().map(|map| &map.name));
        for part in volume.projected.iter().flat_map(|projected| projected.sources.iter().flatten())
        {
            secrets.extend(part.secret.as_ref().map(|secret| &secret.name));
            maps.extend(
                part.config_map
                    .as_ref()
                    .map(|map| &map.name)
                    .filter(|name| *name != CLUSTER_AUTHORITY),
            );
        }
    }
    let secrets = secrets.into_iter().cloned().map(Source::Secret);
    let all = BTreeSet::from_iter(secrets.chain(maps.into_iter().cloned().map(Source::ConfigMap)));
    (all.len() <= SOURCES_MAX).then_some(all)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// A pod that its node took at second 5, and that was initialized at second 10 with the values 7.
    fn pod(list: &str, mut container: Value) -> Value {
        container["name"] = "any".into();
        let condition = json!({ "type": "Initialized", "status": "True", "lastTransitionTime": at(10).to_string() });
        let sources =
            json!([{ "secret": { "name": "s" } }, { "configMap": { "name": CLUSTER_AUTHORITY } }]);
        let volumes = json!([{ "name": "v", "secret": { "secretName": "s" } }, { "name": "p", "projected": { "sources": sources } }]);
        let mut pod = json!({
            "metadata": { "annotations": { VALUES: ValuesRecord { starts: 0, digest: Some(7) }.to_string() } },
            "spec": { "containers": [], "volumes": volumes },
            "status": { "phase": "Pending", "startTime": at(5).to_string(), "conditions": [condition] },
        });
        pod["spec"][list] = json!([container]);
        pod
    }

    fn origin(pod: Value, is_in_trouble: bool) -> Origin {
        Origin::of(&serde_json::from_value(pod).unwrap(), is_in_trouble)
    }

    #[test]
    fn a_tag_that_is_always_pulled_is_stale_for_later_objects() {
        let stale = |list, image, policy| {
            let origin =
                origin(pod(list, json!({ "image": image, "imagePullPolicy": policy })), false);
            [4, 5, 10].map(|second| origin.is_stale(at(second), None))
        };
        assert_eq!(stale("containers", "a", "Always"), [false, false, true]);
        assert_eq!(stale("initContainers", "a", "Always"), [false, true, true]);
        assert_eq!(stale("containers", "a@sha256:0", "Always"), [false; 3]);
        assert_eq!(stale("containers", "a:1", "IfNotPresent"), [false; 3]);
    }

    #[test]
    fn the_values_of_any_container_are_stale_unless_they_are_known_to_be_the_same() {
        for container in [
            json!({ "env": [{ "name": "K", "valueFrom": { "secretKeyRef": { "name": "s", "key": "k" } } }] }),
            json!({ "envFrom": [{ "secretRef": { "name": "s" } }] }),
            json!({ "volumeMounts": [{ "name": "v", "mountPath": "/v" }] }),
            json!({ "volumeMounts": [{ "name": "p", "mountPath": "/p" }] }),
        ] {
            for list in ["containers", "initContainers"] {
                let origin = origin(pod(list, container.clone()), false);
                assert_eq!(origin.sources, [Source::Secret("s".into())].into());
                let stale = [Some(7), Some(8), None].map(|values| origin.is_stale(at(0), values));
                assert_eq!(stale, [false, true, true]);
            }
        }
    }

    #[test]
    fn a_pod_that_is_deleted_while_it_starts_is_stale_and_not_waited_for() {
        let mut pod = pod("containers", json!({ "envFrom": [{ "secretRef": { "name": "s" } }] }));
        pod["metadata"]["deletionTimestamp"] = at(11).to_string().into();
        let origin = origin(pod, false);
        assert!(origin.is_stale(at(12), Some(8)) && !origin.is_starting);
    }

    #[test]
    fn a_pod_in_trouble_has_only_the_values_of_containers_that_have_run() {
        for (name, is_stale) in [(INSTALLER, false), ("any", true)] {
            let mut pod =
                pod("initContainers", json!({ "envFrom": [{ "secretRef": { "name": "s" } }] }));
            pod["status"]["initContainerStatuses"] = json!([{
                "name": name, "image": "x", "imageID": "", "ready": true, "restartCount": 0, "state": { "terminated": { "exitCode": 0 } },
            }]);
            assert_eq!(origin(pod, true).is_stale(at(0), Some(8)), is_stale);
        }
    }
}
