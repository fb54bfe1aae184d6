//! Pairs that are played twice.
//!
//! A copy of a slow pair keeps one bad machine from holding up a verdict: the first of the two results counts. A copy of every
//! fiftieth pair shows whether play is repeatable: its result is only compared.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::queue::item::Origin;
use crate::run::{Contestant, Limit, RunSpec};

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

impl RunSpec {
    /// Whether no clock limits the contestants of a match-up, so that its games should be the same on any machine.
    #[must_use]
    pub fn has_fixed_effort(&self, matchup: u16) -> bool {
        let is_fixed = |one: &&Contestant| matches!(one.limit, Limit::Nodes(_) | Limit::Depth(_));
        self.contestants(matchup).is_some_and(|both| both.iter().all(is_fixed))
    }

    /// Whether they also search on one thread. Otherwise two plays of a pair differ, and the quicker one is more often a win.
    pub(crate) fn is_repeatable(&self, matchup: u16) -> bool {
        let mut options =
            self.contestants(matchup).into_iter().flatten().flat_map(|it| it.options.iter());
        self.has_fixed_effort(matchup)
            && !options.any(|(name, value)| name.eq_ignore_ascii_case("threads") && value != "1")
    }
}
