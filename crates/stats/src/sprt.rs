//! Sequential probability ratio tests: stop as soon as the record has decided.

use libm::{expm1, fabs, log};
use serde::{Deserialize, Serialize};

use super::NELO_SCALE;
use super::counts::{Counts, Pentanomial};
use super::likelihood::{self, SprtModel};

/// A sequential probability ratio test on pairs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sprt {
    /// The scale of the bounds.
    pub model: SprtModel,
    /// Lower hypothesis, in thousandths of its scale's unit.
    pub elo0_milli: i32,
    /// Upper hypothesis, in thousandths of its scale's unit.
    pub elo1_milli: i32,
    /// Probability of accepting H1 when H0 is true, in millionths.
    pub alpha_ppm: u32,
    /// Probability of accepting H0 when H1 is true, in millionths. The match-ups of a gauntlet share it.
    pub beta_ppm: u32,
}

/// The bounds of the log-likelihood ratio. The test decides when the ratio leaves them.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Bounds {
    /// Below it the lower hypothesis is accepted.
    pub lower: f64,
    /// Above it the upper hypothesis is accepted.
    pub upper: f64,
}

impl Bounds {
    /// The bounds for these probabilities of error (A. Wald, "Sequential Analysis"); `None` unless
    /// both are positive and their sum is below 1.
    #[must_use]
    pub fn wald(alpha: f64, beta: f64) -> Option<Self> {
        (alpha > 0.0 && beta > 0.0 && alpha + beta < 1.0)
            .then(|| Self { lower: log(beta / (1.0 - alpha)), upper: log((1.0 - beta) / alpha) })
    }
}

/// The test of one match-up, ready to be asked.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Test {
    pub(super) model: SprtModel,
    /// Lower and upper hypothesis on the scale of the model.
    pub(super) elo: [f64; 2],
    pub(super) bounds: Bounds,
}

/// The result of a test for a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The upper hypothesis holds.
    AcceptH1,
    /// The lower hypothesis holds.
    AcceptH0,
    /// The test needs more results.
    Continue,
}

/// How a test ends, and after how many pairs, when the true difference is known.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Expectation {
    /// Probability of accepting the upper hypothesis.
    pub pass: f64,
    /// Expected number of pairs.
    pub pairs: f64,
}

/// A test that could not decide anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a test needs elo0 below elo1, and alpha and beta above 0 with a sum below 1")]
pub struct InvalidTest;

impl Test {
    /// The test of one of `matchups` match-ups that a candidate has to pass together.
    ///
    /// Each test may wrongly reject with the probability beta / `matchups`. So a candidate that is better
    /// by the upper hypothesis everywhere is rejected by any test with a probability of at most beta. Alpha
    /// is not divided, since a candidate that is no better than one baseline must still pass the test
    /// against that one.
    ///
    /// # Errors
    /// When no record could decide the test.
    pub fn new(sprt: &Sprt, matchups: usize) -> Result<Self, InvalidTest> {
        let Sprt { model, elo0_milli, elo1_milli, alpha_ppm, beta_ppm } = *sprt;
        let elo = [elo0_milli, elo1_milli].map(|milli| f64::from(milli) / 1e3);
        let beta = f64::from(beta_ppm) / matchups.max(1) as f64;
        Self::between(model, elo, Bounds::wald(f64::from(alpha_ppm) / 1e6, beta / 1e6))
    }

    /// The test of two hypotheses with the result of [`Bounds::wald`].
    ///
    /// # Errors
    /// When no record could decide the test.
    pub fn between(
        model: SprtModel,
        elo: [f64; 2],
        bounds: Option<Bounds>,
    ) -> Result<Self, InvalidTest> {
        if elo[0] < elo[1]
            && let Some(bounds) = bounds
        {
            Ok(Self { model, elo, bounds })
        } else {
            Err(InvalidTest)
        }
    }

    /// Its bounds.
    #[must_use]
    pub const fn bounds(&self) -> Bounds {
        self.bounds
    }

    /// The log-likelihood ratio of a record; `None` if there are no counts.
    #[must_use]
    pub fn llr<const K: usize>(&self, counts: &Counts<K>) -> Option<f64> {
        likelihood::llr(self.model, self.elo, counts)
    }

    /// Returns the result of the test for a record. A ratio exactly on a bound does not decide.
    #[must_use]
    pub fn status<const K: usize>(&self, counts: &Counts<K>) -> Status {
        match self.llr(counts) {
            Some(llr) if llr > self.bounds.upper => Status::AcceptH1,
            Some(llr) if llr < self.bounds.lower => Status::AcceptH0,
            Some(_) | None => Status::Continue,
        }
    }

    /// Pairs that this record still needs on average, if the ratio goes on as it did so far. So there is a forecast for a
    /// contestant that won every game too, whose difference cannot be estimated. Before the first pair the hardest
    /// difference is taken, half-way between the hypotheses.
    #[must_use]
    pub fn pairs_to_go(&self, counts: &Pentanomial) -> Option<u32> {
        let [elo0, elo1] = self.elo;
        let llr = self.llr(counts).unwrap_or(0.0);
        let drift = llr / (counts.total() as f64).max(1.0);
        let scale = core::f64::consts::SQRT_2 / NELO_SCALE;
        let difference = f64::midpoint(elo0, elo1) + drift / (scale * scale * (elo1 - elo0));
        let expected = self.expectation(llr, difference)?;
        #[expect(
            clippy::cast_possible_truncation,
            reason = "what does not fit becomes the largest"
        )]
        let pairs = libm::ceil(expected.pairs) as u32;
        Some(pairs)
    }

    /// How the test goes on from the ratio `llr` at a true difference of `nelo`; `None` for a logistic
    /// test, whose length depends on the draw ratio too. The ratio is taken as a Brownian motion that
    /// stops exactly at its bounds (Wald's identities; M. Van den Bergh, "Random walks"), so real
    /// tests take a little longer and err a little less.
    #[must_use]
    pub fn expectation(&self, llr: f64, nelo: f64) -> Option<Expectation> {
        match self.model {
            SprtModel::Logistic => None,
            SprtModel::Normalized => Some(self.expectation_normalized(llr, nelo)),
        }
        .filter(|expected| expected.pass.is_finite() && expected.pairs.is_finite())
    }

    fn expectation_normalized(&self, llr: f64, nelo: f64) -> Expectation {
        // Distances to the bounds: 0 once the ratio is there.
        let lower = (self.bounds.lower - llr).min(0.0);
        let upper = (self.bounds.upper - llr).max(0.0);
        let [elo0, elo1] = self.elo;
        let scale = core::f64::consts::SQRT_2 / NELO_SCALE;
        let distance = scale * (elo1 - elo0);
        let variance = distance * distance;
        let drift = distance * scale * (nelo - f64::midpoint(elo0, elo1));
        let tilt = -2.0 * drift / variance;
        if fabs(tilt) * (upper - lower) < DRIFTLESS {
            let pass = -lower / (upper - lower);
            return Expectation { pass, pairs: -lower * upper / variance };
        }
        // One formula, with the growing exponential divided out, so that neither sign overflows.
        let pass = if tilt > 0.0 {
            -expm1(tilt * lower) / (expm1(tilt * upper) - expm1(tilt * lower))
        } else {
            expm1(-tilt * lower) / expm1(tilt * (upper - lower))
        };
        Expectation { pass, pairs: (lower * (1.0 - pass) + upper * pass) / drift }
    }
}

/// Below this drift, in units of the bounds, the formula for drift loses its digits and the one
/// without drift is right to as many.
const DRIFTLESS: f64 = 1e-7;
