//! Hashes a blob before its first use in this life of the agent, and again when its metadata has changed. All calls block.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fmt, io};

use ringrift_core::data::BlobId;
use ringrift_core::time::{Moment, Span};
use ringrift_snapshot::Stamp;
use ringrift_system::clock::Clock;

use super::{BLOB_MODE, PageCache, Store};

/// A disk can flip a bit and leave the metadata as it is. So after this time, a copy is hashed again before any use but that by
/// further tasks, which may name thousands.
const TRUSTED_FOR: Span = Span::seconds(600);

/// The result of a check. Only wrong bytes are damage: a failed read proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::data) enum Condition {
    Whole,
    Absent,
    Damaged,
}

pub(super) struct Checks {
    /// That of the system, like the times of files.
    clock: Clock,
    passed: Mutex<BTreeMap<BlobId, Passed>>,
}

#[derive(Clone, Copy)]
struct Passed {
    stamp: Stamp,
    expires: Moment,
    /// Whether a task has got the file itself, which is no directory then.
    is_plain: bool,
}

impl Checks {
    pub(super) fn new() -> Self {
        Self { clock: Clock::start(), passed: Mutex::default() }
    }
}

impl fmt::Debug for Checks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checks").finish_non_exhaustive()
    }
}

impl Store {
    fn passed(&self) -> MutexGuard<'_, BTreeMap<BlobId, Passed>> {
        self.checks.passed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stamp(&self, id: BlobId) -> Option<Stamp> {
        Stamp::of_file(&fs::metadata(self.path(id)).ok()?, self.checks.clock.wall())
    }

    pub(in crate::data) fn tree_stamp(&self, id: BlobId) -> Option<Stamp> {
        Stamp::of_directory(&self.tree(id), self.checks.clock.wall())
    }

    fn trust(&self, id: BlobId, stamp: Option<Stamp>) {
        let Some(stamp) = stamp else { return };
        let expires = self.checks.clock.wall().after(TRUSTED_FOR);
        self.passed().insert(id, Passed { stamp, expires, is_plain: false });
    }

    /// The blob was hashed on its way to the disk.
    pub(super) fn trust_new(&self, id: BlobId) {
        self.trust(id, self.stamp(id));
    }

    /// Lets the next check hash the blob. The list of its blocks may be at fault too, and is made again on demand.
    pub(in crate::data) fn distrust(&self, id: BlobId) {
        self.passed().remove(&id);
        let _usually_missing = fs::remove_file(self.file("blocks", id));
    }

    pub(in crate::data) fn mark_plain(&self, id: BlobId) {
        if let Some(passed) = self.passed().get_mut(&id) {
            passed.is_plain = true;
        }
    }

    /// The last check of a blob, if it still holds.
    fn valid_check(&self, id: BlobId, cache: PageCache) -> Option<Passed> {
        let passed = self.passed().get(&id).copied()?;
        let is_further_use = passed.is_plain && matches!(cache, PageCache::Keep);
        let is_recent = self.checks.clock.wall() < passed.expires;
        let is_valid = (is_further_use || is_recent) && self.stamp(id) == Some(passed.stamp);
        is_valid.then_some(passed)
    }

    /// Whether a task may get the blob's own file without a further look.
    pub(in crate::data) fn is_unchanged_file(&self, id: BlobId) -> bool {
        self.valid_check(id, PageCache::Keep).is_some_and(|passed| passed.is_plain)
    }

    pub(in crate::data) fn check(&self, id: BlobId, cache: PageCache) -> io::Result<Condition> {
        if self.valid_check(id, cache).is_some() { Ok(Condition::Whole) } else { self.hash(id) }
    }

    fn hash(&self, id: BlobId) -> io::Result<Condition> {
        self.passed().remove(&id);
        let path = self.path(id);
        let metadata = match fs::metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Condition::Absent),
            metadata => metadata?,
        };
        if !metadata.is_file() {
            return Ok(Condition::Damaged);
        }
        // An older agent has stored it, or a task has taken permissions away.
        if metadata.mode() & BLOB_MODE != BLOB_MODE {
            let _maybe_readable = fs::set_permissions(&path, Permissions::from_mode(BLOB_MODE));
        }
        let stamp = self.stamp(id);
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(File::open(path)?)?;
        if hasher.finalize() != id.0 {
            return Ok(Condition::Damaged);
        }
        self.trust(id, stamp);
        Ok(Condition::Whole)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::blocks::NewBlocks;

    fn store_with(root: &std::path::Path, content: &[u8]) -> (Store, BlobId) {
        let store = Store::new(root.to_owned());
        let mut blocks = NewBlocks::default();
        blocks.add(content);
        let blocks = blocks.finish();
        let partial = store.partial("new".to_owned()).unwrap();
        partial.write(0, content).unwrap();
        store.keep(&partial, &blocks).unwrap();
        (store, blocks.id())
    }

    #[test]
    fn a_new_blob_needs_no_hash_and_only_other_bytes_are_damage() {
        let root = tempfile::tempdir().unwrap();
        let (store, id) = store_with(root.path(), b"weights");
        let check = |store: &Store| store.check(id, PageCache::Keep).unwrap();
        assert!(store.valid_check(id, PageCache::Keep).is_some());

        fs::hard_link(store.path(id), root.path().join("link")).unwrap();
        fs::set_permissions(store.path(id), Permissions::from_mode(0o755)).unwrap();
        assert!(store.valid_check(id, PageCache::Keep).is_none());
        assert_eq!(check(&store), Condition::Whole);
        assert!(store.valid_check(id, PageCache::Keep).is_some());

        fs::write(root.path().join("link"), "weighty").unwrap();
        assert_eq!(check(&store), Condition::Damaged);
        assert_eq!(check(&Store::new(root.path().to_owned())), Condition::Damaged);
        store.remove_file(id);
        assert_eq!(check(&store), Condition::Absent);
    }

    #[test]
    fn an_old_check_serves_further_tasks_but_no_other_node() {
        let root = tempfile::tempdir().unwrap();
        let (store, id) = store_with(root.path(), b"weights");
        store.check(id, PageCache::Keep).unwrap();
        store.passed().get_mut(&id).unwrap().expires = Moment(0);
        assert!(store.valid_check(id, PageCache::Keep).is_none(), "a download is no task");
        store.mark_plain(id);
        assert!(store.valid_check(id, PageCache::Keep).is_some());
        assert!(store.valid_check(id, PageCache::Free).is_none());
    }

    #[test]
    fn a_copy_that_cannot_be_read_is_not_damaged() {
        let root = tempfile::tempdir().unwrap();
        let (store, id) = store_with(root.path(), b"weights");
        store.remove_file(id);
        std::os::unix::fs::symlink(store.path(id), store.path(id)).unwrap();
        assert!(store.check(id, PageCache::Keep).is_err());
    }
}
