//! How often each score was reached.

use libm::sqrt;
use serde::{Deserialize, Serialize};

/// A game's score from one side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Score {
    /// 0 points.
    Loss,
    /// Half a point.
    Draw,
    /// 1 point.
    Win,
}

/// How often each of `K` evenly spaced scores from 0 to 1 was reached, lowest score first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts<const K: usize>([u32; K]);

/// Pairs: lost twice, lost and drawn, level, won and drawn, won twice.
pub type Pentanomial = Counts<5>;

impl<const K: usize> Default for Counts<K> {
    fn default() -> Self {
        Self([0; K])
    }
}

impl<const K: usize> From<[u32; K]> for Counts<K> {
    fn from(counts: [u32; K]) -> Self {
        Self(counts)
    }
}

impl<const K: usize> From<Counts<K>> for [u32; K] {
    fn from(counts: Counts<K>) -> Self {
        counts.0
    }
}

impl<const K: usize> Counts<K> {
    /// Number of games (trinomial) or pairs (pentanomial).
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.iter().copied().map(u64::from).sum()
    }

    /// The points of all games, times two.
    #[must_use]
    pub fn half_points(&self) -> u64 {
        (0..).zip(self.0).map(|(half_points, count)| half_points * u64::from(count)).sum()
    }

    /// Points per game, 0 to 1; `None` if there are no counts.
    #[must_use]
    pub fn score(&self) -> Option<f64> {
        (self.total() > 0)
            .then(|| moments(&Self::scores(), &self.weights(0.0)).mean.clamp(0.0, 1.0))
    }

    /// Standard deviation of one unit's score; `None` when all had the same score. It is that of the
    /// sample (N, not N - 1), as fishtest and fastchess have it.
    #[must_use]
    pub fn deviation(&self) -> Option<f64> {
        let seen = self.0.iter().filter(|count| **count > 0).count();
        (seen > 1).then(|| sqrt(moments(&Self::scores(), &self.weights(0.0)).variance))
    }

    /// The same record from the other contestant's side.
    #[must_use]
    pub fn mirrored(mut self) -> Self {
        self.0.reverse();
        self
    }

    /// Games in one counted unit: 1 for single games, 2 for pairs.
    #[must_use]
    pub const fn games_per_unit() -> f64 {
        (K.saturating_sub(1) / 2) as f64
    }

    /// The `K` scores.
    pub(crate) fn scores() -> [f64; K] {
        let highest = K.saturating_sub(1).max(1) as f64;
        core::array::from_fn(|i| i as f64 / highest)
    }

    /// The counts as weights, each zero replaced by `floor`.
    pub fn weights(&self, floor: f64) -> [f64; K] {
        self.0.map(|count| if count == 0 { floor } else { f64::from(count) })
    }
}

impl Pentanomial {
    /// Counts one pair.
    pub fn add(&mut self, games: [Score; 2]) {
        let half_points = games.map(|score| match score {
            Score::Loss => 0,
            Score::Draw => 1,
            Score::Win => 2_usize,
        });
        // The sum of two values up to 2 is a valid index of five.
        if let Some(count) = self.0.get_mut(half_points[0] + half_points[1]) {
            *count = count.saturating_add(1);
        }
    }
}

/// Mean and variance of a distribution over `scores`.
#[derive(Debug, Clone, Copy)]
pub struct Moments {
    /// Expected score.
    pub mean: f64,
    /// Expected squared distance from it, of one unit.
    pub variance: f64,
}

/// The moments of the distribution that `weights` gives to `scores`, in units of the total weight.
/// The total must be positive.
#[must_use]
pub fn moments<const K: usize>(scores: &[f64; K], weights: &[f64; K]) -> Moments {
    let total: f64 = weights.iter().sum();
    let weighted = || scores.iter().zip(weights);
    let mean = weighted().map(|(score, weight)| weight * score).sum::<f64>() / total;
    let squares = weighted().map(|(score, weight)| weight * (score - mean) * (score - mean));
    Moments { mean, variance: squares.sum::<f64>() / total }
}
