//! The GPU time of a Training.

use super::{Loop, id, spec};
use crate::command::Command;
use crate::id::RunId;
use crate::machine::tests::usage::{busy, report};
use crate::queue::artifact::{Artifact, Checkpoint};
use crate::queue::why::Reason;
use crate::run::change::RunChange;
use crate::time::Moment;
use crate::training::{Order, TrainingChange, TrainingState};
use crate::usage::{
    Activity, Budget, GpuSplit, LossKind, RunMeasurement, RunUsage, UsageChange, UsageReport,
};

const SECOND_US: u64 = 1_000_000;

/// A Training whose first model is there. Its players need the one GPU of `a`.
fn playing() -> Loop {
    let mut spec = spec(Order::Lockstep(0), 2);
    spec.play.needs.demand.gpu_milli = 1_000;
    let mut world = Loop::new(spec, 1);
    world.bench.offer("a", 1);
    world.until(|training| training.champion().is_some());
    while world.plan() {}
    while world.held.is_empty() {
        world.feed();
    }
    world
}

fn usage(world: &Loop) -> RunUsage {
    world.bench.machine.usage_of_run(&id(), Moment(world.bench.now))
}

#[test]
fn its_gpu_time_is_divided_and_only_work_after_a_checkpoint_is_repeated() {
    let mut world = playing();
    let (work_id, token) = world.held.remove(0);
    world.bench.now += 3_000;
    let tree = world.hold(super::hash("checkpoint"));
    let artifact = Artifact::Checkpoint {
        token,
        checkpoint: Some(Checkpoint { tree, sequence: 1, is_whole: true }),
    };
    world.bench.apply(Command::Keep { work_id, artifact }).unwrap();
    world.bench.now += 1_000;
    world.bench.fail((work_id, token));
    world.feed();
    world.bench.now += 6_000;
    world.work();
    let started = RunMeasurement {
        startup_us: 4 * SECOND_US,
        transfers_us: SECOND_US / 2,
        ..busy("t.g1.play", 4)
    };
    world.bench.send("a", UsageReport { runs: vec![started], ..report(1, 0) });

    let usage = usage(&world);
    let expected = GpuSplit {
        self_play: 9 * SECOND_US / 2,
        startup: 4 * SECOND_US,
        transfers: SECOND_US / 2,
        repeated: SECOND_US,
        ..GpuSplit::default()
    };
    assert_eq!(usage.split(), expected);
    assert_eq!(usage.generations.get(&1).map(|charge| charge.gpu_us), Some(10 * SECOND_US));
    let loss = usage.largest_loss(&world.training().spec).unwrap();
    assert_eq!((loss.kind, loss.gpu_us), (LossKind::Startup, 4 * SECOND_US));
    assert!(loss.remedy.contains("play.persistent"), "{loss:?}");
}

#[test]
fn players_that_leave_their_gpus_idle_are_told_to_stream() {
    let mut world = playing();
    world.bench.now += 8_000;
    world.work();
    assert_eq!(usage(&world).largest_loss(&world.training().spec), None);
    world.bench.send("a", UsageReport { runs: vec![busy("t.g1.play", 4)], ..report(1, 0) });
    let loss = usage(&world).largest_loss(&world.training().spec).unwrap();
    assert_eq!((loss.kind, loss.gpu_us), (LossKind::Idle(Activity::SelfPlay), 4 * SECOND_US));
    assert!(loss.remedy.contains("play.stream"), "{loss:?}");
}

#[test]
fn its_budget_covers_all_its_runs() {
    let mut world = playing();
    let budget = Budget { gpu_us: Some(2 * SECOND_US), cost: None };
    let of_child = UsageChange::SetBudget { run: "t.g1.play".parse().unwrap(), budget };
    world.bench.apply(Command::ChangeUsage(of_child)).unwrap_err();
    world.bench.now += 2_000;
    for change in [UsageChange::SetBudget { run: id(), budget }, UsageChange::Exhaust(id())] {
        world.bench.apply(Command::ChangeUsage(change)).unwrap();
    }
    assert_eq!(world.training().state, TrainingState::Paused);
    assert!(world.bench.machine.is_over_budget(world.held[0].0));
    world.change(TrainingChange::Resume { generations: None }).unwrap_err();
    let run: RunId = "t.g1.play".parse().unwrap();
    assert_eq!(world.bench.machine.run_waits(&run), Some(Reason::Suspended { run: id() }));
    let change = RunChange { suspended: Some(false), ..RunChange::default() };
    world.bench.apply(Command::ChangeRun { run, version: None, change }).unwrap_err();

    world.change(TrainingChange::Forget).unwrap();
    let accounts = world.bench.machine.accounts_at(Moment(world.bench.now));
    let rows = accounts.days().flat_map(|(_, totals)| &totals.accounts);
    let rows =
        Vec::from_iter(rows.map(|(account, usage)| (account.run.clone(), usage.reserved.gpu_us)));
    assert_eq!((accounts.of_run(&id()), rows), (None, vec![(Some(id()), 2 * SECOND_US)]));
}
