//! The accounts of GPU time and money, and budgets.

use super::{Bench, claimer, job};
use crate::command::{Claim, Command, FORMAT_11, FORMAT_12, Refusal};
use crate::event::EventKind;
use crate::id::{QueueName, RunId, Token, WorkId};
use crate::namespace::{NamespaceChange, Sighting};
use crate::queue::pool;
use crate::queue::process::OnDisconnect;
use crate::queue::resources::{Capacity, ReportedBy};
use crate::run::change::RunChange;
use crate::run::{JobSpec, RunSpec};
use crate::time::{Moment, Span};
use crate::usage::{
    Account, Budget, Measured, NodeUsage, RunMeasurement, Usage, UsageChange, UsageReport,
};

/// 7.20 an hour: each of two GPUs costs a thousandth a second.
const PRICE: u64 = 7_200_000_000;
const SECOND_US: u64 = 1_000_000;
const THOUSANDTH: u64 = 1_000_000;
const DAY_MS: u64 = 86_400_000;

fn sweep() -> RunId {
    "sweep".parse().unwrap()
}

pub(super) fn report(number: u64, uptime_s: u64) -> UsageReport {
    UsageReport {
        life: 7,
        number,
        uptime: Span::seconds(uptime_s),
        price: Some(PRICE),
        is_last: false,
        runs: Vec::new(),
        idle_tasks: Vec::new(),
    }
}

pub(super) fn busy(run: &str, seconds: u64) -> RunMeasurement {
    let gpu_busy_us = seconds * SECOND_US;
    RunMeasurement {
        run: Some(run.parse().unwrap()),
        queue: QueueName::default(),
        measured: Measured { gpu_known_us: 2 * gpu_busy_us, gpu_busy_us, cpu_busy_us: 0 },
        unreserved_cpu_us: 0,
        startup_us: 0,
        transfers_us: 0,
    }
}

impl Bench {
    pub(super) fn offer(&mut self, node: &str, gpu_devices: u16) {
        let capacity = Some(Capacity { gpu_devices, cpu_milli: 4_000, ..Capacity::default() });
        let node = node.parse().unwrap();
        self.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).unwrap();
    }

    pub(super) fn send(&mut self, node: &str, report: UsageReport) {
        let node = node.parse().unwrap();
        self.apply(Command::ChangeUsage(UsageChange::Report { node, report })).unwrap();
    }

    /// Anna submits four tasks of one GPU each.
    fn submit_sweep(&mut self, edit: impl FnOnce(&mut JobSpec)) {
        let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
        spec.needs.demand.gpu_milli = 1_000;
        edit(&mut spec);
        let spec = RunSpec::Job(spec);
        let submit = Command::SubmitRun { run: sweep(), queue: QueueName::default(), spec };
        self.apply(submit.by(&"anna".parse().unwrap())).unwrap();
        self.apply(Command::StepJob { run: sweep(), most: 4 }).unwrap();
    }

    fn begin_task(&mut self, node: &str) -> (WorkId, Token) {
        let held = self.claim(node, 1)[0];
        self.start(held).unwrap();
        held
    }

    fn rows(&self) -> Vec<(u32, Account, Usage)> {
        let accounts = self.machine.accounts_at(Moment(self.now));
        let rows = accounts.days().flat_map(|(day, totals)| {
            totals.accounts.iter().map(move |(account, usage)| (day, account.clone(), *usage))
        });
        rows.collect()
    }

    /// The sum of all nodes, which must be that of all accounts.
    fn total(&self) -> NodeUsage {
        let mut total = NodeUsage::default();
        for (_, totals) in self.machine.accounts_at(Moment(self.now)).days() {
            totals.nodes.values().for_each(|node| total.add(node));
        }
        let mut of_accounts = Usage::default();
        self.rows().iter().for_each(|(_, _, usage)| of_accounts.add(usage));
        assert_eq!(total.tasks, of_accounts);
        total
    }

    fn reserved_seconds(&self) -> u64 {
        self.total().tasks.reserved.gpu_us / SECOND_US
    }

    fn change_usage(&mut self, change: UsageChange) {
        self.apply(Command::ChangeUsage(change)).unwrap();
    }
}

/// The node `a` has two GPUs and a price, and the sweep waits.
fn rented(edit: impl FnOnce(&mut JobSpec)) -> Bench {
    let mut bench = Bench::with_nodes(&[]);
    bench.offer("a", 2);
    bench.send("a", report(1, 0));
    bench.submit_sweep(edit);
    bench
}

#[test]
fn a_task_pays_for_its_gpu_and_the_rest_of_the_stay_is_idle() {
    let mut bench = rented(|_| ());
    bench.now = 1_000;
    let held = bench.begin_task("a");
    bench.now = 4_000;
    assert_eq!(bench.reserved_seconds(), 3, "a running task counts so far");
    bench.now = 7_000;
    bench.complete(held).unwrap();
    bench.now = 10_000;
    let total = bench.total();
    assert_eq!((total.stay, total.offered.cost), (Span::seconds(10), 20 * THOUSANDTH));
    assert_eq!((total.tasks.reserved.cost, total.idle().cost), (6 * THOUSANDTH, 14 * THOUSANDTH));
    assert_eq!(total.idle().gpu_us, 14 * SECOND_US);
    let (_, account, _) = bench.rows().remove(0);
    assert_eq!((account.run, account.submitter), (Some(sweep()), "anna".parse().ok()));
}

#[test]
fn a_claim_over_midnight_counts_on_both_days() {
    let mut bench = rented(|_| ());
    bench.now = DAY_MS - 2_000;
    let held = bench.begin_task("a");
    bench.now = DAY_MS + 5_000;
    bench.complete(held).unwrap();
    let days = bench.rows().into_iter().map(|(day, _, usage)| (day, usage.reserved.gpu_us));
    assert_eq!(Vec::from_iter(days), [(0, 2 * SECOND_US), (1, 5 * SECOND_US)]);
}

#[test]
fn lost_and_evicted_attempts_are_kept_apart() {
    let mut bench = rented(|_| ());
    let (work_id, token) = bench.begin_task("a");
    bench.begin_task("a");
    bench.now = 3_000;
    bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap();
    // No leader was there when its lease ended, at second 10.
    bench.now = 500_000;
    bench.apply(Command::Tick).unwrap();
    let Usage { reserved, lost, evicted, .. } = bench.total().tasks;
    assert_eq!((evicted.attempts, evicted.reserved.gpu_us), (1, 3 * SECOND_US));
    assert_eq!((lost.attempts, lost.reserved.gpu_us), (1, 10 * SECOND_US));
    assert_eq!(reserved.gpu_us, 13 * SECOND_US);
}

#[test]
fn a_task_that_ran_through_an_outage_was_not_lost() {
    let mut bench = rented(|spec| spec.task.on_disconnect = OnDisconnect::Continue);
    let held = bench.begin_task("a");
    bench.now = 30_000;
    bench.apply(Command::Tick).unwrap();
    assert_eq!((bench.reserved_seconds(), bench.total().tasks.lost.attempts), (10, 1));
    bench.now = 40_000;
    bench.complete(held).unwrap();
    assert_eq!((bench.reserved_seconds(), bench.total().tasks.lost.attempts), (40, 0));
}

#[test]
fn a_cancelled_task_counts_until_it_has_stopped_and_outlasts_its_run() {
    let mut bench = rented(|_| ());
    let (work_id, token) = bench.begin_task("a");
    bench.now = 2_000;
    bench.apply(Command::CancelRun { run: sweep() }).unwrap();
    bench.apply(Command::ForgetRun { run: sweep() }).unwrap();
    bench.now = 5_000;
    bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap_err();
    bench.now = 9_000;
    bench.send("a", UsageReport { runs: vec![busy("sweep", 4)], ..report(2, 9) });
    let [(_, account, usage)] = &bench.rows()[..] else { panic!("{:?}", bench.rows()) };
    assert_eq!((&account.run, &account.submitter), (&Some(sweep()), &"anna".parse().ok()));
    assert_eq!([usage.reserved.gpu_us, usage.measured.gpu_busy_us], [5 * SECOND_US, 4 * SECOND_US]);
}

#[test]
fn a_repeated_report_counts_once() {
    let mut bench = rented(|_| ());
    let measured = UsageReport { runs: vec![busy("sweep", 4)], ..report(2, 9) };
    for (life, seconds) in [(7, 4), (7, 4), (8, 8)] {
        bench.send("a", UsageReport { life, ..measured.clone() });
        assert_eq!(bench.total().tasks.measured.gpu_busy_us, seconds * SECOND_US);
    }
}

#[test]
fn a_stay_counts_through_an_outage_and_not_while_its_agent_was_gone() {
    let mut bench = rented(|_| ());
    let stay = |bench: &Bench| bench.total().stay.0 / 1_000;
    bench.now = 20_000;
    bench.apply(Command::ExpireNode { node: "a".parse().unwrap() }).unwrap();
    bench.now = 3_600_000;
    assert_eq!(stay(&bench), 20);
    bench.send("a", report(2, 3_600));
    assert_eq!(stay(&bench), 3_600, "it was only cut off");
    bench.now = 7_200_000;
    bench.send("a", UsageReport { life: 8, ..report(1, 100) });
    assert_eq!(stay(&bench), 3_700);
    bench.now = 7_230_000;
    bench.send("a", UsageReport { life: 9, is_last: true, ..report(1, 5) });
    bench.now = 7_260_000;
    assert_eq!(stay(&bench), 3_730, "a restart is no gap, and it has left");
}

#[test]
fn a_restore_counts_nothing_between_the_backup_and_the_new_cluster() {
    let mut bench = rented(|_| ());
    let held = bench.begin_task("a");
    bench.now = 4_000;
    bench.apply(Command::Tick).unwrap();
    bench.now = 7 * DAY_MS;
    bench.machine.begin_anew("restored", Moment(bench.now)).unwrap();
    bench.now += 1_000;
    bench.complete(held).unwrap();
    bench.send("a", report(9, 7 * 86_400 + 1));
    assert_eq!((bench.reserved_seconds(), bench.total().stay), (5, Span::seconds(5)));
}

#[test]
fn a_claim_from_before_the_upgrade_counts_from_the_upgrade() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT_11 }).unwrap();
    bench.offer("a", 2);
    bench.submit_sweep(|_| ());
    let held = bench.begin_task("a");
    bench.now = 3_000;
    for _ in 0..2 {
        bench.apply(Command::RaiseFormat { format: FORMAT_12 }).unwrap();
    }
    bench.now = 5_000;
    bench.complete(held).unwrap();
    assert_eq!(bench.reserved_seconds(), 2);
}

#[test]
fn on_a_node_without_gpus_tasks_pay_for_the_cpus_that_they_reserve_or_use() {
    let mut bench = Bench::with_nodes(&[]);
    bench.offer("a", 0);
    bench.send("a", report(1, 0));
    bench.submit_sweep(|spec| {
        spec.needs.demand.gpu_milli = 0;
        spec.needs.demand.cpu_milli = 2_000;
    });
    let held = bench.begin_task("a");
    bench.now = 8_000;
    bench.complete(held).unwrap();
    assert_eq!(bench.total().tasks.reserved.cost, 8 * THOUSANDTH);
    let unreserved = RunMeasurement { unreserved_cpu_us: 6 * SECOND_US, ..busy("sweep", 0) };
    bench.send("a", UsageReport { runs: vec![unreserved], ..report(2, 8) });
    assert_eq!(bench.total().tasks.reserved.cost, 11 * THOUSANDTH);
}

#[test]
fn runners_speak_for_their_namespace_alone_and_its_successor_inherits_nothing() {
    let mut bench = Bench::with_nodes(&[]);
    let own = "pool:lab:gpu:one";
    bench.offer(own, 1);
    bench.submit_sweep(|spec| spec.needs.capabilities.extend([pool::capability("lab:gpu")]));
    let capabilities = [pool::capability("lab:gpu")].into();
    bench.claim_as(Claim { capabilities, ..claimer(own) });
    for node in [own, "pool:other:gpu:two"] {
        bench.send(node, UsageReport { runs: vec![busy("sweep", 4)], ..report(1, 0) });
    }
    assert_eq!(bench.total().tasks.measured.gpu_busy_us, 4 * SECOND_US);

    for (known_uid, uid) in [(None, "u1"), (Some("u1".to_owned()), "u2")] {
        let found =
            Some(Sighting { uid: uid.to_owned(), created: 0, read: 0, accounts: Vec::new() });
        let change = NamespaceChange::Observe { known_uid, found };
        bench
            .apply(Command::ChangeNamespace { scope: "namespace:lab".parse().unwrap(), change })
            .unwrap();
    }
    bench.now = 2_000;
    let [(_, account, usage)] = &bench.rows()[..] else { panic!("{:?}", bench.rows()) };
    assert_eq!(account.scope, "namespace:lab:u1".parse().ok());
    assert_eq!(usage.reserved.gpu_us, 2 * SECOND_US);
}

#[test]
fn an_idle_task_is_named_for_as_long_as_that_attempt_runs() {
    let mut bench = rented(|_| ());
    let (work_id, token) = bench.begin_task("a");
    bench.now = 9_000;
    let idle = UsageReport { idle_tasks: vec![(work_id, Span::seconds(6))], ..report(2, 9) };
    bench.send("b", idle.clone());
    assert_eq!(bench.machine.idle_tasks().count(), 0, "another node holds it");
    bench.send("a", idle);
    let named = bench.machine.idle_tasks().map(|idle| (idle.item.id, idle.since));
    assert_eq!(Vec::from_iter(named), [(work_id, Moment(3_000))]);
    bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap();
    assert_eq!(bench.begin_task("a").0, work_id);
    assert_eq!(bench.machine.idle_tasks().count(), 0);
}

#[test]
fn a_run_is_paused_at_its_budget_until_that_is_raised() {
    let mut bench = rented(|_| ());
    let limit = |thousandths: u64| UsageChange::SetBudget {
        run: sweep(),
        budget: Budget { gpu_us: None, cost: Some(thousandths * THOUSANDTH) },
    };
    let change = RunChange { suspended: Some(false), ..RunChange::default() };
    let resume = Command::ChangeRun { run: sweep(), version: None, change };
    bench.change_usage(limit(5));
    let (work_id, _) = bench.begin_task("a");
    bench.now = 4_999;
    bench.change_usage(UsageChange::Exhaust(sweep()));
    assert!(!bench.machine.is_suspended(&sweep()) && !bench.machine.is_over_budget(work_id));

    bench.now = 5_000;
    assert_eq!(bench.machine.runs_over_budget(Moment(bench.now)), [sweep()]);
    for _ in 0..2 {
        bench.change_usage(UsageChange::Exhaust(sweep()));
    }
    assert_eq!(bench.count(EventKind::BudgetReached), 1);
    assert!(bench.machine.is_over_budget(work_id) && bench.claim("a", 1).is_empty());
    bench.change_usage(limit(4));
    let refusal = bench.apply(resume.clone()).unwrap_err();
    assert!(matches!(refusal, Refusal::Invalid { field, .. } if field == "budget"));

    bench.change_usage(limit(50));
    bench.apply(resume).unwrap();
    assert!(!bench.machine.is_over_budget(work_id));
    assert_eq!(bench.claim("a", 1).len(), 1);
}

#[test]
fn a_cluster_that_was_off_books_the_days_and_hours_of_the_wall_clock() {
    let mut bench = rented(|_| ());
    let held = bench.begin_task("a");
    bench.now += 2_000;
    bench.change_usage(UsageChange::SetLag(Span(2 * DAY_MS)));
    // Five seconds, while cluster time catches up.
    bench.now += 5_500;
    bench.apply(Command::Release { work_id: held.0, token: held.1, delay: Span(0) }).unwrap();
    let rows = bench.rows();
    let first_day = rows[0].0;
    let seconds = rows.iter().map(|(day, _, usage)| (day - first_day, usage.reserved.gpu_us));
    assert_eq!(Vec::from_iter(seconds), [(0, 2 * SECOND_US), (2, 5 * SECOND_US)]);
}

#[test]
fn a_claim_counts_through_a_short_time_without_a_leader_and_a_clock_that_goes_back() {
    let mut bench = rented(|_| ());
    bench.begin_task("a");
    bench.change_usage(UsageChange::SetLag(Span::seconds(20)));
    assert_eq!(bench.reserved_seconds(), 20);
    bench.change_usage(UsageChange::SetLag(Span(0)));
    bench.now += 3_000;
    assert_eq!(bench.reserved_seconds(), 23);
}

#[test]
fn a_new_price_leaves_the_claims_of_the_earlier_agent_as_they_were() {
    let mut bench = rented(|_| ());
    bench.begin_task("a");
    bench.now += 5_000;
    bench.begin_task("a");
    bench.send("a", UsageReport { life: 8, price: Some(3 * PRICE), ..report(1, 1) });
    bench.now += 1_000;
    assert_eq!(bench.total().tasks.reserved.cost, (6 + 3) * THOUSANDTH);
}
