//! Measures the error rates of gauntlets: 10,000 gauntlets for each figure, with fixed seeds.
//!
//! A verdict is a function of each match-up's pairs in index order, so the gauntlets are read round by
//! round from counts, without queue, windows and workers. That this is the same for every order of
//! arrival is held by [`super::order`] for the rule, and by
//! [`the_quick_judge_agrees_with_the_planner`] for the short cut that is taken here.

use ringrift_stats::chance::{Chance, SELF_PLAY, law_at};
use ringrift_stats::counts::{Moments, moments};
use ringrift_stats::estimate::elo_of_score;
use ringrift_stats::likelihood::closed_form_llr;
use ringrift_stats::{Estimate, Pentanomial, Test};

use super::gauntlet;
use super::rounds::{Reading, read_with};
use super::world::pair_of;
use super::world::{Script, World};
use crate::plan::gauntlet::judge;
use crate::run::{Decision, GauntletSpec, RunSpec, Stop};

const RUNS: u32 = 10_000;
/// Three standard errors of a share of 5 % in that many runs.
const NOISE: f64 = 0.0065;

/// The default test against so many baselines: nElo 0 to 30, 20 to 2,000 pairs.
fn spec(baselines: usize) -> GauntletSpec {
    let RunSpec::Gauntlet(mut spec) = gauntlet(baselines, 32, 20, 2_000) else { panic!() };
    spec.stop.sprt.elo1_milli = 30_000;
    spec
}

/// The planner's judge, asked only where the closed form of the ratio, which is 20 times quicker, has
/// come 70 % of the way to a bound.
fn quick(counts: &Pentanomial, stop: &Stop, test: Option<&Test>) -> Option<Decision> {
    let bounds = test?.bounds();
    let elo = [stop.sprt.elo0_milli, stop.sprt.elo1_milli].map(|milli| f64::from(milli) / 1e3);
    let ratio = closed_form_llr(stop.sprt.model, elo, counts);
    let far = ratio > 0.7 * bounds.lower && ratio < 0.7 * bounds.upper;
    let last = counts.total() >= u64::from(stop.pairs_max);
    if far && !last { None } else { judge(counts, stop, test) }
}

/// Plays [`RUNS`] gauntlets against baselines that the candidate surpasses by so many nElo.
fn play(surpasses: &[f64], mut each: impl FnMut(Reading)) {
    let spec = spec(surpasses.len());
    let laws: Vec<_> = surpasses.iter().map(|nelo| law_at(&SELF_PLAY, *nelo)).collect();
    let mut chance = Chance::new(20_261_217);
    for _ in 0..RUNS {
        let pair = |matchup: usize, _| pair_of(&mut chance, &laws[matchup]);
        each(read_with(&spec, pair, quick));
    }
}

fn share(surpasses: &[f64], word: &str) -> f64 {
    let mut count = 0;
    play(surpasses, |reading| count += u32::from(reading.word == word));
    f64::from(count) / f64::from(RUNS)
}

#[test]
fn the_quick_judge_agrees_with_the_planner() {
    for (surpasses, seeds) in [(0.0, 0..100), (30.0, 100..200), (60.0, 200..300)] {
        let law = law_at(&SELF_PLAY, surpasses);
        for seed in seeds {
            let baselines = 1 + usize::try_from(seed % 3).unwrap();
            let script = Script { law, ..Script::equals(seed) };
            let mut world = World::new(RunSpec::Gauntlet(spec(baselines)), script.clone());
            world.finish(seed);
            let pair = |matchup, index| script.pair(u16::try_from(matchup).unwrap(), index);
            let reading = read_with(&spec(baselines), pair, quick);
            assert_eq!(world.run.plan.decided, reading.decided, "seed {seed}");
        }
    }
}

#[test]
fn who_equals_one_baseline_is_promoted_in_at_most_5_of_100_gauntlets() {
    // Far better than all others: these tests it passes.
    for others in [0, 2, 9] {
        let mut surpasses = vec![200.0; others];
        surpasses.push(0.0);
        let promoted = share(&surpasses, "promote");
        assert!(promoted <= 0.05 + NOISE, "{promoted} with {others} other baselines");
        assert!(promoted >= 0.03, "{promoted}: the test gives power away");
    }
}

#[test]
fn who_is_better_than_all_baselines_is_rejected_in_at_most_5_of_100_gauntlets() {
    for baselines in [1, 3, 10] {
        let rejected = share(&vec![30.0; baselines], "reject");
        assert!(rejected <= 0.05 + NOISE, "{rejected} with {baselines} baselines");
    }
}

/// The Elo difference between contestants with this law of pair results.
fn elo_of(law: &[f64; 5]) -> f64 {
    elo_of_score(moments(&[0.0, 0.25, 0.5, 0.75, 1.0], law).mean).unwrap()
}

fn covers(estimate: &Estimate, truth: f64) -> bool {
    estimate.lower.is_none_or(|lower| lower <= truth)
        && estimate.upper.is_none_or(|upper| truth <= upper)
}

#[test]
fn the_interval_after_a_stop_covers_the_truth_in_94_to_97_of_100_gauntlets() {
    let test = spec(1).test(0).unwrap();
    for nelo in [0.0, 15.0, 30.0, 60.0] {
        let truth = elo_of(&law_at(&SELF_PLAY, nelo));
        let mut covered = 0;
        let mut above = 0;
        play(&[nelo], |reading| {
            let estimate = test.estimate(&reading.counts[0]).unwrap();
            covered += u32::from(covers(&estimate, truth));
            above += u32::from(estimate.elo.unwrap() > truth);
        });
        let covered = f64::from(covered) / f64::from(RUNS);
        let above = f64::from(above) / f64::from(RUNS);
        assert!((0.94..=0.97).contains(&covered), "{covered} at {nelo} nElo");
        assert!((0.47..=0.53).contains(&above), "{above} of the estimates are too high at {nelo}");
    }
}

#[test]
fn the_live_interval_is_ever_wrong_within_2_000_pairs_in_at_most_5_of_100_records() {
    let law = law_at(&SELF_PLAY, 30.0);
    let Moments { mean, variance } = moments(&[0.0, 0.25, 0.5, 0.75, 1.0], &law);
    let truth = elo_of_score(mean).unwrap();
    let mut chance = Chance::new(20_261_218);
    let mut wrong = 0;
    for _ in 0..RUNS {
        let mut counts = Pentanomial::default();
        wrong += u32::from((1..=2_000).any(|pairs| {
            counts.add(pair_of(&mut chance, &law));
            // No interval of 95 % excludes what is nearer than this.
            let error = (variance / f64::from(pairs)).sqrt();
            let near = (counts.score().unwrap() - mean).abs() < 1.9 * error;
            !near && !covers(&Estimate::live(&counts).unwrap(), truth)
        }));
    }
    let wrong = f64::from(wrong) / f64::from(RUNS);
    assert!(wrong <= 0.05 + NOISE, "{wrong} of the records");
}
