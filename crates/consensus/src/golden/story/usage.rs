//! Claims that end in each way on a node with a price, and a budget that they use up.

use ringrift_core::command::Command;
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::queue::resources::{Capacity, ReportedBy};
use ringrift_core::run::RunSpec;
use ringrift_core::time::Span;
use ringrift_core::usage::{Budget, Measured, RunMeasurement, UsageChange, UsageReport};

use super::{Claim, Reply, Story, claimer, job, name};

impl Story {
    pub(super) fn usage(&mut self) {
        let node = name("rented");
        let capacity = Some(Capacity { cpu_milli: 8_000, gpu_devices: 4, ..Capacity::default() });
        self.act(Command::SetCapacity { node: node.clone(), capacity, by: ReportedBy::Agent });
        let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
        spec.priority = 100;
        spec.needs.demand.cpu_milli = 500;
        spec.needs.demand.gpu_milli = 1_000;
        let run: RunId = "priced".parse().unwrap();
        let queue = QueueName::default();
        self.act(Command::SubmitRun { run: run.clone(), queue, spec: RunSpec::Job(spec) });
        self.step(&run);
        let claim = Claim { node: node.clone(), limit: 3, ..claimer("process") };
        let Reply::Claimed(items) = self.act(Command::Claim(claim)) else { panic!("no claim") };
        let held = items.iter().map(|item| (item.id, item.state.lease().unwrap().token));
        let [evicted, failed, idle] = Vec::from_iter(held)[..] else { panic!("{items:?}") };

        let of_run = |run: &str| RunMeasurement {
            run: Some(run.parse().unwrap()),
            queue: QueueName::default(),
            measured: Measured { gpu_known_us: 900, gpu_busy_us: 800, cpu_busy_us: 700 },
            unreserved_cpu_us: 600,
            startup_us: 500,
            transfers_us: 400,
        };
        let training = self.machine.trainings().keys().next().unwrap();
        let stages =
            ["play", "train", "gate", "replay"].map(|stage| format!("{training}.g1.{stage}"));
        let report = UsageReport {
            life: 77,
            number: 1,
            uptime: Span::seconds(30),
            price: Some(2_500_000_000),
            is_last: false,
            runs: stages.iter().map(String::as_str).chain(["priced"]).map(of_run).collect(),
            idle_tasks: vec![(idle.0, Span::seconds(300))],
        };
        self.act(Command::ChangeUsage(UsageChange::Report { node, report }));
        self.act(Command::ChangeUsage(UsageChange::SetLag(Span::seconds(90))));
        self.act(Command::Start { work_id: evicted.0, token: evicted.1 });
        self.act(Command::Release { work_id: evicted.0, token: evicted.1, delay: Span(0) });
        let error = "exit 1".to_owned();
        self.act(Command::Fail { work_id: failed.0, token: failed.1, error, retry: true });
        let budget = Budget { gpu_us: Some(1_000_000), cost: Some(5_000_000_000) };
        self.act(Command::ChangeUsage(UsageChange::SetBudget { run: run.clone(), budget }));
        self.act(Command::ChangeUsage(UsageChange::Exhaust(run.clone())));
        assert!(self.machine.is_exhausted_run(&run));
    }
}
