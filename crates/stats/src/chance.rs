//! Random numbers from a seed, and results of pairs to draw with them. A seed gives the same numbers on every machine and in every version.

use core::f64::consts::TAU;

use libm::{cos, log, sqrt};

use crate::NELO_SCALE;
use crate::counts::{Moments, moments};

const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// SplitMix64 (G. Steele and others, "Fast splittable pseudorandom number generators").
#[derive(Debug, Clone)]
pub struct Chance(u64);

impl Chance {
    /// The stream of a seed.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// One of many unrelated streams of a seed.
    #[must_use]
    pub const fn of_part(seed: u64, part: u64) -> Self {
        Self(Self(Self(seed).bits() ^ part.wrapping_mul(GOLDEN)).bits())
    }

    /// 64 random bits.
    pub const fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GOLDEN);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// From 0 to 1, 1 excluded.
    pub fn unit(&mut self) -> f64 {
        (self.bits() >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// From 0 to `end`, `end` excluded; 0 if `end` is 0.
    pub fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.bits() % end.max(1) as u64).unwrap_or(0)
    }

    /// From the standard normal distribution.
    pub fn normal(&mut self) -> f64 {
        sqrt(-2.0 * log(1.0 - self.unit())) * cos(TAU * self.unit())
    }

    /// An index, each with a chance in proportion to its weight.
    pub fn among(&mut self, weights: &[f64]) -> usize {
        let mut rest = self.unit() * weights.iter().sum::<f64>();
        let drawn = weights.iter().position(|weight| {
            rest -= weight;
            rest < 0.0
        });
        drawn.unwrap_or(weights.len().saturating_sub(1))
    }
}

/// Results of pairs between equals in self-play: lost twice, lost and drawn, level, won and drawn,
/// won twice (vdbergh/pentanomial).
pub const SELF_PLAY: [f64; 5] = [0.0159, 0.2189, 0.5303, 0.2189, 0.0159];

/// The law of pair results that `base` becomes when the first contestant is `nelo` stronger: each half
/// point more is as much likelier as it takes.
#[must_use]
pub fn law_at(base: &[f64; 5], nelo: f64) -> [f64; 5] {
    let tilted = |tilt: f64| {
        let mut likelier = 1.0;
        let law = base.map(|p| {
            let weight = p * likelier;
            likelier *= tilt;
            weight
        });
        let total: f64 = law.iter().sum();
        law.map(|weight| weight / total)
    };
    let scores = [0.0, 0.25, 0.5, 0.75, 1.0];
    let nelo_of = |law: &[f64; 5]| {
        let Moments { mean, variance } = moments(&scores, law);
        (mean - 0.5) / sqrt(2.0 * variance) * NELO_SCALE
    };
    let mut low = 1e-3;
    let mut high = 1e3;
    for _ in 0..100 {
        let middle = f64::midpoint(low, high);
        if nelo_of(&tilted(middle)) < nelo { low = middle } else { high = middle }
    }
    tilted(low)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_numbers_are_the_published_ones() {
        let mut chance = Chance::new(1_234_567);
        assert_eq!(
            [chance.bits(), chance.bits()],
            [6_457_827_717_110_365_317, 3_203_168_211_198_807_973]
        );
    }
}
