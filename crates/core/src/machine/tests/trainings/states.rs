//! A trainer whose state is missing.

use super::*;

/// Its nodes are given up after the verdict on `model`, with the states of `lost`. Returns those.
fn without_states(model: u32, lost: &[u32], is_submitted: bool) -> (Loop, Vec<BlobId>) {
    let spec = TrainingSpec { has_state: true, ..spec(Order::Lockstep(0), model + 1) };
    let mut world = Loop::new(spec, 1);
    let training = world.until(|it| {
        it.settled == model && (!is_submitted || it.newest_lesson().unwrap().0 > model)
    });
    let state = |model: &u32| training.trainable(*model).unwrap().state.unwrap();
    let blobs = Vec::from_iter(lost.iter().map(state));
    let change = DataChange::GiveUp { node: "a".parse().unwrap(), blobs: blobs.clone() };
    world.bench.apply(Command::ChangeData(change)).unwrap();
    (world, blobs)
}

#[test]
fn a_trainer_waits_for_its_state_and_gets_it_when_a_holder_returns() {
    let (mut world, states) = without_states(3, &[3], false);
    assert_eq!(world.rest().generations[4].lesson, None);
    assert!(world.why().contains("the trainer's state of g3"), "{}", world.why());
    world.hold(states[0]);
    assert_eq!(world.rest().generations[4].lesson.unwrap().parent, 3);
    assert!(!world.warnings().contains("state"), "{}", world.warnings());
}

#[test]
fn then_it_falls_back_to_an_ancestor_with_a_state_and_warns() {
    for is_submitted in [false, true] {
        let (mut world, _) = without_states(3, &[2, 3], is_submitted);
        if !is_submitted {
            world.rest();
        }
        world.bench.now += limits::TRAINER_STATE_WAIT.0 + 1_000;
        while world.plan() {}
        let training = world.rest().clone();
        assert_eq!(training.generations[4].lesson.unwrap().parent, 1);
        let state = DataWord::Input(training.trainable(1).unwrap().state.unwrap()).to_string();
        assert_eq!(world.given("t.g4.train", "STATE"), Some(state.as_str()));
        let warning = "in g4, the trainer's state of g3 is missing, so it goes on from g1";
        assert!(world.warnings().contains(warning), "{}", world.warnings());
    }
}

#[test]
fn without_any_state_a_person_decides() {
    let (mut world, _) = without_states(1, &[1], false);
    world.rest();
    world.bench.now += limits::TRAINER_STATE_WAIT.0;
    assert_eq!(world.rest().state, TrainingState::Paused);
    assert_eq!(world.count("t.g2.train"), 0);
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
    assert_eq!(world.given("t.g2.train", "STATE"), None);
}

#[test]
fn the_first_model_and_an_outside_one_bring_their_states() {
    let [model, state, outside, outside_state] = ["a", "b", "c", "d"].map(hash);
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 1);
    for blob in [model, state, outside, outside_state] {
        world.hold(blob);
    }
    let brought = TrainingSpec {
        initial: Initial::Model(model),
        initial_state: Some(state),
        has_state: true,
        ..spec(Order::Lockstep(0), 1)
    };
    world.replace_by_fork(brought);
    world.rest();
    let entered = world.update(|spec| {
        spec.candidate = Some(outside);
        spec.candidate_state = Some(outside_state);
        spec.generations = 3;
    });
    entered.unwrap();
    world.rest();
    for (run, state) in [("t.g1.train", state), ("t.g3.train", outside_state)] {
        assert_eq!(world.given(run, "STATE"), Some(DataWord::Input(state).to_string().as_str()));
    }
}
