//! The load of a node or a task over time. Each node keeps its own samples.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Query of the routes that return [`Utilization`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct UtilizationQuery {
    /// For a task: the attempt, from 1; the last one if absent.
    pub attempt: Option<u32>,
    /// Only the samples of so many seconds up to the newest one.
    pub last_seconds: Option<u32>,
    /// Merges neighbours, so that about this many samples are left at most.
    pub samples: Option<u32>,
}

/// Reply of `GET /nodes/{node_id}/utilization` and `GET /work/{work_id}/utilization`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Utilization {
    /// The oldest first. Older samples cover more time.
    pub samples: Vec<LoadSample>,
}

/// The load during some time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LoadSample {
    /// The Unix time of its end, by the node's clock.
    pub time: f64,
    /// Its length.
    pub seconds: f64,
    /// The mean number of busy CPUs; null if it is unknown.
    pub cpus: Option<f64>,
    /// The most memory in use.
    pub memory_mib: u64,
    /// All GPUs of a node, or those that a task has reserved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gpus: Vec<GpuSample>,
}

/// The load of a whole GPU, also if tasks share it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GpuSample {
    /// The name by which its driver knows it, or else its number.
    pub id: String,
    /// The part of the time in which it worked; null if the driver gives no figure, as for MIG instances.
    pub percent: Option<f64>,
    /// The most of its memory in use; null if the driver gives no figure.
    pub memory_mib: Option<u64>,
}
