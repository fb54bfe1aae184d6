//! SPSA with the schedule of fishtest (J. Spall, "Implementation of the simultaneous perturbation algorithm").
//!
//! Each step moves every parameter a little up or down at random. The engine with these changes plays the one with the opposite
//! changes, and all parameters move towards the winner.

use alloc::vec::Vec;

use libm::pow;

use super::Range;
use crate::chance::Chance;

/// How the changes and the moves shrink over a search.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Schedule {
    /// The pairs of the whole search.
    pub pairs: u32,
    /// The part of them by which the moves seem to have begun earlier, so that the first ones are not wild (A).
    pub delay: f64,
    /// The power by which the moves shrink.
    pub alpha: f64,
    /// The power by which the changes shrink.
    pub gamma: f64,
}

impl Schedule {
    /// Spall's values.
    #[must_use]
    pub const fn new(pairs: u32) -> Self {
        Self { pairs, delay: 0.1, alpha: 0.602, gamma: 0.101 }
    }

    /// The change of a parameter in the pair of this number, from 1 (c).
    #[must_use]
    pub fn change(&self, parameter: &Parameter, pair: u32) -> f64 {
        parameter.last_change * pow(f64::from(self.pairs) / f64::from(pair.max(1)), self.gamma)
    }

    /// Its move for each net win in that pair, as a part of its change (R).
    #[must_use]
    pub fn rate(&self, parameter: &Parameter, pair: u32) -> f64 {
        let pairs = f64::from(self.pairs);
        let pair = f64::from(pair.max(1));
        let later = (self.delay * pairs + pairs) / (self.delay * pairs + pair);
        parameter.last_rate * pow(later, self.alpha) * pow(pair / pairs, 2.0 * self.gamma)
    }
}

/// A parameter of an engine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Parameter {
    /// The best guess so far.
    pub value: f64,
    /// The allowed values.
    pub range: Range,
    /// Its change in the last pair (c_end). It should be worth a few Elo.
    pub last_change: f64,
    /// Its rate in the last pair (r_end); fishtest's default is 0.002.
    pub last_rate: f64,
}

/// A search for the strongest parameters.
#[derive(Debug, Clone, PartialEq)]
pub struct Spsa {
    /// Its schedule.
    pub schedule: Schedule,
    /// The seed of its directions.
    pub seed: u64,
    /// Its parameters.
    pub parameters: Vec<Parameter>,
}

impl Spsa {
    /// The signed change of each parameter in a pair.
    fn changes(&self, pair: u32) -> Vec<f64> {
        let mut chance = Chance::of_part(self.seed, pair.into());
        self.parameters
            .iter()
            .map(|it| self.schedule.change(it, pair) * [-1.0, 1.0][chance.below(2)])
            .collect()
    }

    /// The values of the two engines of a pair.
    #[must_use]
    pub fn ask(&self, pair: u32) -> [Vec<f64>; 2] {
        let changed = |side: f64| {
            self.parameters
                .iter()
                .zip(self.changes(pair))
                .map(|(it, change)| it.range.clamp(it.value + side * change))
                .collect()
        };
        [changed(1.0), changed(-1.0)]
    }

    /// Moves the parameters by the wins less the losses of the first engine of a pair. Call it in the order of the pairs.
    pub fn tell(&mut self, pair: u32, net_wins: i32) {
        for (change, it) in self.changes(pair).into_iter().zip(&mut self.parameters) {
            it.value = it
                .range
                .clamp(it.value + self.schedule.rate(it, pair) * change * f64::from(net_wins));
        }
    }
}
