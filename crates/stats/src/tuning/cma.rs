//! CMA-ES (N. Hansen, "The CMA evolution strategy: a tutorial", with its names in brackets).
//!
//! Candidates are drawn from a normal distribution. After each generation its mean moves to the better half, and it stretches in
//! the directions that helped. The result is the mean: the candidate with the best score was mostly lucky.

use alloc::vec;
use alloc::vec::Vec;

use libm::{exp, log, pow, sqrt};

use crate::chance::Chance;
use crate::matrix::{Matrix, add, dot};

/// Parameters of one search. Each generation takes the cube of their number in time.
pub const PARAMETERS_MAX: usize = 256;
/// Candidates of one generation. Noisy games need some hundreds.
pub const POPULATION_MAX: usize = 4_096;
/// The shortest axis of the distribution, as a part of the longest. Below it, rounding would decide.
const AXIS_MIN: f64 = 1e-7;

/// The constants of a search, which follow from its numbers of parameters and candidates.
#[derive(Debug, Clone, PartialEq)]
pub struct Strategy {
    /// The weight of each candidate, the best first (w). Those of the better half add up to 1.
    pub weights: Vec<f64>,
    /// The number of equal weights that would average as well as the positive ones (mu_eff).
    pub selected: f64,
    /// The same for the negative ones (mu_eff^-).
    pub rejected: f64,
    /// The rate of the path of the shape (c_c).
    pub shape_path_rate: f64,
    /// The rate of the path of the step size (c_sigma).
    pub step_path_rate: f64,
    /// The rate at which the shape learns from its path (c_1).
    pub path_rate: f64,
    /// The rate at which it learns from a generation (c_mu).
    pub generation_rate: f64,
    /// The damping of the step size (d_sigma).
    pub damping: f64,
    /// The expected length of a standard normal vector.
    pub normal_length: f64,
    parameters: usize,
}

impl Strategy {
    /// With `is_active`, the worse half shrinks the distribution in its directions. `None` unless there are 1 to
    /// [`PARAMETERS_MAX`] parameters and 4 to [`POPULATION_MAX`] candidates.
    #[must_use]
    pub fn new(parameters: usize, population: usize, is_active: bool) -> Option<Self> {
        if !(1..=PARAMETERS_MAX).contains(&parameters)
            || !(4..=POPULATION_MAX).contains(&population)
        {
            return None;
        }
        let n = parameters as f64;
        let mut weights: Vec<f64> =
            (1..=population).map(|rank| log((population + 1) as f64 / 2.0 / rank as f64)).collect();
        let (better, worse) = weights.split_at_mut(population / 2);
        let better_sum: f64 = better.iter().sum();
        let worse_sum: f64 = worse.iter().sum();
        let selected = better_sum * better_sum / dot(better, better);
        let rejected = worse_sum * worse_sum / dot(worse, worse);
        let path_rate = 2.0 / ((n + 1.3) * (n + 1.3) + selected);
        let generation_rate = f64::min(
            1.0 - path_rate,
            2.0 * (selected - 2.0 + 1.0 / selected) / ((n + 2.0) * (n + 2.0) + selected),
        );
        let shrinking = (1.0 + path_rate / generation_rate)
            .min(1.0 + 2.0 * rejected / (selected + 2.0))
            .min((1.0 - path_rate - generation_rate) / (n * generation_rate));
        better.iter_mut().for_each(|weight| *weight /= better_sum);
        worse
            .iter_mut()
            .for_each(|weight| *weight *= -f64::from(is_active) * shrinking / worse_sum);
        let step_path_rate = (selected + 2.0) / (n + selected + 5.0);
        Some(Self {
            weights,
            selected,
            rejected,
            shape_path_rate: (4.0 + selected / n) / (n + 4.0 + 2.0 * selected / n),
            step_path_rate,
            path_rate,
            generation_rate,
            damping: 1.0
                + 2.0 * (sqrt((selected - 1.0) / (n + 1.0)) - 1.0).max(0.0)
                + step_path_rate,
            normal_length: sqrt(n) * (1.0 - 1.0 / (4.0 * n) + 1.0 / (21.0 * n * n)),
            parameters,
        })
    }
}

/// A generation that cannot be used. The search is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a generation needs all of its candidates, each with finite values and a finite loss; evaluate the lost ones again"
)]
pub struct Incomplete;

/// A search for the smallest loss.
#[derive(Debug, Clone, PartialEq)]
pub struct Search {
    strategy: Strategy,
    seed: u64,
    generation: u32,
    mean: Vec<f64>,
    step: f64,
    step_path: Vec<f64>,
    shape_path: Vec<f64>,
    shape: Matrix,
    /// The axes of the shape as rows, and their lengths.
    axes: Matrix,
    lengths: Vec<f64>,
}

impl Search {
    /// Begins around `mean` with the standard deviation `step`. `None` unless the mean has a finite value for each parameter, and
    /// the step is positive.
    #[must_use]
    pub fn new(strategy: Strategy, mean: Vec<f64>, step: f64, seed: u64) -> Option<Self> {
        let size = strategy.parameters;
        (is_point(&mean, size) && step > 0.0 && step.is_finite()).then(|| Self {
            strategy,
            seed,
            generation: 0,
            mean,
            step,
            step_path: vec![0.0; size],
            shape_path: vec![0.0; size],
            shape: Matrix::identity(size),
            axes: Matrix::identity(size),
            lengths: vec![1.0; size],
        })
    }

    /// All that it has learnt, for [`Self::resume`]. It begins with the mean.
    #[must_use]
    pub fn state(&self) -> Vec<f64> {
        let rows =
            [&self.mean[..], &self.step_path, &self.shape_path].into_iter().chain(self.shape());
        rows.flatten().copied().chain([self.step]).collect()
    }

    /// Goes on after so many generations, from their [`Self::state`]. `None` if that has another number of parameters.
    #[must_use]
    pub fn resume(strategy: Strategy, seed: u64, generation: u32, state: &[f64]) -> Option<Self> {
        let size = strategy.parameters;
        let (step, rows) =
            state.split_last().filter(|(_, rows)| is_point(rows, size * (size + 3)))?;
        let mut rows = rows.chunks(size);
        let mut search = Self::new(strategy, rows.next()?.into(), *step, seed)?;
        search.step_path = rows.next()?.into();
        search.shape_path = rows.next()?.into();
        rows.enumerate().for_each(|(at, row)| search.shape.row_mut(at).copy_from_slice(row));
        search.generation = generation;
        search.find_axes();
        Some(search)
    }

    /// The best guess so far.
    #[must_use]
    pub fn mean(&self) -> &[f64] {
        &self.mean
    }

    /// The step size (sigma).
    #[must_use]
    pub const fn step(&self) -> f64 {
        self.step
    }

    /// The paths of the step size and of the shape (p_sigma and p_c).
    #[must_use]
    pub fn paths(&self) -> [&[f64]; 2] {
        [&self.step_path, &self.shape_path]
    }

    /// The rows of the covariance matrix (C).
    pub fn shape(&self) -> impl Iterator<Item = &[f64]> {
        (0..self.mean.len()).map(|row| self.shape.row(row))
    }

    /// The standard deviation along the longest axis. When it is small, the search has ended.
    #[must_use]
    pub fn spread(&self) -> f64 {
        self.step * self.lengths.iter().copied().fold(0.0, f64::max)
    }

    /// A candidate of this generation.
    #[must_use]
    pub fn ask(&self, index: u32) -> Vec<f64> {
        let mut chance =
            Chance::of_part(self.seed, u64::from(self.generation) << 32 | u64::from(index));
        let mut candidate = self.mean.clone();
        for (axis, length) in self.lengths.iter().enumerate() {
            add(&mut candidate, self.step * length * chance.normal(), self.axes.row(axis));
        }
        candidate
    }

    /// Ends a generation with each candidate and its loss, in the order of their numbers. Of equal losses the first is the better.
    ///
    /// # Errors
    /// A candidate is missing, or has no finite loss.
    pub fn tell(&mut self, generation: &[(Vec<f64>, f64)]) -> Result<(), Incomplete> {
        let size = self.mean.len();
        let is_whole =
            |(candidate, loss): &(Vec<f64>, f64)| is_point(candidate, size) && loss.is_finite();
        if generation.len() != self.strategy.weights.len() || !generation.iter().all(is_whole) {
            return Err(Incomplete);
        }
        let mut ranked: Vec<&(Vec<f64>, f64)> = generation.iter().collect();
        ranked.sort_by(|one, other| one.1.total_cmp(&other.1));
        let move_to = |to: &[f64]| {
            to.iter().zip(&self.mean).map(|(to, from)| (to - from) / self.step).collect()
        };
        let moves: Vec<Vec<f64>> =
            ranked.into_iter().map(|(candidate, _)| move_to(candidate)).collect();
        let mut shift = vec![0.0; size];
        self.strategy
            .weights
            .iter()
            .zip(&moves)
            .for_each(|(weight, it)| add(&mut shift, weight.max(0.0), it));
        add(&mut self.mean, self.step, &shift);
        self.generation = self.generation.saturating_add(1);

        let whitened = self.whitened(&shift);
        let rates = &self.strategy;
        let follow = |path: &mut [f64], rate: f64, factor: f64, shift: &[f64]| {
            path.iter_mut().for_each(|value| *value *= 1.0 - rate);
            add(path, factor * sqrt(rate * (2.0 - rate) * rates.selected), shift);
        };
        follow(&mut self.step_path, rates.step_path_rate, 1.0, &whitened);
        let length = sqrt(dot(&self.step_path, &self.step_path)) / rates.normal_length;
        self.step *= exp(rates.step_path_rate / rates.damping * (length - 1.0));
        // While the step size still grows fast, the shape must not grow too (h_sigma).
        let settled = sqrt(1.0 - pow(1.0 - rates.step_path_rate, 2.0 * f64::from(self.generation)));
        let is_calm = length / settled < 1.4 + 2.0 / (size + 1) as f64;
        follow(&mut self.shape_path, rates.shape_path_rate, f64::from(is_calm), &shift);
        self.learn_shape(&moves, is_calm);
        Ok(())
    }

    /// Keeps the standard deviation along each axis within these bounds. If noise decides the ranks, the distribution shrinks by
    /// chance, and later generations learn nothing.
    pub fn bound_spread(&mut self, least: f64, most: f64) {
        let size = self.mean.len();
        let step = core::mem::replace(&mut self.step, 1.0);
        self.shape_path.iter_mut().for_each(|value| *value *= step);
        self.shape = Matrix::zero(size);
        for (axis, length) in self.lengths.iter().enumerate() {
            let width = (step * length).min(most).max(least);
            let direction = self.axes.row(axis);
            (0..size).for_each(|row| {
                add(self.shape.row_mut(row), width * width * direction[row], direction)
            });
        }
        self.find_axes();
    }

    /// A move as it would be if the distribution were a sphere.
    fn whitened(&self, shift: &[f64]) -> Vec<f64> {
        let mut whitened = vec![0.0; shift.len()];
        for (axis, length) in self.lengths.iter().enumerate() {
            add(&mut whitened, dot(self.axes.row(axis), shift) / length, self.axes.row(axis));
        }
        whitened
    }

    fn learn_shape(&mut self, moves: &[Vec<f64>], is_calm: bool) {
        let Strategy { weights, shape_path_rate, path_rate, generation_rate, parameters, .. } =
            &self.strategy;
        let missed = f64::from(!is_calm) * shape_path_rate * (2.0 - shape_path_rate);
        let kept = 1.0 + path_rate * (missed - 1.0) - generation_rate * weights.iter().sum::<f64>();
        let lesson = |(weight, shift): (&f64, &Vec<f64>)| {
            // A bad candidate far out must not shrink the distribution to nothing.
            let square = || {
                self.whitened(shift)
                    .iter()
                    .map(|value| value * value)
                    .sum::<f64>()
                    .max(f64::EPSILON)
            };
            generation_rate
                * weight
                * if *weight < 0.0 { *parameters as f64 / square() } else { 1.0 }
        };
        let rates: Vec<f64> = weights.iter().zip(moves).map(lesson).chain([*path_rate]).collect();
        for row in 0..*parameters {
            self.shape.row_mut(row).iter_mut().for_each(|cell| *cell *= kept);
            for (rate, shift) in rates.iter().zip(moves.iter().chain([&self.shape_path])) {
                add(self.shape.row_mut(row), rate * shift[row], shift);
            }
        }
        self.find_axes();
    }

    fn find_axes(&mut self) {
        let (variances, axes) = self.shape.clone().eigen();
        let least =
            AXIS_MIN * AXIS_MIN * variances.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        self.axes = axes;
        self.lengths = variances.into_iter().map(|variance| sqrt(variance.max(least))).collect();
    }
}

fn is_point(values: &[f64], size: usize) -> bool {
    values.len() == size && values.iter().all(|value| value.is_finite())
}
