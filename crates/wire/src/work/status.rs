//! The status and the history of the queue.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ItemStatus, WorkItem};

/// Reply of `GET /work/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct QueueStatus {
    /// Number of items that the queue remembers.
    pub total_items: u64,
    /// Counts by status.
    pub by_status: BTreeMap<String, u64>,
    /// Counts of unfinished items by work type.
    pub by_type: BTreeMap<String, u64>,
    /// The first ten claimable items.
    pub pending: Vec<WorkItem>,
    /// Items that workers hold, at most one hundred.
    pub running: Vec<WorkItem>,
    /// Whether this reply comes from the leader.
    pub is_leader: bool,
    /// The leader.
    pub leader_id: Option<String>,
    /// How full the queue is.
    pub backpressure: Backpressure,
    /// The capacity that each queue could use now, for programs that start and stop machines.
    #[serde(default)]
    pub wanted: BTreeMap<String, Wanted>,
}

/// The capacity that a queue could use now: for what runs, and for what could run if there were a node for
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Wanted {
    /// Slots.
    pub slots: u64,
    /// GPU devices.
    pub gpus: f64,
}

/// How full the queue is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Backpressure {
    /// Whether the queue refuses new items now.
    pub active: bool,
    /// Unfinished items.
    pub pending_count: u64,
    /// Number of unfinished items from which new ones are refused.
    pub hard_limit: u64,
    /// `pending_count` in per cent of `hard_limit`.
    pub utilization_pct: f64,
}

/// Reply of `GET /work/populator`: the planners that fill the queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PopulatorStatus {
    /// Always true: planners run on the leader.
    pub enabled: bool,
    /// Claimable items.
    pub current_queue_depth: u64,
    /// Active runs.
    pub active_runs: u64,
    /// Items that the active runs have added since they were submitted.
    pub total_queued: u64,
    /// Whether this agent leads.
    pub is_leader: bool,
}

/// Reply of `GET /work/node/{node_id}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeWork {
    /// The node.
    pub node_id: String,
    /// The items that it holds.
    pub work_items: Vec<WorkItem>,
    /// Number of items in this reply.
    pub count: usize,
}

/// Query of `GET /work/history`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HistoryQuery {
    /// Largest number of items in the reply, newest first; 1 to 1,000.
    #[serde(default = "fifty")]
    pub limit: u32,
    /// Only items of this status: `completed`, `failed` or `cancelled`.
    #[serde(default)]
    #[param(value_type = Option<String>)]
    pub status: Option<ItemStatus>,
}

const fn fifty() -> u32 {
    50
}

/// Reply of `GET /work/history`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct History {
    /// Ended items, newest first.
    pub history: Vec<WorkItem>,
    /// Number of items in this reply.
    pub count: usize,
    /// As in the request.
    pub limit: u32,
    /// As in the request.
    pub status_filter: Option<ItemStatus>,
}
