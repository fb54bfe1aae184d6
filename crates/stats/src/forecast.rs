//! How a running test will probably end, and when.
//!
//! Example: the ratio of a test of 0 against 30 nElo stands at +1.65 after 412 pairs. That suggests a rising ratio, but
//! does not prove it. So each of a thousand simulated ends first draws its own drift, and then walks to a bound.

use libm::{ceil, exp, fabs, log, sqrt};

use crate::NELO_SCALE;
use crate::chance::Chance;
use crate::counts::Pentanomial;
use crate::likelihood::SprtModel;
use crate::sprt::Test;

/// Simulated ends. The chance of passing is then right to about 3 %.
const ENDS: u32 = 1_000;
/// The share of candidates that are far from both hypotheses, and the standard deviation of their differences.
const FAR_SHARE: f64 = 0.1;
const FAR_NELO: f64 = 200.0;
/// Steps of one walk. A usual one has fewer than a hundred.
const STEPS_MAX: u32 = 4_000;

/// The probable end of a test.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Forecast {
    /// The chance that it accepts the upper hypothesis before its pairs run out.
    pub pass: f64,
    /// The probability that its pairs run out between the bounds.
    pub inconclusive: f64,
    /// The further pairs after which a quarter, half and three quarters of such tests have ended.
    pub pairs: [u32; 3],
}

impl Test {
    /// The forecast for a record that gets at least `least` and at most `left` more pairs. `None` before the first pair, and for
    /// a logistic test.
    ///
    /// Before any pair, the true difference is taken to lie around the middle of the hypotheses. Its standard deviation is their
    /// distance, or for one candidate in ten 200 nElo. So a broken candidate is foreseen too.
    #[must_use]
    pub fn forecast(&self, counts: &Pentanomial, least: u32, left: u32) -> Option<Forecast> {
        if self.model != SprtModel::Normalized {
            return None;
        }
        let llr = self.llr(counts)?;
        let scale = core::f64::consts::SQRT_2 / NELO_SCALE;
        let width = self.elo[1] - self.elo[0];
        let variance = scale * width * scale * width;
        let played = counts.total() as f64;
        // An assumption counts as much as some pairs without a drift. Each gets the pairs that are then known, and its weight.
        let assume = |nelo: f64, share: f64| {
            let assumed = 1.0 / (scale * nelo * scale * nelo);
            let spread = played * variance * (1.0 + played / assumed);
            (played + assumed, log(share) - (log(spread) + llr * llr / spread) / 2.0)
        };
        let (near_known, near_weight) = assume(width, 1.0 - FAR_SHARE);
        let (far_known, far_weight) = assume(FAR_NELO.max(width), FAR_SHARE);
        let mut chance = Chance::new(0);
        let mut passed = 0_u32;
        let far_share = 1.0 / (1.0 + exp(near_weight - far_weight));
        let mut undecided = 0_u32;
        let mut ends: [f64; ENDS as usize] = core::array::from_fn(|_| {
            let known = if chance.unit() < far_share { far_known } else { near_known };
            let drift = llr / known + chance.normal() * sqrt(variance / known);
            let (llr, pairs) =
                self.walk(llr, drift, variance, f64::from(least), f64::from(left), &mut chance);
            passed += u32::from(llr > self.bounds.upper);
            undecided += u32::from((self.bounds.lower..=self.bounds.upper).contains(&llr));
            pairs
        });
        ends.sort_by(f64::total_cmp);
        #[expect(clippy::cast_possible_truncation, reason = "they are whole, and at most `left`")]
        let pairs = [1, 2, 3].map(|quarter| ends[quarter * ends.len() / 4] as u32);
        let pass = f64::from(passed) / f64::from(ENDS);
        let inconclusive = f64::from(undecided) / f64::from(ENDS);
        Some(Forecast { pass, inconclusive, pairs })
    }

    /// One end: its ratio, and its further pairs. A step takes many pairs while no bound is within their reach.
    fn walk(
        &self,
        mut llr: f64,
        drift: f64,
        variance: f64,
        least: f64,
        left: f64,
        chance: &mut Chance,
    ) -> (f64, f64) {
        let mut pairs = 0.0;
        for _ in 0..STEPS_MAX {
            let gap = f64::min(self.bounds.upper - llr, llr - self.bounds.lower);
            if pairs >= left || gap < 0.0 && pairs >= least {
                break;
            }
            let safe = f64::min(gap * gap / (9.0 * variance), gap / (3.0 * fabs(drift)));
            let step = ceil(safe.max(1.0).max(least - pairs)).min(left - pairs);
            llr += step * drift + chance.normal() * sqrt(step * variance);
            pairs += step;
        }
        (llr, pairs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::counts::Score;
    use crate::sprt::{Bounds, Status};

    #[test]
    fn tests_end_as_their_forecasts_say() {
        let test =
            Test::between(SprtModel::Normalized, [0.0, 60.0], Bounds::wald(0.05, 0.05)).unwrap();
        // For low and for high forecasts: their number, their sum, and the tests that passed.
        let mut groups = [[0.0_f64; 3]; 2];
        let mut in_middle = 0.0;
        let mut chance = Chance::new(1);
        for _ in 0..1_000 {
            let share = 0.5 + (30.0 + 60.0 * chance.normal()) / NELO_SCALE / 2.0;
            let mut counts = Pentanomial::default();
            let mut forecast = None;
            while counts.total() < 30 || test.status(&counts) == Status::Continue {
                counts.add(
                    [(); 2].map(|()| if chance.unit() < share { Score::Win } else { Score::Loss }),
                );
                if counts.total() == 30 && test.status(&counts) == Status::Continue {
                    forecast = test.forecast(&counts, 0, 100_000);
                }
            }
            let Some(Forecast { pass, pairs: [early, _, late], .. }) = forecast else { continue };
            let has_passed = f64::from(test.status(&counts) == Status::AcceptH1);
            let group = &mut groups[usize::from(pass > 0.5)];
            *group = [group[0] + 1.0, group[1] + pass, group[2] + has_passed];
            in_middle +=
                f64::from((u64::from(early)..=u64::from(late)).contains(&(counts.total() - 30)));
        }
        for [tests, foretold, passed] in groups {
            assert!(tests > 300.0 && ((foretold - passed) / tests).abs() < 0.06, "{groups:?}");
        }
        assert!(
            (in_middle / (groups[0][0] + groups[1][0]) - 0.5).abs() < 0.06,
            "{in_middle} {groups:?}"
        );
    }

    #[test]
    fn clear_evidence_and_the_limits_of_a_test_count() {
        let test = |elo1| {
            Test::between(SprtModel::Normalized, [0.0, elo1], Bounds::wald(0.05, 0.05)).unwrap()
        };
        let strong: Pentanomial = [0, 4, 14, 24, 8].into();
        let usual = test(5.0).pairs_to_go(&strong).unwrap();
        let Forecast { pass, inconclusive, pairs } =
            test(5.0).forecast(&strong, 0, 100_000).unwrap();
        assert!(pass > 0.95 && pairs[1] < 2 * usual, "{pass} {pairs:?} {usual}");
        assert!(inconclusive < 0.01, "{inconclusive}");
        assert_eq!(
            test(5.0).forecast(&strong, 0, 10),
            Some(Forecast { pass: 0.0, inconclusive: 1.0, pairs: [10; 3] })
        );
        assert_eq!(
            test(60.0).forecast(&strong, 17, 1_000).unwrap().pairs,
            [17; 3],
            "it has crossed the bound too early"
        );
    }
}
