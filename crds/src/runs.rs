//! The kinds that are runs. Their specs are the manifest forms of `ringrift-spec`.
//!
//! `kubectl get job` shows the `batch/v1` kind; use `rrj` or `jobs.ringrift.dev` for this one.

use kube::CustomResource;
use ringrift_spec::{gauntlet, job, optimization, tournament, training};
use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};

use crate::status::Status;

/// The fields of a spec that may change at any time.
pub(crate) const CHANGING: [&str; 9] = [
    "activeDeadlineSeconds",
    "budget",
    "deleteChampion",
    "parallelism",
    "pendingDeadlineSeconds",
    "priority",
    "suspend",
    "ttlSecondsAfterFailed",
    "ttlSecondsAfterSucceeded",
];
/// The fields of a Training that must not change. A change of any other one applies from the next generation.
pub(crate) const FROZEN: [&str; 5] = ["after", "clusterName", "order", "queueName", "seed"];

/// Runs one command, several times if asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, JsonSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Job",
    plural = "jobs",
    shortname = "rrj",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Runs one command, several times if asked.",
    scale(spec_replicas_path = ".spec.parallelism", status_replicas_path = ".status.active"),
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Progress", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active"),
    printcolumn(name = "Failed", type_ = "integer", json_path = ".status.failed"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(transparent)]
#[schemars(transform = signed_formats)]
pub struct JobSpec(pub job::manifest::JobSpec);

/// One candidate against baselines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, JsonSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Gauntlet",
    plural = "gauntlets",
    shortname = "rrg",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Tests a candidate against baselines: pairs of games, with a sequential test for each baseline.",
    scale(spec_replicas_path = ".spec.parallelism", status_replicas_path = ".status.active"),
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Pairs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    // Objects that ended under an earlier controller have only the second field.
    printcolumn(name = "Elo", type_ = "string", json_path = ".status['results.eloLead','elo']"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active", priority = 1),
    printcolumn(name = "Failed", type_ = "integer", json_path = ".status.failed", priority = 1),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(transparent)]
#[schemars(transform = signed_formats)]
pub struct GauntletSpec(pub gauntlet::manifest::GauntletSpec);

/// Every player against every other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, JsonSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Tournament",
    plural = "tournaments",
    shortname = "rrt",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Every player against every other, with a fixed number of pairs of games.",
    scale(spec_replicas_path = ".spec.parallelism", status_replicas_path = ".status.active"),
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Pairs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Leader", type_ = "string", json_path = ".status.standings[0].name"),
    printcolumn(name = "Points", type_ = "string", json_path = ".status.standings[0].points"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    // Objects that ended under an earlier controller have only the second field.
    printcolumn(name = "Elo", type_ = "string", json_path = ".status['results.eloLead','elo']", priority = 1),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active", priority = 1),
    printcolumn(name = "Failed", type_ = "integer", json_path = ".status.failed", priority = 1),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(transparent)]
#[schemars(transform = signed_formats)]
pub struct TournamentSpec(pub tournament::manifest::TournamentSpec);

/// The search for the strongest values of an engine's parameters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, JsonSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Optimization",
    plural = "optimizations",
    shortname = "rro",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Tunes the parameters of an engine by SPSA or CMA-ES, and tests the result against the start.",
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Pairs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(transparent)]
#[schemars(transform = signed_formats)]
pub struct OptimizationSpec(pub optimization::manifest::OptimizationSpec);

/// A loop of self-play, training and evaluation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, JsonSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Training",
    plural = "trainings",
    shortname = "rrtr",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Improves a model in a loop of play, training and judging. Its champion outlives the object.",
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Generations", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Champion", type_ = "string", json_path = ".status.results.champion"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(transparent)]
#[schemars(transform = signed_formats)]
pub struct TrainingSpec(pub training::manifest::TrainingSpec);

/// Kubernetes knows only signed integers. The bounds of each field keep it within its type.
fn signed_formats(schema: &mut Schema) {
    if let Some(format) = schema.get_mut("format") {
        match format.as_str() {
            Some("uint8" | "uint16" | "uint32") => *format = "int32".into(),
            Some("uint64") => *format = "int64".into(),
            Some(_) | None => {}
        }
    }
    transform_subschemas(&mut signed_formats, schema);
}
