//! Forks, and outside models.

use super::*;

/// The Training `t` is a fork of a fork of an earlier `t`, and both of those are forgotten.
#[test]
fn a_fork_has_the_model_the_state_and_the_games_and_outlives_its_source() {
    let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
    let base = TrainingSpec { window, has_state: true, ..spec(Order::Lockstep(0), 3) };
    for (initial, samples) in [(Initial::Forked, "1200"), (base.initial.clone(), "3600")] {
        let mut world = Loop::new(base.clone(), 1);
        let source = world.rest().clone();
        for (from, generation, to, initial) in
            [("t", 2, "u", Initial::Forked), ("u", 0, "t", initial.clone())]
        {
            let mut order = |id: &str, change| {
                world.bench.apply(Command::ChangeTraining { training: id.parse().unwrap(), change })
            };
            let start = |generation| {
                let fork = Some(ForkPoint {
                    training: from.parse().unwrap(),
                    generation: Some(generation),
                });
                let spec =
                    Box::new(TrainingSpec { fork, initial: initial.clone(), ..base.clone() });
                TrainingChange::Start { queue: QueueName::default(), spec, owner: None }
            };
            assert!(order(to, start(9)).is_err());
            order(to, start(generation)).unwrap();
            order(from, TrainingChange::Pause).and(order(from, TrainingChange::Forget)).unwrap();
        }
        let kept = BTreeSet::from_iter(world.training().blobs());
        assert_eq!(
            each(&source, |it| kept.contains(&it.played.as_ref().unwrap().shards[0])),
            [true, true, false]
        );
        assert_eq!(world.rest().digest(0) == source.digest(2), initial == Initial::Forked);
        assert_eq!(world.given("t.g1.train", "STATE").is_some(), initial == Initial::Forked);
        assert_eq!(world.given("t.g1.train", "SAMPLES"), Some(samples));
    }
}

#[test]
fn an_outside_model_is_tested_once_and_its_games_are_learnt_later() {
    for (is_weak, parent) in [(false, 2), (true, 1)] {
        let mut world = Loop::new(spec(Order::Lockstep(0), 1), 2);
        world.weak.extend(is_weak.then_some(2));
        world.rest();
        let model = world.hold(hash("outside"));
        world.update(|it| it.candidate = Some(model)).unwrap();
        assert_eq!(
            (world.rest().digest(2), world.training().champion()),
            (Some(model), Some(parent))
        );
        world.update(|it| it.generations = 3).unwrap();
        assert_eq!(world.rest().generations[3].lesson.unwrap().parent, parent);
        assert_eq!(world.given("t.g3.train", "SAMPLES"), Some("2400"));
    }
}

#[test]
fn outside_models_wait_their_turn_and_can_be_withdrawn() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 3);
    world.rest();
    let wrong = Some(world.hold(hash("wrong")));
    let first = Some(world.hold(hash("first")));
    let second = Some(world.hold(hash("second")));
    for candidate in [wrong, None, first, second] {
        world.update(|it| it.candidate = candidate).unwrap();
    }
    assert_eq!(each(world.rest(), |it| it.model.map(|it| it.digest))[1..], [first, second]);
}
