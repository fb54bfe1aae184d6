//! Ratings that change with time, fitted to all games at once (R. Coulom, "Whole-History Rating").

use std::collections::BTreeMap;

use libm::sqrt;
use ringrift_stats::rating::newton::{Link, Slope, Strengths, logistic, maximize};
use ringrift_stats::rating::{ELO_SCALE, PoolError};

/// A game with its day.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct DatedGame {
    /// The numbers of its players.
    pub players: [usize; 2],
    /// The score of the first: 0, 0.5 or 1.
    pub score: f64,
    /// Its day, from any beginning.
    pub day: u32,
}

/// A player's rating on a day on which it played.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct DatedRating {
    /// The number of the player.
    pub player: usize,
    /// The day.
    pub day: u32,
    /// The rating.
    pub elo: f64,
    /// Its standard deviation, if the ratings of the opponents were exact.
    pub deviation: f64,
}

/// The kind of a term of the log-likelihood.
enum Term {
    Games {
        points: f64,
        games: f64,
    },
    /// Ties the ratings of a player on two days to each other.
    Drift {
        precision: f64,
    },
}

/// Fits the ratings, ordered by player and day. A rating drifts by `variance_per_day` in squared Elo. On its first day, each
/// player has one virtual win and one virtual loss against a rating of 0.
///
/// # Errors
/// [`PoolError::Diverges`] unless the variance is positive.
pub fn fit(games: &[DatedGame], variance_per_day: f64) -> Result<Vec<DatedRating>, PoolError> {
    let mut places: BTreeMap<(usize, u32), usize> =
        games.iter().flat_map(|game| game.players.map(|player| ((player, game.day), 0))).collect();
    places.values_mut().enumerate().for_each(|(at, place)| *place = at);
    let days: Vec<(usize, u32)> = places.keys().copied().collect();
    // The precision of the drift since a player's previous day; 0 on its first day.
    let precision = |at: usize| match at.checked_sub(1).map(|before| days[before]) {
        Some((player, day)) if player == days[at].0 => {
            ELO_SCALE * ELO_SCALE / (variance_per_day * f64::from(days[at].1 - day))
        }
        Some(_) | None => 0.0,
    };
    let precisions: Vec<f64> = (0..days.len()).map(precision).chain([0.0]).collect();
    let played = games.iter().filter(|game| game.players[0] != game.players[1]).map(|game| {
        (
            game.players.map(|player| places[&(player, game.day)]),
            Term::Games { points: game.score, games: 1.0 },
        )
    });
    let ties = (0..days.len()).map(|at| match precisions[at] {
        // The unknown after the last day is the rating of 0.
        0.0 => ([at, days.len()], Term::Games { points: 1.0, games: 2.0 }),
        precision => ([at, at - 1], Term::Drift { precision }),
    });
    let (links, terms): (Vec<Link>, Vec<Term>) =
        played.chain(ties).map(|(ends, term)| (Link::new(ends, false), term)).unzip();
    let slope = |at: usize, link: &Link, strengths: &Strengths<'_>| match terms[at] {
        Term::Games { points, games } => logistic(points, games, strengths.odds(link)),
        Term::Drift { precision } => {
            Slope { gradient: -precision * strengths.difference(link), curvature: precision }
        }
    };
    let is_free: Vec<bool> = (0..=days.len()).map(|at| at < days.len()).collect();
    let mut strengths = vec![0.0; is_free.len()];
    let has_drift = variance_per_day > 0.0;
    if !has_drift {
        return Err(PoolError::Diverges);
    }
    maximize(&links, &mut strengths, &is_free, slope).ok_or(PoolError::Diverges)?;

    let mut own = vec![0.0; strengths.len()];
    let fitted = Strengths::new(&strengths);
    for (at, link) in
        links.iter().enumerate().filter(|(at, _)| matches!(terms[*at], Term::Games { .. }))
    {
        link.ends().iter().for_each(|end| own[*end] += slope(at, link, &fitted).curvature);
    }
    let rating = |(at, total): (usize, f64)| DatedRating {
        player: days[at].0,
        day: days[at].1,
        elo: strengths[at] * ELO_SCALE,
        deviation: ELO_SCALE / sqrt(total),
    };
    Ok(with_other_days(&own[..days.len()], &precisions)
        .into_iter()
        .enumerate()
        .map(rating)
        .collect())
}

/// The precision of each day's rating: that of its `own` games, and what the earlier and the later days add through the drift.
fn with_other_days(own: &[f64], drifts: &[f64]) -> Vec<f64> {
    let through = |precision: f64, drift: f64| {
        if drift > 0.0 { precision * drift / (precision + drift) } else { 0.0 }
    };
    let mut totals = own.to_vec();
    let mut earlier = 0.0;
    let mut later = 0.0;
    for (at, back) in (0..own.len()).zip((0..own.len()).rev()) {
        totals[at] += earlier;
        totals[back] += later;
        earlier = through(own[at] + earlier, drifts[at + 1]);
        later = through(own[back] + later, drifts[back]);
    }
    totals
}
