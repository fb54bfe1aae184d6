//! `RunnerPool`: long-lived pods of one image, which run the items of Jobs, Gauntlets and Tournaments.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use ringrift_spec::control;
use ringrift_spec::job::manifest::labels;
use ringrift_spec::manifest::number::Amount;
use ringrift_spec::manifest::schema::{IMAGE, LABEL, NAME, amount, decimal};
use ringrift_spec::program::manifest::EnvVar;
use ringrift_spec::resources::manifest::bytes;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::status::Summary;

/// The label of a pool that the controller has made, and deletes when it is not used any more.
pub const AUTOMATIC: &str = "ringrift.dev/automatic";
/// The label by which Kueue finds the LocalQueue of an object.
pub const KUEUE_QUEUE: &str = "kueue.x-k8s.io/queue-name";

/// Long-lived pods of one image. A change of the pods replaces them, and their items begin again without losing an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "RunnerPool",
    plural = "runnerpools",
    shortname = "rrp",
    category = "ringrift",
    namespaced,
    status = "RunnerPoolStatus",
    derive = "PartialEq",
    doc = "Long-lived pods of one image, which run tasks and pairs. Their number follows the work.",
    scale(spec_replicas_path = ".spec.runners.max", status_replicas_path = ".status.runners.ready"),
    validation = Rule::new("size(self.metadata.name) <= 40 && !self.metadata.name.contains('.')")
        .message("the name must have at most 40 characters, and no dot"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Ready", type_ = "integer", json_path = ".status.runners.ready"),
    printcolumn(name = "Desired", type_ = "integer", json_path = ".status.runners.desired"),
    printcolumn(name = "Busy", type_ = "integer", json_path = ".status.runners.busy"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Image", type_ = "string", json_path = ".spec.image"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Backlog", type_ = "integer", json_path = ".status.backlog", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct RunnerPoolSpec {
    /// The installation of RingRift that serves the object: the value `clusterName` of its chart.
    #[serde(default = "control::default")]
    #[schemars(length(min = 1, max = 63), regex(pattern = LABEL))]
    pub cluster_name: String,
    /// The image of the pods. The runner is copied into it, and needs none of its files.
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: String,
    /// While it is true, the pool has no pods.
    #[serde(default)]
    pub suspend: bool,
    /// The number of pods.
    #[serde(default)]
    #[x_kube(validation = Rule::new("self.min <= self.max").field_path(".min").message("min must not be more than max"))]
    pub runners: Runners,
    /// Tasks that run at the same time in one pod. They share its resources.
    #[serde(default = "one")]
    #[schemars(range(min = 1, max = 1_024))]
    pub slots_per_runner: i32,
    /// The pool grows if its tasks would take longer than this many seconds.
    #[serde(default = "minute")]
    #[schemars(range(min = 0, max = 86_400))]
    pub target_wait_seconds: i32,
    /// The resources of one pod, such as `{cpu: 8, memory: 32Gi, nvidia.com/gpu: 1}`. All but `cpu` and
    /// `ephemeral-storage` are limits too.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "quantities")]
    pub resources: BTreeMap<String, Amount>,
    /// Further limits of one pod, such as `{cpu: 8, ephemeral-storage: 20Gi}`. A quota or a LimitRange may demand them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "quantities")]
    pub limits: BTreeMap<String, Amount>,
    /// A ResourceClaimTemplate, for devices by Dynamic Resource Allocation. Each pod gets a claim of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub resource_claim_template_name: Option<String>,
    /// Environment variables of the pods, inherited by all tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub env: Vec<EnvVar>,
    /// `Always`, `IfNotPresent` or `Never`. By default Kubernetes decides by the tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Always", "IfNotPresent", "Never"]))]
    pub image_pull_policy: Option<String>,
    /// Secrets with which the image is pulled. By default they are those of the service account.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(min = 1, max = 253), regex(pattern = NAME)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub image_pull_secret_names: Vec<String>,
    /// Labels that the nodes must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "labels")]
    pub node_selector: BTreeMap<String, String>,
    /// The taints that the pods tolerate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub tolerations: Vec<Toleration>,
    /// The RuntimeClass of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub runtime_class_name: Option<String>,
    /// The PriorityClass of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub priority_class_name: Option<String>,
    /// The service account of the pods. Without it they get no token for the API server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub service_account_name: Option<String>,
    /// The user of the pods. The default is that of the installation, usually 65532, whatever the image says; 0 is root.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub run_as_user: Option<i64>,
    /// The largest size of `/ringrift/work`, where the output and the temporary directories of tasks are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "bytes")]
    pub scratch: Option<Amount>,
    /// The longest `graceSeconds` of its tasks; 30 by default. A deleted pod gets one minute more, to store checkpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 3_600))]
    pub grace_seconds: Option<i32>,
    /// The price of one pod for an hour, such as `"1.25"`. `ringrift usage` then shows the cost of its tasks and of its idle time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub price: Option<Amount>,
    /// A LocalQueue of Kueue, which admits the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub kueue_queue_name: Option<String>,
    /// Labels of the pods, such as a cost centre.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "labels")]
    pub pod_labels: BTreeMap<String, String>,
    /// A PodTemplate in this namespace, for volumes and other pod settings. Its container `runner` is the
    /// base of the runner container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub pod_template_name: Option<String>,
}

/// The number of pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(!deny_unknown_fields)]
pub struct Runners {
    /// Minimum number of pods.
    #[schemars(range(min = 0, max = 2_000))]
    pub min: i32,
    /// Maximum number of pods. `kubectl scale` sets it.
    #[schemars(range(min = 0, max = 2_000))]
    pub max: i32,
    /// Seconds before idle pods are removed.
    #[schemars(range(min = 0, max = 86_400))]
    pub idle_seconds: i32,
    /// Maximum number of pods that are waiting to start.
    #[schemars(range(min = 1, max = 2_000))]
    pub start_together: i32,
}

impl Default for Runners {
    fn default() -> Self {
        Self { min: 0, max: 16, idle_seconds: 300, start_together: 8 }
    }
}

/// A toleration, as in a pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Toleration {
    /// The key of the taint; all keys if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 317))]
    pub key: Option<String>,
    /// `Equal`, the default, or `Exists`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Equal", "Exists"]))]
    pub operator: Option<String>,
    /// The value for `Equal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub value: Option<String>,
    /// The effect of the taint; all effects if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["NoSchedule", "PreferNoSchedule", "NoExecute"]))]
    pub effect: Option<String>,
}

/// The state of a pool. Its figures are updated every ten seconds, and with each new state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RunnerPoolStatus {
    /// Its state is `Idle`, `Scaling`, `Steady`, `Stalled` or `Suspended`, and its conditions are `Available`, `Stalled` and `Observed`.
    #[serde(flatten)]
    pub summary: Summary,
    /// Its pods.
    pub runners: RunnerCounts,
    /// Items that run or could begin.
    pub backlog: i64,
}

/// The pods of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunnerCounts {
    /// Pods that the Deployment asks for.
    pub desired: i64,
    /// Pods whose runner takes work.
    pub ready: i64,
    /// Pods whose runner holds items.
    pub busy: i64,
}

fn quantities(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object", "maxProperties": 16, "additionalProperties": quantity(generator) })
}

const fn one() -> i32 {
    1
}

const fn minute() -> i32 {
    60
}

/// Any quantity that a pod may ask for.
fn quantity(_: &mut SchemaGenerator) -> Schema {
    amount(0, 1 << 50, r"^[0-9]+(\.[0-9]{1,3})?(m|k|Ki|M|Mi|G|Gi|T|Ti)?$")
}
