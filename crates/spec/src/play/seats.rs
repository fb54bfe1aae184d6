//! Pairs of games with more than two players: `docs/design/statistics.md`.
//!
//! With three players, pair 0 is A, B, B and B, A, A. Pair 1 is B, A, B and A, B, A.

pub use ringrift_stats::Score;

use crate::play::stored::Play;

/// Means that differ by less than this part of the largest return are equal. Returns often have 32 bits.
const TIE_TOLERANCE: f64 = 1e-6;

impl Play {
    /// For both games of a pair, the contestant in each seat: 0 or 1. `None` without [`Self::players`].
    #[must_use]
    pub fn seats(&self, index: u32) -> Option<[Vec<u8>; 2]> {
        let players = u32::from(self.players?);
        // With two players, a rotation would only swap the games.
        let lone = if players > 2 { index % players } else { 0 };
        let game =
            |is_first| (0..players).map(|seat| u8::from((seat == lone) != is_first)).collect();
        Some([game(true), game(false)])
    }
}

/// The score of contestant 0, from a finite return for each seat. The higher mean wins, so swapping the
/// contestants turns a win into a loss.
#[must_use]
pub fn score(seats: &[u8], returns: &[f64]) -> Score {
    let mean_return = |contestant: u8| {
        let own = seats.iter().zip(returns).filter(|(seated, _)| **seated == contestant);
        let count = own.clone().count() as f64;
        own.map(|(_, value)| value / count).sum::<f64>()
    };
    let first = mean_return(0);
    let second = mean_return(1);
    let largest = returns.iter().map(|value| value.abs()).fold(0.0, f64::max);
    // Whole numbers are exact, and their means differ by at least a seventh.
    let tolerance = (largest * TIE_TOLERANCE).min(0.1);
    if first - second > tolerance {
        Score::Win
    } else if second - first > tolerance {
        Score::Loss
    } else {
        Score::Draw
    }
}
