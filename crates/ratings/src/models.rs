//! Fits of a whole pool that model draws too. They need single games, and return ratings in the order of [`Pool::members`] with a
//! mean of 0. Their scales are wider than that of plain Elo.

use libm::{exp, log};
use ringrift_stats::rating::newton::{Link, Slope, Strengths, logistic, maximize};
use ringrift_stats::rating::{ELO_SCALE, Pool, PoolError, centre};
use ringrift_stats::root::crossing;

/// One Elo on the scale of Ordo, where 202 points are a score of 76 %.
pub const ORDO_PER_ELO: f64 = 202.0 / 1.152_679_509_938_385_4 / ELO_SCALE;
/// The logarithm of the weight of draws stays within this: equals then draw one game of millions, or all but one.
const LOG_WEIGHT_MAX: f64 = 16.0;

/// The settings of R. Coulom's program BayesElo. The default is its own.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BayesEloSettings {
    /// The Elo of the first move.
    pub advantage: f64,
    /// See [`BayesElo`](crate::bayeselo::BayesElo).
    pub draw_elo: f64,
    /// Virtual draws of each player, spread over its opponents.
    pub prior: f64,
}

impl Default for BayesEloSettings {
    fn default() -> Self {
        Self { advantage: 32.8, draw_elo: 97.3, prior: 2.0 }
    }
}

/// A fit of R. Davidson's model. At a difference d, a win, a draw and a loss have the weights e^(d/2), `draw_weight` and e^(-d/2).
#[derive(Debug, Clone, PartialEq)]
pub struct Davidson {
    /// The ratings.
    pub ratings: Vec<f64>,
    /// Equals draw with the chance `draw_weight` / (2 + `draw_weight`).
    pub draw_weight: f64,
    /// The Elo of the first move; 0 if the games do not show it.
    pub advantage: f64,
    /// The natural logarithm of the chance of all results.
    pub log_likelihood: f64,
}

/// All players but the first are free, and the advantage if `fits_advantage`.
fn free(pool: &Pool, fits_advantage: bool) -> Vec<bool> {
    (0..pool.members().len()).map(|player| player > 0).chain([fits_advantage]).collect()
}

/// The ratings of BayesElo. That program multiplies them by its [scale](crate::bayeselo::BayesElo::scale) to show them.
///
/// # Errors
/// [`PoolError::Diverges`] without a prior, if a player won or lost all games.
pub fn bayeselo(pool: &Pool, settings: BayesEloSettings) -> Result<Vec<f64>, PoolError> {
    let (mut links, mut results) = pool.single_results();
    let mut games = vec![0.0; pool.members().len()];
    for (link, counts) in links.iter().zip(&results) {
        link.ends().iter().for_each(|player| games[*player] += counts.iter().sum::<f64>());
    }
    for at in 0..links.len() {
        let [one, other] = links[at].ends();
        let draws = settings.prior / 4.0
            * results[at].iter().sum::<f64>()
            * (1.0 / games[one] + 1.0 / games[other]);
        results[at][1] += draws;
        links.push(Link::new([other, one], true));
        results.push([0.0, draws, 0.0]);
    }
    let mut unknowns = vec![0.0; pool.members().len()];
    unknowns.push(settings.advantage / ELO_SCALE);
    let handicap = exp(settings.draw_elo / ELO_SCALE);
    // The chance of a draw is in proportion to that of a win times that of a loss.
    let term = |at: usize, link: &Link, strengths: &Strengths<'_>| {
        let [losses, draws, wins] = results[at];
        let odds = strengths.odds(link);
        let won = logistic(wins + draws, wins + draws, odds / handicap);
        let lost = logistic(0.0, losses + draws, odds * handicap);
        Slope { gradient: won.gradient + lost.gradient, curvature: won.curvature + lost.curvature }
    };
    maximize(&links, &mut unknowns, &free(pool, false), term).ok_or(PoolError::Diverges)?;
    Ok(in_elo(unknowns).0)
}

/// The ratings by Davidson's model. With `fits_advantage`, the advantage of the first move is fitted too.
///
/// # Errors
/// [`PoolError::Diverges`] if a player won or lost all games, or if the weaker player never won one.
pub fn davidson(pool: &Pool, fits_advantage: bool) -> Result<Davidson, PoolError> {
    let (links, results) = pool.single_results();
    let is_free = free(pool, fits_advantage && pool.shows_advantage());
    let chances = |difference: f64, log_weight: f64| {
        let weights = [-difference / 2.0, log_weight, difference / 2.0].map(exp);
        weights.map(|weight| weight / weights.iter().sum::<f64>())
    };
    // The best unknowns for a weight of draws, and the chances of each meeting with them.
    let fit = |log_weight: f64| {
        let term = |at: usize, link: &Link, strengths: &Strengths<'_>| {
            let [losses, draws, wins] = results[at];
            let [loss, draw, win] = chances(strengths.difference(link), log_weight);
            let gradient = wins * (draw / 2.0 + loss)
                - losses * (draw / 2.0 + win)
                - draws * (win - loss) / 2.0;
            Slope {
                gradient,
                curvature: (losses + draws + wins) * (win * loss + draw * (win + loss) / 4.0),
            }
        };
        let mut unknowns = vec![0.0; is_free.len()];
        maximize(&links, &mut unknowns, &is_free, term)?;
        let all: Vec<[f64; 3]> =
            links.iter().map(|link| chances(link.difference(&unknowns), log_weight)).collect();
        Some((unknowns, all))
    };
    let excess = |log_weight: f64| {
        let of_meeting = |(counts, chances): (&[f64; 3], [f64; 3])| {
            counts.iter().sum::<f64>() * chances[1] - counts[1]
        };
        fit(log_weight).map_or(f64::NAN, |(_, all)| results.iter().zip(all).map(of_meeting).sum())
    };
    let log_weight = match excess(0.0) {
        0.0.. => Some(crossing(excess, 0.0, -LOG_WEIGHT_MAX, 0.5, 1e-9).unwrap_or(-LOG_WEIGHT_MAX)),
        ..0.0 => crossing(excess, 0.0, LOG_WEIGHT_MAX, 0.5, 1e-9),
        _not_a_number => None,
    };
    let (log_weight, (unknowns, all)) =
        log_weight.and_then(|it| Some((it, fit(it)?))).ok_or(PoolError::Diverges)?;
    let terms =
        results.iter().flatten().zip(all.into_iter().flatten()).filter(|(count, _)| **count > 0.0);
    let log_likelihood = terms.map(|(count, chance)| count * log(chance)).sum();
    let (ratings, advantage) = in_elo(unknowns);
    Ok(Davidson { ratings, draw_weight: exp(log_weight), advantage, log_likelihood })
}

/// The ratings around their mean, and the advantage.
fn in_elo(mut unknowns: Vec<f64>) -> (Vec<f64>, f64) {
    unknowns.iter_mut().for_each(|unknown| *unknown *= ELO_SCALE);
    let advantage = unknowns.pop().unwrap_or(0.0);
    centre(&mut unknowns);
    (unknowns, advantage)
}
