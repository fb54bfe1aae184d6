//! The fields that the manifests of all kinds share: where and when a run goes on, and for how long its object stays.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::budget::{Budget, BudgetManifest};
use crate::manifest::schema::{LABEL, NAME, Rule};
use crate::manifest::{Converted, Target, inside};
use crate::resources::http;
use crate::resources::manifest::Resources;

/// The installation and the queue of an object that names none.
pub const DEFAULT: &str = "default";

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
    pub priority: u8,
    /// While true, no new task or pair starts; running ones finish. Mutable.
    #[serde(default)]
    pub suspend: bool,
    /// At one of these limits the work pauses and its tasks are stopped. It goes on when the limit is raised. Mutable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<BudgetManifest>,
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
#[schemars(transform = Rule::new("!has(self.verdict) || self.kind in ['Gauntlet', 'Optimization']").message("only a Gauntlet or an Optimization has a verdict"))]
pub struct Predecessor {
    /// Its kind.
    pub kind: PredecessorKind,
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
    /// With `Promote`, any other verdict of that object makes this one fail. By default any verdict will do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<RequiredVerdict>,
}

/// The verdict that an object must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum RequiredVerdict {
    Promote,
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

/// [`DEFAULT`], for serde.
#[must_use]
pub fn default() -> String {
    DEFAULT.to_owned()
}

const fn priority() -> u8 {
    50
}

impl Control {
    pub(crate) fn new(queue: &str, priority: u8, resources: http::Resources) -> Self {
        Self {
            cluster_name: default(),
            queue_name: queue.to_owned(),
            priority,
            suspend: false,
            budget: None,
            after: Vec::new(),
            resources: resources.into(),
            runner_pool_name: None,
            pending_deadline_seconds: None,
            active_deadline_seconds: None,
            ttl_seconds_after_succeeded: None,
            ttl_seconds_after_failed: None,
        }
    }

    /// # Errors
    /// For a limit that is not a positive amount.
    pub fn budget(&self) -> Converted<Option<Budget>> {
        let budget = self.budget.clone().map(BudgetManifest::into_http);
        budget.transpose().map_err(inside("spec.budget"))
    }

    /// The priority and the resources. In HTTP, the queue and the budget stand beside the spec.
    pub(crate) fn into_http(self, target: Target) -> Converted<(u8, http::Resources)> {
        let Self {
            cluster_name: _,
            queue_name: _,
            priority,
            suspend,
            budget: _,
            after,
            resources,
            runner_pool_name,
            pending_deadline_seconds,
            active_deadline_seconds,
            ttl_seconds_after_succeeded,
            ttl_seconds_after_failed,
        } = self;
        target.needs_controller("suspend", suspend)?;
        target.needs_controller("after", !after.is_empty())?;
        target.needs_controller("runnerPoolName", runner_pool_name.is_some())?;
        target.needs_controller("pendingDeadlineSeconds", pending_deadline_seconds.is_some())?;
        target.needs_controller("activeDeadlineSeconds", active_deadline_seconds.is_some())?;
        target
            .needs_controller("ttlSecondsAfterSucceeded", ttl_seconds_after_succeeded.is_some())?;
        target.needs_controller("ttlSecondsAfterFailed", ttl_seconds_after_failed.is_some())?;
        Ok((priority, resources.into_http().map_err(inside("resources"))?))
    }
}
