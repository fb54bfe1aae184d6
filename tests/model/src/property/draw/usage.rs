//! Draws the reports of nodes, budgets, and Jobs that use them up.

use ringrift_core::command::Command;
use ringrift_core::queue::resources::{Capacity, ReportedBy};
use ringrift_core::run::RunSpec;
use ringrift_core::time::Span;
use ringrift_core::usage::{Budget, Measured, RunMeasurement, UsageChange, UsageReport};

use super::Dice;
use crate::property::history::run_id;

impl Dice<'_> {
    pub(super) fn usage(&self) -> Command {
        let budgeted = self.state.model.usage.runs.keys().cloned();
        let run = self.mostly(budgeted, run_id(self.below(4)));
        let change = match self.below(13) {
            0..2 => {
                let capacity = Some(Capacity { gpu_devices: 2, ..Capacity::default() });
                return Command::SetCapacity {
                    node: self.node(),
                    capacity,
                    by: ReportedBy::Operator,
                };
            }
            2 => return self.job_on_gpus(),
            3 if self.one_in(2) => return Command::ExpireNode { node: self.node() },
            3..6 => UsageChange::Report { node: self.node(), report: self.report() },
            6..9 => {
                let gpu_us = self.of(&[None, Some(1), Some(2_000_000), Some(90_000_000)]);
                let budget = Budget { gpu_us, cost: self.one_in(4).then_some(0) };
                UsageChange::SetBudget { run: self.of(&[run, run_id(self.below(4))]), budget }
            }
            9 => UsageChange::SetLag(Span(self.of(&[0, 8_000, 100_000, 200_000_000]))),
            _ => UsageChange::Exhaust(run),
        };
        Command::ChangeUsage(change)
    }

    fn job_on_gpus(&self) -> Command {
        let mut command = self.submit(self.below(2));
        if let Command::SubmitRunAfter { spec: RunSpec::Job(job), .. } = &mut command {
            job.needs.demand.gpu_milli = self.of(&[500, 1_000]);
        }
        command
    }

    /// Its price is 0, so a stay counts and no task costs anything.
    fn report(&self) -> UsageReport {
        let measurement = RunMeasurement {
            run: self.maybe(run_id(self.below(4))),
            queue: self.queue(),
            measured: Measured { gpu_known_us: 9, gpu_busy_us: self.below(9), cpu_busy_us: 3 },
            unreserved_cpu_us: 3,
            startup_us: 1,
            transfers_us: 2,
        };
        UsageReport {
            life: self.below(2),
            number: self.of(&[1, 1, 2, 3]),
            uptime: Span(self.of(&[0, 5_000, 400_000])),
            price: (!self.one_in(4)).then_some(0),
            is_last: self.one_in(5),
            runs: vec![measurement],
            idle_tasks: vec![(self.held().0, Span(7))],
        }
    }
}
