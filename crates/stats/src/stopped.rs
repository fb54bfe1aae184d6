//! The difference in strength after a sequential test has stopped.
//!
//! A test stops when the record looks extreme, so the plain average exaggerates: with the default
//! test, candidates that are 16 Elo stronger show 20 on average. Instead, all ways to end are put in
//! one order: fail early, fail late, run out of pairs, pass late, pass early. The estimate is the
//! strength at which half of all tests would have ended worse than this one; the interval holds the
//! strengths at which neither 97.5 % end worse nor 97.5 % better. The log-likelihood ratio is taken
//! as a Brownian motion between the test's bounds (D. Siegmund, "Sequential Analysis", chapter 3;
//! M. Van den Bergh and others do the same in fishtest).

use core::f64::consts::{PI, SQRT_2};

use libm::{erfc, exp, fabs, sqrt};

use super::NELO_SCALE;
use super::counts::{Counts, moments};
use super::estimate::{Estimate, elo_of_score, score_of_elo};
use super::likelihood::SprtModel;
use super::likelihood::UNSEEN_WEIGHT;
use super::root::crossing;
use super::sprt::{Bounds, Test};

/// After so much variance, in squared distances between the bounds, no test is still running: the
/// chance is below e^-78.
const VARIANCE_MAX: f64 = 16.0;
/// Reflections at the bounds that matter within [`VARIANCE_MAX`]: the next one adds less than 1e-17.
const REFLECTIONS_MAX: u32 = 20;
/// Expected scores closer to 0 or 1 than this count as 0 and 1.
const SCORE_MIN: f64 = 1e-6;
/// Precision of a bound, as a score: a ten-thousandth of an Elo near 1/2.
const PRECISION: f64 = 1e-7;

impl Test {
    /// The difference in strength after this test has stopped at `counts`, or was stopped there for a
    /// reason that has nothing to do with them. `None` when nothing was counted.
    #[must_use]
    pub fn estimate<const K: usize>(&self, counts: &Counts<K>) -> Option<Estimate> {
        if counts.total() == 0 {
            return None;
        }
        let end = End::new(self, counts);
        let elo_at = |share: f64| {
            let excess = |score: f64| end.worse(score) - share;
            // The stronger the contestant, the fewer tests end worse.
            let limit = if excess(end.mean) > 0.0 { 1.0 - SCORE_MIN } else { SCORE_MIN };
            crossing(excess, end.mean, limit, end.error, PRECISION).and_then(elo_of_score)
        };
        let elo = elo_at(0.5);
        let lower = elo_at(0.975);
        let upper = elo_at(0.025);
        Estimate { elo, lower, upper, los: Some(end.worse(0.5)) }.for_any_record(counts)
    }
}

/// How a test ended.
struct End {
    /// Mean score of the record and its standard error: where a search begins.
    mean: f64,
    error: f64,
    bounds: Bounds,
    /// The score half-way between the hypotheses, at which the ratio has no drift.
    level: f64,
    /// Distance between the hypotheses, as scores.
    gap: f64,
    /// Variance of the ratio until the end.
    variance: f64,
    /// The ratio at the end: on a bound, or between them when something else ended the test.
    ratio: f64,
}

impl End {
    fn new<const K: usize>(test: &Test, counts: &Counts<K>) -> Self {
        let weights = counts.weights(UNSEEN_WEIGHT);
        let record = moments(&Counts::<K>::scores(), &weights);
        let units: f64 = weights.iter().sum();
        let per_game = sqrt(record.variance * Counts::<K>::games_per_unit());
        let [low, high] = test.elo.map(|elo| match test.model {
            SprtModel::Logistic => score_of_elo(elo),
            SprtModel::Normalized => 0.5 + elo / NELO_SCALE * per_game,
        });
        let level = f64::midpoint(low, high);
        let gap = high - low;
        let bounds = test.bounds;
        let passed = units * gap * (record.mean - level) / record.variance;
        let ratio = passed.clamp(bounds.lower, bounds.upper);
        // A ratio beyond a bound was on it a little earlier.
        let units = if ratio == passed { units } else { units * ratio / passed };
        let variance = units * gap * gap / record.variance;
        let width = bounds.upper - bounds.lower;
        Self {
            mean: record.mean,
            error: sqrt(record.variance / units),
            bounds,
            level,
            gap,
            variance: variance.min(VARIANCE_MAX * width * width),
            ratio,
        }
    }

    /// The share of tests that end worse than this one when the true expected score is `score`.
    fn worse(&self, score: f64) -> f64 {
        let Self {
            mean: _,
            error: _,
            bounds: Bounds { lower, upper },
            level,
            gap,
            variance,
            ratio,
        } = *self;
        let width = upper - lower;
        let spread = sqrt(variance);
        // Drift for each unit of variance.
        let drift = (score - level) / gap;
        // The share that starts at `source` and ends below the end (`side` 1) or above it (-1).
        let share = |source: f64, side: f64| {
            weighted_normal(drift * source, side * (ratio - source - drift * variance) / spread)
        };
        // Each bound acts as a mirror: the share from a mirrored source removes the part that has left
        // through the bound.
        let mut sum = share(0.0, 1.0);
        for reflection in 0..REFLECTIONS_MAX {
            let shift = 2.0 * width * f64::from(reflection);
            let above = share(2.0 * width + shift, 1.0) - share(2.0 * upper + shift, 1.0);
            let below = share(2.0 * lower - shift, -1.0) - share(-2.0 * width - shift, -1.0);
            sum += above + below;
            if fabs(above) + fabs(below) < f64::EPSILON {
                break;
            }
        }
        sum.clamp(0.0, 1.0)
    }
}

/// e^exponent times the standard normal distribution function at `z`, without the overflow of the
/// one and the underflow of the other.
fn weighted_normal(exponent: f64, z: f64) -> f64 {
    // From here on the series below has seven digits and more.
    const FAR: f64 = -20.0;
    if z > FAR {
        return exp(exponent) * 0.5 * erfc(-z / SQRT_2);
    }
    let inverse = 1.0 / (z * z);
    exp(exponent - z * z / 2.0) / (-z * sqrt(2.0 * PI)) * (1.0 - inverse * (1.0 - 3.0 * inverse))
}
