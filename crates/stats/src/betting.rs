//! Evidence that stays valid however often it is looked at, and the interval that follows from it.
//!
//! Suppose that a player bets against the claim "the expected score is at most m". Each pair with score a
//! multiplies the stake by 1 + b (a - m). If the claim is true, this is a fair or a losing game. Then the
//! chance that the stake ever grows 40-fold is at most 1 in 40 (J. Ville, 1939), whatever the distribution
//! of the results and whenever the player stops. So a claim is rejected when the stake has grown 40-fold,
//! and the claims that remain on both sides form a 95 % interval (I. Waudby-Smith and A. Ramdas,
//! "Estimating means of bounded random variables by betting", 2024).
//!
//! The stake is spread over fixed bets. It depends only on the counts, so only these are stored.

use libm::{exp, log, log1p, sqrt};

use super::counts::Counts;
use super::root::crossing;

/// Shares of the stake that are put on each pair: small ones find small differences in long records,
/// large ones find large differences soon.
const BETS: [f64; 6] = [0.06, 0.125, 0.25, 0.5, 1.0, 1.5];
/// No bet may lose more than this part of the stake at once.
const LOSS_MAX: f64 = 0.95;
/// Stake at which a claim is dropped: 2 / 5 %, one half of the error for each side.
const DROPPED_AT: f64 = 40.0;
/// Expected scores closer to 0 or 1 than this count as 0 and 1.
const SCORE_MIN: f64 = 1e-6;
/// Precision of a bound, as a score: less than a hundredth of an Elo near 1/2.
const PRECISION: f64 = 1e-9;

/// Natural logarithm of the stake of a player who bets that the expected score is above `score`. To bet
/// that it is below, use the [mirrored](Counts::mirrored) record and `1 - score`.
#[must_use]
pub fn log_evidence<const K: usize>(counts: &Counts<K>, score: f64) -> f64 {
    let scores = Counts::<K>::scores();
    let weights = counts.weights(0.0);
    let stakes = BETS.map(|bet| {
        let bet = bet.min(LOSS_MAX / score);
        let outcomes = scores.iter().zip(&weights);
        outcomes.map(|(result, count)| count * log1p(bet * (result - score))).sum::<f64>()
    });
    let largest = stakes.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let sum: f64 = stakes.iter().map(|stake| exp(stake - largest)).sum();
    largest + log(sum / BETS.len() as f64)
}

/// The lowest expected score that the record leaves possible; `None` when it excludes none.
pub(super) fn lowest_score<const K: usize>(counts: &Counts<K>) -> Option<f64> {
    let excess = |score: f64| log_evidence(counts, score) - log(DROPPED_AT);
    let step = 0.5 / sqrt(counts.total() as f64);
    crossing(excess, counts.score()?, SCORE_MIN, step, PRECISION)
}

/// The highest expected score that the record leaves possible; `None` when it excludes none.
pub(super) fn highest_score<const K: usize>(counts: &Counts<K>) -> Option<f64> {
    lowest_score(&counts.mirrored()).map(|score| 1.0 - score)
}
