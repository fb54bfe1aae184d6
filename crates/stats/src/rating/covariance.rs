//! The errors of fitted ratings, from the scatter of the results themselves.
//!
//! The usual errors take each game for the flip of a coin. Draws and pairs scatter less, so those errors are 1.3 to 1.7 times
//! too wide. This is the sandwich of P. Huber and H. White, with the pair as the unit: the inverse of the curvature, times the
//! scatter of the gradient, times that inverse again.

use alloc::vec;
use alloc::vec::Vec;

use super::newton::Link;
use crate::matrix::{Matrix, add, dot};

/// The results that decide a difference count as at least this scattered, in squared scores. Otherwise two level pairs would give
/// an error of 0. About 25 pairs between equals scatter so much.
pub(super) const SQUARES_MIN: f64 = 1.0;

/// A meeting at the fitted ratings.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scatter {
    /// 1 for single games, 2 for pairs.
    pub(super) games_per_unit: f64,
    /// The sum of the squared distances of its units from their expected score.
    pub(super) squares: f64,
    /// The mean of that sum if each unit were either won or lost. No other results scatter more.
    pub(super) squares_max: f64,
}

pub(super) struct Covariance {
    /// For each unknown, its response to the gradient.
    responses: Matrix,
    /// The responses times half of the scatter.
    weighted: Matrix,
}

impl Covariance {
    /// With `is_centred`, the errors are those of the distances from the mean rating. `None` if the results leave a rating open.
    pub(super) fn new(
        links: &[Link],
        scatters: impl Iterator<Item = Scatter> + Clone,
        is_free: &[bool],
        is_centred: bool,
    ) -> Option<Self> {
        let size = is_free.len();
        let curvature = |it: Scatter| it.games_per_unit * it.squares_max;
        let mut responses = lower_sum(links.iter().zip(scatters.clone().map(curvature)), is_free);
        let fixed = || (0..size).filter(|at| !is_free[*at]);
        fixed().for_each(|at| responses[(at, at)] = 1.0);
        responses = responses.inverse()?;
        fixed().for_each(|at| responses[(at, at)] = 0.0);

        let diagonal: Vec<f64> = (0..size).map(|at| responses[(at, at)]).collect();
        let scatter = |(link, it): (&Link, Scatter)| {
            // The part of its difference that this meeting decides alone: 1 if no other games link the two players.
            let variance = link.square(&responses, &diagonal);
            let least = f64::min(curvature(it) * variance * SQUARES_MIN, it.squares_max);
            it.games_per_unit * it.games_per_unit * it.squares.max(least)
        };
        let mut half =
            lower_sum(links.iter().zip(links.iter().zip(scatters).map(scatter)), is_free);
        (0..size).for_each(|at| half[(at, at)] /= 2.0);
        if is_centred {
            let players = size - 1;
            let mut mean = vec![0.0; size];
            (0..players)
                .for_each(|player| add(&mut mean, 1.0 / players as f64, responses.row(player)));
            (0..players).for_each(|player| add(responses.row_mut(player), -1.0, &mean));
        }
        Some(Self { weighted: responses.times_lower(&half), responses })
    }

    pub(super) fn of(&self, one: usize, other: usize) -> f64 {
        let product = |one, other| dot(self.responses.row(one), self.weighted.row(other));
        product(one, other) + product(other, one)
    }

    pub(super) fn of_difference(&self, [one, other]: [usize; 2]) -> f64 {
        self.of(one, one) + self.of(other, other) - 2.0 * self.of(one, other)
    }

    /// The move of an unknown for one point more than expected in a meeting.
    pub(super) fn response(&self, unknown: usize, link: &Link) -> f64 {
        link.difference(self.responses.row(unknown))
    }

    /// The variance of a rating if each game were the flip of a coin.
    pub(super) fn of_coins(&self, player: usize, is_centred: bool) -> f64 {
        let row = self.responses.row(player);
        let players = &row[..row.len() - 1];
        row[player]
            - if is_centred { players.iter().sum::<f64>() / players.len() as f64 } else { 0.0 }
    }
}

/// The lower triangle of the second derivatives of the sum of each weight times half the square of its difference.
fn lower_sum<'a>(weights: impl Iterator<Item = (&'a Link, f64)>, is_free: &[bool]) -> Matrix {
    let mut sum = Matrix::zero(is_free.len());
    let advantage = is_free.len() - 1;
    // Each link is written into the row of its first player, which is in the processor's cache. The triangles are merged below.
    let mut diagonal = vec![0.0; is_free.len()];
    for (link, weight) in weights {
        let [one, other] = link.ends();
        diagonal[one] += weight;
        diagonal[other] += weight;
        sum[(one, other)] -= weight;
        if link.has_advantage {
            sum[(advantage, one)] += weight;
            sum[(advantage, other)] -= weight;
            diagonal[advantage] += weight;
        }
    }
    sum.change_mirrored(|lower, upper| [lower + upper, 0.0]);
    diagonal.into_iter().enumerate().for_each(|(at, value)| sum[(at, at)] = value);
    for fixed in (0..is_free.len()).filter(|at| !is_free[*at]) {
        for at in 0..is_free.len() {
            sum[(fixed, at)] = 0.0;
            sum[(at, fixed)] = 0.0;
        }
    }
    sum
}
