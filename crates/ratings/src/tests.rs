use ringrift_stats::chance::Chance;
use ringrift_stats::rating::{FirstMove, Meeting, Pool, PoolError, Results};

use crate::history;
use crate::models::{self, BayesEloSettings};
use crate::running::{Glicko, Skill, SkillSettings};

fn games(one: usize, other: usize, counts: [u32; 3]) -> Meeting {
    Meeting { players: [one, other], results: Results::Games(counts.into()) }
}

fn pool(meetings: Vec<Meeting>) -> Pool {
    <[Pool; 1]>::try_from(Pool::split(meetings).unwrap()).unwrap().into_iter().next().unwrap()
}

#[test]
fn every_small_pool_has_finite_ratings_or_an_error() {
    let mut chance = Chance::new(5);
    for _ in 0..400 {
        let meeting = |_| {
            games(
                chance.below(4),
                chance.below(4),
                [(); 3].map(|()| [0, 0, 1, 3, 100_000][chance.below(5)]),
            )
        };
        for pool in Pool::split((0..5).map(meeting).collect()).unwrap() {
            let fit = pool
                .fit(&[], FirstMove::Averaged)
                .unwrap_or_else(|error| panic!("{error}: {pool:?}"));
            let mut figures: Vec<f64> =
                fit.ratings.iter().flat_map(|it| [it.elo, it.error, it.coin_error]).collect();
            figures.extend(fit.transitivity.map(|it| it.p).into_iter().chain(fit.draw_rate));
            figures.extend(models::bayeselo(&pool, BayesEloSettings::default()).unwrap());
            figures.extend(models::davidson(&pool, true).into_iter().flat_map(|it| it.ratings));
            assert!(figures.iter().all(|figure| figure.is_finite()), "{pool:?}: {figures:?}");
        }
    }
}

#[test]
fn an_upset_of_any_size_leaves_finite_skills() {
    let settings = SkillSettings::default();
    let sure = |mu| Skill { mu, sigma: 1.0 };
    for ranks in [[0, 1], [1, 0], [0, 0]] {
        let game = [(sure(0.0), ranks[0]), (sure(1e4), ranks[1])];
        for after in [settings.trueskill(&game), settings.openskill(&game)] {
            assert!(
                after.iter().all(|it| it.mu.is_finite() && it.sigma > 0.0) && after[0].mu >= 0.0,
                "{after:?}"
            );
        }
    }
}

#[test]
fn each_day_is_a_period_of_glicko_also_without_games() {
    let game = |players, day| history::DatedGame { players, score: 1.0, day };
    let new = Glicko::default();
    let winner = new.after(&[(new, 1.0)], 0.5);
    let loser = new.after(&[(new, 0.0)], 0.5);
    let rested = |rating: Glicko, days| (0..days).fold(rating, |rating, _| rating.after(&[], 0.5));
    let wanted = [rested(winner, 2).after(&[(new, 1.0)], 0.5), rested(loser, 3)];
    let got = Glicko::of_history(&[game([0, 1], 7), game([0, 2], 10)], 0.5);
    for (got, wanted) in got.values().zip(wanted) {
        assert!(
            (got.rating - wanted.rating).abs() + (got.deviation - wanted.deviation).abs() < 1e-6,
            "{got:?} {wanted:?}"
        );
    }
}

#[test]
fn davidson_fits_a_record_with_one_loss_and_refuses_one_without() {
    let first = |counts| {
        models::davidson(&pool(vec![games(0, 1, counts)]), true).map(|fit| fit.ratings[0].round())
    };
    assert_eq!(
        [[1, 1_000, 1_000], [1, 0, 10], [0, 10, 10]].map(first),
        [Ok(600.0), Ok(200.0), Err(PoolError::Diverges)]
    );
}
