//! The normal distribution, and the chi-squared distribution that follows from it.

use core::f64::consts::{SQRT_2, TAU};

use libm::{erfc, exp, lgamma, log, sqrt};

/// Half the width of a 95 % interval, in standard deviations.
pub(crate) const Z95: f64 = 1.959_963_984_540_054;

/// The chance of a value below `z`.
pub fn below(z: f64) -> f64 {
    0.5 * erfc(-z / SQRT_2)
}

/// The density at `z`.
pub fn density(z: f64) -> f64 {
    exp(-z * z / 2.0) / sqrt(TAU)
}

/// Terms this many standard deviations before the largest one are under 10^-31 of it, and are skipped.
const DEVIATIONS_MAX: f64 = 12.0;

/// The chance that the squares of `freedom` normal values add up to more than `sum` (Abramowitz and Stegun, 26.4.4 and 26.4.5).
pub(crate) fn chi_squared_above(sum: f64, freedom: usize) -> f64 {
    let half = sum / 2.0;
    if half <= 0.0 {
        return 1.0;
    }
    let (rest, shift) = if freedom % 2 == 1 { (erfc(sqrt(half)), 0.5) } else { (0.0, 0.0) };
    let term = |power: f64| exp(power * log(half) - half - lgamma(power + 1.0));
    // The terms are largest near `half`.
    let lowest = half.min((freedom / 2) as f64) - DEVIATIONS_MAX * sqrt(half);
    let powers =
        (0..freedom / 2).map(|k| k as f64 + shift).skip_while(|power| *power < lowest - 1.0);
    (rest + powers.map(term).sum::<f64>()).min(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chi_squared_agrees_with_its_tables() {
        for (sum, freedom) in [(3.841_459, 1), (5.991_465, 2), (14.067_140, 7), (1_074.679, 1_000)]
        {
            assert!((chi_squared_above(sum, freedom) - 0.05).abs() < 1e-5, "{freedom}");
        }
    }
}
