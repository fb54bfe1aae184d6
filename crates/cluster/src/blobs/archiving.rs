//! Decides which blobs go to the object store, in which order, and which are deleted there.
//!
//! The leader uploads in rounds. A round has the live blobs of one moment, so it ends however fast tasks store checkpoints,
//! and the next round skips those that were replaced meanwhile. A backup is a round followed by the state of that moment.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use ringrift_core::data::{BlobId, BlobSet, Catalog, DataChange};
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::machine::Frozen;
use ringrift_core::time::Moment;

use super::batches;
use super::listing::Listing;

/// The uploads that make one moment restorable.
#[derive(Debug, Clone, Default)]
pub struct Round {
    /// The live blobs that are not lost, and the older checkpoints that are in the store already.
    pub needed: BTreeSet<BlobId>,
    /// Those that the store lacks, with their lengths: one checkpoint after the other, then models and inputs, then the rest.
    pub uploads: Vec<(BlobId, u64)>,
}

impl Round {
    /// The round for these facts.
    #[must_use]
    pub fn of(facts: &Frozen) -> Self {
        let catalog = facts.catalog();
        let stored = &catalog.store().blobs;
        let mut needed = facts.live_blobs();
        needed.retain(|id| !catalog.lost().contains(id));
        needed.extend(facts.kept_checkpoints().into_iter().filter(|id| stored.contains(id)));
        let unstored = catalog.outside_store().map(|(id, _)| *id);
        let mut open = BTreeSet::from_iter(unstored.filter(|id| needed.contains(id)));
        if open.is_empty() {
            return Self { needed, uploads: Vec::new() };
        }
        let checkpoints =
            facts.live_checkpoints().flat_map(|tree| catalog.parts(&tree).chain([tree]));
        let ordered = checkpoints.chain(facts.essential_blobs()).chain(open.clone());
        let mut uploads = Vec::new();
        for id in ordered {
            let is_first_mention = open.remove(&id);
            if is_first_mention && let Some(blob) = catalog.blobs().get(&id) {
                uploads.push((id, blob.bytes));
            }
        }
        Self { needed, uploads }
    }

    /// The changes that keep its uploads from being collected, and release those of the last round.
    #[must_use]
    pub fn pins(&self, catalog: &Catalog) -> Vec<DataChange> {
        let blobs = Vec::from_iter(self.uploads.iter().map(|(id, _)| *id));
        if BlobSet::from_iter(blobs.iter().copied()) == *catalog.pinned() {
            return Vec::new();
        }
        [DataChange::Unpin]
            .into_iter()
            .chain(batches(&blobs).map(|blobs| DataChange::Pin { blobs }))
            .collect()
    }

    /// Whether living nodes have all its uploads. Otherwise no backup should rest on it: once the absent holders are given up,
    /// older checkpoints become live.
    #[must_use]
    pub fn is_in_reach(&self, catalog: &Catalog, alive: &BTreeSet<NodeId>) -> bool {
        self.uploads.iter().all(|(id, _)| catalog.copies(id, alive) > 0)
    }

    /// Leaves the uploads that are still open, and gives up the blobs that were lost meanwhile. Starting over would not bring
    /// them back, and on a slow link might never end.
    pub fn narrow(&mut self, catalog: &Catalog) {
        self.needed.retain(|id| !catalog.lost().contains(id));
        self.uploads
            .retain(|(id, _)| self.needed.contains(id) && !catalog.store().blobs.contains(id));
    }

    /// Whether its backup may be finished. The store may have been emptied during the uploads. Outside of the listing, it goes by
    /// `catalog`, which must be from after the uploads.
    #[must_use]
    pub fn is_complete(&self, listing: &Listing, catalog: &Catalog) -> bool {
        let is_unlisted = |id: &BlobId| listing.covers(id) && !listing.objects.contains_key(id);
        let is_lacking = |id: &BlobId| !listing.covers(id) && self.needed.contains(id);
        !self.needed.iter().any(is_unlisted)
            && !catalog.outside_store().any(|(id, _)| is_lacking(id))
    }
}

/// Those of the listed backups that this cluster did not write. While there is one, the leader must delete nothing: its writer
/// has the same cluster id but another history, and so needs other blobs.
///
/// `catalog` must be from after the listing. Backups from before the first announcement count as own. `marked` is the time of
/// that announcement by the store, since a copy of a disk may be older than it.
#[must_use]
pub fn foreign_backups(
    catalog: &Catalog,
    listed: &BTreeSet<Moment>,
    marked: Option<Moment>,
) -> BTreeSet<Moment> {
    let own = catalog.own_backups();
    // Earlier announcements may have been forgotten.
    let marked = marked.filter(|_| own.len() < limits::OWN_BACKUPS_MAX);
    let Some(first) = own.first().copied().into_iter().chain(marked).min() else {
        return BTreeSet::new();
    };
    listed.range(first..).filter(|backup| !own.contains(*backup)).copied().collect()
}

/// The change that precedes the writing of a backup.
#[must_use]
pub fn announcement(catalog: &Catalog, listed: &BTreeSet<Moment>, created: Moment) -> DataChange {
    let oldest_listed = listed.first().copied().unwrap_or(created);
    // One that is no later stays, or a foreign backup could come to lie before the first announcement.
    let kept_from = catalog.own_backups().range(..=oldest_listed).next_back();
    DataChange::AnnounceBackup { created, kept_from: kept_from.copied().unwrap_or_default() }
}

/// Those of the stored blobs that may be deleted, unless a backup needs them.
#[must_use]
pub fn forgotten(catalog: &Catalog, stored: impl IntoIterator<Item = BlobId>) -> Vec<BlobId> {
    stored.into_iter().filter(|id| !catalog.blobs().contains_key(id)).collect()
}
