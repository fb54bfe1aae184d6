//! A fit that follows further results without a new fit.
//!
//! Example: A and B have 10,000 games each, and A wins two more against B. One step of Newton's method with the curvature of the
//! last fit moves all ratings. That takes a pass over the players, and none over the meetings.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use libm::exp;

use super::ELO_SCALE;
use super::fit::{FirstMove, Fit, Solution, above, error};
use super::gains;
use super::newton::{Link, logistic};
use super::pool::{Meeting, Pool, PoolError, is_open};
use crate::matrix::add;

/// The further results together may add this part to the knowledge about any difference. The errors are then at most 1 % too wide.
const KNOWLEDGE_MAX: f64 = 0.02;

/// The lead of one player over another. It is negative if the other is rated higher.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Lead {
    /// The rating of the first less that of the second.
    pub elo: f64,
    /// Half the width of its 95 % interval. It is small for two players that have met often, even if both ratings are unsure.
    pub error: f64,
    /// The likelihood that the first is stronger.
    pub above: f64,
    /// Whether one-sided results leave it open. A virtual draw then makes the three figures, and they mean little.
    pub is_open: bool,
}

/// The ratings of a pool around a mean of 0. Errors and the test of transitivity stay those of the last whole fit.
pub struct LiveFit {
    members: Vec<usize>,
    solution: Solution,
    knowledge: f64,
    /// The variances of the differences between members that were neighbours in the table.
    variances: BTreeMap<[usize; 2], f64>,
}

impl LiveFit {
    /// Fits a pool, with the advantage of the first move if its games show that.
    ///
    /// # Errors
    /// As [`Pool::fit`].
    pub fn new(pool: &Pool) -> Result<Self, PoolError> {
        let members = pool.members.clone();
        let solution = pool.solve(&[], FirstMove::Averaged)?;
        let mut live = Self { members, solution, knowledge: 0.0, variances: BTreeMap::new() };
        live.sort();
        Ok(live)
    }

    /// The ratings.
    #[must_use]
    pub const fn fit(&self) -> &Fit {
        &self.solution.fit
    }

    /// The ratings with one player at this Elo, and the errors of the distances from it; `None` unless it is a member.
    #[must_use]
    pub fn anchored(&self, anchor: usize, elo: f64) -> Option<Fit> {
        let Solution { fit, unknowns, covariance, tiers: _ } = &self.solution;
        let mut fit = fit.clone();
        for line in &mut fit.ratings {
            let both = self.places([line.player, anchor])?;
            let link = Link::new(both, false);
            let [own, of_anchor] = both.map(|at| covariance.response(at, &link));
            line.elo = elo + link.difference(unknowns) * ELO_SCALE;
            line.error = error(covariance.of_difference(both));
            line.coin_error = error(own - of_anchor);
        }
        Some(fit)
    }

    /// The lead of one player over another; `None` unless they are two different members.
    #[must_use]
    pub fn lead(&self, players: [usize; 2]) -> Option<Lead> {
        let both = self.places(players)?;
        let Solution { unknowns, covariance, tiers, fit: _ } = &self.solution;
        let lead = unknowns[both[0]] - unknowns[both[1]];
        let variance = covariance.of_difference(both);
        Some(Lead {
            elo: lead * ELO_SCALE,
            error: error(variance),
            above: above(lead, variance)?,
            is_open: is_open(tiers, both),
        })
    }

    fn places(&self, players: [usize; 2]) -> Option<[usize; 2]> {
        let [first, second] = players.map(|it| self.members.binary_search(&it).ok());
        Some([first?, second?])
    }

    /// Adds results. Returns false and changes nothing if they need a whole fit: they name a stranger, or tell too much.
    pub fn add(&mut self, Meeting { players, results }: Meeting) -> bool {
        let Some(both) = self.places(players) else { return false };
        let Solution { fit, unknowns, covariance, tiers: _ } = &mut self.solution;
        let link = Meeting { players: both, results }.link();
        let (games, points) = results.games_and_points();
        let odds = exp(Link::new(both, false).difference(unknowns));
        let advantage = if link.has_advantage { unknowns[unknowns.len() - 1] } else { 0.0 };
        let mean = odds / (1.0 + odds);
        let (expected, _slope) = gains::expected(mean, advantage);
        let gained = games as f64 * (expected - mean);
        let slope = logistic(points - gained, games as f64, odds);
        let moves: Vec<f64> =
            (0..unknowns.len()).map(|at| covariance.response(at, &link)).collect();
        // A surprise between distant players has little curvature, and still moves them far.
        let knowledge = slope.curvature.max(slope.gradient.abs()) * link.difference(&moves);
        if !fit.sweeps.is_empty() || self.knowledge + knowledge > KNOWLEDGE_MAX {
            return false;
        }
        self.knowledge += knowledge;
        let length = slope.gradient / (1.0 + slope.curvature * link.difference(&moves));
        add(unknowns, length, &moves);
        fit.advantage = fit.advantage.and(unknowns.last()).map(|advantage| advantage * ELO_SCALE);
        for (player, points) in players.into_iter().zip([points, games as f64 - points]) {
            if let Some(line) = fit.ratings.iter_mut().find(|line| line.player == player) {
                line.games += games;
                line.points += points;
            }
        }
        self.sort();
        true
    }

    fn sort(&mut self) {
        let Self {
            members,
            solution: Solution { fit, unknowns, covariance, tiers: _ },
            variances,
            ..
        } = self;
        let place = |player: usize| members.partition_point(|other| *other < player);
        fit.ratings.iter_mut().for_each(|it| it.elo = unknowns[place(it.player)] * ELO_SCALE);
        fit.ratings.sort_by(|one, other| other.elo.total_cmp(&one.elo));
        let places: Vec<usize> = fit.ratings.iter().map(|line| place(line.player)).collect();
        let before = core::mem::take(variances);
        for (at, line) in fit.ratings.iter_mut().enumerate() {
            line.above_next = places.get(at + 1).and_then(|next| {
                let both = [places[at], *next];
                let known = before.get(&both).copied();
                let variance = known.unwrap_or_else(|| covariance.of_difference(both));
                variances.insert(both, variance);
                above(unknowns[both[0]] - unknowns[both[1]], variance)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rating::Results;

    fn pairs(players: [usize; 2], counts: [u32; 5]) -> Meeting {
        Meeting { players, results: Results::Pairs(counts.into()) }
    }

    #[test]
    fn two_players_that_met_often_have_a_sure_lead_although_their_ratings_are_unsure() {
        let often = pairs([2, 5], [100, 800, 3_000, 1_000, 100]);
        let seldom = pairs([5, 6], [2, 3, 5, 3, 2]);
        let fit = |meetings: &[Meeting]| {
            LiveFit::new(&Pool::split(Vec::from(meetings)).unwrap()[0]).unwrap()
        };
        let live = fit(&[often, seldom]);
        let alone = fit(&[often]).fit().ratings[0];
        let lead = live.lead([2, 5]).unwrap();
        assert!(
            (lead.elo - 2.0 * alone.elo).abs() < 1e-3
                && (lead.error - 2.0 * alone.error).abs() < 1e-3,
            "{lead:?}"
        );
        assert!(
            lead.above > 0.999 && live.fit().ratings.iter().all(|it| it.error > 3.0 * lead.error)
        );
        assert_eq!(live.lead([5, 2]).map(|it| (it.elo, it.error)), Some((-lead.elo, lead.error)));
        assert_eq!([[2, 2], [2, 3]].map(|players| live.lead(players)), [None; 2]);
        let swept = fit(&[often, pairs([5, 6], [0, 0, 0, 0, 20])]);
        assert_eq!(
            [[2, 5], [2, 6], [6, 5]].map(|it| swept.lead(it).unwrap().is_open),
            [false, true, true]
        );
    }

    #[test]
    fn an_anchor_gives_the_ratings_and_errors_of_a_fit_with_that_anchor() {
        let meetings = vec![
            pairs([2, 5], [10, 80, 300, 100, 30]),
            pairs([5, 6], [2, 3, 5, 3, 9]),
            pairs([6, 2], [20, 30, 50, 30, 5]),
            Meeting { players: [6, 9], results: Results::Games([30, 5, 60].into()) },
            Meeting { players: [9, 6], results: Results::Games([40, 5, 50].into()) },
        ];
        let pool = Pool::split(meetings).unwrap().remove(0);
        let live = LiveFit::new(&pool).unwrap();
        let moved = live.anchored(6, 1_500.0).unwrap();
        let whole = pool.fit(&[(6, 1_500.0)], FirstMove::Averaged).unwrap();
        assert_eq!(moved.ratings.len(), 4);
        for (moved, whole) in moved.ratings.iter().zip(&whole.ratings) {
            assert_eq!(moved.player, whole.player);
            let moved = [moved.elo, moved.error, moved.coin_error];
            let whole = [whole.elo, whole.error, whole.coin_error];
            assert!((0..3).all(|at| (moved[at] - whole[at]).abs() < 1e-3), "{moved:?} {whole:?}");
        }
        assert_eq!(live.anchored(3, 0.0), None);
    }

    #[test]
    fn further_results_give_the_ratings_of_a_whole_fit() {
        let even = [100, 900, 3_000, 900, 100];
        let mut meetings = Vec::from([[1, 3], [3, 4], [4, 7], [7, 1]].map(|it| pairs(it, even)));
        meetings
            .push(Meeting { players: [1, 4], results: Results::Games([900, 50, 1_100].into()) });
        let whole = |meetings: &[Meeting]| Pool::split(Vec::from(meetings)).unwrap().remove(0);
        let mut live = LiveFit::new(&whole(&meetings)).unwrap();
        for players in [[7, 3], [7, 1], [4, 3], [7, 4]] {
            meetings.push(pairs(players, [0, 0, 1, 0, 9]));
            assert!(live.add(meetings[meetings.len() - 1]));
        }
        let fit = whole(&meetings).fit(&[], FirstMove::Averaged).unwrap();
        assert!(fit.ratings[0].player == 7 && fit.ratings[0].elo > 0.2, "{fit:?}");
        for (live, whole) in live.fit().ratings.iter().zip(&fit.ratings) {
            assert_eq!((live.player, live.games), (whole.player, whole.games));
            assert!((live.elo - whole.elo).abs() < 0.01, "{live:?} {whole:?}");
            assert!((live.error / whole.error - 1.0).abs() < 0.01, "{live:?} {whole:?}");
            assert!(
                (live.above_next.unwrap_or(0.0) - whole.above_next.unwrap_or(0.0)).abs() < 0.01
            );
        }
        assert!(!live.add(pairs([1, 2], even)), "2 is a stranger");
        assert!(!live.add(pairs([1, 3], even)), "they double what is known");
    }
}
