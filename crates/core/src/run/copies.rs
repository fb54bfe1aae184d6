//! Pairs that are played twice.
//!
//! A copy of a slow pair keeps one bad machine from holding up a verdict: the first of the two results counts. A copy of every
//! fiftieth pair shows whether play is repeatable: its result is only compared.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::queue::item::Origin;

/// The [`Origin::replay`] of a copy. No other item has it.
pub(crate) const REPLAY: u16 = u16::MAX;
/// A match-up has at most one copy of a slow pair, and one to compare.
pub(crate) const OF_MATCHUP_MAX: u64 = 2;
/// One in so many pairs is compared.
pub(crate) const PAIRS_PER_COMPARISON: u32 = 50;

/// The copies of one run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PairCopies {
    /// The last pair of each match-up that was sent to be compared.
    pub(crate) compared: BTreeMap<u16, u32>,
    /// Copies with the same moves.
    pub same: u32,
    /// Copies with other moves.
    pub other: u32,
}

impl Origin {
    pub(crate) const fn is_copy(&self) -> bool {
        self.replay == REPLAY
    }
}
