//! The node that trains.

use super::*;
use crate::preference::{self, BYTES_THAT_MATTER};
use crate::queue::resources::{Capacity, ReportedBy};
use crate::training::Stage;

/// A world of two nodes, in which only `a` has claimed so far.
fn after_first_model(spec: TrainingSpec) -> Loop {
    let mut world = Loop::new(spec, 1);
    world.bench.report("a");
    world.bench.report("b");
    world.until(|training| training.generation(2).is_some_and(|it| it.played.is_some()));
    world
}

/// The seconds for which `a` and `b` must wait for the training of g2.
fn delays(world: &mut Loop) -> [u64; 2] {
    world.until(|training| training.has_run(Stage::Train, 2));
    let machine = &world.bench.machine;
    let needs = machine.run(&"t.g2.train".parse().unwrap()).unwrap().spec.needs();
    ["a", "b"].map(|node| {
        preference::delay(&needs.capabilities, &node.parse().unwrap(), machine.catalog()).0 / 1_000
    })
}

#[test]
fn the_parts_of_a_shard_count_for_the_time_of_a_move() {
    let mut world = after_first_model(spec(Order::Lockstep(0), 2));
    let shard = world.training().generations[1].played.as_ref().unwrap().shards[0];
    let part = hash("part");
    let blobs = vec![(part, 30 * BYTES_THAT_MATTER)];
    for change in [
        DataChange::Hold { node: "a".parse().unwrap(), blobs },
        DataChange::Retain { blob: shard, parts: vec![part] },
    ] {
        world.bench.apply(Command::ChangeData(change)).unwrap();
    }
    assert_eq!(delays(&mut world), [0, 30]);

    world.nodes = &["b"];
    world.rest();
    let waiting = Moment(world.bench.now);
    assert_eq!(world.count("t.g2.train"), 0);
    let wakes = world.bench.machine.next_due().unwrap();
    assert!((Span::seconds(29)..=Span::seconds(30)).contains(&wakes.since(waiting)), "{wakes:?}");
    world.bench.now = wakes.0;
    world.rest();
    assert_eq!(world.count("t.g2.train"), 1);
}

#[test]
fn a_small_window_is_worth_no_wait() {
    assert_eq!(delays(&mut after_first_model(spec(Order::Lockstep(0), 2))), [0, 0]);
}

#[test]
fn a_trainer_with_a_process_of_its_own_waits_for_that() {
    for (argv, expected) in [("train", [0, 7]), ("play", [0, 0])] {
        let mut spec = spec(Order::Lockstep(0), 2);
        for (job, program) in [(&mut spec.play, "play"), (&mut spec.train, argv)] {
            job.task.persistent = true;
            job.task.argv = vec![program.into()];
        }
        let mut world = Loop::new(spec, 1);
        world.bench.report("a");
        world.bench.report("b");
        world.until(|training| training.has_run(Stage::Train, 1));
        while world.held.is_empty() {
            world.feed();
        }
        let (work_id, token) = world.held[0];
        world.bench.apply(Command::Start { work_id, token }).unwrap();
        world.bench.now += 7_000;
        assert_eq!(delays(&mut world), expected, "{argv}");
    }
}

impl Loop {
    fn add_gpu(&mut self, node: &str) {
        let capacity = Some(Capacity { gpu_devices: 1, ..Capacity::default() });
        let node = node.parse().unwrap();
        self.bench.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).unwrap();
    }
}

/// A Training on one GPU, just after the last shard of g1. The shards of g2 are in the queue.
fn after_last_shard() -> Loop {
    let mut spec = spec(Order::Lockstep(1), 3);
    for job in [&mut spec.play, &mut spec.train] {
        job.needs.demand.gpu_milli = 1_000;
    }
    spec.train.priority += 10;
    let mut world = Loop::new(spec, 1);
    world.add_gpu("a");
    while world.count("t.g1.play") < 3 {
        assert_eq!(
            world.bench.machine.nodes_in_handover().len(),
            usize::from(world.done.len() == 1)
        );
        while world.plan() || world.feed() {}
        world.bench.now += 10;
        world.work();
    }
    world
}

#[test]
fn the_gpu_of_the_last_shard_is_kept_until_the_trainer_is_queued() {
    let mut world = after_last_shard();
    world.nodes = &[];
    assert!(!world.bench.machine.is_in_handover(&"b".parse().unwrap()));
    let mut steps = 0;
    while world.bench.machine.is_in_handover(&"a".parse().unwrap()) {
        assert!(world.plan() || world.feed());
        steps += 1;
    }
    let (item, _) = world.bench.claim("a", 1)[0];
    let run = &world.bench.machine.item(item).unwrap().origin().unwrap().run;
    assert_eq!((run.as_str(), steps > 2), ("t.g1.train", true));
}

#[test]
fn a_leader_that_cannot_queue_the_trainer_frees_that_gpu_after_a_second() {
    let mut world = after_last_shard();
    world.bench.now += 1_000;
    assert_eq!(world.bench.machine.next_due(), Some(Moment(world.bench.now)));
    world.bench.apply(Command::Tick).unwrap();
    assert!(world.bench.machine.nodes_in_handover().is_empty());
}

#[test]
fn a_home_that_is_busy_for_longer_than_a_move_is_not_waited_for() {
    for (shard_seconds, expected) in [(3, [0, 10]), (60, [0, 0])] {
        let mut spec =
            TrainingSpec { shares_gpus: true, gate: None, ..spec(Order::Lockstep(1), 3) };
        for job in [&mut spec.play, &mut spec.train] {
            job.needs.demand.gpu_milli = 1_000;
        }
        spec.train.task.persistent = true;
        spec.train.priority += 10;
        let mut world = Loop::new(spec, 1);
        world.add_gpu("a");
        // Each task takes that long, and one at a time runs on `a`.
        while world.count("t.g2.play") < 3 {
            while world.plan() || world.feed() {}
            let (work_id, token) = world.held[0];
            world.bench.apply(Command::Start { work_id, token }).unwrap();
            let run = &world.bench.machine.item(work_id).unwrap().origin().unwrap().run;
            let seconds = if Stage::Play.is_of(run.as_str()) { shard_seconds } else { 20 };
            for _ in 0..seconds {
                world.bench.now += 1_000;
                let claims = vec![(work_id, token)];
                let node = "a".parse().unwrap();
                world
                    .bench
                    .apply(Command::Heartbeat { node, claims, lease: Span::seconds(30) })
                    .unwrap();
            }
            world.work();
        }
        assert_eq!(world.bench.claim("a", 1).len(), 1, "a shard of g3");
        world.add_gpu("b");
        world.nodes = &[];
        assert_eq!(delays(&mut world), expected, "shards of {shard_seconds} s");
    }
}

#[test]
fn shards_that_have_waited_long_do_not_overtake_their_trainer() {
    for minutes in [6, 11, 40] {
        let mut world = after_last_shard();
        world.nodes = &[];
        world.bench.now += minutes * 60_000;
        world.add_gpu("a");
        world.rest();
        let (item, _) = world.bench.claim("a", 1)[0];
        let run = &world.bench.machine.item(item).unwrap().origin().unwrap().run;
        assert_eq!(run.as_str(), "t.g1.train", "after {minutes} min");
    }
}
