//! The Elo that each parameter is worth, from all duels of a search.
//!
//! Example: in 5,000 duels, the side with one step more of a parameter scored 51 %. So a step of it is worth 7 Elo. All parameters
//! are fitted together by least squares, since CMA-ES moves them together. The search moves on meanwhile, so a slope is the mean
//! along its way. SPSA changes its parameters independently, so many of them can be fitted one by one.

use alloc::vec;
use alloc::vec::Vec;

use libm::sqrt;

use crate::NELO_SCALE;
use crate::matrix::{Matrix, dot};
use crate::normal::Z95;

/// The Elo of a whole point of score, near a score of one half.
const ELO_OF_SCORE: f64 = 2.0 * NELO_SCALE;
/// With fewer duels, in all and for each parameter, the errors are too small.
const DUELS_MIN: usize = 50;
const DUELS_OF_PARAMETER_MIN: usize = 10;
/// With more parameters, only the diagonals are kept: the triangles of a thousand would have a million sums.
const JOINT_PARAMETERS_MAX: usize = 64;

/// Sums over all duels. With x as the difference of the values and y as the score above one half, they are the number of duels,
/// x y, and the lower triangles of x x' and of x x' y^2.
#[derive(Debug, Clone, PartialEq)]
pub struct Slopes {
    parameters: usize,
    sums: Vec<f64>,
}

/// The cells of a lower triangle that are kept.
fn cells(size: usize) -> impl Iterator<Item = (usize, usize)> {
    let first = move |row| if size > JOINT_PARAMETERS_MAX { row } else { 0 };
    (0..size).flat_map(move |row| (first(row)..=row).map(move |column| (row, column)))
}

/// All sums of a parameter that never differed are 0, so any divisor will do.
fn or_one(square: f64) -> f64 {
    if square > 0.0 { square } else { 1.0 }
}

impl Slopes {
    /// Goes on from an earlier [`Self::state`]. An empty one has no duel yet. `None` if it has another number of parameters.
    #[must_use]
    pub fn resume(parameters: usize, state: &[f64]) -> Option<Self> {
        let length = 1 + parameters + 2 * cells(parameters).count();
        let sums = if state.is_empty() { vec![0.0; length] } else { state.into() };
        (sums.len() == length).then_some(Self { parameters, sums })
    }

    /// All that it has learnt.
    #[must_use]
    pub fn state(&self) -> &[f64] {
        &self.sums
    }

    /// Adds a duel: the values of the first side less those of the second, and the first side's score from 0 to 1.
    pub fn add(&mut self, difference: &[f64], score: f64) {
        let lead = score - 0.5;
        let squares =
            || cells(difference.len()).map(|(row, column)| difference[row] * difference[column]);
        let terms = [1.0].into_iter().chain(difference.iter().map(|it| it * lead));
        let terms = terms.chain(squares()).chain(squares().map(|square| square * lead * lead));
        self.sums.iter_mut().zip(terms).for_each(|(sum, term)| *sum += term);
    }

    /// For each parameter, the Elo of one unit and half the width of its 95 % interval. Both are 0 if the parameter never
    /// differed. `None` after too few duels.
    ///
    /// The errors allow for scores that vary more in some duels than in others. They count the effects of all parameters as
    /// noise, so they are a little too large.
    #[must_use]
    pub fn fit(&self) -> Option<Vec<[f64; 2]>> {
        let size = self.parameters;
        let (duels, rest) = self.sums.split_first()?;
        let (leads, triangles) = rest.split_at_checked(size)?;
        let (squares, noise) = triangles.split_at(triangles.len() / 2);
        if size > JOINT_PARAMETERS_MAX {
            let fits = leads.iter().zip(squares).zip(noise).map(|((lead, square), noise)| {
                (*duels >= DUELS_MIN as f64).then(|| {
                    [*lead, Z95 * sqrt(*noise)].map(|sum| sum / or_one(*square) * ELO_OF_SCORE)
                })
            });
            return fits.collect();
        }
        let is_enough = *duels >= DUELS_MIN.max(DUELS_OF_PARAMETER_MIN * size) as f64;
        if !is_enough {
            return None;
        }
        let symmetric = |triangle: &[f64]| {
            let mut matrix = Matrix::zero(size);
            for ((row, column), sum) in cells(size).zip(triangle) {
                matrix[(row, column)] = *sum;
                matrix[(column, row)] = *sum;
            }
            matrix
        };
        let mut squares = symmetric(squares);
        (0..size).for_each(|row| squares[(row, row)] = or_one(squares[(row, row)]));
        let inverse = squares.inverse()?;
        let noise = symmetric(noise);
        let one = |weights: &[f64]| {
            let variance: f64 =
                (0..size).map(|row| weights[row] * dot(noise.row(row), weights)).sum();
            [dot(weights, leads), Z95 * sqrt(variance.max(0.0))].map(|score| score * ELO_OF_SCORE)
        };
        Some((0..size).map(|row| one(inverse.row(row))).collect())
    }
}
