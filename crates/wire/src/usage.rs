//! GPU hours, CPU hours and their cost: the totals, the budgets of runs, and the reports of nodes.

pub mod report;
pub mod utilization;
pub mod words;

pub use ringrift_spec::budget::{Budget, price};
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

words! {
    /// The keys by which usage is grouped.
    pub enum UsageKey {
        /// The day in UTC.
        Day = "day",
        /// The queue.
        Queue = "queue",
        /// The namespace of work that ran in pods.
        Namespace = "namespace",
        /// The token that submitted the run.
        Submitter = "submitter",
        /// The run, Training or Optimization.
        Run = "run",
        /// The node, or the pool of a runner.
        Node = "node",
    }
}

/// Query of `GET /usage`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct TotalsQuery {
    /// Keys between commas, of `day`, `queue`, `namespace`, `submitter`, `run` and `node`; `run` by default. `node` goes only
    /// with `day`.
    pub by: Option<String>,
    /// The first day in UTC, such as `2027-01-31`.
    pub since: Option<String>,
    /// The last day.
    pub until: Option<String>,
    /// Only this queue.
    pub queue: Option<String>,
    /// Only this run, Training or Optimization.
    pub run: Option<String>,
}

/// The use by some tasks. Running ones count up to now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageAmounts {
    /// Reserved GPU time.
    pub gpu_hours: f64,
    /// The part of it in which the GPUs worked; null if no driver gave a load.
    pub gpu_busy_hours: Option<f64>,
    /// The part of `gpu_hours` for which a driver gave a load.
    pub gpu_measured_hours: f64,
    /// Reserved CPU time.
    pub cpu_hours: f64,
    /// The CPU time that was used, also by tasks that reserve none.
    pub cpu_busy_hours: f64,
    /// In the unit of the nodes' prices. Nodes without a price cost nothing.
    pub cost: f64,
    /// Attempts whose node fell silent. Their amounts are part of those above.
    pub lost_attempts: u64,
    /// Their reserved GPU time.
    pub lost_gpu_hours: f64,
    /// Their reserved CPU time.
    pub lost_cpu_hours: f64,
    /// Their cost.
    pub lost_cost: f64,
    /// Attempts that their node stopped and gave back. Their amounts are part of the totals too.
    pub evicted_attempts: u64,
    /// Their reserved GPU time.
    pub evicted_gpu_hours: f64,
    /// Their reserved CPU time.
    pub evicted_cpu_hours: f64,
    /// Their cost.
    pub evicted_cost: f64,
}

/// One group of `GET /usage`. A key is null if the table is not grouped by it, or if the group has no such name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageRow {
    /// The day in UTC, such as `2027-01-31`.
    pub day: Option<String>,
    /// The queue.
    pub queue: Option<String>,
    /// The namespace.
    pub namespace: Option<String>,
    /// The token that submitted the run.
    pub submitter: Option<String>,
    /// The run, Training or Optimization.
    pub run: Option<String>,
    /// The node, or a pool such as `pool:lab:gpu`.
    pub node: Option<String>,
    /// Whether it is the time of nodes with a price that no task has reserved.
    pub idle: bool,
    /// Its amounts.
    #[serde(flatten)]
    pub amounts: UsageAmounts,
}

impl UsageRow {
    /// Its value of a key.
    #[must_use]
    pub fn key(&self, key: &UsageKey) -> Option<&str> {
        match key {
            UsageKey::Day => self.day.as_deref(),
            UsageKey::Queue => self.queue.as_deref(),
            UsageKey::Namespace => self.namespace.as_deref(),
            UsageKey::Submitter => self.submitter.as_deref(),
            UsageKey::Run => self.run.as_deref(),
            UsageKey::Node => self.node.as_deref(),
            UsageKey::Unknown(_) => None,
        }
    }
}

/// Reply of `GET /usage`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageTable {
    /// The keys of the rows.
    pub by: Vec<UsageKey>,
    /// Sorted by day, and then the costliest first. Only a table of the whole cluster has idle rows.
    pub rows: Vec<UsageRow>,
    /// The sum of the rows that are not idle.
    pub tasks: UsageAmounts,
    /// The cost of all rows.
    pub cost: f64,
}

/// The budget of a run, with what it has used.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct BudgetStatus {
    /// Its limits.
    pub limits: Budget,
    /// The GPU time that its tasks have reserved.
    pub gpu_hours: f64,
    /// Their cost.
    pub cost: f64,
    /// Whether it was paused at a limit, and that has not been raised since.
    pub exhausted: bool,
}

/// Reply of `GET /runs/{run_id}/usage`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageOfRun {
    /// The run, Training or Optimization.
    pub run_id: String,
    /// The use by all its tasks.
    pub amounts: UsageAmounts,
    /// Its budget, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<BudgetStatus>,
    /// Present for a Training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub training: Option<TrainingUsage>,
}

/// Where the GPU hours and the bytes of a Training are.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingUsage {
    /// Its reserved GPU time by purpose.
    pub gpu_hours: GpuHours,
    /// Absent if each loss is below 2 % of the GPU time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub largest_loss: Option<LargestLoss>,
    /// The generations that have used anything, oldest first.
    pub generations: Vec<UsageToGeneration>,
    /// Its models, games and other blobs on nodes, with all copies.
    pub bytes_on_nodes: u64,
    /// Those of them that are in the object store. Its archive is not counted.
    pub bytes_in_store: u64,
}

/// The reserved GPU time of a Training. The parts add up to all of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GpuHours {
    /// Playing games.
    pub self_play: f64,
    /// The first model, `prepare` and `train`.
    pub training: f64,
    /// Gates and rating matches.
    pub matches: f64,
    /// Setting up directories and starting programs.
    pub startup: f64,
    /// Fetching inputs and storing outputs.
    pub transfers: f64,
    /// Unsuccessful attempts after their last checkpoint, replays and checks.
    pub repeated: f64,
}

words! {
    /// The ways in which a Training loses GPU time.
    pub enum LossCause {
        /// Programs start.
        Startup = "startup",
        /// Tasks wait for their files.
        Transfers = "transfers",
        /// Work is done again.
        Repeated = "repeated",
        /// Players leave their GPUs idle.
        IdleSelfPlay = "idle_self_play",
        /// The trainer does.
        IdleTraining = "idle_training",
        /// Matches do.
        IdleMatches = "idle_matches",
    }
}

/// The largest part of a Training's GPU time that does no useful work.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LargestLoss {
    /// Its cause.
    pub cause: LossCause,
    /// Its size.
    pub gpu_hours: f64,
    /// The change that would reduce it.
    pub remedy: String,
}

/// The use by the runs of all generations up to one.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct UsageToGeneration {
    /// That generation.
    pub generation: u32,
    /// Reserved GPU time.
    pub gpu_hours: f64,
    /// Its cost.
    pub cost: f64,
}

/// Reply of `GET /idle_tasks`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct IdleTasks {
    /// The longest idle first.
    pub tasks: Vec<IdleTask>,
}

/// A running task whose GPUs have been less than 10 % busy for five minutes or more.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct IdleTask {
    /// A task of a Job such as `sweep/3`, or else its item.
    pub name: String,
    /// Its node.
    pub node_id: String,
    /// The GPUs that it holds.
    pub gpus: f64,
    /// For how long they have been idle.
    pub idle_seconds: f64,
}
