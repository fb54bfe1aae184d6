//! The Deployment of a pool. Its pods meet the profile `restricted` of the Pod Security Standards, unless the pool asks for root.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use k8s_openapi::api::core::v1::{PodSpec, PodTemplate, PodTemplateSpec};
use kube::Resource as _;
use kube::api::ObjectMeta;
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use ringrift_crds::pool::{KUEUE_QUEUE, RunnerPoolSpec};
use ringrift_trust::pin::digest_of;
use ringrift_wire::manifest::number;
use ringrift_wire::pool::audience;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::full_name;
use super::layers::{self, merge};
use super::trouble::Trouble;
use crate::args::{PodDefaults, RunnerUser};
use crate::origin::{self, CONTAINER, INPUTS, INSTALLER, Source};
use crate::server::name_of;

/// The label of Deployments and pods, with the name of their pool.
pub(super) const LABEL: &str = "ringrift.dev/pool";
/// The annotation with the [`Digests`].
const DIGEST: &str = "ringrift.dev/digest";
/// The user of pods if neither their pool nor the installation names one: that of distroless images.
const USER: RunnerUser = RunnerUser::Id(65_532);
const SHARED_MEMORY: &str = "/dev/shm";
/// The kubelet renews a token after four fifths of its life. So an outage of the API server may last almost five hours.
const TOKEN_SECONDS: u32 = 86_400;
/// The default grace of an evicted task.
const GRACE_SECONDS: i32 = 30;
/// The time after the grace in which a runner stores checkpoints and gives its tasks back.
const CHECKPOINT_SECONDS: i32 = 60;

/// Resources whose request is not a limit too. A limit of disk would also count the runner's programs and the kept output.
const UNLIMITED: [&str; 2] = ["cpu", "ephemeral-storage"];

/// The makers of the GPUs whose drivers a runner can ask.
const PROBED_GPUS: [&str; 2] = ["nvidia.com/", "amd.com/"];

/// The JSON of a PodTemplate. The controller merges it into each Deployment once a second, on the thread that serves all tenants.
const TEMPLATE_BYTES_MAX: usize = 32 * 1024;

/// The settings that come from the installation.
pub(super) struct RunnerSetup<'a> {
    pub(super) image: &'a str,
    /// Addresses with commas between them.
    pub(super) agents: String,
    pub(super) authorities: &'a [String],
    pub(super) cluster_id: &'a str,
    pub(super) log_format: String,
    pub(super) defaults: PodDefaults,
}

pub(super) fn name(pool: &RunnerPool) -> String {
    format!("ringrift-{}", name_of(&pool.metadata))
}

/// Decodes a PodTemplate, unless it is too large.
pub(super) fn template(name: &str, json: &str) -> Result<PodTemplate, Trouble> {
    let refuse =
        |cause| Trouble::new(Reason::PodsRefused, format!("the PodTemplate {name} {cause}"));
    if json.len() > TEMPLATE_BYTES_MAX {
        return Err(refuse(format!(
            "has {} bytes of at most {TEMPLATE_BYTES_MAX}; put large values into a ConfigMap",
            json.len()
        )));
    }
    serde_json::from_str(json).map_err(|error| refuse(format!("cannot be read: {error}")))
}

/// Two digests of a Deployment that [`build`] has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Digests {
    /// It covers the changes that must reach busy pods: those of the pool's spec, of its PodTemplate, and of the keys and
    /// the cluster that its runners trust. A new version of RingRift leaves it as it is.
    pub(super) inputs: u64,
    /// It covers the whole Deployment, but for the replicas.
    pub(super) whole: u64,
}

impl Digests {
    pub(super) fn read(metadata: &ObjectMeta) -> Option<Self> {
        let (inputs, whole) = metadata.annotations.as_ref()?.get(DIGEST)?.split_once('-')?;
        let parse = |text| u64::from_str_radix(text, 16).ok();
        Some(Self { inputs: parse(inputs)?, whole: parse(whole)? })
    }
}

pub(super) fn digest(value: &Value) -> u64 {
    digest_of(value.to_string().as_bytes())
        .first_chunk()
        .map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// See [`Digests::inputs`].
pub(super) fn inputs(
    pool: &RunnerPool,
    base: Option<&PodTemplateSpec>,
    authorities: &[String],
    cluster_id: &str,
) -> u64 {
    let mut spec = json!(pool.spec);
    for of_size in ["runners", "suspend", "targetWaitSeconds"] {
        spec[of_size] = Value::Null;
    }
    digest(&json!([spec, base, authorities, cluster_id]))
}

/// The Secrets and ConfigMaps of the pods of a Deployment that [`build`] has returned.
pub(super) fn sources(deployment: &Value) -> BTreeSet<Source> {
    let pod = PodSpec::deserialize(&deployment["spec"]["template"]["spec"]);
    origin::sources(&pod.unwrap_or_default()).unwrap_or_default()
}

/// `base` is the content of the pool's PodTemplate.
pub(super) fn build(
    pool: &RunnerPool,
    base: Option<PodTemplateSpec>,
    runner: &RunnerSetup<'_>,
    replicas: u32,
) -> (Value, Digests) {
    // A new default of the platform waits until the pool is idle.
    let own_base = if pool.spec.pod_template_name.is_some() { base.as_ref() } else { None };
    let inputs = inputs(pool, own_base, runner.authorities, runner.cluster_id);
    let selector = json!({ LABEL: name_of(&pool.metadata) });
    let mut labels = json!({ "app.kubernetes.io/name": "ringrift-runner", "app.kubernetes.io/managed-by": "ringrift-controller" });
    merge(&mut labels, selector.clone());
    let mut template = json!({
        // Its volumes hold nothing that must stay, so they must not keep a node from being removed.
        "metadata": { "annotations": { "cluster-autoscaler.kubernetes.io/safe-to-evict": "true" } },
        "spec": pod(pool, runner),
    });
    merge(&mut template["spec"], placement(pool, &runner.defaults));
    if let Some(base) = base {
        layers::add_base(&mut template, base, &pool.spec);
    }
    add_shared_memory(&mut template["spec"]);
    if is_shared_memory_private(&template["spec"]) {
        let runner =
            json!({ "name": CONTAINER, "command": [format!("--shared-memory={SHARED_MEMORY}")] });
        merge(&mut template["spec"], json!({ "containers": [runner] }));
    }
    merge(&mut template, json!({ "metadata": { "labels": pool.spec.pod_labels } }));
    merge(
        &mut template,
        json!({ "metadata": { "labels": labels, "annotations": { INPUTS: format!("{inputs:016x}") } } }),
    );
    merge(&mut labels, json!({ KUEUE_QUEUE: pool.spec.kueue_queue_name }));
    // The old pods go first, since the new ones need their GPUs. `Recreate` would wait for ever for a pod on a dead node.
    let strategy = json!({ "type": "RollingUpdate", "rollingUpdate": { "maxSurge": 0, "maxUnavailable": "100%" } });
    let mut deployment = json!({});
    merge(
        &mut deployment,
        json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": { "name": name(pool), "labels": labels, "ownerReferences": [pool.controller_owner_ref(&())] },
            "spec": { "selector": { "matchLabels": selector }, "strategy": strategy, "revisionHistoryLimit": 0, "template": template },
        }),
    );
    let whole = digest(&deployment);
    merge(
        &mut deployment,
        json!({ "metadata": { "annotations": { DIGEST: format!("{inputs:016x}-{whole:016x}") } }, "spec": { "replicas": replicas } }),
    );
    (deployment, Digests { inputs, whole })
}

fn pod(pool: &RunnerPool, runner: &RunnerSetup<'_>) -> Value {
    let spec = &pool.spec;
    let user = spec.run_as_user.or(match runner.defaults.runner_user.unwrap_or(USER) {
        RunnerUser::Id(id) => Some(id.into()),
        RunnerUser::Platform => None,
    });
    let security =
        json!({ "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } });
    let implied = spec.resources.iter().filter(|(name, _)| !UNLIMITED.contains(&name.as_str()));
    let limits: BTreeMap<_, _> = implied.chain(&spec.limits).collect();
    let resources = json!({ "requests": spec.resources, "limits": limits });
    let claim = spec.resource_claim_template_name.as_ref();
    let mut with_claim = resources.clone();
    merge(&mut with_claim, json!({ "claims": claim.map(|_| [json!({ "name": "devices" })]) }));
    let own = json!({ "name": "RINGRIFT_POD", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } });
    // A LimitRange or the PodTemplate may set the limit, so only the kubelet knows it.
    let limit = json!({ "name": "RINGRIFT_MEMORY_LIMIT", "valueFrom": { "resourceFieldRef": { "resource": "limits.memory", "divisor": "1Mi" } } });
    let variables = [own, limit].into_iter().chain(spec.env.iter().map(|variable| json!(variable)));
    let token = json!({ "audience": audience(runner.cluster_id, name_of(&pool.metadata)), "expirationSeconds": TOKEN_SECONDS, "path": "token" });
    json!({
        "automountServiceAccountToken": spec.service_account_name.is_some(),
        "serviceAccountName": spec.service_account_name,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": spec.grace_seconds.unwrap_or(GRACE_SECONDS).saturating_add(CHECKPOINT_SECONDS),
        "priorityClassName": spec.priority_class_name,
        "imagePullSecrets": spec.image_pull_secret_names.iter().map(|name| json!({ "name": name })).collect::<Value>(),
        "resourceClaims": claim.map(|name| [json!({ "name": "devices", "resourceClaimTemplateName": name })]),
        "securityContext": { "runAsNonRoot": user != Some(0), "runAsUser": user, "seccompProfile": { "type": "RuntimeDefault" } },
        "initContainers": [{
            "name": INSTALLER,
            "image": runner.image,
            "command": ["/bin/ringrift-agent", "runner", "install", "/ringrift/bin"],
            // A quota demands them of every container, and those of an init container do not add to the others.
            "resources": resources,
            "securityContext": security,
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [{ "name": "ringrift-bin", "mountPath": "/ringrift/bin" }],
        }],
        "containers": [{
            "name": CONTAINER,
            "image": spec.image,
            "imagePullPolicy": spec.image_pull_policy,
            "command": command(pool, runner),
            "env": variables.collect::<Value>(),
            "resources": with_claim,
            "securityContext": security,
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [
                { "name": "ringrift-bin", "mountPath": "/ringrift/bin", "readOnly": true },
                { "name": "ringrift-token", "mountPath": "/ringrift/token", "readOnly": true },
                { "name": "ringrift-work", "mountPath": "/ringrift/work" },
            ],
        }],
        "volumes": [
            { "name": "ringrift-bin", "emptyDir": {} },
            { "name": "ringrift-token", "projected": { "sources": [{ "serviceAccountToken": token }] } },
            { "name": "ringrift-work", "emptyDir": { "sizeLimit": spec.scratch } },
        ],
    })
}

/// The fields of a pod that choose its node and its runtime.
fn placement(pool: &RunnerPool, defaults: &PodDefaults) -> Value {
    let spec = &pool.spec;
    let is_given = |setting: &&String| !setting.is_empty();
    let architecture = defaults.runner_architecture.as_ref().filter(is_given);
    let of_all = defaults.runner_runtime_class.as_ref().filter(is_given);
    let of_gpus = if gpu_milli(pool) > Some(0) {
        defaults.runner_gpu_runtime_class.as_ref().filter(is_given)
    } else {
        None
    };
    let mut fields = json!({
        "nodeSelector": { "kubernetes.io/arch": architecture },
        "runtimeClassName": spec.runtime_class_name.as_ref().or(of_gpus).or(of_all),
        "tolerations": spec.tolerations,
    });
    merge(
        &mut fields,
        json!({ "nodeSelector": spec.node_selector, "tolerations": defaults.runner_toleration }),
    );
    fields
}

/// Replaces the runtime's 64 MB, which are too few for data loaders, unless the PodTemplate has done so.
fn add_shared_memory(pod: &mut Value) {
    let runner = &pod["containers"][0];
    if volume_of_shared_memory(runner).is_some() || pod["hostIPC"] == true {
        return;
    }
    // Its files count as memory and outlive the container. With the whole limit, they could keep a runner from starting again.
    let size = number::mebibytes(&runner["resources"]["limits"]["memory"])
        .map(|mib| format!("{}Mi", mib / 2));
    merge(
        pod,
        json!({
            "containers": [{ "name": CONTAINER, "volumeMounts": [{ "name": "ringrift-shm", "mountPath": SHARED_MEMORY }] }],
            "volumes": [{ "name": "ringrift-shm", "emptyDir": { "medium": "Memory", "sizeLimit": size } }],
        }),
    );
}

fn entries(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn volume_of_shared_memory(runner: &Value) -> Option<&Value> {
    let is_it = |mount: &&Value| {
        mount["mountPath"].as_str().is_some_and(|path| path.trim_end_matches('/') == SHARED_MEMORY)
    };
    entries(&runner["volumeMounts"]).find(is_it).map(|mount| &mount["name"])
}

/// Whether only tasks write there. The runner must not remove the files of the node, of an init container or of a sidecar.
fn is_shared_memory_private(pod: &Value) -> bool {
    let Some(name) = volume_of_shared_memory(&pod["containers"][0]) else { return false };
    let containers = entries(&pod["initContainers"]).chain(entries(&pod["containers"]));
    let mounts =
        Vec::from_iter(containers.flat_map(|container| entries(&container["volumeMounts"])));
    let is_below = |mount: &&Value| {
        mount["mountPath"].as_str().is_some_and(|path| Path::new(path).starts_with(SHARED_MEMORY))
    };
    let users = mounts.into_iter().filter(|mount| mount["name"] == *name || is_below(mount));
    let is_empty_dir = entries(&pod["volumes"])
        .any(|volume| volume["name"] == *name && volume["emptyDir"].is_object());
    is_empty_dir && users.count() == 1
}

/// Thousandths of the GPUs of one pod; `None` if the pool asks for none.
pub(super) fn gpu_milli(pool: &RunnerPool) -> Option<u32> {
    let requests = pool.spec.resources.iter().filter(|(name, _)| is_gpu(name));
    let amounts = requests.filter_map(|(name, amount)| {
        let milli = number::milli(&json!(amount))?;
        // Several time slices may all be of one device.
        Some(if name.ends_with(".shared") { milli.min(1_000) } else { milli })
    });
    amounts.reduce(u32::saturating_add)
}

/// Whether a resource is a GPU, a MIG instance such as `nvidia.com/mig-1g.10gb`, or a time slice of either.
fn is_gpu(resource: &str) -> bool {
    let device = resource.strip_suffix(".shared").unwrap_or(resource);
    device.ends_with("/gpu") || device.starts_with("nvidia.com/mig-")
}

fn command(pool: &RunnerPool, runner: &RunnerSetup<'_>) -> Vec<String> {
    let RunnerPoolSpec { resources, slots_per_runner, price, .. } = &pool.spec;
    let cpu = json!(resources.get("cpu"));
    let memory = json!(resources.get("memory"));
    let fixed = [
        "/ringrift/bin/ringrift-agent",
        "runner",
        "serve",
        "--pod=$(RINGRIFT_POD)",
        "--memory-limit-mib=$(RINGRIFT_MEMORY_LIMIT)",
        "--token-file=/ringrift/token/token",
        "--data-dir=/ringrift/work",
    ];
    let mut words = fixed.map(str::to_owned).to_vec();
    words.extend([
        format!("--pool={}", full_name(pool)),
        format!("--slots={slots_per_runner}"),
        format!("--agents={}", runner.agents),
        format!("--log-format={}", runner.log_format),
    ]);
    words.extend(runner.authorities.iter().map(|key| format!("--authority={key}")));
    words.extend(number::milli(&cpu).map(|milli| format!("--cpu-milli={milli}")));
    words.extend(number::mebibytes(&memory).map(|mib| format!("--memory-mib={mib}")));
    words.extend(gpu_milli(pool).map(|milli| format!("--gpus={}", milli / 1_000)));
    let price = price.clone().and_then(|price| price.decimal("price").ok());
    words.extend(price.map(|price| format!("--price={price}")));
    let is_unknown =
        |name: &String| is_gpu(name) && !PROBED_GPUS.iter().any(|maker| name.starts_with(maker));
    words.extend(resources.keys().any(is_unknown).then(|| "--assume-gpus".to_owned()));
    words
}
