//! The published figures are in `crates/stats/tests/cases/`.

use super::Range;
use super::cma::{Incomplete, Search, Strategy};
use super::slopes::Slopes;
use super::spsa::{Parameter, Schedule, Spsa};
use crate::chance::Chance;
use crate::estimate::score_of_elo;

#[test]
fn folding_stays_in_the_range_and_makes_no_jump() {
    for (lower, upper) in
        [(0.0, 1.0), (-30.0, -29.9), (2.0, f64::INFINITY), (f64::NEG_INFINITY, 40.0)]
    {
        let range = Range::new(lower, upper).unwrap();
        let folded: Vec<f64> =
            (-10_000..10_000).map(|step| range.fold(f64::from(step) / 100.0)).collect();
        assert!(folded.iter().all(|value| (lower..=upper).contains(value)), "{range:?}");
        assert!(folded.windows(2).all(|two| (two[1] - two[0]).abs() < 0.010_001), "{range:?}");
    }
    assert_eq!((Range::ALL.fold(-7.5), Range::new(0.0, 1.0).unwrap().fold(0.5)), (-7.5, 0.5));
    assert_eq!(Range::new(1.0, 1.0).map(|point| point.fold(7.0)), Some(1.0));
    assert_eq!((Range::new(2.0, 1.0), Range::new(f64::NAN, 1.0)), (None, None));
}

#[test]
fn a_generation_with_a_lost_candidate_changes_nothing() {
    let mut search = Search::new(Strategy::new(3, 6, true).unwrap(), vec![1.0; 3], 0.5, 7).unwrap();
    let before = search.clone();
    let mut generation: Vec<_> =
        (0..6).map(|index| (search.ask(index), f64::from(index))).collect();
    assert_eq!(search.tell(&generation[1..]), Err(Incomplete));
    generation[2].1 = f64::NAN;
    assert_eq!(search.tell(&generation), Err(Incomplete));
    assert_eq!((&search, &search.ask(2)), (&before, &generation[2].0));
    generation[2].1 = 2.0;
    search.tell(&generation).unwrap();
    assert_ne!(search.ask(2), generation[2].0);
}

#[test]
fn spsa_wins_most_of_sixty_elo_in_ten_thousand_pairs() {
    // Eight parameters, each 10 away from its best value and so worth 7.5 Elo.
    let elo = |values: &[f64]| values.iter().map(|value| -0.075 * value * value).sum::<f64>();
    let parameter =
        Parameter { value: 10.0, range: Range::ALL, last_change: 10.0, last_rate: 0.002 };
    let mut search =
        Spsa { schedule: Schedule::new(10_000), seed: 1, parameters: vec![parameter; 8] };
    let mut chance = Chance::new(2);
    for pair in 1..=10_000 {
        let [first, second] = search.ask(pair);
        let score = score_of_elo(elo(&first) - elo(&second));
        let game = |_| {
            [-1, 0, 1][chance.among(&[
                (1.0 - score) * (1.0 - score),
                2.0 * score * (1.0 - score),
                score * score,
            ])]
        };
        search.tell(pair, (0..2).map(game).sum());
    }
    let left = elo(&search.parameters.iter().map(|it| it.value).collect::<Vec<_>>());
    assert!(left > -4.0, "{left}");
}

#[test]
fn a_resumed_search_has_the_same_bits_as_one_that_went_on() {
    let strategy = || Strategy::new(3, 6, true).unwrap();
    let mut search = Search::new(strategy(), vec![1.0; 3], 0.5, 7).unwrap();
    for generation in 1..5 {
        let told: Vec<_> =
            (0..6).map(|index| search.ask(index)).map(|it| (it.clone(), it[0] * it[1])).collect();
        search.tell(&told).unwrap();
        assert_eq!(Search::resume(strategy(), 7, generation, &search.state()).unwrap(), search);
    }
    assert_eq!(Search::resume(strategy(), 7, 4, &search.state()[1..]), None);
}

#[test]
fn the_intervals_of_slopes_hold_although_parameters_move_together() {
    let truth = [12.0, 0.0, -5.0];
    let mut covered = 0;
    for seed in 0..1_000 {
        let mut slopes = Slopes::resume(3, &[]).unwrap();
        let mut chance = Chance::new(seed);
        for duel in 0..400 {
            assert_eq!(slopes.fit().is_some(), duel >= 50);
            let first = chance.normal();
            let difference = [first, first + chance.normal() / 2.0, chance.normal()];
            let score =
                score_of_elo(difference.iter().zip(truth).map(|(it, slope)| it * slope).sum());
            let wins = (0..2).filter(|_| chance.unit() < score).count();
            slopes.add(&difference, wins as f64 / 2.0);
        }
        let fit = slopes.fit().unwrap();
        covered += fit
            .iter()
            .zip(truth)
            .filter(|([slope, error], truth)| (slope - truth).abs() < *error)
            .count();
    }
    assert!((2_810..2_900).contains(&covered), "{covered} of 3000");
}
