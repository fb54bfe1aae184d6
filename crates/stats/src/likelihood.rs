//! Log-likelihood ratios of a record under two hypotheses about strength.
//!
//! Neither hypothesis names a full distribution of pair results, only its mean (logistic) or its
//! mean over its standard deviation (normalized). So each is represented by the distribution that
//! fits the record best among those it allows: a generalized likelihood ratio.

use libm::{copysign, fabs, log, log1p, pow, sqrt};
use serde::{Deserialize, Serialize};

use super::NELO_SCALE;
use super::counts::{Counts, moments};
use super::estimate::score_of_elo;
use super::minimum::least;

/// The scale of a test's bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SprtModel {
    /// Elo in units of its own standard deviation: test length does not depend on the draw rate.
    Normalized,
    /// Plain Elo.
    Logistic,
}

/// Weight of an outcome that was not seen: without it a constrained fit may not exist. The value is
/// fishtest's and fastchess', so that records can be compared.
pub(super) const UNSEEN_WEIGHT: f64 = 0.001;
/// Rounds of [`Record::iterate_normalized`]: 2 to 7 reach [`ROUND_CHANGE_MIN`] on
/// records from practice.
const ROUNDS_MAX: usize = 10;
/// A round that moves no probability by more than this is the last.
const ROUND_CHANGE_MIN: f64 = 1e-9;
/// The iteration's log-likelihood stands if the search agrees this well, so that stored runs keep every
/// digit of their figures.
const ITERATION_ERROR_MAX: f64 = 1e-6;
/// Steps of the root search: each one halves the bracket at least, so that 100 exhaust a double.
const ROOT_STEPS_MAX: usize = 100;
/// The root search ends with a step below this part of the first bracket. Finer steps only move the
/// last digit back and forth.
const ROOT_PRECISION: f64 = 1e-14;

/// The log-likelihood ratio of `counts` for the upper of two hypotheses against the lower one, on the
/// scale of `model`, in natural logarithms: positive speaks for the upper one. Always finite.
///
/// It is the exact maximum likelihood under both, or a closed form where a hypothesis is far beyond
/// the 1,000 Elo that a run allows. `None` when nothing was counted, or when a hypothesis is so
/// far out that no arithmetic holds it.
#[must_use]
pub fn llr<const K: usize>(model: SprtModel, elo: [f64; 2], counts: &Counts<K>) -> Option<f64> {
    if counts.total() == 0 {
        return None;
    }
    let record = Record::new(counts);
    let hypotheses = targets::<K>(model, elo);
    let cost = |target: f64| match model {
        SprtModel::Logistic => record.fit_mean(target),
        SprtModel::Normalized => record.fit_normalized(target),
    };
    let [cost0, cost1] = hypotheses.map(cost);
    let exact = cost0.zip(cost1).map(|(cost0, cost1)| record.total * (cost0 - cost1));
    let value = exact.filter(|value| value.is_finite());
    let value = value.unwrap_or_else(|| closed_form_llr(model, elo, counts));
    value.is_finite().then_some(value)
}

/// The value that each hypothesis gives for one unit: its mean, or its mean above 1/2 in standard
/// deviations.
fn targets<const K: usize>(model: SprtModel, elo: [f64; 2]) -> [f64; 2] {
    elo.map(|elo| match model {
        SprtModel::Logistic => score_of_elo(elo),
        SprtModel::Normalized => elo / NELO_SCALE * sqrt(Counts::<K>::games_per_unit()),
    })
}

/// An approximation of [`llr`] by a closed form: much faster, close to the exact value in normal use,
/// and finite for every record.
#[must_use]
pub fn closed_form_llr<const K: usize>(model: SprtModel, elo: [f64; 2], counts: &Counts<K>) -> f64 {
    Record::new(counts).closed_form(model, targets::<K>(model, elo))
}

/// The approximation of [`llr`] that takes the mean score as normal, for hypotheses in plain Elo. c-chess-cli uses it.
#[must_use]
pub fn normal_llr<const K: usize>(elo: [f64; 2], counts: &Counts<K>) -> f64 {
    let record = Record::new(counts);
    let [lower, upper] = elo.map(score_of_elo);
    let observed = moments(&record.scores, &record.probabilities);
    record.total * (upper - lower) * (observed.mean - f64::midpoint(lower, upper))
        / observed.variance
}

/// A record with unseen outcomes filled in.
struct Record<const K: usize> {
    scores: [f64; K],
    probabilities: [f64; K],
    total: f64,
}

impl<const K: usize> Record<K> {
    fn new(counts: &Counts<K>) -> Self {
        let weights = counts.weights(UNSEEN_WEIGHT);
        let total: f64 = weights.iter().sum();
        let probabilities = weights.map(|weight| weight / total);
        Self { scores: Counts::<K>::scores(), probabilities, total }
    }

    /// Returns the log-likelihood that one unit loses if the mean score must be `target`: the empirical
    /// distribution against its best fit p / (1 + theta (a - target)) (M. Van den Bergh, "The generalized
    /// maximum likelihood ratio for the expectation value of a distribution", Proposition 1.1). `None` if
    /// no distribution over the scores has that mean.
    fn fit_mean(&self, target: f64) -> Option<f64> {
        let distances = self.scores.map(|score| score - target);
        let theta = tilt(&self.probabilities, &distances, 0.0)?;
        Some(self.cost(theta, &distances))
    }

    /// The same if mean - 1/2 must be `target` standard deviations.
    ///
    /// The iteration is fast, but it has no solution beyond 232 Elo for pairs, and may end at the worse of
    /// two local maxima if most pairs are level. Then the search decides.
    fn fit_normalized(&self, target: f64) -> Option<f64> {
        let Some((cost, has_converged)) = self.iterate_normalized(target) else {
            return self.search_normalized(target);
        };
        let observed = moments(&self.scores, &self.probabilities);
        let lead = observed.mean - 0.5;
        // A second maximum has a radius near `target` / 4, and matters only to a record near that.
        let is_spread = sqrt(observed.variance + lead * lead) >= fabs(target) / 2.0;
        if target == 0.0 || (has_converged && is_spread) {
            return Some(cost);
        }
        let differs = |searched: &f64| self.total * fabs(searched - cost) > ITERATION_ERROR_MAX;
        Some(self.search_normalized(target).filter(differs).unwrap_or(cost))
    }

    /// Finds the best fit by its radius r, the root mean square of x = score - 1/2.
    ///
    /// The constraint is E(x) = c r, with c = `target` / sqrt(1 + `target`^2). The radius is the least value
    /// of (E(x^2) / r + r) / 2 over r, so each r gives a linear constraint that touches the true one. A
    /// record short of the target must reach the cheapest of them, and one beyond it the dearest. With a
    /// negative sign for the latter, both are a minimum.
    fn search_normalized(&self, target: f64) -> Option<f64> {
        let c = target / sqrt(1.0 + target * target);
        let smallest = fabs(c) / (K - 1) as f64;
        let largest = 0.5;
        let signed_cost = |place: f64| {
            let radius = smallest * pow(largest / smallest, place);
            let constraint = self.scores.map(|score| {
                let x = score - 0.5;
                x - c * (x * x / radius + radius) / 2.0
            });
            tilt(&self.probabilities, &constraint, 0.0)
                .map_or(f64::INFINITY, |theta| copysign(self.cost(theta, &constraint), -theta * c))
        };
        least(signed_cost).map(fabs)
    }

    /// A fixed-point iteration from the uniform distribution; each round uses the constraint, linearised at
    /// the previous result (M. Van den Bergh, "Normalized Elo in practice", section 4.1; fishtest,
    /// `MLE_t_value`). Returns the cost and whether it has converged; `None` if a round has no solution.
    fn iterate_normalized(&self, target: f64) -> Option<(f64, bool)> {
        let mut fit = [1.0 / K as f64; K];
        let mut last: Option<(f64, [f64; K])> = None;
        for _ in 0..ROUNDS_MAX {
            let now = moments(&self.scores, &fit);
            let sigma = sqrt(now.variance);
            if sigma <= f64::EPSILON {
                return None;
            }
            let constraint = self.scores.map(|score| {
                let z = (score - now.mean) / sigma;
                score - 0.5 - target * sigma * (1.0 + z * z) / 2.0
            });
            let start = last.map_or(0.0, |(theta, _)| theta);
            let theta = tilt(&self.probabilities, &constraint, start)?;
            let next: [f64; K] =
                core::array::from_fn(|i| self.probabilities[i] / (1.0 + theta * constraint[i]));
            let change = next.iter().zip(&fit).map(|(a, b)| fabs(a - b)).fold(0.0, f64::max);
            fit = next;
            last = Some((theta, constraint));
            if change < ROUND_CHANGE_MIN {
                return Some((self.cost(theta, &constraint), true));
            }
        }
        last.map(|(theta, constraint)| (self.cost(theta, &constraint), false))
    }

    /// Mean of ln(1 + theta x): what the tilted distribution loses against the empirical one.
    fn cost(&self, theta: f64, distances: &[f64; K]) -> f64 {
        self.probabilities.iter().zip(distances).map(|(p, x)| p * log1p(theta * x)).sum()
    }

    /// Closed forms that are close to the exact value in normal use and finite everywhere.
    /// Logistic: Van den Bergh, Proposition 2.1 of the paper above. Normalized: "Normalized Elo in
    /// practice", per game.
    fn closed_form(&self, model: SprtModel, targets: [f64; 2]) -> f64 {
        let observed = moments(&self.scores, &self.probabilities);
        let games = Counts::<K>::games_per_unit();
        match model {
            SprtModel::Logistic => {
                let [spread0, spread1] = targets.map(|target| {
                    let offset = observed.mean - target;
                    observed.variance + offset * offset
                });
                self.total / 2.0 * log(spread0 / spread1)
            }
            SprtModel::Normalized => {
                let margin = (observed.mean - 0.5) / sqrt(observed.variance * games);
                let [spread0, spread1] = targets.map(|target| {
                    let offset = margin - target / sqrt(games);
                    1.0 + offset * offset
                });
                self.total * games / 2.0 * log(spread0 / spread1)
            }
        }
    }
}

/// The theta at which the mean of x / (1 + theta x) is zero with every 1 + theta x positive; `None`
/// unless x takes both signs. The function falls strictly between its poles, so that Newton's step
/// kept inside a shrinking bracket always arrives. It begins at `start`, where that lies between them.
fn tilt<const K: usize>(probabilities: &[f64; K], distances: &[f64; K], start: f64) -> Option<f64> {
    let largest = distances.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let smallest = distances.iter().copied().fold(f64::INFINITY, f64::min);
    if !(smallest < 0.0 && largest > 0.0) {
        return None;
    }
    let mut low = -1.0 / largest;
    let mut high = -1.0 / smallest;
    if !(low.is_finite() && high.is_finite()) {
        return None;
    }
    let precision = ROOT_PRECISION * (high - low);
    let mut theta = if start > low && start < high { start } else { 0.0 };
    let mut step = high - low;
    for _ in 0..ROOT_STEPS_MAX {
        let mut value = 0.0;
        let mut slope = 0.0;
        for (p, x) in probabilities.iter().zip(distances) {
            let term = x / (1.0 + theta * x);
            value += p * term;
            slope -= p * term * term;
        }
        if value > 0.0 {
            low = theta;
        } else {
            high = theta;
        }
        // Newton creeps beside a pole: a step must stay inside and halve, or it is a bisection.
        let newton = theta - value / slope;
        let fast = newton > low && newton < high && fabs(newton - theta) <= step / 2.0;
        let next = if fast { newton } else { low + (high - low) / 2.0 };
        step = fabs(next - theta);
        theta = next;
        if step <= precision {
            break;
        }
    }
    Some(theta)
}
