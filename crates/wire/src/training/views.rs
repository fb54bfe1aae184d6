//! Trainings, matches and data as the routes of the original orchestrator show them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{TrainingSummary, When};
use crate::pair::Contestant;
use crate::run::{Phase, Play, default_queue};
use crate::work::Resources;

/// Reply of `GET /training/status` and `GET /improvement/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingJobs {
    /// Always true.
    pub success: bool,
    /// All Trainings.
    pub jobs: Vec<TrainingSummary>,
}

/// Reply of `GET /training/metrics`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingMetrics {
    /// The losses of the 20 newest models of each Training, oldest first.
    pub configs: BTreeMap<String, Vec<Epoch>>,
}

/// The losses of one model.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Epoch {
    /// Its generation.
    pub epoch: u32,
    /// The loss that its trainer reported.
    pub loss: Option<f64>,
    /// The loss on positions that it has not learnt from.
    pub holdout_loss: Option<f64>,
}

/// Query of `GET /games/analytics`.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AnalyticsQuery {
    /// The length of the period. The default is 24.
    #[serde(default)]
    pub hours: Option<f64>,
}

/// Reply of `GET /games/analytics`: the games whose training began within the period, or has yet to.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GameAnalytics {
    /// The length of the period.
    pub period_hours: f64,
    /// The games of all Trainings.
    pub total_games: u64,
    /// Those of each one.
    pub configs: BTreeMap<String, GameFigures>,
}

/// The games of one Training.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GameFigures {
    /// Their number.
    pub games: u64,
    /// The positions of one on average; null without games.
    pub avg_length: Option<f64>,
    /// Their number over the hours of the period.
    pub throughput_per_hour: f64,
}

/// Query of `GET /training/trigger`.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TriggerQuery {
    /// New games.
    pub games_available: u64,
    /// Hours since the last training began.
    pub hours_since_last_training: f64,
    /// As in a spec. The default is 5,000.
    #[serde(default)]
    pub games_min: Option<u64>,
    /// As in a spec. The default is 1.
    #[serde(default)]
    pub hours_min: Option<f64>,
    /// As in a spec. The default is 12.
    #[serde(default)]
    pub hours_max: Option<f64>,
}

impl TriggerQuery {
    /// The conditions, with the defaults of the legacy orchestrator.
    #[must_use]
    pub fn when(&self) -> When {
        When {
            games_min: self.games_min.unwrap_or(5_000),
            hours_min: self.hours_min.unwrap_or(1.0),
            hours_max: self.hours_max.unwrap_or(12.0),
        }
    }
}

/// Reply of `GET /training/trigger`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TriggerReply {
    /// Whether a training is due.
    pub should_train: bool,
    /// The figures that decide it.
    pub reason: String,
}

/// Query of `GET /training/priority`.
#[derive(Debug, Clone, PartialEq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PriorityQuery {
    /// The model of the node's GPU, such as `H100`; empty without one.
    pub gpu_type: String,
    /// The memory of the node.
    pub memory_gb: f64,
    /// Its load in percent.
    pub current_load: f64,
    /// Whether it has the games.
    pub has_training_data: bool,
}

/// Reply of `GET /training/priority`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PriorityReply {
    /// The node with the highest one trains.
    pub priority: f64,
}

/// Body of `POST /abtest/create`: a tournament of two players.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAbTest {
    /// The id of its run is `abtest-` and this name.
    pub name: String,
    /// The queue of its run.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The first player.
    pub model_a: Contestant,
    /// The second one.
    pub model_b: Contestant,
    /// Its games, rounded up to whole pairs. The default is 100.
    #[serde(default)]
    pub target_games: Option<u32>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
}

/// Query of `GET /abtest/status`, and body of `POST /abtest/cancel`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams, ToSchema)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AbTestId {
    /// The id of its run.
    pub test_id: String,
}

/// An A/B test.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AbTest {
    /// The id of its run.
    pub test_id: String,
    /// The phase of that run.
    pub status: Phase,
    /// Games that the first player won.
    pub model_a_wins: u32,
    /// Games that the second one won.
    pub model_b_wins: u32,
    /// Drawn games.
    pub draws: u32,
    /// The lead of the first player in Elo, with its 95 % interval.
    pub elo: Option<String>,
    /// The name of the stronger player, if that interval shows one.
    pub likely_winner: Option<String>,
}

/// Reply of `GET /abtest/list`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AbTests {
    /// The 100 newest.
    pub tests: Vec<AbTest>,
}

/// Reply of `GET /sync/status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SyncStatus {
    /// Whether blobs have too few copies, so that the leader has them copied.
    pub sync_in_progress: bool,
    /// The number of those blobs.
    pub pending: usize,
    /// Blobs without a holder.
    pub lost: usize,
}

/// Reply of `GET /data_manifest` and `GET /cluster_data_manifest`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DataManifest {
    /// By node. `GET /data?all=true` lists the blobs themselves.
    pub nodes: BTreeMap<String, HeldData>,
}

/// The blobs of one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HeldData {
    /// Their number.
    pub blobs: u64,
    /// Their bytes.
    pub bytes: u64,
}
