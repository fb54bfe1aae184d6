//! The accounts of GPU time, CPU time and money.
//!
//! Example: gpu-1 has two GPUs and costs 3.00 an hour. A task of the Job `sweep` holds one of them for an hour, and keeps it
//! 80 % busy. So `sweep` has reserved one GPU hour, was busy for 0.8, and has cost 1.50. The other 1.50 is the node's idle cost.
//!
//! Reserved time follows from the claims in the log, so it needs no word from a node that is lost. Nodes report only what they
//! measure. Times are in microseconds of one device, and money is in billionths of the unit of the prices.

mod books;
mod calendar;
mod losses;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

pub(crate) use books::Books;
pub use books::{DayUsage, day_of};
pub(crate) use calendar::Calendar;
pub use losses::{GpuSplit, Loss, LossKind};
use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::id::{CallerName, NodeId, QueueName, RunId, WorkId};
use crate::time::Span;

/// Microseconds of an hour.
pub const HOUR_US: u64 = 3_600_000_000;
/// Billionths of one unit of money.
pub const MONEY_UNIT: u64 = 1_000_000_000;

/// Reserved time, and its cost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    /// GPU time.
    pub gpu_us: u64,
    /// CPU time.
    pub cpu_us: u64,
    /// Zero on nodes without a price.
    pub cost: u64,
}

/// The use that nodes have measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measured {
    /// The reserved GPU time for which a driver gave a load.
    pub gpu_known_us: u64,
    /// The part of it in which the GPUs worked.
    pub gpu_busy_us: u64,
    /// The CPU time of all processes, also of tasks that reserve none.
    pub cpu_busy_us: u64,
}

/// Attempts that ended through no fault of their task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interrupted {
    /// Their number.
    pub attempts: u64,
    /// Their part of [`Usage::reserved`].
    pub reserved: Charge,
}

/// The use by some tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// Of all attempts.
    pub reserved: Charge,
    /// Of all attempts.
    pub measured: Measured,
    /// Attempts whose node fell silent.
    pub lost: Interrupted,
    /// Attempts that their node stopped and gave back.
    pub evicted: Interrupted,
}

/// The owner of some use.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Account {
    /// The run, or the Training or Optimization that has submitted it. `None` for single items, and for runs without a row.
    pub run: Option<RunId>,
    /// The queue.
    pub queue: QueueName,
    /// The namespace, such as `namespace:lab`, if the work ran in pods.
    pub scope: Option<QueueName>,
    /// The caller that has submitted the run.
    pub submitter: Option<CallerName>,
}

/// The use of a node, or of all runners of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUsage {
    /// By its tasks.
    pub tasks: Usage,
    /// The time for which it was there with a price.
    pub stay: Span,
    /// The GPU time that it offered during that stay, and the cost of the stay.
    pub offered: Charge,
}

/// The kinds of work of a Training.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Activity {
    /// The games.
    SelfPlay,
    /// The first model, `prepare` and `train`.
    Training,
    /// Gates and rating matches.
    Matches,
    /// Replays and checks of shards.
    Repeated,
}

impl Activity {
    /// The generation and the activity of a Training's run, such as `hex.g7.rate.g3`.
    #[must_use]
    pub fn of_run(training: &RunId, run: &RunId) -> Option<(u32, Self)> {
        let rest = run.as_str().strip_prefix(training.as_str())?.strip_prefix(".g")?;
        let (generation, stage) = rest.split_once('.')?;
        let activity = match stage {
            "play" => Self::SelfPlay,
            "init" | "prepare" | "train" => Self::Training,
            _ if stage == "replay" || stage.starts_with("check") => Self::Repeated,
            _ => Self::Matches,
        };
        Some((generation.parse().ok()?, activity))
    }
}

/// The GPU time of one activity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityUsage {
    /// Reserved by all attempts.
    pub reserved_us: u64,
    /// The part of it that unsuccessful attempts reserved after their last checkpoint.
    pub discarded_us: u64,
    /// The part in which successful attempts started their programs.
    pub startup_us: u64,
    /// The part in which they fetched inputs or stored outputs.
    pub transfers_us: u64,
    /// Of all attempts.
    pub measured: Measured,
}

/// The most that a run may use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// Reserved GPU time.
    pub gpu_us: Option<u64>,
    /// Money.
    pub cost: Option<u64>,
}

impl Budget {
    /// Whether one of its limits is reached.
    #[must_use]
    pub fn is_reached_by(&self, spent: &Charge) -> bool {
        self.gpu_us.is_some_and(|most| spent.gpu_us >= most)
            || self.cost.is_some_and(|most| spent.cost >= most)
    }
}

/// The use by a run, a Training or an Optimization. It is forgotten with that; the totals of the days stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunUsage {
    /// The sum.
    pub total: Usage,
    /// Its limits.
    pub budget: Budget,
    /// Whether the budget has paused it, and has not been raised since.
    pub is_exhausted: bool,
    /// Of a Training.
    pub activities: BTreeMap<Activity, ActivityUsage>,
    /// Of a Training: the charge for all runs of each generation.
    pub generations: CowMap<u32, Charge>,
    /// The items whose claims have yet to be booked. Others belong to an earlier run of the same id.
    pub(crate) open: BTreeSet<WorkId>,
}

/// The measurements of a node since its last report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageReport {
    /// A random number of this start of its agent.
    pub life: u64,
    /// The number of the report in that life, from 1. A repeat counts once.
    pub number: u64,
    /// The time since its agent started.
    pub uptime: Span,
    /// Its price for an hour.
    pub price: Option<u64>,
    /// Whether the node leaves now.
    pub is_last: bool,
    /// The use by its tasks.
    pub runs: Vec<RunMeasurement>,
    /// All tasks that leave their GPUs idle now, each with the time since when.
    pub idle_tasks: Vec<(WorkId, Span)>,
}

/// The use by the tasks of one run on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunMeasurement {
    /// `None` for single items.
    pub run: Option<RunId>,
    /// Their queue.
    pub queue: QueueName,
    /// Their load.
    pub measured: Measured,
    /// The part of their CPU time that tasks without reserved CPUs have used.
    pub unreserved_cpu_us: u64,
    /// As in [`ActivityUsage`].
    pub startup_us: u64,
    /// As in [`ActivityUsage`].
    pub transfers_us: u64,
}

/// A change of the accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum UsageChange {
    /// Adds the measurements of a node, and its stay until now.
    Report {
        /// The node.
        node: NodeId,
        /// Its report.
        report: UsageReport,
    },
    /// Replaces the limits of a run, a Training or an Optimization.
    SetBudget {
        /// The run.
        run: RunId,
        /// The limits from now on.
        budget: Budget,
    },
    /// Pauses a run if it has reached its budget.
    Exhaust(RunId),
    /// Says how far cluster time is behind the wall clock now.
    SetLag(Span),
}

impl Charge {
    /// Adds another one.
    pub const fn add(&mut self, more: &Self) {
        self.gpu_us = self.gpu_us.saturating_add(more.gpu_us);
        self.cpu_us = self.cpu_us.saturating_add(more.cpu_us);
        self.cost = self.cost.saturating_add(more.cost);
    }
}

impl Measured {
    /// Adds another one.
    pub const fn add(&mut self, more: &Self) {
        self.gpu_known_us = self.gpu_known_us.saturating_add(more.gpu_known_us);
        self.gpu_busy_us = self.gpu_busy_us.saturating_add(more.gpu_busy_us);
        self.cpu_busy_us = self.cpu_busy_us.saturating_add(more.cpu_busy_us);
    }
}

impl Interrupted {
    const fn add(&mut self, more: &Self) {
        self.attempts = self.attempts.saturating_add(more.attempts);
        self.reserved.add(&more.reserved);
    }
}

impl Usage {
    /// Adds another one.
    pub const fn add(&mut self, more: &Self) {
        self.reserved.add(&more.reserved);
        self.measured.add(&more.measured);
        self.lost.add(&more.lost);
        self.evicted.add(&more.evicted);
    }
}

impl NodeUsage {
    /// Adds another one.
    pub const fn add(&mut self, more: &Self) {
        self.tasks.add(&more.tasks);
        self.stay = Span(self.stay.0.saturating_add(more.stay.0));
        self.offered.add(&more.offered);
    }

    /// The part of its stay that no task is charged for.
    #[must_use]
    pub const fn idle(&self) -> Charge {
        let used = self.tasks.reserved;
        Charge {
            gpu_us: self.offered.gpu_us.saturating_sub(used.gpu_us),
            cpu_us: self.offered.cpu_us.saturating_sub(used.cpu_us),
            cost: self.offered.cost.saturating_sub(used.cost),
        }
    }
}

impl RunUsage {
    pub(crate) fn add_to_generation(&mut self, generation: u32, more: &Charge) {
        let mut charge = self.generations.get(&generation).copied().unwrap_or_default();
        charge.add(more);
        self.generations.insert(generation, charge);
    }
}

/// The cost of `used_us` of a node that has `milli` thousandths of that kind of device.
pub(crate) fn cost_of(price: u64, used_us: u64, milli: u64) -> u64 {
    let whole_hour = u128::from(milli) * u128::from(HOUR_US / 1_000);
    let cost = (u128::from(price) * u128::from(used_us)).checked_div(whole_hour);
    u64::try_from(cost.unwrap_or(0)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::training::Stage;

    #[test]
    fn each_stage_has_its_activity() {
        let training: RunId = "hex.g1".parse().unwrap();
        for (stage, activity) in [
            (Stage::Play, Activity::SelfPlay),
            (Stage::Init, Activity::Training),
            (Stage::Prepare, Activity::Training),
            (Stage::Train, Activity::Training),
            (Stage::Gate, Activity::Matches),
            (Stage::Rate(3), Activity::Matches),
            (Stage::Redo(3), Activity::Matches),
            (Stage::Baseline(0), Activity::Matches),
            (Stage::Replay, Activity::Repeated),
            (Stage::Check(2), Activity::Repeated),
        ] {
            let run = stage.run(&training, 7).unwrap();
            assert_eq!(Activity::of_run(&training, &run), Some((7, activity)), "{run}");
        }
    }
}
