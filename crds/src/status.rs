//! The status of every kind: a digest of the run with limited size. Fractional figures are text, since
//! Kubernetes objects should not hold floats.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Match-ups in a status; the agents have the others of a larger tournament. Each takes about 300 bytes,
/// and an object should stay far below etcd's limit of 1.5 MiB.
pub const MATCHUPS_MAX: usize = 64;
/// Failures in a status: as many as a run keeps with their texts.
pub const FAILURES_MAX: usize = 16;
/// Lines of a tournament's table: the largest number of contestants.
pub const STANDINGS_MAX: usize = 64;
/// Characters of a message or error in a status; the agents have the full text.
pub const TEXT_LENGTH_MAX: usize = 1_024;

/// The fields that every status has.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// The generation of the object that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The installation that handles the object, as namespace and name of its controllers' Lease. Other
    /// installations ignore the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub controller: Option<String>,
    /// The state in one word, for people. Programs read the conditions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub state: Option<String>,
    /// The cause of that state in one word.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub reason: Option<String>,
    /// The state in one sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub message: Option<String>,
    /// The conditions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 12))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// The state of the run at the last reconcile.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Its state is `Pending`, `Suspended`, `Running`, `Complete` or `Failed`.
    #[serde(flatten)]
    pub summary: Summary,
    /// The RunnerPool that runs the items; absent if agents do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub runner_pool_name: Option<String>,
    /// The agents' cluster that has the run. It is written before the run is submitted, and no other
    /// cluster gets the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub cluster_id: Option<String>,
    /// Id of the run in the agents' cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub run_id: Option<String>,
    /// Index of the last entry of the agents' log that this status includes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_index: Option<i64>,
    /// When the agents accepted the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// When the run ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// Finished and total items, such as `40/2000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub progress: Option<String>,
    /// Finished items: accepted pairs, tasks that succeeded, or settled generations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub succeeded: Option<i64>,
    /// Largest number of items that the run can need.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub desired: Option<i64>,
    /// Items that workers hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<i64>,
    /// Items that failed permanently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<i64>,
    /// The verdict of a Gauntlet or an Optimization: `Promote`, `Reject` or `Inconclusive`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub verdict: Option<String>,
    /// The `champion` of a Training with its `digest`, or the best values of an Optimization so far. `eloLead` is the
    /// smallest lead of a Gauntlet's candidate or a Tournament's leader over an opponent; `+inf` if it won every game.
    /// `image` has the images that the pods have run, with their digests, except in an Optimization.
    /// Gauntlets and Tournaments may have `bench` and `warnings`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 1_024))]
    pub results: BTreeMap<String, String>,
    /// Elo difference of the first match-ups with its 95 % confidence interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub elo: Option<String>,
    /// The first match-ups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub matchups: Vec<Matchup>,
    /// A Tournament's table, best first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub standings: Vec<Standing>,
    /// Number of openings that were used, number that the run has, and the seed that shuffled them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub openings: Option<String>,
    /// The first failures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub failures: Vec<Failure>,
}

/// One match-up, from the first contestant's side.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Matchup {
    /// The first contestant.
    #[schemars(length(max = 128))]
    pub first: String,
    /// The second.
    #[schemars(length(max = 128))]
    pub second: String,
    /// Pairs that the figures use.
    pub pairs: i64,
    /// Games won.
    pub wins: i64,
    /// Games drawn.
    pub draws: i64,
    /// Games lost.
    pub losses: i64,
    /// Elo difference with its 95 % confidence interval, such as `+13.3 (-0.9 to +26.7)` or `at least +96.5`;
    /// absent before the first figures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub elo: Option<String>,
    /// Log-likelihood ratio with its bounds; Gauntlets only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub llr: Option<String>,
    /// `AcceptH1`, `AcceptH0` or `Inconclusive`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub decision: Option<String>,
    /// Games that a contestant lost by its own fault, such as `net-0388 lost by 1 hang`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub faults: Option<String>,
}

/// A line of a Tournament's table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Standing {
    /// The contestant.
    #[schemars(length(max = 128))]
    pub name: String,
    /// Points of games, such as `12.5/20`.
    #[schemars(length(max = 32))]
    pub points: String,
    /// Games won.
    pub wins: i64,
    /// Games drawn.
    pub draws: i64,
    /// Games lost.
    pub losses: i64,
}

/// A task or pair that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// Index of the match-up; 0 for a Job.
    pub matchup: i64,
    /// Index of the pair or task.
    pub index: i64,
    /// The error.
    #[schemars(length(max = 1024))]
    pub error: String,
}
