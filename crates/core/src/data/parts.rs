//! The parts that blobs retain.
//!
//! Example: a directory is a manifest that retains 30 parts. A run names only the manifest, and all 31 blobs stay as long as it does.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{BlobId, BlobMap, Catalog};
use crate::limit_usage::SEE_STATUS;

/// The parts of one blob, in order.
pub(super) type PartList = Arc<[BlobId]>;

/// The number of blobs that retain each part, and the sum of these numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Retainers {
    counts: BlobMap<u32>,
    total: usize,
}

impl Retainers {
    pub(super) fn of(all: &BlobMap<PartList>) -> Self {
        let mut retainers = Self::default();
        for part in all.values().flat_map(|parts| parts.iter()) {
            retainers.add(*part);
        }
        retainers
    }

    fn add(&mut self, part: BlobId) {
        self.counts.insert(part, self.counts.get(&part).map_or(1, |count| count + 1));
        self.total += 1;
    }

    fn remove(&mut self, part: &BlobId) {
        match self.counts.get_mut(part) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => drop(self.counts.remove(part)),
        }
        self.total -= 1;
    }
}

impl Catalog {
    /// The blobs that a blob retains directly.
    pub fn parts(&self, id: &BlobId) -> impl ExactSizeIterator<Item = BlobId> + use<'_> {
        self.retention.parts.get(id).map(|parts| parts.iter()).unwrap_or_default().copied()
    }

    /// These blobs and all that they retain, at any depth.
    #[must_use]
    pub fn with_parts(&self, blobs: impl IntoIterator<Item = BlobId>) -> BTreeSet<BlobId> {
        // Built at once and read in order, a large set takes a fraction of the time.
        let mut found = BTreeSet::from_iter(blobs);
        let mut open = Vec::from_iter(found.iter().flat_map(|id| self.parts(id)));
        while let Some(id) = open.pop() {
            if found.insert(id) {
                open.extend(self.parts(&id));
            }
        }
        found
    }

    /// The length of a blob with all its parts.
    pub(crate) fn bytes_with_parts(&self, id: BlobId) -> u64 {
        let all = self.with_parts([id]);
        all.iter().filter_map(|id| self.blobs.get(id)).map(|blob| blob.bytes).sum()
    }

    /// The parts of all blobs together. A part counts once for each blob that retains it.
    pub(crate) const fn part_count(&self) -> usize {
        self.retainers.total
    }

    pub(super) fn is_part(&self, id: &BlobId) -> bool {
        self.retainers.counts.contains_key(id)
    }

    pub(super) fn retain(
        &mut self,
        blob: BlobId,
        parts: &[BlobId],
        most: usize,
    ) -> Result<(), String> {
        if let Some(unknown) = parts.iter().chain([&blob]).find(|id| !self.blobs.contains_key(id)) {
            return Err(format!("{unknown} is not known; store it first"));
        }
        if self.with_parts(parts.iter().copied()).contains(&blob) {
            return Err(format!("{blob} cannot be a part of itself"));
        }
        let mut all = BTreeSet::from_iter(self.parts(&blob));
        let new = parts.iter().filter(|id| !all.contains(id)).count();
        if self.part_count() + new > most {
            return Err(format!(
                "has no room: all blobs together may have {most} parts. {SEE_STATUS}"
            ));
        }
        for part in parts {
            if all.insert(*part) {
                self.retainers.add(*part);
            }
        }
        self.retention.parts.insert(blob, all.into_iter().collect());
        Ok(())
    }

    pub(super) fn release_parts(&mut self, blob: &BlobId) {
        for part in self.retention.parts.remove(blob).unwrap_or_default().iter() {
            self.retainers.remove(part);
        }
    }
}
