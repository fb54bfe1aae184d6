//! Finds the strengths that make the results most likely. Strengths are in natural logarithms of the odds.
//!
//! In every model the log-likelihood is a sum of terms, and each term depends on one difference of two strengths. So a step of
//! Newton's method needs no matrix: conjugate gradients find it in a few passes over the terms.

use alloc::vec;
use alloc::vec::Vec;
use core::array::from_fn;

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

/// The largest unknown for which a product of three powers of e fits into an `f64`: e^600 is 10^260.
const POWER_MAX: f64 = 200.0;

/// The difference that a term depends on. The last unknown is the advantage of the first move.
#[derive(Debug, Clone, Copy)]
pub struct Link {
    /// `u32` saves memory, and each pass reads every link.
    ends: [u32; 2],
    pub(super) has_advantage: bool,
}

impl Link {
    /// The link between two players.
    pub fn new(ends: [usize; 2], has_advantage: bool) -> Self {
        Self { ends: ends.map(|end| u32::try_from(end).unwrap_or(u32::MAX)), has_advantage }
    }

    /// The two players.
    pub const fn ends(&self) -> [usize; 2] {
        [self.ends[0] as usize, self.ends[1] as usize]
    }

    /// The strength of the first player less that of the second, with the advantage.
    pub fn difference(&self, unknowns: &[f64]) -> f64 {
        let [one, other] = self.ends();
        let advantage = if self.has_advantage { unknowns.last() } else { None };
        unknowns[one] - unknowns[other] + advantage.unwrap_or(&0.0)
    }

    /// The variance of the difference if the unknowns have this covariance. It reads few rows, which is faster in a large matrix.
    pub(super) fn square(&self, covariance: &Matrix, diagonal: &[f64]) -> f64 {
        let [one, other] = self.ends();
        let last = diagonal.len() - 1;
        let players = diagonal[one] + diagonal[other] - 2.0 * covariance[(one, other)];
        let advantage =
            diagonal[last] + 2.0 * (covariance[(last, one)] - covariance[(last, other)]);
        players + if self.has_advantage { advantage } else { 0.0 }
    }
}

/// The unknowns with their powers of e. A thousand players then need a thousand calls of `exp`, not one for each meeting.
pub struct Strengths<'a> {
    unknowns: &'a [f64],
    /// `None` if an unknown is beyond [`POWER_MAX`].
    powers: Option<Vec<f64>>,
}

impl<'a> Strengths<'a> {
    /// Computes the powers.
    pub fn new(unknowns: &'a [f64]) -> Self {
        let power = |it: &f64| (fabs(*it) < POWER_MAX).then(|| exp(*it));
        Self { unknowns, powers: unknowns.iter().map(power).collect() }
    }

    /// See [`Link::difference`].
    pub fn difference(&self, link: &Link) -> f64 {
        link.difference(self.unknowns)
    }

    /// e to the power of the difference.
    #[inline]
    pub fn odds(&self, link: &Link) -> f64 {
        let Some(powers) = &self.powers else { return exp(self.difference(link)) };
        let [one, other] = link.ends();
        let advantage = if link.has_advantage { powers.last() } else { None };
        powers[one] / powers[other] * advantage.unwrap_or(&1.0)
    }

    /// The expected score of the first player.
    pub(super) fn expected(&self, link: &Link) -> f64 {
        1.0 / (1.0 + 1.0 / self.odds(link))
    }
}

/// Consecutive links that differ only in their second player, and the index of the first one.
type Row<'a> = (usize, &'a [Link]);

/// All links in two halves, and their curvatures. The halves fix the order of the sums, so all versions compute the same bits.
struct Terms<'a> {
    halves: [Vec<Row<'a>>; 2],
    curvatures: Vec<f64>,
}

impl<'a> Terms<'a> {
    fn new(links: &'a [Link]) -> Self {
        let mut halves = [Vec::new(), Vec::new()];
        let mut start = 0;
        let head = |link: &Link| (link.ends[0], link.has_advantage);
        for row in links.chunk_by(|one, next| head(one) == head(next)) {
            halves[2 * start / links.len()].push((start, row));
            start += row.len();
        }
        Self { halves, curvatures: vec![0.0; links.len()] }
    }

    /// For each unknown, the sums of the values of its links. `values` gets the index of a link, the link, and its curvature.
    /// The second player of a link gets the first value with the other sign.
    fn sums<const K: usize>(
        &mut self,
        size: usize,
        values: impl Fn(usize, &Link, &mut f64) -> [f64; K],
    ) -> [Vec<f64>; K] {
        let [first, second] = &self.halves;
        let links = self.curvatures.len();
        let middle = second.first().map_or(links, |(start, _)| *start);
        let (of_first, of_second) = self.curvatures.split_at_mut(middle);
        let mut sums = vec![[0.0; K]; size];
        let mut other = vec![[0.0; K]; size];
        add_rows(&mut sums, first, of_first, &values);
        add_rows(&mut other, second, of_second, &values);
        from_fn(|at| sums.iter().zip(&other).map(|(one, other)| one[at] + other[at]).collect())
    }
}

/// As a function of its own, it shows the compiler that its arguments do not overlap.
#[inline(never)]
fn add_rows<const K: usize>(
    sums: &mut [[f64; K]],
    rows: &[Row<'_>],
    curvatures: &mut [f64],
    values: &impl Fn(usize, &Link, &mut f64) -> [f64; K],
) {
    for &(start, row) in rows {
        let head = row[0];
        let mut of_row = [0.0; K];
        let curvatures = &mut curvatures[start - rows[0].0..][..row.len()];
        for ((index, link), curvature) in (start..start + row.len()).zip(row).zip(curvatures) {
            // This copy shows the compiler that the first player stays the same.
            let link = Link { ends: [head.ends[0], link.ends[1]], ..head };
            let values = values(index, &link, curvature);
            let of_second = &mut sums[link.ends()[1]];
            for at in 0..K {
                of_second[at] += if at == 0 { -values[at] } else { values[at] };
                of_row[at] += values[at];
            }
        }
        add(&mut sums[head.ends()[0]], 1.0, &of_row);
        add(&mut sums[sums.len() - 1], f64::from(head.has_advantage), &of_row);
    }
}

/// The first derivative of a term, and its second one with the sign changed.
#[derive(Debug, Clone, Copy)]
pub struct Slope {
    /// The first derivative.
    pub gradient: f64,
    /// The negated second derivative.
    pub curvature: f64,
}

/// The term of so many points in so many games, where a draw is half a win. `odds` is e to the power of the difference.
#[inline]
pub fn logistic(points: f64, games: f64, odds: f64) -> Slope {
    // The smaller of the two expected scores keeps its digits.
    let small = odds.min(1.0) / (1.0 + odds);
    let gradient = if odds < 1.0 { points - games * small } else { points - games + games * small };
    Slope { gradient, curvature: games * small * (1.0 - small) }
}

/// Moves the free unknowns to the maximum; `None` if there is none. `term` gets a link with its index.
pub fn maximize(
    links: &[Link],
    unknowns: &mut [f64],
    is_free: &[bool],
    term: impl Fn(usize, &Link, &Strengths<'_>) -> Slope,
) -> Option<()> {
    let mut terms = Terms::new(links);
    for _ in 0..STEPS_MAX {
        let strengths = Strengths::new(unknowns);
        let [gradient, diagonal] = terms.sums(unknowns.len(), |index, link, kept| {
            let Slope { gradient, curvature } = term(index, link, &strengths);
            *kept = curvature;
            [gradient, curvature]
        });
        let step = solve(&mut terms, &diagonal, gradient, is_free);
        if !step.iter().all(|value| value.is_finite()) {
            return None;
        }
        let changes = || links.iter().map(|link| fabs(link.difference(&step)));
        if changes().all(|change| change < CHANGE_MIN) {
            add(unknowns, 1.0, &step);
            return Some(());
        }
        // A difference has at most three unknowns, so a small step needs no pass over the links.
        let is_small = step.iter().all(|value| 3.0 * fabs(*value) <= WHOLE_STEP_MAX);
        let change = if is_small { 0.0 } else { changes().fold(0.0, f64::max) };
        // A curvature changes at most e-fold in one unit of its difference, so a step of either length always gains (F. Bach,
        // "Self-concordant analysis for logistic regression").
        add(unknowns, if change <= WHOLE_STEP_MAX { 1.0 } else { log1p(change) / change }, &step);
    }
    None
}

/// The step of Newton's method, by conjugate gradients that are scaled with the diagonal.
fn solve(
    terms: &mut Terms<'_>,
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
    let mut step = vec![0.0; size];
    let mut direction = scaled(&residual);
    let mut square = dot(&residual, &direction);
    let enough = square * RESIDUAL_MIN;
    for _ in 0..PASSES_MAX * size {
        if square <= enough {
            break;
        }
        let [image] =
            terms.sums(size, |_, link, curvature| [*curvature * link.difference(&direction)]);
        let length = square / dot(&direction, &image);
        add(&mut step, length, &direction);
        if !length.is_finite() {
            break;
        }
        add(&mut residual, -length, &image);
        let mut next = scaled(&residual);
        let next_square = dot(&residual, &next);
        add(&mut next, next_square / square, &direction);
        direction = next;
        square = next_square;
    }
    step
}
