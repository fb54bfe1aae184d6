//! `WorkQueue`: the queue of a tenant, with its share and its limits.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use ringrift_spec::control;
use ringrift_spec::job::manifest::labels;
use ringrift_spec::manifest::number::Amount;
use ringrift_spec::manifest::schema::{LABEL, NAME, amount};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::status::Summary;

/// The queue of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "WorkQueue",
    plural = "workqueues",
    shortname = "rrq",
    category = "ringrift",
    status = "WorkQueueStatus",
    derive = "PartialEq",
    doc = "The queue of a tenant: which namespaces may use it, its share and its limits.",
    validation = Rule::new("size(self.metadata.name) <= 63").message("the name must have at most 63 characters"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Queued", type_ = "integer", json_path = ".status.queued"),
    printcolumn(name = "Running", type_ = "integer", json_path = ".status.running"),
    printcolumn(name = "Gpu", type_ = "string", json_path = ".status.gpu"),
    printcolumn(name = "Weight", type_ = "integer", json_path = ".spec.weight"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct WorkQueueSpec {
    /// The installation of RingRift that serves the object: the value `clusterName` of its chart.
    #[serde(default = "control::default")]
    #[schemars(length(min = 1, max = 63), regex(pattern = LABEL))]
    pub cluster_name: String,
    /// The namespaces that may use the queue. Without it none may; `{}` admits all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Namespaces>,
    /// Its share when several queues have work for the same slots. A queue with weight 2 gets twice as much as one with 1.
    #[serde(default = "one")]
    #[schemars(range(min = 1, max = 1_000))]
    pub weight: i32,
    /// Its limits, for all its namespaces together.
    #[serde(default)]
    pub limits: QueueLimits,
    /// With `Hold`, no new item starts; running ones finish.
    #[serde(default)]
    pub stop_policy: StopPolicy,
    /// The LocalQueue of Kueue that admits the pools which the controller makes for objects of this queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub kueue_queue_name: Option<String>,
}

/// Chooses namespaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Namespaces {
    /// Labels that a namespace must have. Each has its own name as `kubernetes.io/metadata.name`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "labels")]
    pub match_labels: BTreeMap<String, String>,
}

/// The limits of a queue. By default there are none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct QueueLimits {
    /// Items that may run at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub running: Option<i32>,
    /// Maximum number of waiting items. Runs add more as the queue empties.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub queued: Option<i32>,
    /// GPUs that the running items may use together, such as `16` or `1500m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "gpu_limit")]
    pub gpu: Option<Amount>,
    /// Priority cap. Work that asks for a higher priority is scheduled with this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 100))]
    pub priority: Option<i32>,
}

/// Whether the items of a queue may begin.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum StopPolicy {
    #[default]
    None,
    Hold,
}

/// The load of a queue. Its figures are updated every ten seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct WorkQueueStatus {
    /// Its state is `Active`, `Held` or `Deleting`, and its condition is `Active`.
    #[serde(flatten)]
    pub summary: Summary,
    /// Items that wait. A Job keeps only its next few tasks here.
    pub queued: i64,
    /// Items that workers hold.
    pub running: i64,
    /// The GPUs that those items use.
    #[schemars(length(max = 32))]
    pub gpu: String,
}

const fn one() -> i32 {
    1
}

fn gpu_limit(_: &mut SchemaGenerator) -> Schema {
    amount(0, 999_999, r"^([0-9]{1,6}(\.[0-9]{1,3})?|[0-9]{1,9}m)$")
}
