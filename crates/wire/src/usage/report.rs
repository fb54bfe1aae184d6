//! The measurements that a node adds to the totals.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Body of `POST /nodes/{node_id}/usage`: what a node has measured since its last report.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeReport {
    /// A random number of this start of its agent.
    pub life: u64,
    /// The number of the report in that life, from 1. A repeat counts once.
    pub number: u64,
    /// The time since its agent started.
    pub uptime_seconds: f64,
    /// Its price for an hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<f64>,
    /// Whether the node leaves now.
    #[serde(default)]
    pub is_last: bool,
    /// The use by its tasks; at most 256 entries.
    #[serde(default)]
    pub runs: Vec<RunReport>,
    /// The tasks that leave their GPUs idle now; at most 256.
    #[serde(default)]
    pub idle_tasks: Vec<IdleReport>,
}

/// The use by the tasks of one run on one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RunReport {
    /// Absent for single items.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
    /// Their queue.
    pub queue: String,
    /// The reserved GPU time for which a driver gave a load.
    pub gpu_measured_seconds: f64,
    /// The part of it in which the GPUs worked.
    pub gpu_busy_seconds: f64,
    /// The reserved GPU time in which successful attempts started their programs.
    pub gpu_startup_seconds: f64,
    /// That in which they fetched inputs or stored outputs.
    pub gpu_transfer_seconds: f64,
    /// The CPU time of their processes.
    pub cpu_busy_seconds: f64,
    /// The part of it that tasks without reserved CPUs have used.
    pub cpu_unreserved_seconds: f64,
}

/// A task that leaves its GPUs idle.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct IdleReport {
    /// Its item.
    pub work_id: String,
    /// For how long.
    pub seconds: f64,
}
