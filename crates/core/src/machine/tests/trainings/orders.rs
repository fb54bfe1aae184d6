//! The orders that people give a Training.

use super::*;

#[test]
fn a_paused_training_begins_nothing() {
    let mut world = Loop::new(spec(Order::Lockstep(1), 3), 4);
    world.until(|it| it.settled == 1);
    world.change(TrainingChange::Pause).unwrap();
    let held = world.held.len();
    let done = world.done.len();
    assert_eq!(world.rest().state, TrainingState::Paused);
    assert!(world.done.len() <= done + held);
    world.change(TrainingChange::Resume { generations: Some(4) }).unwrap();
    assert_eq!(world.rest().settled, 4);
}

#[test]
fn a_paused_training_plays_a_generation_again_for_a_person() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 3), 4);
    world.until(|it| it.settled == 1);
    for change in [TrainingChange::Pause, TrainingChange::Replay { generation: 1 }] {
        world.change(change).unwrap();
    }
    let training = world.rest();
    assert_eq!((training.settled, training.generations[1].replayed), (1, Some([3, 0])));
}

#[test]
fn a_replay_that_a_pause_has_suspended_goes_on_when_a_person_asks_again() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 3), 4);
    world.until(|it| it.settled == 1);
    world.change(TrainingChange::Replay { generation: 1 }).unwrap();
    world.until(|it| it.children.contains_key(&"t.g1.replay".parse().unwrap()));
    world.change(TrainingChange::Pause).unwrap();
    assert_eq!(world.rest().generations[1].replayed, None);
    world.change(TrainingChange::Replay { generation: 1 }).unwrap();
    assert_eq!(world.rest().generations[1].replayed, Some([3, 0]));
}

#[test]
fn after_a_dropped_candidate_the_trainer_goes_on_from_the_champion_with_all_games() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 2), 4);
    let training = world.until(|it| it.children.contains_key(&"t.g1.gate".parse().unwrap()));
    let version = training.version;
    let generation = training.candidate().unwrap();
    world.change(TrainingChange::Step { version, generation, step: TrainingStep::Skip }).unwrap();
    let training = world.rest();
    assert_eq!((training.champion(), training.candidate()), (Some(2), None));
    assert_eq!(training.generations[2].lesson.unwrap().parent, 0);
    assert_eq!(world.generations_in_manifest(2), ["g1", "g2"].into());
}

#[test]
fn a_rollback_drops_all_newer_games_and_the_candidate_under_way() {
    for stage in ["t.g4.play", "t.g4.train", "t.g4.gate"] {
        let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
        let mut world = Loop::new(TrainingSpec { window, ..spec(Order::Lockstep(0), 5) }, 6);
        world.until(|it| it.children.contains_key(&stage.parse().unwrap()));
        assert!(world.crown(2, 1, true).is_err(), "the champion is g3");
        assert!(world.crown(3, 9, false).is_err(), "there is no such model");
        world.broken = "g4.play";
        world.crown(3, 1, true).unwrap();
        let training = world.rest();
        assert_eq!(
            Vec::from_iter(training.reigns.iter().map(|reign| reign.model)),
            [0, 1, 2, 3, 1, 5],
            "{stage}"
        );
        assert_eq!(
            training.generation(5).map(|it| (it.player, it.lesson.unwrap().parent)),
            Some((1, 1))
        );
        assert_eq!(world.generations_in_manifest(5), ["g1", "g5"].into());
    }
}

#[test]
fn a_promotion_by_hand_begins_the_open_gate_again() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 3), 7);
    world.weak = [2].into();
    world.until(|it| it.children.contains_key(&"t.g3.gate".parse().unwrap()));
    world.crown(1, 2, false).unwrap();
    assert_eq!(world.rest().generation(3).unwrap().gate.unwrap().against, 2);
    let gate = world.bench.machine.run(&"t.g3.gate".parse().unwrap()).unwrap();
    assert_eq!(gate.spec.players().last().unwrap().name, "g2");
}
