//! The games that a Training may learn from, and their positions.

use super::{Generation, Played, Training};
use crate::data::BlobId;

impl Generation {
    /// The shards that it still has for a window, each with its index.
    pub fn shards(&self) -> impl Iterator<Item = (u32, BlobId)> {
        self.played.iter().flat_map(|played| {
            (0..).zip(played.shards.iter().copied()).skip(played.departed as usize)
        })
    }

    /// The positions that it has added.
    pub(crate) fn positions(&self) -> u64 {
        self.played.as_ref().map_or(0, |played| played.positions)
    }

    /// The same, without those of shards that have left the window before the others.
    pub(crate) fn positions_in_window(&self) -> u64 {
        let Some(played) = &self.played else { return 0 };
        let departed = (0..played.departed as usize).map(|index| played.size_of(index)[1]);
        self.positions().saturating_sub(departed.map(u64::from).sum())
    }
}

impl Training {
    /// The generations up to this one whose games may be learnt.
    pub(crate) fn games_until(
        &self,
        last: u32,
    ) -> impl DoubleEndedIterator<Item = (u32, &Generation, &Played)> {
        let usable = self.numbered().filter(move |(number, it)| *number <= last && !it.is_excluded);
        usable.filter_map(|(number, generation)| {
            Some((number, generation, generation.played.as_ref()?))
        })
    }

    pub(crate) fn positions_between(&self, first: u32, last: u32) -> u64 {
        let games = self.games_until(last).filter(|(number, ..)| *number >= first);
        games.map(|(_, generation, _)| generation.positions()).fold(0, u64::saturating_add)
    }

    /// All positions up to a generation, also those of the run that it continues.
    pub(crate) fn total_positions(&self, last: u32) -> u64 {
        self.positions_before.saturating_add(self.positions_between(0, last))
    }
}
