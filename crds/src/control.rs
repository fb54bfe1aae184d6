//! The fields that all kinds of runs have in common: where and when a run goes on, and for how long its object stays.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::resources::Resources;

/// The fields of a spec that may change at any time.
pub const CHANGING: [&str; 8] = [
    "activeDeadlineSeconds",
    "deleteChampion",
    "parallelism",
    "pendingDeadlineSeconds",
    "priority",
    "suspend",
    "ttlSecondsAfterFailed",
    "ttlSecondsAfterSucceeded",
];
/// The installation and the queue of an object that names none.
pub const DEFAULT: &str = "default";

/// The name of an object, and a name without dots.
pub(crate) const NAME: &str = r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$";
pub(crate) const LABEL: &str = r"^[a-z0-9]([a-z0-9-]*[a-z0-9])?$";
pub(crate) const IMAGE: &str = r"^[!-~]+$";
/// Ten years.
const SECONDS_MAX: i32 = 315_360_000;

/// The common fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Control {
    /// The installation of RingRift that serves the object: the value `clusterName` of its chart.
    #[serde(default = "default")]
    #[schemars(length(min = 1, max = 63), regex(pattern = LABEL))]
    pub cluster_name: String,
    /// A WorkQueue that admits this namespace. `default` needs none.
    #[serde(default = "default")]
    #[schemars(length(min = 1, max = 63), regex(pattern = NAME))]
    pub queue_name: String,
    /// Priority; larger numbers run first. Mutable, except in an Optimization.
    #[serde(default = "priority")]
    #[schemars(range(min = 0, max = 100))]
    pub priority: i32,
    /// While true, no new task or pair starts; running ones finish. Mutable.
    #[serde(default)]
    pub suspend: bool,
    /// Objects of this namespace that must be complete first. If one of them fails, this one fails.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub after: Vec<Predecessor>,
    /// Resources that each task or pair reserves.
    #[serde(default)]
    pub resources: Resources,
    /// A RunnerPool of this namespace that runs the work. Without it, the controller makes a pool for the image and the
    /// resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 40), regex(pattern = LABEL))]
    pub runner_pool_name: Option<String>,
    /// The object fails if no work has begun after this many seconds. The timer restarts after `suspend`.
    /// Mutable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = SECONDS_MAX))]
    pub pending_deadline_seconds: Option<i32>,
    /// The object fails if it has not ended this many seconds after its `startTime`. The timer restarts after
    /// `suspend`. Mutable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = SECONDS_MAX))]
    pub active_deadline_seconds: Option<i32>,
    /// The controller deletes the object this many seconds after it is complete. By default it stays.
    /// Mutable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = SECONDS_MAX))]
    pub ttl_seconds_after_succeeded: Option<i32>,
    /// The controller deletes the object this many seconds after it has failed. By default it stays. Mutable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = SECONDS_MAX))]
    pub ttl_seconds_after_failed: Option<i32>,
}

/// An object that must be complete first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Predecessor {
    /// Its kind.
    pub kind: PredecessorKind,
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
}

/// The kinds that are runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum PredecessorKind {
    Job,
    Gauntlet,
    Tournament,
    Training,
    Optimization,
}

pub(crate) fn default() -> String {
    DEFAULT.to_owned()
}

const fn priority() -> i32 {
    50
}
