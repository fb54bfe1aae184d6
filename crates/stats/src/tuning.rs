//! Searches for good parameters, where each evaluation is noisy and runs on another machine.
//!
//! Both searches are asked for candidates and told the results. A candidate follows from the seed and its number alone, so a lost
//! one is evaluated again as it was, and the order in which results arrive changes nothing.

pub mod cma;
pub mod slopes;
pub mod spsa;
#[cfg(test)]
mod tests;

use libm::{fabs, fmod};

/// The allowed values of a parameter. An end may be infinite.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Range {
    lower: f64,
    upper: f64,
}

impl Range {
    /// All numbers.
    pub const ALL: Self = Self { lower: f64::NEG_INFINITY, upper: f64::INFINITY };

    /// `None` unless `lower` is at most `upper`.
    #[must_use]
    pub fn new(lower: f64, upper: f64) -> Option<Self> {
        (lower <= upper).then_some(Self { lower, upper })
    }

    /// Maps any number into the range without a jump or a kink, so that a search needs no bounds itself. Numbers well inside stay
    /// as they are. Near an end the map is a parabola, and beyond it a mirror (as `BoxConstraintsLinQuadTransformation` of pycma).
    #[must_use]
    pub fn fold(self, value: f64) -> f64 {
        let Self { lower, upper } = self;
        if lower >= upper {
            return lower;
        }
        let zone = |end: f64| {
            if end.is_finite() {
                f64::min((upper - lower) / 2.0, fabs(end).max(1.0) / 20.0)
            } else {
                0.0
            }
        };
        let low = lower - zone(lower);
        let high = upper + zone(upper);
        let value = if value < low { 2.0 * low - value } else { value };
        let value = if value > high && (high - low).is_finite() {
            low + fmod(value - low, 2.0 * (high - low))
        } else {
            value
        };
        let value = if value > high { 2.0 * high - value } else { value };
        if value < lower + zone(lower) {
            lower + (value - low) * (value - low) / (4.0 * zone(lower))
        } else if value > upper - zone(upper) {
            upper - (value - high) * (value - high) / (4.0 * zone(upper))
        } else {
            value
        }
    }

    fn clamp(self, value: f64) -> f64 {
        value.clamp(self.lower, self.upper)
    }
}
