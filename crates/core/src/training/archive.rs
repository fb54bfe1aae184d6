//! The shards, models and states that have yet to reach a Training's archive.
//!
//! They enter a queue in the log entry that records them. The Training retains all that the queue has, so the window and the
//! thinning of models need not know of the archive.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::league::opponent_among;
use super::{Model, Opponent, Training, model_names};
use crate::data::{BlobId, Catalog};
use crate::limits;
use crate::time::{Moment, Span};

/// Items of one batch. A new leader repeats the batch that was under way.
const BATCH_ITEMS_MAX: usize = 1_000;

/// The batches that wait, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveQueue {
    /// The batches.
    pub batches: Vec<Arc<ArchiveBatch>>,
    /// The id of the newest one that there was.
    pub(crate) last: Moment,
    /// Whether the Training's object is deleted, so that it only stays until the queue is empty.
    pub(crate) outlives_owner: bool,
}

/// Items of one generation that get one index in the archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveBatch {
    /// The time at which it was queued, made unique. It names the index, so a restored cluster replaces no other one.
    pub id: Moment,
    /// The generation.
    pub generation: u32,
    /// The items.
    pub items: Vec<ArchiveItem>,
    /// The champion that has played its shards. A `retrain` may give the generation another one.
    player: u32,
    /// Their opponents, as in a generation.
    opponents: Vec<(Opponent, u32)>,
    /// The models that have played each of its streamed shards, by index.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    streamed: BTreeMap<u32, Vec<u32>>,
}

impl ArchiveBatch {
    /// The champion that has played a shard, and its opponent; of a streamed one, all its models. An imported one has none.
    #[must_use]
    pub fn players_of(&self, shard: u32) -> Vec<String> {
        if self.generation == 0 {
            return Vec::new();
        }
        if let Some(models) = self.streamed.get(&shard) {
            return model_names(models);
        }
        let own = Opponent::Model(self.player);
        let opponent = opponent_among(&self.opponents, shard).unwrap_or(&own);
        [own.to_string(), opponent.to_string()].into()
    }
}

/// A blob of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveItem {
    /// The blob.
    pub digest: BlobId,
    /// Its part in the generation.
    pub role: ArchiveRole,
}

/// The part of a blob in its generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveRole {
    /// A shard with its index, and its games and positions.
    Shard(u32, [u32; 2]),
    /// The model.
    Model,
    /// The state of its trainer.
    State,
    /// The model that the trainer of a fork begins with, while another one plays.
    NewNetwork,
    /// The state of that one's trainer.
    NewNetworkState,
    /// The manifest of the model's window.
    Window,
    /// The changes from the manifest before.
    WindowChanges,
}

impl ArchiveItem {
    /// The index of a shard.
    #[must_use]
    pub const fn shard(&self) -> Option<u32> {
        if let ArchiveRole::Shard(index, _) = self.role { Some(index) } else { None }
    }

    /// Whether the cluster can read it.
    #[must_use]
    pub fn is_in(&self, catalog: &Catalog) -> bool {
        catalog.blobs().contains_key(&self.digest) && catalog.is_available(self.digest)
    }
}

impl ArchiveQueue {
    pub(super) fn items(&self) -> impl Iterator<Item = &ArchiveItem> {
        self.batches.iter().flat_map(|batch| &batch.items)
    }
}

impl Training {
    /// The shards that a generation still has.
    #[must_use]
    pub fn shard_items(&self, number: u32) -> Vec<ArchiveItem> {
        let Some(generation) = self.generation(number) else { return Vec::new() };
        let Some(played) = &generation.played else { return Vec::new() };
        let item = |(index, digest): (u32, BlobId)| ArchiveItem {
            digest,
            role: ArchiveRole::Shard(index, played.size_of(index as usize)),
        };
        generation.shards().map(item).collect()
    }

    /// The model of a generation with its state and its lineage, whether they are still kept or not.
    #[must_use]
    pub fn model_items(&self, number: u32) -> Vec<ArchiveItem> {
        let Some(generation) = self.generation(number) else { return Vec::new() };
        let Some(model) = generation.model else { return Vec::new() };
        let new_network: Option<Model> = self.new_network.filter(|_| number == 0);
        let lesson = generation.lesson;
        let all = [
            (ArchiveRole::Model, Some(model.digest)),
            (ArchiveRole::State, model.state),
            (ArchiveRole::NewNetwork, new_network.map(|model| model.digest)),
            (ArchiveRole::NewNetworkState, new_network.and_then(|model| model.state)),
            (ArchiveRole::Window, lesson.filter(|it| it.changes.is_none()).map(|it| it.manifest)),
            (ArchiveRole::WindowChanges, lesson.and_then(|lesson| lesson.changes)),
        ];
        all.into_iter()
            .filter_map(|(role, digest)| Some(ArchiveItem { digest: digest?, role }))
            .collect()
    }

    /// Queues items of a generation, if it has an archive.
    pub(crate) fn archive(&mut self, generation: u32, items: &[ArchiveItem], now: Moment) {
        if !self.spec.archive {
            return;
        }
        for items in items.chunks(BATCH_ITEMS_MAX) {
            self.unarchived.last = now.max(self.unarchived.last.after(Span(1)));
            let batch = self.batch(self.unarchived.last, generation, items.to_vec());
            self.unarchived.batches.push(Arc::new(batch));
        }
    }

    /// Items of a generation as it is now.
    #[must_use]
    pub fn batch(&self, id: Moment, generation: u32, items: Vec<ArchiveItem>) -> ArchiveBatch {
        let own = self.generation(generation);
        let player = own.map_or(0, |own| own.player);
        let opponents = own.map(|own| own.opponents.clone()).unwrap_or_default();
        let shards = items.iter().filter_map(ArchiveItem::shard);
        let streamed =
            shards.filter_map(|index| Some((index, own?.shard_streamed_by(index)?.clone())));
        let streamed = streamed.collect();
        ArchiveBatch { id, generation, items, player, opponents, streamed }
    }

    /// Queues all that it retains, when it gets an archive.
    pub(crate) fn archive_all(&mut self, now: Moment) {
        let retained = BTreeSet::from_iter(self.blobs());
        for number in 0..self.next_generation() {
            let mut items = self.shard_items(number);
            // The first model is queued when it becomes champion.
            if self.champion().is_some() {
                items.extend(self.model_items(number));
            }
            items.retain(|item| retained.contains(&item.digest));
            self.archive(number, &items, now);
        }
    }

    /// Records that a batch is in the archive. A repeat changes nothing.
    pub(crate) fn note_archived(&mut self, id: Moment) {
        let batches = &mut self.unarchived.batches;
        let Some(at) = batches.iter().position(|batch| batch.id == id) else { return };
        let batch = batches.remove(at);
        if let Some(generation) = self.generation_mut(batch.generation) {
            generation.archived.push(id);
            generation.has_archived_model |=
                batch.items.iter().any(|item| item.role == ArchiveRole::Model);
        }
    }

    /// Whether a batch is to be written now. A lost item holds it up until it returns or is replaced, or else for a day.
    #[must_use]
    pub fn is_due_for_archive(&self, batch: &ArchiveBatch, catalog: &Catalog, now: Moment) -> bool {
        let is_replaced = |item: &ArchiveItem| {
            let played = self.generation(batch.generation).and_then(|it| it.played.as_ref());
            let current = item.shard().and_then(|index| played?.shards.get(index as usize));
            current.is_some_and(|digest| *digest != item.digest)
        };
        now.since(batch.id) >= limits::ARCHIVE_LOSS_WAIT
            || batch.items.iter().all(|item| catalog.is_available(item.digest) || is_replaced(item))
    }
}
