//! Finds the strengths that make the results most likely. Strengths are in natural logarithms of the odds.
//!
//! In every model the log-likelihood is a sum of terms, and each term depends on one difference of two strengths. So a step of
//! Newton's method needs no matrix: conjugate gradients find it in a few passes over the terms.

use alloc::vec;
use alloc::vec::Vec;

use libm::{exp, fabs, log1p};

use crate::matrix::{Matrix, add, dot};

/// Steps of Newton's method. Pools from practice need fewer than 20.
const STEPS_MAX: usize = 500;
/// A step that changes no difference by more is the last. The next would be a thousand times smaller. If this were 0.001, a
/// chain of 1,000 players would end up to 27 Elo off.
const CHANGE_MIN: f64 = 1e-6;
/// The full step is taken if no difference changes by more than this. It gains while `exp(change) < 1 + change + change²`, up to 1.79.
const WHOLE_STEP_MAX: f64 = 1.5;
/// Conjugate gradients end when the square of the residual has fallen to this part.
const RESIDUAL_MIN: f64 = 1e-6;
/// Passes of conjugate gradients for each unknown. Exact arithmetic would need one.
const PASSES_MAX: usize = 4;

/// The difference that a term depends on. The last unknown is the advantage of the first move.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub(super) ends: [usize; 2],
    pub(super) has_advantage: bool,
}

impl Link {
    pub(super) fn difference(&self, unknowns: &[f64]) -> f64 {
        let ([one, other], advantage) = (self.ends, unknowns.last().filter(|_| self.has_advantage));
        unknowns[one] - unknowns[other] + advantage.unwrap_or(&0.0)
    }

    /// The variance of the difference if the unknowns have this covariance. It reads few rows, which is faster in a large matrix.
    pub(super) fn square(&self, covariance: &Matrix, diagonal: &[f64]) -> f64 {
        let ([one, other], last) = (self.ends, diagonal.len() - 1);
        let players = diagonal[one] + diagonal[other] - 2.0 * covariance[(one, other)];
        let advantage =
            diagonal[last] + 2.0 * (covariance[(last, one)] - covariance[(last, other)]);
        players + if self.has_advantage { advantage } else { 0.0 }
    }
}

/// For each unknown, the sum of the values of its links. The second player of a link gets each value times its sign.
#[inline]
fn sums<const K: usize>(
    links: &[Link],
    size: usize,
    signs: [f64; K],
    mut values: impl FnMut(usize, &Link) -> [f64; K],
) -> [Vec<f64>; K] {
    let mut sums = [(); K].map(|()| vec![0.0; size]);
    // Consecutive links mostly share their first player, so its sum can stay in a register.
    let (mut of_first, mut of_advantage) = ([0.0; K], [0.0; K]);
    for (index, link) in links.iter().enumerate() {
        let values = values(index, link);
        let is_last = links.get(index + 1).is_none_or(|next| next.ends[0] != link.ends[0]);
        for at in 0..K {
            sums[at][link.ends[1]] += signs[at] * values[at];
            of_first[at] += values[at];
            of_advantage[at] += if link.has_advantage { values[at] } else { 0.0 };
            if is_last {
                sums[at][link.ends[0]] += core::mem::take(&mut of_first[at]);
            }
        }
    }
    (0..K).for_each(|at| sums[at][size - 1] += of_advantage[at]);
    sums
}

/// The first derivative of a term, and its second one with the sign changed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slope {
    pub(super) gradient: f64,
    pub(super) curvature: f64,
}

/// The expected score at a difference.
pub(super) fn expected(difference: f64) -> f64 {
    1.0 / (1.0 + exp(-difference))
}

/// The term of so many points in so many games, where a draw is half a win.
pub(super) fn logistic(points: f64, games: f64, difference: f64) -> Slope {
    // The smaller of the two expected scores keeps its digits.
    let small = expected(-fabs(difference));
    let gradient =
        if difference < 0.0 { points - games * small } else { points - games + games * small };
    Slope { gradient, curvature: games * small * (1.0 - small) }
}

/// Moves the free unknowns to the maximum; `None` if there is none. `term` gets the index of a link and its difference.
pub(super) fn maximize(
    links: &[Link],
    unknowns: &mut [f64],
    is_free: &[bool],
    term: impl Fn(usize, f64) -> Slope,
) -> Option<()> {
    let mut curvatures = vec![0.0; links.len()];
    for _ in 0..STEPS_MAX {
        let [gradient, diagonal] = sums(links, unknowns.len(), [-1.0, 1.0], |index, link| {
            let Slope { gradient, curvature } = term(index, link.difference(unknowns));
            curvatures[index] = curvature;
            [gradient, curvature]
        });
        let step = solve(links, &curvatures, &diagonal, gradient, is_free);
        if !step.iter().all(|value| value.is_finite()) {
            return None;
        }
        let change = links.iter().map(|link| fabs(link.difference(&step))).fold(0.0, f64::max);
        if change < CHANGE_MIN {
            add(unknowns, 1.0, &step);
            return Some(());
        }
        // A curvature changes at most e-fold in one unit of its difference, so a step of either length always gains (F. Bach,
        // "Self-concordant analysis for logistic regression").
        add(unknowns, if change <= WHOLE_STEP_MAX { 1.0 } else { log1p(change) / change }, &step);
    }
    None
}

/// The step of Newton's method, by conjugate gradients that are scaled with the diagonal.
fn solve(
    links: &[Link],
    curvatures: &[f64],
    diagonal: &[f64],
    mut residual: Vec<f64>,
    is_free: &[bool],
) -> Vec<f64> {
    let size = residual.len();
    // A shift of all free players together has little curvature: only that of the fixed players. The diagonal does not show
    // this, so the shift gets a scale of its own. A round robin of 200 players then needs 11 passes instead of 19.
    let together: Vec<f64> = (0..size).map(|at| f64::from(is_free[at] && at + 1 < size)).collect();
    let of_shift: f64 = (0..size - 1).filter(|at| !is_free[*at]).map(|at| diagonal[at]).sum();
    let scaled = |residual: &[f64]| -> Vec<f64> {
        let shift = if of_shift > 0.0 { dot(residual, &together) / of_shift } else { 0.0 };
        let one = |at: usize| residual[at] / diagonal[at] + shift * together[at];
        (0..size).map(|at| if is_free[at] { one(at) } else { 0.0 }).collect()
    };
    let (mut step, mut direction) = (vec![0.0; size], scaled(&residual));
    let mut square = dot(&residual, &direction);
    let enough = square * RESIDUAL_MIN;
    for _ in 0..PASSES_MAX * size {
        if square <= enough {
            break;
        }
        let [image] = sums(links, size, [-1.0], |index, link| {
            [curvatures[index] * link.difference(&direction)]
        });
        let length = square / dot(&direction, &image);
        add(&mut step, length, &direction);
        if !length.is_finite() {
            break;
        }
        add(&mut residual, -length, &image);
        let mut next = scaled(&residual);
        let next_square = dot(&residual, &next);
        add(&mut next, next_square / square, &direction);
        (direction, square) = (next, next_square);
    }
    step
}
