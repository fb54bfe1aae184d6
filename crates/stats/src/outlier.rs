//! Finds measurements that do not fit the usual ones.
//!
//! Example: 20 shards have games of 38 to 42 moves. Four further shards have games of 25. Student's test gives that a chance far
//! below that of four standard deviations, so they stand out.

use core::f64::consts::FRAC_2_PI;

use libm::{atan, cos, fabs, sin, sqrt};

/// The chance of four standard deviations of the normal law, to either side.
const CHANCE_MAX: f64 = 6.334e-5;
/// The usual values count as scattered by at least this part of their mean, or of 1. Equal values would let any change stand out.
const SCATTER_MIN: f64 = 0.005;
/// Beyond so many degrees of freedom, Student's law hardly changes.
const FREEDOM_MAX: u32 = 200;

/// Whether the mean of `values` is so far from `usual` that chance explains it less often than four standard deviations.
///
/// Five usual values tell little about their scatter, so one further value must then be 19 of their deviations away. `step` is the
/// change of a value by one game. The scatter counts as at least that, or one rare event would stand out.
#[must_use]
pub fn stands_out(usual: &[f64], values: &[f64], step: f64) -> bool {
    let freedom = u32::try_from(usual.len().saturating_sub(1)).unwrap_or(u32::MAX);
    if freedom == 0 || values.is_empty() {
        return false;
    }
    let mean = |all: &[f64]| all.iter().sum::<f64>() / all.len() as f64;
    let centre = mean(usual);
    let squares: f64 = usual.iter().map(|value| (value - centre) * (value - centre)).sum();
    let scatter =
        sqrt(squares / f64::from(freedom)).max(SCATTER_MIN * fabs(centre).max(1.0)).max(step);
    let error = scatter * sqrt(1.0 / usual.len() as f64 + 1.0 / values.len() as f64);
    beyond(fabs(mean(values) - centre) / error, freedom.min(FREEDOM_MAX)) < CHANCE_MAX
}

/// The chance that Student's t is further from 0 (Abramowitz and Stegun, 26.7.3 and 26.7.4).
fn beyond(t: f64, freedom: u32) -> f64 {
    let angle = atan(t / sqrt(freedom.into()));
    let cosine = cos(angle);
    let is_odd = freedom % 2 == 1;
    let mut term = if is_odd { cosine } else { 1.0 };
    let mut sum = 0.0;
    for power in (freedom % 2..freedom - 1).step_by(2) {
        sum += term;
        term *= cosine * cosine * f64::from(power + 1) / f64::from(power + 2);
    }
    1.0 - if is_odd { FRAC_2_PI * (angle + sin(angle) * sum) } else { sin(angle) * sum }
}

/// The upper end of the interval of a weighted mean. Each part is a weight, an estimate, and the upper end of its own interval.
#[must_use]
pub fn upper_end_of_mean(parts: &[[f64; 3]]) -> Option<f64> {
    let total =
        Some(parts.iter().map(|[weight, ..]| weight).sum::<f64>()).filter(|it| *it > 0.0)?;
    let mean: f64 = parts.iter().map(|[weight, value, _]| weight * value).sum();
    let errors = parts.iter().map(|[weight, value, upper]| weight * (upper - value));
    Some((mean + sqrt(errors.map(|error| error * error).sum())) / total)
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::chance::Chance;

    #[test]
    fn the_chances_are_those_of_the_tables() {
        for (t, freedom) in [(12.706, 1), (4.303, 2), (3.182, 3), (2.776, 4), (2.045, 29)] {
            assert!((beyond(t, freedom) - 0.05).abs() < 1e-4, "{freedom}");
        }
    }

    #[test]
    fn five_usual_values_raise_no_more_false_alarms_than_four_deviations() {
        let mut chance = Chance::new(1);
        let mut alarm = |shift: f64| {
            let usual: Vec<f64> = (0..5).map(|_| chance.normal()).collect();
            stands_out(&usual, &[chance.normal() + shift], 0.0)
        };
        assert!((0..100_000).filter(|_| alarm(0.0)).count() < 16, "6.3 are expected");
        assert!((0..1_000).filter(|_| alarm(40.0)).count() > 990);
    }

    #[test]
    fn one_repeated_game_in_64_does_not_stand_out_and_a_quarter_of_them_does() {
        assert!(!stands_out(&[0.0; 28], &[0.0, 0.0, 0.0, 1.0 / 16.0], 1.0 / 16.0));
        assert!(stands_out(&[0.0; 28], &[0.25; 4], 1.0 / 16.0));
    }

    #[test]
    fn four_equal_parts_halve_the_error() {
        assert_eq!(upper_end_of_mean(&[[50.0, -4.0, 16.0]; 4]), Some(6.0));
        assert_eq!(upper_end_of_mean(&[]), None);
    }
}
