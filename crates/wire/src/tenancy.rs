//! Tenants' queues, what nodes have, and sessions.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The highest priority. As a cap it limits no item, so it removes the cap.
pub const NO_PRIORITY_CAP: u32 = 100;

/// Body of `PUT /queues/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct QueueSettings {
    /// Weight of this queue when several queues have work, 1 to 1,000. A queue with weight 2 gets twice the
    /// share of one with weight 1.
    pub weight: u32,
    /// Largest number of items that workers may hold at the same time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_running: Option<u32>,
    /// Largest number of items that may wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_queued: Option<u32>,
    /// Largest GPU share of all held items together, in thousandths of a device.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_gpu_milli: Option<u32>,
    /// Priority cap, 0 to 100. Items that ask for a higher priority are scheduled with this one.
    /// Omit it to keep the current cap; 100 removes it. Replies have it beside `settings`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_priority: Option<u32>,
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            weight: 1,
            max_running: None,
            max_queued: None,
            max_gpu_milli: None,
            max_priority: None,
        }
    }
}

impl QueueSettings {
    /// The request that gives a queue exactly these settings. It names the cap only if there is one
    /// to set or remove, since older agents refuse the field.
    #[must_use]
    pub fn replacing(self, queue: Option<&Queue>) -> Self {
        let removal = queue.and_then(|it| it.max_priority).map(|_| NO_PRIORITY_CAP);
        Self { max_priority: self.max_priority.or(removal), ..self }
    }
}

/// A queue with its load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Queue {
    /// Its name.
    pub name: String,
    /// Its settings.
    pub settings: QueueSettings,
    // Not in `settings`: released clients refuse unknown fields there.
    /// Its priority cap, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_priority: Option<u32>,
    /// Items that wait: pending, delayed or blocked.
    pub queued: u64,
    /// Items that workers hold.
    pub held: u64,
    /// GPU share of the held items, in thousandths of a device.
    pub gpu_milli: u64,
}

impl Queue {
    /// Its settings, including the priority cap.
    #[must_use]
    pub const fn all_settings(&self) -> QueueSettings {
        QueueSettings { max_priority: self.max_priority, ..self.settings }
    }
}

/// Reply of `GET /queues`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Queues {
    /// All queues, by name.
    pub queues: Vec<Queue>,
}

/// Reply of the requests that set or remove the settings of a queue, or the capacity or drain of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Set {
    /// `set` or `removed`.
    pub status: SetOutcome,
    /// The queue or node.
    pub name: String,
}

words! {
    /// Result of a change to the settings of a queue or a node.
    pub enum SetOutcome {
        /// The new values apply now.
        Set = "set",
        /// The values were removed.
        Removed = "removed",
    }
}

/// Body of `PUT /nodes/{node_id}/capacity`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Capacity {
    /// Thousandths of a CPU.
    pub cpu_milli: u32,
    /// Mebibytes of memory.
    pub memory_mib: u32,
    /// Number of GPU devices.
    #[serde(default)]
    pub gpu_devices: u16,
    /// Mebibytes of disk that are free now.
    #[serde(default)]
    pub disk_free_mib: u32,
    /// The GPU devices, if more than their number is known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gpus: Vec<Gpu>,
    /// Unix time at which the node goes away, such as a rented machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<f64>,
    /// GPU devices that get no tasks, with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gpu_faults: Vec<String>,
}

/// A GPU device of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Gpu {
    /// Its number on the node. It stays the same as long as the device is there.
    pub device: u16,
    /// The name by which its driver knows it, such as `GPU-8f6d1e2a-...`.
    pub id: String,
    /// Its model.
    pub model: String,
    /// Mebibytes of its memory; 0 if unknown.
    pub memory_mib: u32,
    /// Devices with the same number are linked, such as by NVLink. 0 if it is linked to none. 65535 marks a MIG
    /// instance, which no task gets together with another device.
    #[serde(default, skip_serializing_if = "is_alone")]
    pub group: u16,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_alone(group: &u16) -> bool {
    *group == 0
}

/// The source of a node's capacity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReportedBy {
    /// An operator. This value stays until it is removed.
    #[default]
    Operator,
    /// The node's own agent. It changes nothing while an operator's value exists.
    Agent,
}

/// Query of `PUT /nodes/{node_id}/capacity`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CapacityQuery {
    /// The source of the value.
    #[param(inline)]
    pub by: ReportedBy,
    // Not in `Capacity`: released clients refuse unknown fields there, in replies too.
    /// Seconds for which the node's tasks outlive its agent, at most 15. Without it, the leader assumes 15.
    pub restarts_within_seconds: Option<f64>,
}

/// Query of `DELETE /nodes/{node_id}/capacity`, and of `PUT` and `DELETE /nodes/{node_id}/drain`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct SourceQuery {
    /// The source of the value.
    #[param(inline)]
    pub by: ReportedBy,
}

/// Body of `PUT /nodes/{node_id}/drain`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Drain {
    /// Why the node gets no new work. Others see it.
    pub reason: String,
    /// Seconds after which the node stops what still runs and gives it back. Without it, all that runs may end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<f64>,
    /// Leave for good: the agent hands its vote and blobs over, and exits when its tasks have ended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leave: bool,
}

/// A node that gets no new work.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DrainedNode {
    /// The node.
    pub node_id: String,
    /// Why.
    pub reason: String,
    /// Unix time since when.
    pub since: f64,
    /// A person, or the node's own agent, which ends it when the cause is gone.
    #[serde(default)]
    pub said_by: ReportedBy,
    /// Unix time at which it gives back what it still holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<f64>,
    /// Whether it was told to leave for good.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leave: bool,
    /// Number of items that it holds.
    pub held: u64,
}

/// Query of `GET /nodes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct NodesQuery {
    /// Only this node.
    pub node_id: Option<String>,
}

/// The capacity of a node, and how much of it is reserved.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeCapacity {
    /// The node.
    pub node_id: String,
    /// Its capacity.
    pub capacity: Capacity,
    /// The source of the value.
    pub said_by: ReportedBy,
    /// Thousandths of a CPU that are reserved.
    pub reserved_cpu_milli: u64,
    /// Mebibytes of memory that are reserved.
    pub reserved_memory_mib: u64,
    /// Reserved GPU share of all devices together, in thousandths of a device.
    pub reserved_gpu_milli: u64,
    /// Number of items that it holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<u64>,
    /// Seconds for which its tasks outlive its agent, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts_within_seconds: Option<f64>,
    /// Its price for an hour, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<f64>,
}

/// Reply of `GET /nodes`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Nodes {
    /// Nodes with known capacity, sorted by name.
    pub nodes: Vec<NodeCapacity>,
    /// Nodes that get no new work, sorted by name.
    #[serde(default)]
    pub drained: Vec<DrainedNode>,
}

/// Reply of `POST /sessions` and `DELETE /sessions/{id}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Session {
    /// `open` or `closed`.
    pub status: SessionStatus,
    /// Send it in the header `x-ringrift-session` of further requests.
    pub session_id: String,
}

words! {
    /// Whether a session accepts requests.
    pub enum SessionStatus {
        /// It accepts requests.
        Open = "open",
        /// It has ended.
        Closed = "closed",
    }
}
