//! The things that a runner took when its container started, and that a new pod could find changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, Pod, PodSpec};
use k8s_openapi::jiff::Timestamp;

/// The name of the container in which the tasks run.
pub(crate) const CONTAINER: &str = "runner";
/// The name of the init container that copies the runner into the pod.
pub(crate) const INSTALLER: &str = "install-runner";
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
    /// A tag that is pulled at each start. The controller asks no registry.
    Unknowable,
}

#[derive(Debug, Default)]
pub(crate) struct Origin {
    pub(crate) sources: BTreeSet<Source>,
    /// The kubelet read them no earlier than this; `None` if it will read them for the next start.
    pub(crate) read_since: Option<Timestamp>,
    pub(crate) is_running: bool,
    /// With its digest.
    pub(crate) image: Option<String>,
}

impl Origin {
    pub(crate) fn of(pod: &Pod, is_in_trouble: bool) -> Self {
        let status = pod.status.as_ref();
        let runner = status.and_then(|status| {
            status.container_statuses.as_ref()?.iter().find(|container| container.name == CONTAINER)
        });
        let is_running = runner
            .and_then(|runner| runner.state.as_ref())
            .is_some_and(|state| state.running.is_some());
        let is_starting = !is_in_trouble
            && status.is_some_and(|status| status.phase.as_deref() == Some("Pending"));
        let conditions = status.into_iter().flat_map(|status| status.conditions.iter().flatten());
        let mut initialized = conditions
            .filter(|condition| condition.type_ == "Initialized" && condition.status == "True");
        let initialized_at =
            initialized.find_map(|condition| Some(condition.last_transition_time.as_ref()?.0));
        let image = runner.map(|runner| runner.image_id.trim_start_matches("docker-pullable://"));
        Self {
            sources: pod.spec.as_ref().and_then(sources).unwrap_or_default(),
            read_since: if is_running || is_starting { initialized_at } else { None },
            is_running,
            image: image.filter(|image| !image.is_empty()).map(str::to_owned),
        }
    }

    /// Whether an object of this time could find something else in a new pod. Times have whole seconds, so a tie is stale.
    pub(crate) fn is_stale(
        &self,
        created: Timestamp,
        changed: &BTreeMap<&Source, Option<Timestamp>>,
    ) -> bool {
        let differs =
            |source, read| changed.get(source).copied().flatten().is_none_or(|at| at >= read);
        self.read_since
            .is_some_and(|read| read <= created && self.sources.iter().any(|it| differs(it, read)))
    }
}

fn sources(pod: &PodSpec) -> Option<BTreeSet<Source>> {
    let Container { image, image_pull_policy, env, env_from, volume_mounts, .. } =
        pod.containers.iter().find(|it| it.name == CONTAINER)?;
    let values = env.iter().flatten().filter_map(|it| it.value_from.as_ref());
    let values = values.map(|it| {
        (
            it.secret_key_ref.as_ref().map(|it| &it.name),
            it.config_map_key_ref.as_ref().map(|it| &it.name),
        )
    });
    let wholes = env_from.iter().flatten().map(|it| {
        (it.secret_ref.as_ref().map(|it| &it.name), it.config_map_ref.as_ref().map(|it| &it.name))
    });
    // The kubelet renews such files only after a minute, and never under a subPath.
    let mounted = pod
        .volumes
        .iter()
        .flatten()
        .filter(|it| volume_mounts.iter().flatten().any(|mount| mount.name == it.name));
    let projected =
        mounted.clone().filter_map(|it| it.projected.as_ref()?.sources.as_ref()).flatten();
    let projected = projected.map(|it| {
        let map = it.config_map.as_ref().map(|it| &it.name).filter(|it| *it != CLUSTER_AUTHORITY);
        (it.secret.as_ref().map(|it| &it.name), map)
    });
    let files = mounted.map(|it| {
        (
            it.secret.as_ref().and_then(|it| it.secret_name.as_ref()),
            it.config_map.as_ref().map(|it| &it.name),
        )
    });
    let named = values.chain(wholes).chain(files).chain(projected).flat_map(|(secret, map)| {
        [secret.cloned().map(Source::Secret), map.cloned().map(Source::ConfigMap)]
    });
    let all = BTreeSet::from_iter(named.flatten());
    let is_pulled =
        image_pull_policy.as_deref() == Some("Always") && !image.as_ref()?.contains('@');
    Some(if is_pulled || all.len() > SOURCES_MAX { [Source::Unknowable].into() } else { all })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The pod read its sources at second 10.
    fn is_stale(mut container: Value, created: i64, changed: Option<i64>) -> bool {
        container["name"] = CONTAINER.into();
        let at = |second| Timestamp::from_second(second).unwrap();
        let condition = json!({ "type": "Initialized", "status": "True", "lastTransitionTime": at(10).to_string() });
        let sources =
            json!([{ "secret": { "name": "s" } }, { "configMap": { "name": CLUSTER_AUTHORITY } }]);
        let volumes = json!([{ "name": "v", "secret": { "secretName": "s" } }, { "name": "p", "projected": { "sources": sources } }]);
        let pod = json!({
            "spec": { "containers": [container], "volumes": volumes },
            "status": { "phase": "Pending", "conditions": [condition] },
        });
        let origin = Origin::of(&serde_json::from_value(pod).unwrap(), false);
        origin.is_stale(at(created), &[(&Source::Secret("s".into()), changed.map(at))].into())
    }

    #[test]
    fn a_tag_that_is_always_pulled_is_stale_for_later_objects() {
        let image = |name, policy| json!({ "image": name, "imagePullPolicy": policy });
        assert_eq!(
            [9, 10, 11].map(|at| is_stale(image("a", "Always"), at, None)),
            [false, true, true]
        );
        assert!(!is_stale(image("a@sha256:0", "Always"), 11, None));
        assert!(!is_stale(image("a:1", "IfNotPresent"), 11, None));
    }

    #[test]
    fn a_value_is_stale_unless_it_is_known_to_be_unchanged() {
        for container in [
            json!({ "env": [{ "name": "K", "valueFrom": { "secretKeyRef": { "name": "s", "key": "k" } } }] }),
            json!({ "envFrom": [{ "secretRef": { "name": "s" } }] }),
            json!({ "volumeMounts": [{ "name": "v", "mountPath": "/v" }] }),
            json!({ "volumeMounts": [{ "name": "p", "mountPath": "/p" }] }),
        ] {
            assert_eq!(
                [Some(9), Some(10), None].map(|at| is_stale(container.clone(), 20, at)),
                [false, true, true]
            );
        }
    }
}
