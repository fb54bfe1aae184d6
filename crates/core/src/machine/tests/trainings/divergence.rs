//! Trainers whose loss is not finite.

use super::*;
use crate::command::FORMAT_10;
use crate::training::OnDivergence;

/// All trainers from g3 on diverge.
fn diverged(on_divergence: Option<OnDivergence>, generations: u32, seed: u64, format: u16) -> Loop {
    let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
    let mut spec = TrainingSpec { on_divergence, window, ..spec(Order::Lockstep(1), generations) };
    spec.gate.as_mut().unwrap().mode = GateMode::None;
    let mut world = Loop::in_format(spec, seed, format);
    world.bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
    world.until(|it| it.settled == 2);
    world.reports[1] = r#","loss":"NaN""#;
    world
}

fn retrain(world: &mut Loop, model: u32, drops_games: bool) -> &Training {
    world.reports[1] = "";
    world
        .change(TrainingChange::Retrain { model, reason: String::new(), by: None, drops_games })
        .unwrap();
    world.rest()
}

#[test]
fn a_loss_of_another_name_is_shown_and_checked() {
    for [finite, infinite] in [
        [r#","train/loss":0.5"#, r#","train/loss":"NaN","loss":1"#],
        [r#","train":{"loss":0.5}"#, r#","train":{"loss":"Infinity"}"#],
    ] {
        let loss_name = Some("train/loss".into());
        let mut spec = TrainingSpec { loss_name, ..spec(Order::Lockstep(0), 6) };
        spec.gate.as_mut().unwrap().mode = GateMode::None;
        let mut world = Loop::new(spec, 1);
        world.reports[1] = finite;
        world.until(|training| training.settled == 2);
        assert_eq!(world.training().generation(2).unwrap().losses()[0], Some(0.5));
        world.reports[1] = infinite;
        assert_eq!(world.rest().diverged(), Some(3));
    }
}

#[test]
fn a_diverged_model_pauses_the_training_and_never_plays() {
    for seed in 0..10 {
        let mut world = diverged(None, 6, seed, FORMAT);
        assert_eq!((world.rest().diverged(), world.training().champion()), (Some(3), Some(2)));
        assert!(world.why().contains("`ringrift training retrain t --from g2`"));
        assert_eq!(
            world.bench.machine.events(0, 9, &[EventKind::TrainingDiverged].into()).events.len(),
            1
        );
        assert!(world.crown(2, 3, false).is_err());
        let training = retrain(&mut world, 2, false);
        assert_eq!(each(training, |it| it.player), [0, 0, 1, 2, 2, 4]);
        assert_eq!(
            (training.state, training.generations[4].lesson.unwrap().parent),
            (TrainingState::Complete, 2)
        );
    }
}

#[test]
fn it_rolls_back_a_bounded_number_of_times_and_skips_no_games() {
    let mut world = diverged(Some(OnDivergence::Rollback), 20, 1, FORMAT);
    assert_eq!((world.rest().diverged(), world.training().champion()), (Some(8), Some(2)));
    assert_eq!(world.given("t.g4.train", "SAMPLES"), Some("2400"));
    world.update(|it| it.reuse_milli = 1).unwrap();
    assert_eq!(world.training().generations[9].revisions.train, 1);
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().diverged(), Some(14));
}

#[test]
fn a_stored_training_continues_and_retraining_drops_the_games_of_diverged_models() {
    for seed in 0..10 {
        for (mode, format) in [(None, FORMAT_10), (Some(OnDivergence::Continue), FORMAT)] {
            let mut world = diverged(mode, 8, seed, format);
            assert_eq!(world.until(|it| it.settled == 5).champion(), Some(5));
            assert!(world.warnings().contains("retrain t --from g2"));
            let next = &retrain(&mut world, 2, false).generations[6];
            assert_eq!(
                (next.player, Vec::from_iter(next.meetings.keys().copied())),
                (2, vec![1, 2])
            );
            assert_eq!(world.generations_in_manifest(6), ["g1", "g2", "g3", "g4", "g6"].into());
        }
    }
}

#[test]
fn on_request_retraining_drops_the_games_of_all_newer_models() {
    let mut world = diverged(None, 4, 1, FORMAT);
    world.reports[1] = "";
    world.rest();
    retrain(&mut world, 1, true);
    assert_eq!(world.generations_in_manifest(5), ["g1", "g2", "g3", "g5"].into());
}
