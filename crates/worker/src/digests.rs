//! The digests of files on this node, cached by their metadata. All calls block.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use ringrift_spec::data::BlobId;
use ringrift_supervisor::TaskUser;
use rustix::fs::OFlags;

/// Versions of files that are remembered. Beyond that, all are hashed again.
const FILES_CACHED_MAX: usize = 4_096;
const MAY_READ: u32 = 0o4;
const MAY_ENTER: u32 = 0o1;

/// Device, inode, length and time of the last change. Unlike the modification time, programs cannot set that time.
type FileVersion = (u64, u64, u64, i64, i64);
/// The pairs that need a new file wait for one of them to hash it.
type SharedContent = Arc<OnceLock<Option<FileContent>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileContent {
    pub(crate) digest: BlobId,
    pub(crate) is_machine_code: bool,
}

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct DigestCache(Arc<Mutex<BTreeMap<FileVersion, SharedContent>>>);

impl DigestCache {
    /// `None` unless the path names a regular file that the task's user can read.
    pub(crate) fn content(&self, path: &Path, user: Option<&TaskUser>) -> Option<FileContent> {
        // Opening a pipe or a device has effects.
        fs::metadata(path).ok().filter(Metadata::is_file)?;
        let file = File::options()
            .read(true)
            .custom_flags(OFlags::NONBLOCK.bits().cast_signed())
            .open(path)
            .ok()?;
        let facts = file.metadata().ok().filter(Metadata::is_file)?;
        if user.is_some_and(|user| !can_read(user, &file, &facts)) {
            return None;
        }
        let version = (facts.dev(), facts.ino(), facts.len(), facts.ctime(), facts.ctime_nsec());
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let shared = {
            let mut cache = lock();
            if cache.len() >= FILES_CACHED_MAX {
                cache.clear();
            }
            Arc::clone(cache.entry(version).or_default())
        };
        let content = *shared.get_or_init(|| hash(&file, facts.len()));
        if content.is_none() {
            lock().remove(&version);
        }
        content
    }
}

/// Stops at `bytes`, since some files of the kernel have no end.
fn hash(file: &File, bytes: u64) -> Option<FileContent> {
    let mut hasher = blake3::Hasher::new();
    hasher.update_reader(std::io::Read::take(file, bytes)).ok()?;
    let mut head = [0; 4];
    let is_machine_code =
        bytes > 0 && file.read_exact_at(&mut head, 0).is_ok() && head == *b"\x7fELF";
    Some(FileContent { digest: BlobId(hasher.finalize().into()), is_machine_code })
}

/// A task of another user must not learn the digest of a file that only the agent can read.
fn can_read(user: &TaskUser, file: &File, facts: &Metadata) -> bool {
    let may = |facts: &Metadata, right: u32| {
        let shift = match (facts.uid(), facts.gid()) {
            (owner, _) if owner == user.uid => 6,
            (_, group) if group == user.gid || user.groups.contains(&group) => 3,
            _ => 0,
        };
        (facts.mode() >> shift) & right != 0
    };
    may(facts, MAY_READ)
        && fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).is_ok_and(|path| {
            path.ancestors().skip(1).all(|it| it.metadata().is_ok_and(|it| may(&it, MAY_ENTER)))
        })
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_digest_follows_the_file_and_respects_its_permissions() {
        let directory = tempfile::tempdir().unwrap();
        let cache = DigestCache::default();
        let path = directory.path().join("net");
        for text in ["first", "the second"] {
            fs::write(&path, text).unwrap();
            let expected = BlobId(blake3::hash(text.as_bytes()).into());
            assert_eq!(cache.content(&path, None).unwrap().digest, expected);
        }
        assert_eq!(cache.content(directory.path(), None), None);
        let stranger = TaskUser { uid: 54_321, gid: 54_321, groups: Vec::new() };
        for (of_directory, of_file) in [(0o755, 0o600), (0o700, 0o644)] {
            fs::set_permissions(directory.path(), Permissions::from_mode(of_directory)).unwrap();
            fs::set_permissions(&path, Permissions::from_mode(of_file)).unwrap();
            assert_eq!(cache.content(&path, Some(&stranger)), None);
        }
    }
}
