//! The modes of the gate, baselines, and Trainings in which every model becomes champion.

use super::*;
use crate::run::{Sprt, SprtModel};
use crate::training::gate_verdict;
use crate::training::{Baseline, Generation, Reign};

fn gated(mode: GateMode, pairs_max: u32, generations: u32) -> TrainingSpec {
    let mut spec = spec(Order::Lockstep(0), generations);
    let gate = spec.gate.as_mut().unwrap();
    gate.mode = mode;
    gate.stop.pairs_max = pairs_max;
    gate.stop.sprt = Sprt {
        model: SprtModel::Normalized,
        elo0_milli: 0,
        elo1_milli: 30_000,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    spec
}

fn baseline(name: &str) -> Baseline {
    Baseline { name: name.into(), argv: Vec::new(), options: [].into(), limit: None }
}

#[test]
fn the_mode_decides_which_candidates_pass_and_an_impassable_gate_is_named() {
    for (mode, pairs_max, champions) in [
        (GateMode::Better, 20, vec![0]),
        (GateMode::Better, 25, vec![0]),
        (GateMode::Better, 26, vec![0, 1]),
        (GateMode::NotWorse, 2, vec![0, 1]),
        (GateMode::NotWorse, 40, vec![0, 1]),
        (GateMode::None, 2_000, vec![0, 1, 2]),
    ] {
        let mut world = Loop::new(gated(mode, pairs_max, 2), 1);
        let warns = world.warnings().contains("needs 26 pairs, but gate.stop.pairs_max is");
        assert_eq!(warns, champions == [0], "{mode:?} {pairs_max}");
        world.weak = [2].into();
        assert_eq!(Vec::from_iter(world.rest().reigns.iter().map(|it| it.model)), champions);
        assert_eq!(world.count("t.g1.gate") == 0, mode == GateMode::None);
    }
}

#[test]
fn an_undecided_candidate_is_not_worse_unless_its_score_or_interval_says_so() {
    let verdict =
        |(score, upper)| gate_verdict(GateMode::NotWorse, Verdict::Inconclusive, score, upper);
    assert_eq!(
        [(0.45, Some(30)), (0.45, Some(-10)), (0.25, None)].map(verdict),
        [Verdict::Promote, Verdict::Reject, Verdict::Reject]
    );
    let sprt = gated(GateMode::NotWorse, 20, 1).gate.unwrap().rule().sprt;
    assert_eq!([sprt.elo0_milli, sprt.elo1_milli], [-30_000, 0]);
}

#[test]
fn a_baseline_anchors_the_curve_also_if_it_wins_or_loses_every_game() {
    let lost: &[&str] = &["t.g0.base0", "t.g1.base0", "t.g2.base0"];
    for losers in 0..=3 {
        let spec =
            TrainingSpec { baselines: vec![baseline("mcts")], ..gated(GateMode::None, 2, 2) };
        let mut world = Loop::new(spec, 2);
        world.bad = &lost[..losers];
        let ratings = world.rest().ratings().unwrap();
        assert_eq!(
            (ratings.anchor.as_deref(), ratings.by_baseline["mcts"]),
            (Some("mcts"), [0.0; 2])
        );
        let curve = Vec::from_iter(ratings.by_model.values().map(|[elo, _]| *elo));
        assert!(curve.len() == 3 && curve.is_sorted() && ratings.has_sweep, "{curve:?}");
        assert_eq!(curve.iter().filter(|elo| **elo < 0.0).count(), losers);
    }
}

#[test]
fn a_new_baseline_plays_the_champion_and_is_fixed_from_then_on() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 2), 3);
    world.rest();
    world.update(|it| it.baselines.push(baseline("mcts"))).unwrap();
    assert_eq!(each(world.rest(), |it| it.baselines.len()), [0, 1]);
    assert_eq!(world.training().ratings().unwrap().by_model.len(), 3);
    let refusal = world.update(|it| it.baselines[0].argv.push("deeper".into())).unwrap_err();
    assert!(matches!(refusal, Refusal::Invalid { field, .. } if field == "rating.baselines[0]"));
}

#[test]
fn ratings_that_fall_behind_leave_champions_out_and_stay_linked() {
    let mut spec = TrainingSpec { rating_back: [1].into(), ..gated(GateMode::None, 2, 40) };
    spec.gate.as_mut().unwrap().play.labels.insert("zone".into(), "moon".into());
    let mut world = Loop::new(spec, 4);
    assert_eq!(world.rest().settled, 40);
    let opponent = world.training().digest(3);
    assert!(world.training().blobs().any(|blob| Some(blob) == opponent));
    world.update(|it| it.gate.as_mut().unwrap().play.labels.clear()).unwrap();
    world.bench.now += 10_000;
    assert_eq!(world.rest().state, TrainingState::Complete);
    let rated = Vec::from_iter(world.training().ratings().unwrap().by_model.into_keys());
    assert!(rated.len() <= 13 && rated.ends_with(&Vec::from_iter(33..=40)), "{rated:?}");
}

#[test]
fn thousands_of_champions_are_all_rated_and_few_are_kept() {
    let mut world = Loop::new(TrainingSpec { gate: None, ..spec(Order::Lockstep(0), 1) }, 5);
    let mut training = world.rest().clone();
    let first = training.generations.pop().unwrap();
    let reign = training.reigns.pop().unwrap();
    for number in 1..=2_100_u32 {
        let mut model = first.model.unwrap();
        model.digest = hash(&number.to_string());
        let meetings = (number.saturating_sub(8)..number).map(|older| (older, [1; 5])).collect();
        training.generations.push(Generation { model: Some(model), meetings, ..first.clone() });
        training.reigns.push(Reign { model: number, ..reign.clone() });
        training.settled = number;
    }
    let ratings = training.ratings().unwrap().by_model;
    assert!(ratings.len() == 2_101 && ratings.values().all(|[elo, _]| elo.abs() < 1.0));
    let blobs = BTreeSet::from_iter(training.blobs());
    let kept =
        Vec::from_iter((0..=2_100).filter(|it| blobs.contains(&training.digest(*it).unwrap())));
    assert_eq!((kept.len(), &kept[..3]), (129, &[0, 64, 128][..]));
    assert!(kept.ends_with(&Vec::from_iter(2_069..=2_100)));
}

#[test]
fn a_champion_that_wins_every_game_of_its_rating_match_gets_no_warning() {
    let mut world = Loop::new(TrainingSpec { rating_pairs: 12, ..gated(GateMode::None, 2, 1) }, 2);
    world.has_sweeps = true;
    assert!(world.rest().ratings().unwrap().has_sweep);
    assert!(!world.warnings().contains("the same result"), "{}", world.warnings());
}
