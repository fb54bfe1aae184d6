//! Knows the blobs that are in use on this node, and removes idle ones.
//!
//! A user pins a blob before it looks at the disk, and a removal holds the same mutex from its look at the pins until the name
//! is gone. So a user either finds no file, or keeps it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringrift_cluster::blobs::release::PROMISE_TTL;
use ringrift_core::data::BlobId;
use ringrift_core::time::{Moment, Span};
use ringrift_system::clock::Clock;

use super::{Store, written_at};

/// A blob stays this long after it was written or asked for, so that a caller without a pin can open its path.
const USE_GRACE: Span = Span::seconds(10);
/// The programs of an earlier agent have been adopted by then.
const ADOPTION_TIME: Span = Span::seconds(60);

#[derive(Debug)]
pub(super) struct Uses {
    /// That of the system, like the times of files.
    clock: Clock,
    table: Mutex<UseTable>,
}

#[derive(Debug, Default)]
struct UseTable {
    started: Moment,
    /// Adopted tasks have copies. Their inputs are unknown, so it stands for all blobs from before the start.
    inherited: Arc<()>,
    blobs: BTreeMap<BlobId, BlobUse>,
}

#[derive(Debug, Default)]
struct BlobUse {
    pin: Arc<()>,
    kept_until: Moment,
}

impl Uses {
    pub(super) fn new() -> Self {
        let clock = Clock::start();
        let table = UseTable { started: clock.wall(), ..UseTable::default() };
        Self { clock, table: Mutex::new(table) }
    }
}

impl UseTable {
    fn pin(&mut self, id: BlobId, kept_until: Moment) -> Arc<()> {
        let usage = self.blobs.entry(id).or_default();
        usage.kept_until = usage.kept_until.max(kept_until);
        Arc::clone(&usage.pin)
    }

    /// `None` while the blob must stay.
    fn idle_since(&self, id: BlobId, written: Moment, now: Moment) -> Option<Moment> {
        let may_have_heirs =
            Arc::strong_count(&self.inherited) > 1 || now < self.started.after(ADOPTION_TIME);
        if written < self.started && may_have_heirs {
            return None;
        }
        let mut since = written.after(USE_GRACE);
        if let Some(usage) = self.blobs.get(&id) {
            if Arc::strong_count(&usage.pin) > 1 {
                return None;
            }
            since = since.max(usage.kept_until);
        }
        if since <= now { Some(since) } else { None }
    }
}

impl Store {
    fn uses(&self) -> MutexGuard<'_, UseTable> {
        self.uses.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps a blob, with its directory and its list, while the result lives. The blob need not be here yet.
    pub(in crate::data) fn pin(&self, id: BlobId) -> Arc<()> {
        self.uses().pin(id, self.uses.clock.wall().after(USE_GRACE))
    }

    pub(in crate::data) fn pin_inherited(&self) -> Arc<()> {
        Arc::clone(&self.uses().inherited)
    }

    /// Keeps a copy on which another node is about to count.
    pub(in crate::data) fn promise(&self, id: BlobId) {
        self.uses().pin(id, self.uses.clock.wall().after(Span::from(PROMISE_TTL)));
    }

    pub(super) fn forget_other_uses(&self, here: &BTreeSet<BlobId>) {
        let now = self.uses.clock.wall();
        self.uses().blobs.retain(|id, usage| {
            here.contains(id) || Arc::strong_count(&usage.pin) > 1 || now < usage.kept_until
        });
    }

    /// The idle blobs with their lengths, the least recently used first.
    pub(in crate::data) fn idle_blobs(&self) -> Vec<(BlobId, u64)> {
        let now = self.uses.clock.wall();
        let mut idle = Vec::new();
        for id in self.listing() {
            let Some(written) = written_at(&self.path(id)) else { continue };
            let Some(since) = self.uses().idle_since(id, written, now) else { continue };
            idle.push((since, id, self.bytes(id).unwrap_or(0)));
        }
        idle.sort_unstable();
        idle.into_iter().map(|(_since, id, bytes)| (id, bytes)).collect()
    }

    /// While the result lives, the blob stays idle.
    fn hold_if_idle(&self, id: BlobId) -> Option<MutexGuard<'_, UseTable>> {
        let written = written_at(&self.path(id))?;
        let uses = self.uses();
        uses.idle_since(id, written, self.uses.clock.wall())?;
        Some(uses)
    }

    /// Removes the directory that was unpacked from a blob, unless it is in use.
    pub(in crate::data) fn remove_idle_tree(&self, id: BlobId) {
        let Some(uses) = self.hold_if_idle(id) else { return };
        let tree = self.discard_tree(id);
        drop(uses);
        let _missing = fs::remove_dir_all(tree);
    }

    /// Removes a blob unless it is in use, and returns whether it has. The caller has the blob's lock.
    pub(in crate::data) fn remove_idle(&self, id: BlobId) -> bool {
        // Freeing a large file takes long. This puts it off until the mutex is free.
        let _open = File::open(self.path(id));
        let Some(uses) = self.hold_if_idle(id) else { return false };
        let tree = self.discard_tree(id);
        let _usually_missing = fs::remove_file(self.file("lists", id));
        self.remove_file(id);
        drop(uses);
        let _missing = fs::remove_dir_all(tree);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: BlobId = BlobId([1; 32]);

    fn at(seconds: u64) -> Moment {
        Moment(seconds * 1_000)
    }

    #[test]
    fn a_blob_is_idle_only_after_its_last_pin_and_promise() {
        let mut table = UseTable::default();
        assert_eq!(table.idle_since(ID, at(100), at(105)), None);
        assert_eq!(table.idle_since(ID, at(100), at(200)), Some(at(110)));
        let pin = table.pin(ID, at(300));
        drop(table.pin(ID, at(210)));
        assert_eq!(table.idle_since(ID, at(100), at(999)), None);
        drop(pin);
        assert_eq!(table.idle_since(ID, at(100), at(299)), None);
        assert_eq!(table.idle_since(ID, at(100), at(999)), Some(at(300)));
    }

    #[test]
    fn an_adopted_task_keeps_all_blobs_from_before_the_start() {
        let table = UseTable { started: at(100), ..UseTable::default() };
        assert_eq!(table.idle_since(ID, at(0), at(130)), None);
        let adopted = Arc::clone(&table.inherited);
        assert_eq!(table.idle_since(ID, at(0), at(999)), None);
        assert_eq!(table.idle_since(ID, at(200), at(999)), Some(at(210)));
        drop(adopted);
        assert_eq!(table.idle_since(ID, at(0), at(999)), Some(at(10)));
    }
}
