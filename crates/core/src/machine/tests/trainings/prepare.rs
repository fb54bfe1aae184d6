//! The step between the window and the trainer.

use super::*;
use crate::training::Stage;

fn preparing(generations: u32) -> TrainingSpec {
    let spec = spec(Order::Lockstep(0), generations);
    TrainingSpec { prepare: Some(Box::new(spec.train.clone())), ..spec }
}

fn output_of(world: &Loop, generation: u32) -> BlobId {
    let run = Stage::Prepare.run(&id(), generation).unwrap();
    crate::plan::training::prepared(world.bench.machine.run(&run).unwrap()).unwrap()
}

fn input_of(world: &Loop, generation: u32) -> Option<DataWord> {
    let word = world.given(&format!("t.g{generation}.train"), "PREPARED")?;
    BlobId::all_in(word).next().map(DataWord::Input)
}

#[test]
fn it_gets_the_window_and_the_trainer_gets_only_its_output() {
    let mut world = Loop::new(preparing(2), 1);
    let lesson = world.rest().generations[2].lesson.unwrap();
    assert_eq!((world.training().state, lesson.parent), (TrainingState::Complete, 1));
    let window = DataWord::List(lesson.manifest).to_string();
    let [prepare, train] = ["t.g2.prepare", "t.g2.train"].map(|run| {
        ["WINDOW", "SAMPLES", "TOTAL_POSITIONS", "GAMES"].map(|name| world.given(run, name))
    });
    assert_eq!(prepare, [Some(window.as_str()), Some("1200"), Some("600"), None]);
    assert_eq!(train, [None, Some("1200"), Some("600"), None]);
    assert_eq!(input_of(&world, 2), Some(DataWord::Input(output_of(&world, 2))));
    assert_eq!(world.bench.count(EventKind::TrainingStarted), 2);
}

#[test]
fn only_its_last_output_is_kept() {
    let mut world = Loop::new(preparing(4), 1);
    world.until(|training| training.has_run(Stage::Train, 4));
    let live = world.bench.machine.freeze().live_blobs();
    assert_eq!(
        [1, 2, 3, 4].map(|number| live.contains(&output_of(&world, number))),
        [false, false, true, true]
    );
}

#[test]
fn a_lost_output_is_prepared_again_and_a_failed_trainer_gets_the_same_one() {
    let mut world = Loop::new(preparing(1), 1);
    world.until(|training| training.has_run(Stage::Train, 1));
    let lost = output_of(&world, 1);
    world.lose(vec![lost]);
    world.noise = 1;
    world.broken = "train";
    while world.plan() {}
    world.rest();
    world.broken = "none";
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
    assert_eq!(world.count("t.g1.prepare"), 2);
    assert_ne!(input_of(&world, 1), Some(DataWord::Input(lost)));
}

#[test]
fn it_may_ask_for_more_games() {
    let mut world = Loop::new(preparing(2), 1);
    world.too_early = &["t.g1.prepare"];
    assert_eq!(each(world.rest(), |it| it.model.is_some()), [false, true]);
    assert_eq!(world.count("t.g1.train"), 0);
    assert_eq!(world.given("t.g2.train", "SAMPLES"), Some("2400"));
}

#[test]
fn an_update_repairs_both_steps_together() {
    for (broken, prepared) in [("prepare", 1), ("train", 2)] {
        let mut world = Loop::new(preparing(1), 1);
        world.broken = broken;
        world.rest();
        assert!(world.why().contains(&format!("t.g1.{broken} failed")), "{}", world.why());
        world.broken = "none";
        world.update(|spec| spec.settings = r#"{"rows":1}"#.into()).unwrap();
        assert_eq!(world.rest().state, TrainingState::Complete);
        assert_eq!(world.count("t.g1.prepare"), prepared);
        assert_eq!(world.given("t.g1.prepare", "SETTINGS"), Some(r#"{"rows":1}"#));
    }
}

#[test]
fn an_update_can_add_and_remove_it() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 3), 1);
    world.until(|training| training.has_run(Stage::Train, 1));
    world.update(|spec| spec.prepare = preparing(3).prepare).unwrap();
    world.until(|training| training.has_run(Stage::Prepare, 2));
    world.update(|spec| spec.prepare = None).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
    assert_eq!([1, 2, 3].map(|number| input_of(&world, number).is_some()), [false, true, false]);
}

#[test]
fn games_that_are_dropped_after_it_are_not_learnt() {
    let mut world = Loop::new(preparing(1), 1);
    world.until(|training| training.has_run(Stage::Train, 1));
    let first = output_of(&world, 1);
    let order = TrainingChange::DropGames {
        generation: 1,
        shards: [0].into(),
        reason: String::new(),
        by: None,
    };
    world.change(order).unwrap();
    let manifest = world.rest().generations[1].lesson.unwrap().manifest;
    assert_eq!(world.manifests[&manifest].lines().count(), 2);
    assert_ne!(input_of(&world, 1), Some(DataWord::Input(first)));
}

#[test]
fn a_rollback_ends_it() {
    let mut world = Loop::new(preparing(3), 1);
    world.until(|training| training.has_run(Stage::Prepare, 2));
    world.crown(1, 0, true).unwrap();
    assert!(!world.training().has_run(Stage::Prepare, 2));
    assert_eq!(world.rest().generations[3].lesson.unwrap().parent, 0);
}
