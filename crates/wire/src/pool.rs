//! Pools of pods that run work, as the Kubernetes controller and the agents speak of them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// The service account whose tokens may change the runs and blobs of its namespace.
pub const EDIT_ACCOUNT: &str = "ringrift-edit";
/// The one whose tokens may read them.
pub const VIEW_ACCOUNT: &str = "ringrift-view";
/// The life of those tokens, and so the time for which access outlasts a role. It is the shortest that Kubernetes issues.
pub const USER_TOKEN_SECONDS_MAX: u64 = 600;

/// The audience of the tokens that let a pod serve a pool of its namespace, such as `ringrift:ringrift-5b1c09ae:gpu`.
#[must_use]
pub fn audience(cluster_id: &str, pool: &str) -> String {
    format!("ringrift:{cluster_id}:{pool}")
}

/// Reply of `GET /pools` and `PUT /pools`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Pools {
    /// The cluster of these agents.
    pub cluster_id: String,
    /// The pools that have an active run or a runner, by names such as `lab:gpu`.
    pub pools: BTreeMap<String, PoolLoad>,
    /// Whether namespaces serve themselves.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub self_service: bool,
    /// In the reply of `PUT /pools`: the namespaces that the controller must report, each with the UIDs of its new service accounts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unconfirmed: BTreeMap<String, BTreeSet<String>>,
}

/// The work and the runners of a pool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PoolLoad {
    /// Active runs.
    pub runs: u64,
    /// Slots that the work could use now.
    pub slots: u64,
    /// Of these, the slots of runs whose tasks take an unknown time.
    pub slots_untimed: u64,
    /// Milliseconds that one slot would need for the remaining tasks of the other runs.
    pub work_ms: u64,
    /// Whether idle runners should stay: they keep the programs of a Training, and no pool waits for room.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_warm: bool,
    /// The runners, each with the number of items that it holds.
    pub runners: BTreeMap<String, u64>,
    /// The runners of which no GPU works, each with the first fault.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gpu_faults: BTreeMap<String, String>,
    /// The runners of which only some GPUs work, each with the first fault.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub partial_gpu_faults: BTreeMap<String, String>,
    /// The runners whose image the agents ask for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_image: Vec<String>,
    /// The runners that get no more work. The controller replaces their pods when they are idle.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drained: Vec<String>,
}

/// Body of `PUT /pools`. The leader keeps it in memory until the next one comes, to explain why items wait.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PoolObstacles {
    /// The pools that have fewer runners than their work needs, by name.
    pub obstacles: BTreeMap<String, PoolObstacle>,
}

/// The cause for which a pool lacks runners.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PoolObstacle {
    /// One word, such as `ImagePullFailed`.
    pub reason: String,
    /// A sentence.
    pub message: String,
}

/// Body and reply of `PUT /pools/keys`: the public keys with which Kubernetes signs the tokens of pods, as its
/// `/openid/v1/jwks` has them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PodKeys {
    /// JSON Web Keys: RSA, or elliptic curves of 256 or 384 bits.
    #[schema(value_type = Vec<Object>)]
    pub keys: Vec<Value>,
    /// The audience of the tokens with which people serve themselves. It also isolates the blobs of namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_audience: Option<String>,
}

/// Body and reply of `PUT /pools/images`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunnerImages {
    /// The image of each runner, with its digest.
    pub images: BTreeMap<String, String>,
}
