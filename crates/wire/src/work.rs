//! The work operations. Field names and shapes are those of the original implementation where it had them.

mod add;
mod status;
mod why;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::data::BlobId;
use ringrift_spec::limits;
use ringrift_spec::run::pins::FileCheck;
use ringrift_spec::time::Span;
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::add::{
    Add, AddArray, AddBatch, AddOutcome, Added, AddedArray, AddedBatch, After, Condition, Resources,
};
pub use self::status::{
    Backpressure, History, HistoryQuery, NodeWork, PopulatorStatus, QueueStatus, Wanted,
};
pub use self::why::{Pending, PendingReason, Why};
use crate::artifact::{CheckpointFallback, CheckpointStatus};
use crate::exact::ExactJson;
use crate::problem::Problem;
use crate::provenance::ClaimedSource;
use crate::rows::RowAddress;
use crate::warm::TrainingPart;

/// A node writes this behind the number of bytes where it cut a long output.
pub const CUT: &str = " bytes were cut here; the end follows]";

/// Query of `GET /work/{work_id}/logs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LogsQuery {
    /// The attempt, from 1; the last one if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<u32>,
    /// Bytes to leave out at the beginning, such as those that were read before.
    #[serde(default)]
    pub from: u64,
    /// Only so many bytes from the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tail: Option<u64>,
    /// Only `stdout` or `stderr`; `from` and `tail` then count the bytes of that stream. Both if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<String>)]
    pub stream: Option<OutputStream>,
    /// The output of the setup that the item has waited for, instead of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub setup: bool,
}

/// An output of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OutputStream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

impl OutputStream {
    /// The end of a [`LogsQuery`] that selects it.
    #[must_use]
    pub const fn in_query(self) -> &'static str {
        match self {
            Self::Stdout => "&stream=stdout",
            Self::Stderr => "&stream=stderr",
        }
    }
}

/// Query of `GET /work/{work_id}/usage`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UsageQuery {
    /// The attempt, from 1; the last one if absent.
    pub attempt: Option<u32>,
}

/// Reply of `GET /work/{work_id}/usage`: the use of the machine by all processes of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AttemptUsage {
    /// CPU time.
    pub cpu_seconds: f64,
    /// Peak memory, sampled four times a second. Memory that processes share counts once.
    pub peak_memory_bytes: u64,
    /// Output that it printed, also what was not kept.
    pub output_bytes: u64,
}

/// Body of `POST /work/claim`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Claim {
    /// The node that claims.
    pub node_id: String,
    /// Capabilities of the node.
    #[serde(default)]
    pub capabilities: BTreeSet<String>,
    /// Labels of the node.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Work types that it accepts; if empty, any type.
    #[serde(default)]
    pub work_types: BTreeSet<String>,
    /// Largest number of items to claim, 1 to 256.
    #[serde(default = "one")]
    pub max_items: u32,
    /// Seconds until the claim ends, if it is not renewed.
    #[serde(default = "lease_seconds")]
    pub lease_seconds: f64,
    /// Seconds to wait for work, 0 to 60.
    #[serde(default)]
    pub wait_seconds: f64,
    /// Claims only the item that was added with this key. Such a claim does not wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The queue of `key`, if it is not `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
}

pub(crate) fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}
const fn one() -> u32 {
    1
}
fn lease_seconds() -> f64 {
    seconds(limits::LEASE_DEFAULT)
}

fn seconds(span: Span) -> f64 {
    span.0 as f64 / 1_000.0
}

/// Query of `POST /work/claim`. An agent that does not know it ignores it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct ClaimQuery {
    /// If a task of a long-lived worker has the same program as the item before it, its `config` has only its
    /// `payload`. The reply also has no `work`.
    pub programs_once: bool,
}

/// Reply of `POST /work/claim`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Claimed {
    /// `claimed` or `no_work_available`.
    pub status: ClaimOutcome,
    /// The first claimed item, repeated here for clients that read only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<WorkItem>,
    /// All claimed items, including the first.
    #[serde(default)]
    pub items: Vec<WorkItem>,
}

words! {
    /// Result of a claim.
    pub enum ClaimOutcome {
        /// The node got at least one item.
        Claimed = "claimed",
        /// There was no suitable item within the wait.
        NoWorkAvailable = "no_work_available",
    }
}

/// A work item as callers see it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WorkItem {
    /// The item.
    pub work_id: String,
    /// Work type of the item.
    pub work_type: String,
    /// The queue of the item.
    #[serde(default)]
    pub queue: String,
    /// Priority, 0 to 100; larger numbers run first.
    pub priority: u8,
    /// `pending`, `delayed`, `blocked`, `claimed`, `running`, `completed`, `failed` or `cancelled`.
    pub status: ItemStatus,
    /// The payload that the worker gets.
    #[schema(value_type = Object)]
    pub config: ExactJson,
    /// Number of attempts that were started.
    pub attempts: u32,
    /// The same with the attempts that were evicted or lost their node; absent if there were none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts: Option<u32>,
    /// Digest of the checkpoint directory that the next attempt gets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub checkpoint: Option<BlobId>,
    /// The checkpoints that it keeps, the newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checkpoints: Vec<CheckpointStatus>,
    /// Its last start without its newest checkpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<Box<CheckpointFallback>>,
    /// Number of attempts after which the item fails permanently.
    pub max_attempts: u32,
    /// Seconds that one attempt may take.
    pub timeout_seconds: f64,
    /// Unix time at which the item was added.
    pub created_at: f64,
    /// The node that holds it, or held it last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claimed_by: Option<String>,
    /// Fencing token of the claim; only in replies to the holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Unix time at which the claim ends, if it is not renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<f64>,
    /// The run that it is part of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
    /// Pairs of chess with the same key may share their engines. Absent if the pair needs new ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engines_key: Option<String>,
    /// In the claim of a pair: the files of its contestants that the worker must check, with their digests so far.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub files: Vec<FileCheck>,
    /// Present if its run has `upload` or `output`. Items with the same key may share a directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workspace_key: Option<String>,
    /// In a claim, for agents: present if the cluster records what its run runs. It comes and goes with the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub source: Option<Box<ClaimedSource>>,
    /// In a claim: present if its run belongs to a Training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub training: Option<Box<TrainingPart>>,
    /// In a claim: present if its program may serve other Jobs with this key. It comes and goes with the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reuse_key: Option<String>,
    /// In a claim: whether the worker must also replace references to data that are only a part of a text.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub embedded_data: bool,
    /// For a task whose parameters are stored in a blob: their address. The worker puts them into `config`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub row: Option<Box<RowAddress>>,
    /// The array that it is part of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub array_id: Option<String>,
    /// Its index in the array, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub array_index: Option<u32>,
    /// GPU devices that the claim reserves, with the reserved share of each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<Device>,
    /// CPUs that the claim reserves.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cpu: f64,
    /// Mebibytes of memory that the claim reserves. An agent ends a program that uses more.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub memory_mib: u32,
    /// Why the item failed permanently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<DeathCause>,
    /// The result that the worker reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub result: Option<ExactJson>,
    /// The last error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Unix time at which the item ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<f64>,
    /// Why the item waits, most important reason first. Only for the pending items of `GET /work/status`;
    /// `GET /work/{work_id}/why` tells it for any item.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub why: Vec<Pending>,
}

impl WorkItem {
    /// The number of the last attempt that was started, counting interrupted ones.
    #[must_use]
    pub fn last_start(&self) -> u32 {
        self.starts.unwrap_or(self.attempts)
    }
}

words! {
    /// The status of an item.
    pub enum ItemStatus {
        /// It can be claimed.
        Pending = "pending",
        /// It cannot be claimed before a certain time.
        Delayed = "delayed",
        /// Other items have to end first.
        Blocked = "blocked",
        /// A worker holds it and has not started it.
        Claimed = "claimed",
        /// A worker has started it.
        Running = "running",
        /// It succeeded.
        Completed = "completed",
        /// It failed permanently.
        Failed = "failed",
        /// A user cancelled it, or its run ended.
        Cancelled = "cancelled",
    }
}

words! {
    /// Why an item failed permanently.
    pub enum DeathCause {
        /// The worker reported that further attempts cannot help.
        Final = "final",
        /// Its last attempt failed.
        AttemptsFailed = "attempts_failed",
        /// Its last attempt exceeded `timeout_seconds`.
        AttemptTimeout = "attempt_timeout",
        /// The node of its last attempt stopped renewing the claim.
        NodeLost = "node_lost",
        /// It was not claimed within `pending_timeout_seconds`.
        PendingTimeout = "pending_timeout",
        /// It did not end within `total_timeout_seconds`.
        TotalTimeout = "total_timeout",
        /// It depends on an item that did not succeed.
        Dependency = "dependency",
        /// Several workers claimed it, but each lost the claim before it started the item.
        NeverStarted = "never_started",
    }
}

/// A GPU device, or a part of one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Device {
    /// Its number on the node, from 0.
    pub device: u16,
    /// The name by which its driver knows it, such as `GPU-8f6d1e2a-...`, if the node has told it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The reserved share, 0 to 1.
    pub part: f64,
}

/// Body of `POST /work/start`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Start {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
}

/// Body of `POST /work/heartbeat`: renews all claims of a node at once.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Heartbeat {
    /// The node that holds the claims.
    pub node_id: String,
    /// The claims that the node believes it holds.
    pub claims: Vec<HeldClaim>,
    /// Seconds until the claims end, if they are not renewed again.
    #[serde(default = "lease_seconds")]
    pub lease_seconds: f64,
}

/// Query of `POST /work/heartbeat`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct HeartbeatQuery {
    /// So many of the first claims have started, as with `POST /work/start`.
    pub started: usize,
}

/// One claim that a node believes it holds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HeldClaim {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
}

/// Query of `GET /nodes/{node_id}/stops`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct StopsQuery {
    /// Seconds to wait if there is none yet, at most 60.
    pub wait_seconds: f64,
}

/// Reply of `GET /nodes/{node_id}/stops`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Stops {
    /// Claims whose items were cancelled. End their programs, then give the claims back with `POST /work/release`: until
    /// then the items keep what they reserve.
    pub claims: Vec<HeldClaim>,
}

/// Reply of `POST /work/heartbeat`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Renewed {
    /// `renewed`.
    pub status: Change,
    /// Renewed claims.
    pub renewed: u32,
    /// Items that the node does not hold any more. Stop working on them.
    pub lost: Vec<String>,
    /// Whether the node is drained and its time is over: stop what runs, and give it back.
    #[serde(default)]
    pub must_give_back: bool,
    /// Renewed items whose run has used up its budget: stop them, and give them back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub over_budget: Vec<String>,
    /// Those of `lost` that were cancelled and may use their `grace_seconds`. Heartbeats keep their resources reserved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_grace: Vec<String>,
    /// Whether the query named starts and all of them count. If not, report them with `POST /work/start`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub started: bool,
}

/// Body of `POST /work/complete`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Complete {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
    /// The result. If the item is a pair of a run, it must be the report of a game runner.
    #[serde(default)]
    #[schema(value_type = Object)]
    pub result: ExactJson,
    /// Items to add in the same step, at most 1,000. Either the item completes and these are added, or
    /// neither happens.
    #[serde(default)]
    pub then: Vec<Add>,
}

/// Reply of `POST /work/complete`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Completed {
    /// `completed`.
    pub status: Change,
    /// The item.
    pub work_id: String,
    /// The added items, in the order of the request; empty in the reply to a repeated request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub then: Vec<String>,
}

/// Body of `POST /work/complete_batch`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CompleteBatch {
    /// The completions, 1 to 1,000. Each is carried out or refused by itself.
    pub items: Vec<Complete>,
}

/// Reply of `POST /work/complete_batch`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CompletedBatch {
    /// For each completion, in order: why it was refused, or `null` if it was carried out.
    pub refused: Vec<Option<Problem>>,
}

/// Body of `POST /work/release`: gives a claim back, so that another node can claim the item at once or
/// after a delay. The attempt does not count, even if it was started.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
    /// Seconds before the item can be claimed again.
    #[serde(default)]
    pub delay_seconds: f64,
}

/// Body of `POST /work/decline`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Decline {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
    /// The cause, with the end of its log.
    pub error: String,
    /// Whether the cause is a missing program. That is refused if each task names its own.
    #[serde(default)]
    pub lacks_program: bool,
}

/// Body of `POST /work/release_batch`: gives claims back, so that other nodes can claim their items at once.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBatch {
    /// The claims, 1 to 1,000.
    pub claims: Vec<HeldClaim>,
}

/// Reply of `POST /work/release_batch`. The caller holds none of the claims any more.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReleasedBatch {
    /// The number of items that wait again. The other claims had ended before.
    pub released: usize,
}

/// Body of `POST /work/redrive`: makes a failed item pending again, with all its attempts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Redrive {
    /// The item.
    pub work_id: String,
}

/// Body of `POST /work/redrive_dead`: makes failed items pending again with all their attempts, newest
/// first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RedriveDead {
    /// Only items of this queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// Only items of this type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work_type: Option<String>,
    /// Largest number of items, 1 to 1,000.
    #[serde(default = "thousand")]
    pub max_items: u32,
}

const fn thousand() -> u32 {
    1_000
}

/// Reply of `POST /work/redrive_dead`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RedrivenDead {
    /// `pending`.
    pub status: Change,
    /// The items that are pending again.
    pub work_ids: Vec<String>,
    /// Number of items that were refused, because their total timeout is over or their queue is full.
    pub refused: u64,
    /// Whether more failed items may match.
    pub more: bool,
}

/// Body of `POST /work/cancel_array`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelArray {
    /// The array's id: the id of its first item.
    pub array_id: String,
}

/// Reply of `GET /work/arrays/{array_id}`: the progress of an array.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ArrayProgress {
    /// The array's id: the id of its first item.
    pub array_id: String,
    /// Work type of its items.
    pub work_type: String,
    /// The queue of its items.
    pub queue: String,
    /// Number of items.
    pub count: u32,
    /// Items that were never claimed.
    pub unclaimed: u64,
    /// Items that were claimed, but have not ended.
    pub outstanding: u64,
    /// Items that succeeded.
    pub completed: u32,
    /// Items that failed permanently.
    pub failed: u32,
    /// Items that were cancelled.
    pub cancelled: u32,
}

/// Body of `POST /work/fail`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Fail {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
    /// The error.
    pub error: String,
    /// Set it to false if further attempts cannot help.
    #[serde(default = "yes")]
    pub retry: bool,
}

const fn yes() -> bool {
    true
}

/// Body of `POST /work/cancel`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Cancel {
    /// The item.
    pub work_id: String,
}

/// Reply of start, release, fail, cancel and redrive.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Changed {
    /// `started`, `released`, `retrying`, `failed`, `cancelled` or `pending`.
    pub status: Change,
    /// The item.
    pub work_id: String,
    /// Unix time of the next attempt, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_at: Option<f64>,
}

words! {
    /// Effect of a request on an item, or on the claims of a node.
    pub enum Change {
        /// The attempt has begun.
        Started = "started",
        /// The claims were renewed.
        Renewed = "renewed",
        /// The checkpoint or log was accepted.
        Kept = "kept",
        /// The claim was given back.
        Released = "released",
        /// The result was accepted.
        Completed = "completed",
        /// The attempt failed; there will be another one.
        Retrying = "retrying",
        /// The attempt failed, and so did the item, permanently.
        Failed = "failed",
        /// The item was cancelled.
        Cancelled = "cancelled",
        /// The item has all its attempts again.
        Pending = "pending",
    }
}
