//! Checks the catalog's record of the object store, one slice of digests at a time.
//!
//! A slice ends after a number of objects, not at a fixed digest, and goes on from the last digest to the first. So the slice of a
//! small or an emptied store is the whole store, wherever it begins.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::data::{BlobId, Catalog, DataChange, DigestRange};

use super::batches;

/// Objects of one slice. A backup that has to upload vanished blobs lists its slice twice, and still stays below 20,000.
pub const SLICE_OBJECTS: usize = 9_000;
/// The time in which slices without backups cover the store. It leaves half of a day for delays.
const CYCLE: Duration = Duration::from_secs(12 * 3_600);
/// The shortest pause between such slices. It is enough for two million objects a day, and the default backups come sooner.
pub const PAUSE_MIN: Duration = Duration::from_secs(360);

/// The pause after a slice of which a large part was deleted, so that deletions keep up with a busy cluster.
const PAUSE_WHILE_DELETING: Duration = Duration::from_secs(10);
/// A large part of a slice is one of so many.
const LARGE_PART: usize = 10;

/// The number of objects that these corrections record as gone.
#[must_use]
pub fn vanished(corrections: &[DataChange]) -> usize {
    let count = |change: &DataChange| match change {
        DataChange::SetStored { blobs, is_stored: false } => blobs.len(),
        _ => 0,
    };
    corrections.iter().map(count).sum()
}

/// The objects of one slice.
#[derive(Debug, Clone)]
pub struct Listing {
    start: Option<BlobId>,
    most: usize,
    ranges: Vec<DigestRange>,
    /// Their lengths.
    pub objects: BTreeMap<BlobId, u64>,
}

impl Listing {
    /// Begins a slice of `most` objects after the digest `start`.
    #[must_use]
    pub const fn new(start: Option<BlobId>, most: usize) -> Self {
        Self { start, most, ranges: Vec::new(), objects: BTreeMap::new() }
    }

    /// Begins a listing of all objects.
    #[must_use]
    pub const fn whole() -> Self {
        Self::new(None, usize::MAX)
    }

    /// The range to list next, and the most objects; `None` when it is complete.
    #[must_use]
    pub fn next_request(&self) -> Option<(DigestRange, usize)> {
        let room = self.most.saturating_sub(self.objects.len());
        match self.ranges[..] {
            [] => Some((DigestRange { after: self.start, through: None }, room)),
            [DigestRange { after: Some(start), through: None }] if room > 0 => {
                Some((DigestRange { after: None, through: Some(start) }, room))
            }
            _ => None,
        }
    }

    /// Adds the reply to a request, which has all objects of its own range.
    pub fn add(&mut self, range: DigestRange, mut objects: BTreeMap<BlobId, u64>) {
        self.ranges.push(range);
        self.objects.append(&mut objects);
    }

    /// The digests that it tells about.
    #[must_use]
    pub fn ranges(&self) -> &[DigestRange] {
        &self.ranges
    }

    /// Whether it tells about a digest.
    #[must_use]
    pub fn covers(&self, id: &BlobId) -> bool {
        self.ranges.iter().any(|range| range.contains(id))
    }

    /// The start of the next slice. After one that has come full circle it is the first digest, which spares a request.
    #[must_use]
    pub fn end(&self) -> Option<BlobId> {
        self.ranges.last()?.through.filter(|through| Some(*through) != self.start)
    }

    /// The time after which the next slice is due even without a backup, if so many of its objects were deleted.
    #[must_use]
    pub fn pause(&self, deleted: usize) -> Duration {
        if deleted >= self.most.div_ceil(LARGE_PART) {
            return PAUSE_WHILE_DELETING;
        }
        // Digests are uniform, so its share of them is its share of the store.
        let position = |id: BlobId| u32::from(u16::from_be_bytes([id.0[0], id.0[1]]));
        let all = u32::from(u16::MAX);
        let width = |range: &DigestRange| {
            range.through.map_or(all, position).saturating_sub(range.after.map_or(0, position))
        };
        PAUSE_MIN.max(CYCLE * self.ranges.iter().map(width).sum() / all)
    }

    /// Whether so many [vanished] objects show that the store was emptied, and has grown beyond a slice again. The rest of it must
    /// then be listed before a backup can count.
    #[must_use]
    pub fn shows_emptying(&self, vanished: usize) -> bool {
        let is_whole = self.ranges.last().is_some_and(|last| last.through == self.start);
        !is_whole && vanished >= self.most.div_ceil(LARGE_PART)
    }

    /// Corrects the record of stored blobs. `catalog` must be from before the listing, since nodes upload meanwhile. The
    /// `awaited` blobs count as listed.
    #[must_use]
    pub fn corrections(&self, catalog: &Catalog, awaited: &BTreeSet<BlobId>) -> Vec<DataChange> {
        let mut found = Vec::new();
        let mut vanished = Vec::new();
        for (id, blob) in self.ranges.iter().flat_map(|range| catalog.blobs().range(*range)) {
            let is_recorded = catalog.store().blobs.contains(id);
            let is_listed = self.objects.get(id) == Some(&blob.bytes) || awaited.contains(id);
            if is_listed && !is_recorded {
                found.push(*id);
            } else if is_recorded && !is_listed {
                vanished.push(*id);
            }
        }
        let found = batches(&found).map(|blobs| DataChange::SetStored { blobs, is_stored: true });
        let vanished =
            batches(&vanished).map(|blobs| DataChange::SetStored { blobs, is_stored: false });
        found.chain(vanished).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(number: u16) -> BlobId {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_be_bytes());
        BlobId(bytes)
    }

    fn list(store: &BTreeSet<BlobId>, start: Option<BlobId>, most: usize) -> Listing {
        let mut listing = Listing::new(start, most);
        while let Some((mut range, most)) = listing.next_request() {
            let found = Vec::from_iter(store.iter().filter(|id| range.contains(id)).take(most));
            if found.len() == most {
                range.through = found.last().copied().copied();
            }
            listing.add(range, found.into_iter().map(|id| (*id, 1)).collect());
        }
        listing
    }

    #[test]
    fn a_small_or_emptied_store_is_listed_whole_from_any_start() {
        for count in [0, 1, 9] {
            let store = (0..count).map(|number| digest(number * 7_000)).collect();
            for start in [None, Some(digest(0)), Some(digest(30_000)), Some(digest(u16::MAX))] {
                let listing = list(&store, start, 10);
                assert!((0..=u16::MAX).step_by(85).all(|number| listing.covers(&digest(number))));
                assert_eq!((listing.objects.len(), listing.end()), (store.len(), None));
                assert_eq!([listing.pause(0), listing.pause(1)], [CYCLE, PAUSE_WHILE_DELETING]);
            }
        }
    }

    #[test]
    fn a_slice_that_lacks_many_objects_calls_for_a_whole_listing() {
        let store = (0..50).map(|number| digest(number * 1_000)).collect();
        for start in [None, Some(digest(45_000))] {
            assert!(list(&store, start, 20).shows_emptying(2));
            assert!(!list(&store, start, 20).shows_emptying(1));
            assert!(!list(&store, start, 60).shows_emptying(60));
        }
    }

    #[test]
    fn slices_without_backups_cover_a_store_of_twice_the_catalog_within_a_day() {
        let most = SLICE_OBJECTS / 1_000;
        for thousands in [10, 100, 2 * ringrift_core::limits::BLOBS_MAX / 1_000] {
            let step = usize::from(u16::MAX) / thousands;
            let store =
                BTreeSet::from_iter((0..=u16::MAX).step_by(step).take(thousands).map(digest));
            let mut unchecked = BTreeSet::from_iter((0..=u16::MAX).step_by(15).map(digest));
            let mut start = Some(digest(40_000));
            let mut time = Duration::ZERO;
            while !unchecked.is_empty() {
                let listing = list(&store, start, most);
                assert_eq!(listing.objects.len(), most);
                unchecked.retain(|id| !listing.covers(id));
                start = listing.end();
                time += listing.pause(0);
                assert!(time < Duration::from_secs(86_400), "{thousands},000 objects");
            }
        }
    }
}
