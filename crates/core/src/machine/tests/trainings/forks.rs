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
                    plays_on: false,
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

#[test]
fn the_old_champion_plays_until_a_new_network_passes_and_is_never_its_parent() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 2), 1);
    let old = world.rest().digest(2).unwrap();
    let fork = Some(ForkPoint { training: id(), generation: None, plays_on: true });
    world.replace_by_fork(TrainingSpec { fork, seed: 9, ..spec(Order::Lockstep(0), 6) });
    world.weak = (1..=4).collect();
    assert!(world.update(|spec| spec.gate = None).is_err(), "the first model would replace it");
    let training = world.rest().clone();
    assert_eq!(training.digest(0), Some(old));
    assert_eq!(each(&training, |it| it.player), [0, 0, 0, 0, 0, 5]);
    assert_eq!(each(&training, |it| it.lesson.unwrap().parent), [0, 1, 2, 3, 4, 5]);
    let [old, new] =
        [old, training.new_network.unwrap().digest].map(|it| DataWord::Input(it).to_string());
    assert_eq!(world.given("t.g1.play", "MODEL"), Some(old.as_str()));
    assert_eq!(world.given("t.g1.train", "MODEL"), Some(new.as_str()));

    world.crown(6, 0, true).unwrap();
    world.change(TrainingChange::Resume { generations: Some(7) }).unwrap();
    assert_eq!(world.rest().generations[7].lesson.unwrap().parent, 6);
}
