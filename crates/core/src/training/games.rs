//! The games that a Training may learn from, and their positions.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{Generation, Played, Training};
use crate::data::BlobId;
use crate::id::CallerName;
use crate::time::Moment;

/// A person has taken games of a generation out of the window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Removal {
    /// When.
    pub at: Moment,
    /// The person; `None` in a cluster without a secret.
    pub by: Option<CallerName>,
    /// The reason; it may be empty.
    pub reason: String,
    /// The shards by index; empty for the whole generation.
    pub shards: BTreeMap<u32, BlobId>,
    /// Whether those of a replay have taken their place.
    pub is_replacement: bool,
    /// The positions that the window has lost with single shards.
    pub positions: u64,
    /// Whether the generation was played anew since, so that only the history has it.
    pub is_outdated: bool,
}

impl Generation {
    /// The shards that it still has for a window, each with its index.
    pub fn shards(&self) -> impl Iterator<Item = (u32, BlobId)> {
        let all = self.played.iter().flat_map(|played| {
            (0..).zip(played.shards.iter().copied()).skip(played.departed as usize)
        });
        all.filter(|(index, _)| !self.has_dropped(*index))
    }

    fn current_removals(&self) -> impl Iterator<Item = &Removal> {
        self.removals.iter().filter(|removal| !removal.is_outdated)
    }

    /// Lets it be played again. `last_batch` is the newest that its Training has queued for the archive.
    pub(crate) fn discard_games(&mut self, last_batch: Option<Moment>) {
        let Self { player, archived, mut removals, .. } = core::mem::take(self);
        removals.iter_mut().for_each(|removal| removal.is_outdated = true);
        *self = Self { player, archived, removals, discarded_until: last_batch, ..Self::default() };
    }

    /// Whether a person has dropped this shard alone.
    #[must_use]
    pub fn has_dropped(&self, index: u32) -> bool {
        let mut drops = self.current_removals().filter(|removal| !removal.is_replacement);
        drops.any(|removal| removal.shards.contains_key(&index))
    }

    /// Whether a person has dropped all its games.
    pub(crate) fn is_dropped(&self) -> bool {
        self.current_removals().any(|removal| removal.shards.is_empty())
    }

    /// The positions that it has added.
    pub(crate) fn positions(&self) -> u64 {
        let dropped = self.current_removals().map(|removal| removal.positions).sum();
        self.played.as_ref().map_or(0, |played| played.positions.saturating_sub(dropped))
    }

    /// The same, without those of shards that have left the window before the others.
    pub(crate) fn positions_in_window(&self) -> u64 {
        let Some(played) = &self.played else { return 0 };
        let departed = (0..played.departed).filter(|index| !self.has_dropped(*index));
        let sizes = departed.map(|index| u64::from(played.size_of(index as usize)[1]));
        self.positions().saturating_sub(sizes.sum())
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
