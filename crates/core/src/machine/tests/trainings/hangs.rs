//! Tasks that hang or fail, and the updates that end that.

use super::*;
use crate::training::Stage;

/// The first shard of g1 runs, and all other work is done.
fn with_running_shard() -> (Loop, (WorkId, Token)) {
    let mut spec = spec(Order::Lockstep(0), 2);
    spec.play.attempt_timeout = DAY;
    spec.play.attempts_max = 3;
    let mut world = Loop::new(spec, 1);
    world.until(|it| it.has_run(Stage::Play, 1));
    while world.feed() {}
    let (work_id, token) = world.held.remove(0);
    world.bench.apply(Command::Start { work_id, token }).unwrap();
    world.rest();
    (world, (work_id, token))
}

fn new_code(spec: &mut TrainingSpec) {
    spec.play.task.argv.push("--fixed".into());
}

#[test]
fn a_shard_that_takes_far_longer_is_named() {
    let (mut world, _) = with_running_shard();
    assert!(!world.warnings().contains("hangs"));
    world.bench.now += 61_000;
    let warnings = world.warnings();
    assert!(
        warnings.contains("t.g1.play/0 on a") && warnings.contains("t play.timeout_seconds=N"),
        "{warnings}"
    );
}

#[test]
fn a_new_timeout_reaches_running_tasks_and_keeps_finished_shards() {
    let (mut world, (work_id, token)) = with_running_shard();
    world.update(|it| it.play.attempt_timeout = Span::seconds(5)).unwrap();
    assert!(world.bench.machine.item(work_id).unwrap().request.attempt_timeout < Span::seconds(10));
    world
        .bench
        .apply(Command::Fail { work_id, token, error: "too slow".into(), retry: false })
        .unwrap();
    world.rest();
    world.update(|it| it.play.attempt_timeout = Span::seconds(50)).unwrap();
    assert_eq!((world.rest().state, world.count("t.g1.play")), (TrainingState::Complete, 3));
}

#[test]
fn new_code_replaces_a_run_at_once_only_after_a_failed_attempt() {
    for has_failed in [false, true] {
        let (mut world, (work_id, token)) = with_running_shard();
        if has_failed {
            world
                .bench
                .apply(Command::Fail { work_id, token, error: "a bug".into(), retry: true })
                .unwrap();
        }
        world.update(new_code).unwrap();
        assert_eq!(world.training().generations[1].revisions.play, u32::from(has_failed));
    }
}

#[test]
fn new_code_replaces_a_run_whose_task_the_leader_has_timed_out() {
    let (mut world, (work_id, _)) = with_running_shard();
    world.update(|it| it.play.attempt_timeout = Span::seconds(5)).unwrap();
    world.bench.now += 10_000;
    world.bench.apply(Command::Tick).unwrap();
    assert_eq!(world.bench.machine.item(work_id).unwrap().attempts, 0);
    world.update(new_code).unwrap();
    assert_eq!(world.training().generations[1].revisions.play, 2);
}

#[test]
fn equal_pairs_without_moves_give_a_warning() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 2);
    world.rest();
    assert!(world.warnings().contains("of t.g1.gate have the same result"));
}
