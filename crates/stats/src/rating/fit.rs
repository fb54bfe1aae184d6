//! One rating for each player, such that each has as many points as its rating lets one expect (Bradley and Terry, with a draw
//! as half a win).
//!
//! Example: A scores 64 % against B, and B scores 64 % against C. The ratings are +100, 0 and -100. If C then beats A, no ratings
//! explain the three results, and [`Transitivity`] says so.
//!
//! A difference of ratings stands for the mean score with both sides, which is what pairs measure. Single games are on that
//! scale too: the first player expects that score and the gain of the first move. The gains cancel if the sides alternate.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use libm::{fabs, log, sqrt};

use super::ELO_SCALE;
use super::covariance::{Covariance, SQUARES_MIN, Scatter};
use super::gains::{self, ADVANTAGE_MAX};
use super::newton::{Link, Strengths, logistic, maximize};
use super::pool::{Meeting, Pool, PoolError, Results, is_open};
use crate::counts::Counts;
use crate::normal::{self, Z95};
use crate::root::crossing;

/// A meeting's own variance is used from this many units on, times the root of the degrees of freedom. With fewer units, the
/// errors of all these variances together would look like a cycle.
const OWN_VARIANCE_UNITS_MIN: f64 = 20.0;

/// Beyond this score, the variance of a meeting depends much on its luck.
const LOPSIDED: f64 = 0.8;
/// A pool is said to have a cycle if its results are less likely than this without one.
const CYCLE_P_MAX: f64 = 0.001;

/// How a fit treats the first move of single games.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstMove {
    /// It is worth nothing.
    Ignored,
    /// Its advantage is fitted, if the games show it. The ratings are on the scale of pairs.
    Averaged,
    /// The same on Ordo's scale, which is that of a game without any advantage. Its differences are larger.
    Subtracted,
}

/// A player's line of the table.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Rating {
    /// Its number.
    pub player: usize,
    /// Its rating. Without anchors, the mean of the pool is 0.
    pub elo: f64,
    /// Half the width of the 95 % interval of its distance from the anchors, or from the mean.
    pub error: f64,
    /// The same if each game were the flip of a coin. Many programs print this one.
    pub coin_error: f64,
    /// Its games.
    pub games: u64,
    /// Its points in them.
    pub points: f64,
    /// The likelihood that it is stronger than the player of the next line; `None` for the last line, and between two anchors.
    pub above_next: Option<f64>,
}

/// Tests whether one rating for each player explains all results.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Transitivity {
    /// The sum of the squared distances of the meetings from their expected scores, in standard errors.
    pub chi_squared: f64,
    /// The mean of that sum if the ratings explain the results.
    pub freedom: usize,
    /// The chance of a sum so large if they do. If the meetings have few games, the true chance is smaller.
    pub p: f64,
    /// The players of the meeting that is furthest off. The first did better than expected.
    pub surprise: [usize; 2],
}

impl Transitivity {
    /// Whether the results contradict the ratings.
    #[must_use]
    pub fn has_cycle(&self) -> bool {
        self.p < CYCLE_P_MAX
    }
}

/// The ratings of a pool.
#[derive(Debug, Clone, PartialEq)]
pub struct Fit {
    /// The strongest player first.
    pub ratings: Vec<Rating>,
    /// The Elo that the first move is worth in single games; `None` if it was not fitted.
    pub advantage: Option<f64>,
    /// The share of single games that equals would draw, by the model of Ordo; `None` without such draws.
    pub draw_rate: Option<f64>,
    /// The winners and losers of meetings with one-sided results that no other games bound. One virtual draw stands in, so their
    /// true distance may be any larger one.
    pub sweeps: BTreeSet<[usize; 2]>,
    /// `None` if the test is not possible, such as when the meetings have no circle.
    pub transitivity: Option<Transitivity>,
}

/// A fit with the values that it was made of.
pub(super) struct Solution {
    pub(super) fit: Fit,
    /// The strength of each member, and last the advantage of the first move.
    pub(super) unknowns: Vec<f64>,
    pub(super) covariance: Covariance,
    /// Those of [`Pool::tiers`].
    pub(super) tiers: Vec<usize>,
}

impl Pool {
    /// Fits the ratings. `anchors` fix the ratings of some players; those of other pools are ignored.
    ///
    /// # Errors
    /// [`PoolError::Diverges`] if anchors are so far apart that no arithmetic holds their expected scores.
    pub fn fit(&self, anchors: &[(usize, f64)], first_move: FirstMove) -> Result<Fit, PoolError> {
        self.solve(anchors, first_move).map(|solution| solution.fit)
    }

    pub(super) fn solve(
        &self,
        anchors: &[(usize, f64)],
        first_move: FirstMove,
    ) -> Result<Solution, PoolError> {
        if first_move == FirstMove::Ignored || !self.shows_advantage() {
            return self.solve_once(anchors, FirstMove::Ignored);
        }
        match self.solve_once(anchors, first_move) {
            // The advantage is as one-sided as a sweep. Without it, the test would take it for a cycle.
            Err(_) => {
                let mut solution = self.solve_once(anchors, FirstMove::Ignored)?;
                solution.fit.transitivity = None;
                Ok(solution)
            }
            solution => solution,
        }
    }

    fn solve_once(
        &self,
        anchors: &[(usize, f64)],
        first_move: FirstMove,
    ) -> Result<Solution, PoolError> {
        let players = self.members.len();
        let place = |(player, elo): &(usize, f64)| {
            Some((self.members.binary_search(player).ok()?, elo / ELO_SCALE))
        };
        let anchors: Vec<(usize, f64)> = anchors.iter().filter_map(place).collect();
        let is_centred = anchors.is_empty();
        let anchors = if is_centred { vec![(0, 0.0)] } else { anchors };
        let (mut totals, records) = self.totals_and_records();
        let links = Vec::from_iter(self.meetings.iter().map(Meeting::link));
        let tiers = self.tiers();
        self.add_virtual_draws(&tiers, &mut totals);
        // Each player begins at the odds of its score. That saves half of the steps if most players have met.
        let odds =
            |(games, points): &(u64, f64)| log((points + 0.5) / (*games as f64 - points + 0.5));
        let shift = anchors[0].1 - odds(&records[anchors[0].0]);
        let mut unknowns: Vec<f64> = records.iter().map(|record| odds(record) + shift).collect();
        let mut is_free = vec![true; players];
        for (at, strength) in anchors {
            unknowns[at] = strength;
            is_free[at] = false;
        }
        unknowns.push(0.0);
        is_free.push(first_move != FirstMove::Ignored);

        maximize(&links, &mut unknowns, &is_free, |at, link, strengths| {
            logistic(totals[at][0], totals[at][1], strengths.odds(link))
        })
        .ok_or(PoolError::Diverges)?;
        let mut advantage = unknowns[players];
        let is_advantage_bounded = fabs(advantage) * ELO_SCALE < ADVANTAGE_MAX;
        if !is_advantage_bounded {
            return Err(PoolError::Diverges);
        }
        if first_move == FirstMove::Averaged {
            advantage =
                gains::fit(&links, &totals, &mut unknowns, &is_free).ok_or(PoolError::Diverges)?;
        }
        if is_centred {
            centre(&mut unknowns[..players]);
        }
        let strengths = Strengths::new(&unknowns);
        let expected = |link: &Link| {
            let is_averaged = first_move == FirstMove::Averaged && link.has_advantage;
            gains::expected(strengths.expected(link), if is_averaged { advantage } else { 0.0 })
        };
        let (scores, slopes): (Vec<f64>, Vec<f64>) = links.iter().map(expected).unzip();
        unknowns[players] = advantage;
        let scatters =
            (0..links.len()).map(|at| scatter(&self.meetings[at].results, scores[at], slopes[at]));
        let swept = self.meetings.iter().filter(|meeting| is_open(&tiers, meeting.players));
        let swept =
            swept.map(|meeting| self.better_first(meeting, meeting.results.games_and_points().1));
        let free = is_free.iter().filter(|is_free| **is_free).count();
        let draw_rate = self.draw_rate(&scores);
        let sweeps = swept.collect();
        let transitivity = self.transitivity(&scores, free);
        let covariance = Covariance::new(&links, scatters.clone(), &is_free, is_centred);
        let covariance = covariance.ok_or(PoolError::Diverges)?;
        let ratings = self.table(&records, &unknowns, &covariance, is_centred);
        let advantage = is_free[players].then_some(advantage * ELO_SCALE);
        let fit = Fit { ratings, advantage, draw_rate, sweeps, transitivity };
        Ok(Solution { fit, unknowns, covariance, tiers })
    }

    /// The points and the games of each meeting, and the games and the points of each member.
    fn totals_and_records(&self) -> (Vec<[f64; 2]>, Vec<(u64, f64)>) {
        let mut records = vec![(0, 0.0); self.members.len()];
        let total = |Meeting { players: [one, other], results }: &Meeting| {
            let (games, points) = results.games_and_points();
            for (at, points) in [(*one, points), (*other, games as f64 - points)] {
                records[at] = (records[at].0 + games, records[at].1 + points);
            }
            [points, games as f64]
        };
        (self.meetings.iter().map(total).collect(), records)
    }

    fn table(
        &self,
        totals: &[(u64, f64)],
        strengths: &[f64],
        covariance: &Covariance,
        is_centred: bool,
    ) -> Vec<Rating> {
        let mut order: Vec<usize> = (0..self.members.len()).collect();
        order.sort_by(|one, other| strengths[*other].total_cmp(&strengths[*one]));
        let is_above = |one: usize, other: usize| {
            above(strengths[one] - strengths[other], covariance.of_difference([one, other]))
        };
        let line = |(line, &at): (usize, &usize)| Rating {
            player: self.members[at],
            elo: strengths[at] * ELO_SCALE,
            error: error(covariance.of(at, at)),
            coin_error: error(covariance.of_coins(at, is_centred)),
            games: totals[at].0,
            points: totals[at].1,
            above_next: order.get(line + 1).and_then(|next| is_above(at, *next)),
        };
        order.iter().enumerate().map(line).collect()
    }

    /// The players of a meeting: the first one first if its `lead` is positive.
    fn better_first(&self, meeting: &Meeting, lead: f64) -> [usize; 2] {
        let [one, other] = meeting.players.map(|at| self.members[at]);
        if lead > 0.0 { [one, other] } else { [other, one] }
    }

    fn transitivity(&self, scores: &[f64], free: usize) -> Option<Transitivity> {
        let freedom = self.meetings.len().checked_sub(free).filter(|freedom| *freedom > 0)?;
        let distances = self.meetings.iter().zip(scores).map(|(meeting, score)| {
            let (games, points) = meeting.results.games_and_points();
            let (units, own) = meeting.results.units_and_variance();
            let seen = points / games as f64;
            let most = score * (1.0 - score);
            let variance = match seen.max(1.0 - seen) {
                _ if units < OWN_VARIANCE_UNITS_MIN * sqrt(freedom as f64) => most,
                ..LOPSIDED => own,
                1.0.. => most,
                // A lucky score near 1 scatters little, and so would look very far off.
                _ => own * f64::max(1.0, most / (seen * (1.0 - seen))),
            };
            (meeting, units * (seen - score) / sqrt(f64::max(units * variance, SQUARES_MIN)))
        });
        let mut chi_squared = 0.0;
        let mut furthest = self.meetings.first()?;
        let mut distance = 0.0;
        for (meeting, own) in distances {
            chi_squared += own * own;
            if fabs(own) >= fabs(distance) {
                furthest = meeting;
                distance = own;
            }
        }
        let p = normal::chi_squared_above(chi_squared, freedom);
        Some(Transitivity {
            chi_squared,
            freedom,
            p,
            surprise: self.better_first(furthest, distance),
        })
    }

    /// The rate between equals at which the single games would have as many draws as they have.
    fn draw_rate(&self, scores: &[f64]) -> Option<f64> {
        let single = |(meeting, score): (&Meeting, &f64)| match &meeting.results {
            Results::Games(counts) => Some((*counts, 4.0 * score * (1.0 - score))),
            Results::Pairs(_) => None,
        };
        let games = self.meetings.iter().zip(scores).filter_map(single);
        let seen: f64 = games.clone().map(|(counts, _)| counts.weights(0.0)[1]).sum();
        let excess = |rate: f64| {
            let bend = (1.0 - 2.0 * rate) / (rate * rate);
            let draws = |(counts, evenness): (Counts<3>, f64)| {
                counts.total() as f64 * evenness / (1.0 + sqrt((1.0 + bend * evenness).max(0.0)))
            };
            games.clone().map(draws).sum::<f64>() - seen
        };
        (seen > 0.0).then(|| crossing(excess, 1e-9, 1.0, 0.25, 1e-5))?
    }
}

/// Half the width of a 95 % interval in Elo.
pub(super) fn error(variance: f64) -> f64 {
    Z95 * ELO_SCALE * sqrt(variance.max(0.0))
}

/// The likelihood that a difference is positive; `None` between two anchors.
pub(super) fn above(difference: f64, variance: f64) -> Option<f64> {
    (variance > 0.0).then(|| normal::below(difference / sqrt(variance)))
}

/// `score` is expected in these results, and grows with the difference of the strengths by `slope`.
#[inline]
fn scatter(results: &Results, score: f64, slope: f64) -> Scatter {
    fn of<const K: usize>(counts: &Counts<K>, score: f64, slope: f64) -> Scatter {
        let weights = counts.weights(0.0);
        let square = |(count, own): (&f64, f64)| count * (own - score) * (own - score);
        Scatter {
            games_per_unit: Counts::<K>::games_per_unit(),
            squares: weights.iter().zip(Counts::<K>::scores()).map(square).sum(),
            squares_max: weights.iter().sum::<f64>() * slope,
        }
    }
    match results {
        Results::Games(counts) => of(counts, score, slope),
        Results::Pairs(counts) => of(counts, score, slope),
    }
}

/// Moves the strengths so that their mean is 0.
pub fn centre(strengths: &mut [f64]) {
    let mean = strengths.iter().sum::<f64>() / strengths.len() as f64;
    strengths.iter_mut().for_each(|strength| *strength -= mean);
}
