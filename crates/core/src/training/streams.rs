//! Streaming players, whose games span shards and generations.
//!
//! Example: a shard of g9 is claimed just after g7 has become champion. Its player gets g7, and hands in games that g6 has begun.
//! So the shard is recorded with the players g6 and g7, whichever champion the generation was opened with.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Generation, Stage, Training};
use crate::data::BlobId;
use crate::id::RunId;
use crate::queue::item::Item;
use crate::time::Moment;

impl Generation {
    /// The models that have played it, if its shards were streamed.
    #[must_use]
    pub fn streamed_by(&self) -> Option<&BTreeSet<u32>> {
        Some(&self.played.as_ref()?.models).filter(|models| !models.is_empty())
    }

    /// The same for one shard.
    pub(crate) fn shard_streamed_by(&self, index: u32) -> Option<&Vec<u32>> {
        self.played.as_ref()?.players.get(index as usize)
    }

    /// Whether one of these models has had a part in its games, other than as an opponent in a league.
    pub(crate) fn was_played_by(&self, models: &BTreeSet<u32>) -> bool {
        match self.streamed_by() {
            Some(own) => !own.is_disjoint(models),
            None => models.contains(&self.player),
        }
    }
}

impl Training {
    /// The champion with its digest, if this is a run of streaming players. A task that is tried again thus takes no player back
    /// to an older model.
    #[must_use]
    pub fn model_to_stream(&self, run: &RunId) -> Option<(u32, BlobId)> {
        let (generation, _) = self.children.get(run)?;
        if !Stage::Play.is_of(run.as_str()) || !self.spec_of(Stage::Play, *generation).streams {
            return None;
        }
        let champion = self.champion()?;
        Some((champion, self.digest(champion)?))
    }

    /// The seed of one claim of a streamed shard. The player of a failed attempt may play on, so the next attempt must not give
    /// its seed to a second player.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "the low bits tell near items apart")]
    pub fn seed_to_stream(&self, item: &Item) -> u64 {
        self.spec.seed_of(Stage::Play, item.deliveries, item.id.0 as u32)
    }

    /// The time of the last rollback or `retrain`. The games that were in flight then may be those of a discarded model.
    pub(crate) fn streams_restarted(&self) -> Option<Moment> {
        let mut reigns = self.reigns.iter().filter(|_| self.spec.streams);
        let last = reigns.rfind(|reign| {
            reign.by_hand.as_ref().is_some_and(|order| order.is_rollback || order.is_retrain)
        });
        Some(last?.since)
    }
}

/// Such as `["g6", "g7"]`.
pub(crate) fn model_names(models: &[u32]) -> Vec<String> {
    models.iter().map(|model| format!("g{model}")).collect()
}
