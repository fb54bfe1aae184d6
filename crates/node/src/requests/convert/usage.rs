//! Usage and budgets as callers see them, and the reports of nodes as the log has them.

mod table;

use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_core::machine::{IdleTask, Machine};
use ringrift_core::queue::item::Item;
use ringrift_core::queue::work_type::PAIR;
use ringrift_core::time::Moment;
use ringrift_core::training::Training;
use ringrift_core::usage::{
    Activity, Budget, Charge, GpuSplit, HOUR_US, Loss, LossKind, MONEY_UNIT, Measured,
    RunMeasurement, RunUsage, Usage, UsageReport,
};
use ringrift_spec::budget::is_amount;
use ringrift_wire::run::{Phase, RunStatus};
use ringrift_wire::usage as wire;
use ringrift_wire::usage::report::{IdleReport, NodeReport, RunReport};
use ringrift_wire::usage::words::USED_UP;
pub use table::{Selection, day_in_words, table};

use super::{id, seconds, span, unix_seconds};
use crate::requests::failure::Failure;

const SECOND_US: u64 = 1_000_000;
/// The cost of a task that reserves nothing comes with its node's reports, so it is zero at first.
const FREE_SECONDS_MAX: f64 = 60.0;
const FREE_TASKS: &str = "its limit of cost has no effect, since its tasks cost nothing: their nodes have no price, or charge only for GPUs";

/// Hours of one device.
#[must_use]
pub fn hours(microseconds: u64) -> f64 {
    microseconds as f64 / HOUR_US as f64
}

/// Money in the unit of the prices.
#[must_use]
pub fn money(billionths: u64) -> f64 {
    billionths as f64 / MONEY_UNIT as f64
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "callers check the bounds"
)]
fn whole(amount: f64, unit: u64) -> u64 {
    (amount * unit as f64).round() as u64
}

fn checked(field: &str, amount: f64, unit: u64) -> Result<u64, Failure> {
    if !is_amount(amount) {
        return Err(Failure::invalid(field, format!("must be 0 to {}", limits::AMOUNT_MAX)));
    }
    Ok(whole(amount, unit))
}

/// `path` is the place of the budget in the caller's body, such as `budget.`.
pub fn budget(path: &str, given: wire::Budget) -> Result<Budget, Failure> {
    given
        .check()
        .map_err(|error| Failure::invalid(format!("{path}{}", error.field), error.problem))?;
    Ok(Budget {
        gpu_us: given.gpu_hours.map(|hours| whole(hours, HOUR_US).max(1)),
        cost: given.cost.map(|cost| whole(cost, MONEY_UNIT).max(1)),
    })
}

/// The limits in words, each beside its use.
pub(super) fn budget_status(budget: Budget, spent: Charge, exhausted: bool) -> wire::BudgetStatus {
    let limits = wire::Budget { gpu_hours: budget.gpu_us.map(hours), cost: budget.cost.map(money) };
    wire::BudgetStatus {
        limits,
        gpu_hours: hours(spent.gpu_us),
        cost: money(spent.cost),
        exhausted,
    }
}

/// The budget of a run, a Training or an Optimization, if it has one.
#[must_use]
pub fn budget_of(machine: &Machine, run: &RunId, now: Moment) -> Option<wire::BudgetStatus> {
    let budget = machine.budget_of(run)?;
    Some(budget_status(budget, machine.spent_by(run, now), machine.is_exhausted_run(run)))
}

/// Says that the budget of a run is used up, if it is.
#[must_use]
pub fn exhaustion(machine: &Machine, run: &RunId) -> Option<String> {
    let budget = budget_of(machine, run, machine.now()).filter(|budget| budget.exhausted)?;
    Some(format!("{USED_UP}: {budget}; raise it with `ringrift budget {run}`"))
}

/// Adds the budget to a status. One that is used up is the most important thing to say of the run.
pub(super) fn with_budget(machine: &Machine, run: &RunId, mut status: RunStatus) -> RunStatus {
    status.budget = budget_of(machine, run, machine.now());
    let is_free =
        status.budget.is_some_and(|budget| budget.limits.cost.is_some() && budget.cost == 0.0);
    let age = unix_seconds(machine.now()) - status.submitted_at;
    if is_free && status.running > 0 && age > FREE_SECONDS_MAX {
        status.warnings.push(FREE_TASKS.to_owned());
    }
    if let Some(sentence) = exhaustion(machine, run).filter(|_| status.phase == Phase::Active) {
        status.message = sentence;
        status.waits.iter_mut().for_each(|reason| reason.message.clone_from(&status.message));
    }
    status
}

#[must_use]
pub fn amounts(Usage { reserved, measured, lost, evicted }: &Usage) -> wire::UsageAmounts {
    let is_unknown = reserved.gpu_us > 0 && measured.gpu_known_us == 0;
    wire::UsageAmounts {
        gpu_hours: hours(reserved.gpu_us),
        gpu_busy_hours: (!is_unknown).then(|| hours(measured.gpu_busy_us)),
        gpu_measured_hours: hours(measured.gpu_known_us),
        cpu_hours: hours(reserved.cpu_us),
        cpu_busy_hours: hours(measured.cpu_busy_us),
        cost: money(reserved.cost),
        lost_attempts: lost.attempts,
        lost_gpu_hours: hours(lost.reserved.gpu_us),
        lost_cpu_hours: hours(lost.reserved.cpu_us),
        lost_cost: money(lost.reserved.cost),
        evicted_attempts: evicted.attempts,
        evicted_gpu_hours: hours(evicted.reserved.gpu_us),
        evicted_cpu_hours: hours(evicted.reserved.cpu_us),
        evicted_cost: money(evicted.reserved.cost),
    }
}

/// `bytes` are those on nodes, and those in the store.
#[must_use]
pub fn of_training(training: &Training, usage: &RunUsage, bytes: [u64; 2]) -> wire::TrainingUsage {
    let GpuSplit { self_play, training: learning, matches, startup, transfers, repeated } =
        usage.split();
    let mut so_far = Charge::default();
    let generations = usage.generations.iter().map(|(generation, charge)| {
        so_far.add(charge);
        wire::UsageToGeneration {
            generation,
            gpu_hours: hours(so_far.gpu_us),
            cost: money(so_far.cost),
        }
    });
    let [bytes_on_nodes, bytes_in_store] = bytes;
    wire::TrainingUsage {
        gpu_hours: wire::GpuHours {
            self_play: hours(self_play),
            training: hours(learning),
            matches: hours(matches),
            startup: hours(startup),
            transfers: hours(transfers),
            repeated: hours(repeated),
        },
        largest_loss: usage.largest_loss(&training.spec).map(loss),
        generations: generations.collect(),
        bytes_on_nodes,
        bytes_in_store,
    }
}

fn loss(Loss { kind, gpu_us, remedy }: Loss) -> wire::LargestLoss {
    let cause = match kind {
        LossKind::Startup => wire::LossCause::Startup,
        LossKind::Transfers => wire::LossCause::Transfers,
        LossKind::Repeated | LossKind::Idle(Activity::Repeated) => wire::LossCause::Repeated,
        LossKind::Idle(Activity::SelfPlay) => wire::LossCause::IdleSelfPlay,
        LossKind::Idle(Activity::Training) => wire::LossCause::IdleTraining,
        LossKind::Idle(Activity::Matches) => wire::LossCause::IdleMatches,
    };
    wire::LargestLoss { cause, gpu_hours: hours(gpu_us), remedy: remedy.to_owned() }
}

/// The name that people know: `sweep/3` for a task of a Job, and else that of the item.
#[must_use]
pub fn task_name(item: &Item) -> String {
    match item.origin().filter(|_| item.request.work_type != PAIR) {
        Some(origin) => format!("{}/{}", origin.run, origin.index),
        None => item.id.to_string(),
    }
}

/// The idle tasks that a caller may see, the longest idle first.
pub fn idle_tasks(
    machine: &Machine,
    now: Moment,
    may_see: impl Fn(&Item) -> bool,
) -> Vec<wire::IdleTask> {
    let mut idle = Vec::from_iter(machine.idle_tasks().filter(|idle| may_see(idle.item)));
    idle.sort_by_key(|idle| idle.since);
    let named = idle.into_iter().filter_map(|IdleTask { item, since }| {
        let lease = item.state.lease()?;
        Some(wire::IdleTask {
            name: task_name(item),
            node_id: lease.node.to_string(),
            gpus: lease.share.gpu_milli() as f64 / 1_000.0,
            idle_seconds: seconds(now.since(since)),
        })
    });
    named.collect()
}

pub fn report(given: NodeReport) -> Result<UsageReport, Failure> {
    let NodeReport { life, number, uptime_seconds, price, is_last, runs, idle_tasks } = given;
    let idle = |IdleReport { work_id, seconds }| {
        Ok((id("idle_tasks.work_id", &work_id)?, span("idle_tasks.seconds", seconds)?))
    };
    Ok(UsageReport {
        life,
        number,
        uptime: span("uptime_seconds", uptime_seconds)?,
        price: price.map(|price| checked("price", price, MONEY_UNIT)).transpose()?,
        is_last,
        runs: runs.into_iter().map(measurement).collect::<Result<_, _>>()?,
        idle_tasks: idle_tasks.into_iter().map(idle).collect::<Result<_, Failure>>()?,
    })
}

fn measurement(given: RunReport) -> Result<RunMeasurement, Failure> {
    let time = |seconds| checked("runs", seconds, SECOND_US);
    Ok(RunMeasurement {
        run: given.run_id.map(|run| id("runs.run_id", &run)).transpose()?,
        queue: id("runs.queue", &given.queue)?,
        measured: Measured {
            gpu_known_us: time(given.gpu_measured_seconds)?,
            gpu_busy_us: time(given.gpu_busy_seconds)?,
            cpu_busy_us: time(given.cpu_busy_seconds)?,
        },
        unreserved_cpu_us: time(given.cpu_unreserved_seconds)?,
        startup_us: time(given.gpu_startup_seconds)?,
        transfers_us: time(given.gpu_transfer_seconds)?,
    })
}

#[cfg(test)]
mod tests {
    use ringrift_core::command::{Command, FORMAT};
    use ringrift_core::usage::UsageChange;
    use serde_json::json;

    use super::*;
    use crate::requests::convert::job::tests::{apply, start_task, submit};
    use crate::requests::convert::run;

    #[test]
    fn a_limit_of_cost_gets_a_warning_after_a_minute_of_free_tasks() {
        let mut machine = Machine::default();
        apply(&mut machine, Command::RaiseFormat { format: FORMAT });
        let id = submit(&mut machine, "sweep", json!({ "job": { "argv": ["true"] } }));
        start_task(&mut machine, "without-price");
        // Each command takes a second.
        let mut is_warned_after = |seconds, budget| {
            for _ in 0..seconds {
                let change = UsageChange::SetBudget { run: id.clone(), budget };
                apply(&mut machine, Command::ChangeUsage(change));
            }
            let status = run::status(&machine, machine.run(&id).unwrap(), &[]);
            status.warnings.contains(&FREE_TASKS.to_owned())
        };
        let of_cost = Budget { gpu_us: None, cost: Some(MONEY_UNIT) };
        assert!(!is_warned_after(30, of_cost));
        assert!(is_warned_after(30, of_cost));
        assert!(!is_warned_after(1, Budget { gpu_us: Some(HOUR_US), cost: None }));
    }
}
