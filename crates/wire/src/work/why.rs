//! Why an item does not run yet.

use std::collections::BTreeMap;

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ItemStatus;

/// Reply of `GET /work/{work_id}/why`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Why {
    /// The item.
    pub work_id: String,
    /// As in the item itself.
    pub status: ItemStatus,
    /// The reasons, most important first; empty if the item does not wait.
    pub pending: Vec<Pending>,
}

/// One reason why an item waits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Pending {
    /// The reason in one word.
    pub reason: PendingReason,
    /// The reason as a sentence with its numbers.
    pub message: String,
    /// The numbers by name, such as `held` and `limit`. Each reason has its own names.
    #[serde(default)]
    pub numbers: BTreeMap<String, u64>,
    /// The run, queue, group, item, directory, label or node that the reason is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
}

words! {
    /// Why an item waits.
    pub enum PendingReason {
        /// It cannot be claimed before a certain time.
        Delayed = "delayed",
        /// A person has suspended its run.
        Suspended = "suspended",
        /// Its run begins when others have ended.
        AfterRun = "after_run",
        /// Other items have to end first.
        Dependencies = "dependencies",
        /// A worker holds another item of its group, or such an item is ahead of it.
        GroupBusy = "group_busy",
        /// A node is setting up the directory of its run.
        SettingUp = "setting_up",
        /// Its run has no items, since its queue takes no more of them.
        QueueFull = "queue_full",
        /// Workers hold as many items of its queue as the queue's `max_running` allows.
        QueueMaxRunning = "queue_max_running",
        /// Held items of its queue use as much GPU as the queue's `max_gpu_milli` allows.
        QueueMaxGpu = "queue_max_gpu",
        /// It needs more resources than any node has.
        NoNodeLargeEnough = "no_node_large_enough",
        /// No known node has the capabilities and labels that it needs.
        NoCapableNode = "no_capable_node",
        /// The nodes that could run it lack the directory that it runs in, or one of its secrets.
        NoFolder = "no_folder",
        /// Its pool has fewer runners than its work needs. `about` has the cause in one word, if there is one.
        Runners = "runners",
        /// The nodes that could run it are drained.
        Drained = "drained",
        /// The nodes that could run it have too few free resources now.
        NoRoom = "no_room",
        /// Workers hold as many items of its array as allowed.
        ArrayFull = "array_full",
        /// The cluster has reached its limit of unfinished items. Items of arrays and runs wait for this.
        Full = "full",
        /// The unfinished items have reached the limit of their total size. Items of arrays and runs
        /// wait for this.
        TooHeavy = "too_heavy",
        /// Other items are ahead of it.
        InLine = "in_line",
        /// It is next, but no suitable node has asked for work.
        NoClaimer = "no_claimer",
        /// A voter or a tenth of the nodes is gone, and its priority is below 50.
        ClusterUnhealthy = "cluster_unhealthy",
        /// The tasks that hold its room wait for nested runs, which need that room too. `about` is such a run.
        Deadlock = "deadlock",
    }
}
