//! The workspaces on disk, and their eviction.
//!
//! ```text
//! NAME/files      the contents
//! NAME/setup.log  the output of the command that built them
//! NAME/local      the installed packages whose source is in this snapshot
//! NAME/complete   written last
//! ```
//!
//! The modification time of `NAME` is its last use, so the order of eviction survives a restart.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use ringrift_system::disk;

use crate::process::Trash;

/// Bytes of idle workspaces: room for a few environments with PyTorch and CUDA.
const IDLE_WORKSPACES_BYTES_MAX: u64 = 20 * 1024 * 1024 * 1024;
/// Number of idle workspaces. Each edit of a project adds two.
const IDLE_WORKSPACES_MAX: usize = 128;
/// A workspace is idle after this time without a task. Its long-lived workers have exited by then.
const IDLE_AFTER: Duration = ringrift_supervisor::IDLE_MAX.saturating_mul(2);

/// Files are not synced, so a workspace from before a power failure may be damaged.
static BOOT_ID: LazyLock<String> =
    LazyLock::new(|| fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default());

/// An entry that cannot be evicted.
pub(crate) type Pinned = Arc<CacheEntry>;

#[derive(Debug)]
pub(crate) struct CacheEntry {
    pub(crate) name: String,
    path: PathBuf,
    /// Held while it is built or removed. It has the last failure.
    pub(super) lock: tokio::sync::Mutex<Option<Arc<SetupFailure>>>,
}

#[derive(Debug)]
pub(crate) struct SetupFailure {
    pub(crate) error: String,
    pub(crate) log: PathBuf,
    /// The time since boot at which the cluster had been told.
    pub(crate) reported: OnceLock<Duration>,
}

impl SetupFailure {
    /// Whether a task that was claimed then shares it. Any later task is a request to try again.
    pub(super) fn concerns(&self, claimed: Duration) -> bool {
        self.reported.get().is_none_or(|reported| claimed <= *reported)
    }
}

impl CacheEntry {
    pub(super) fn files(&self) -> PathBuf {
        self.path.join("files")
    }

    pub(super) fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    pub(super) fn log(&self) -> PathBuf {
        self.path.join("setup.log")
    }

    /// Marks it as complete, and keeps a text with it.
    pub(super) async fn complete(&self, text: &str) -> io::Result<()> {
        tokio::fs::write(self.path.join("complete"), format!("{text}\n{}", *BOOT_ID)).await
    }

    /// That text, if it is complete.
    pub(super) async fn completed(&self) -> Option<String> {
        let marker = tokio::fs::read_to_string(self.path.join("complete")).await.ok()?;
        let (text, boot_id) = marker.split_once('\n')?;
        (boot_id == *BOOT_ID && self.files().is_dir()).then(|| text.to_owned())
    }
}

#[derive(Debug)]
pub(super) struct WorkspaceCache {
    root: PathBuf,
    trash: Trash,
    /// The entries that were used since the last sweep.
    used: Mutex<BTreeMap<String, Pinned>>,
    /// The bytes of idle entries, which do not change.
    sizes: Mutex<BTreeMap<String, u64>>,
}

impl WorkspaceCache {
    pub(super) fn new(root: PathBuf, trash: Trash) -> Self {
        Self { root, trash, used: Mutex::default(), sizes: Mutex::default() }
    }

    fn used(&self) -> MutexGuard<'_, BTreeMap<String, Pinned>> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn pin(&self, name: &str) -> Pinned {
        let new = || {
            Arc::new(CacheEntry {
                name: name.to_owned(),
                path: self.root.join(name),
                lock: None.into(),
            })
        };
        Arc::clone(self.used().entry(name.to_owned()).or_insert_with(new))
    }

    /// Empties an entry. Tasks of another user can pass through it, but not write in it.
    pub(super) async fn reset(&self, entry: &CacheEntry) -> io::Result<()> {
        self.trash.take(&entry.path).await?;
        tokio::fs::create_dir_all(&entry.path).await?;
        [&self.root, &entry.path]
            .iter()
            .try_for_each(|it| fs::set_permissions(it, Permissions::from_mode(0o711)))
    }

    /// Evicts the least recently used idle entries: all of them if the disk has reached this percentage.
    pub(super) async fn sweep(self: &Arc<Self>, now: SystemTime, disk_limit: u8) -> io::Result<()> {
        let cache = Arc::clone(self);
        let surplus = move || {
            let is_full = disk::used(&cache.root) >= disk_limit;
            cache.surplus(now, if is_full { 0 } else { IDLE_WORKSPACES_BYTES_MAX })
        };
        for name in tokio::task::spawn_blocking(surplus).await?? {
            if self.used().contains_key(&name) {
                continue;
            }
            let entry = self.pin(&name);
            // A task that pins it from here on waits for the lock, and builds it again.
            let Ok(_alone) = entry.lock.try_lock() else { continue };
            // One reference is `entry`, and one is in `self.used`.
            let is_pinned_by_task = Arc::strong_count(&entry) > 2;
            if !is_pinned_by_task {
                self.trash.take(&entry.path).await?;
            }
        }
        Ok(())
    }

    /// The names of the entries that were used since the last call. Those that are still pinned count as used next time too.
    fn take_used(&self) -> BTreeSet<String> {
        let mut used = self.used();
        let names = used.keys().cloned().collect();
        used.retain(|_, entry| Arc::strong_count(entry) > 1);
        names
    }

    /// Records the use of entries, and returns those that must go.
    fn surplus(&self, now: SystemTime, bytes_max: u64) -> io::Result<Vec<String>> {
        let used = self.take_used();
        let mut idle = Vec::new();
        let mut sizes = self.sizes.lock().unwrap_or_else(PoisonError::into_inner);
        sizes.retain(|name, _| !used.contains(name));
        for found in fs::read_dir(&self.root).into_iter().flatten().flatten() {
            let name = found.file_name().to_string_lossy().into_owned();
            let last_use = found.metadata()?.modified()?;
            if used.contains(&name) {
                File::open(found.path())?.set_modified(now)?;
            } else if now.duration_since(last_use).is_ok_and(|unused| unused >= IDLE_AFTER) {
                idle.push((Reverse(last_use), name));
            }
        }
        // The most recently used entries come first, and each one stays if it still fits.
        idle.sort();
        let mut kept_count = 0;
        let mut kept_bytes = 0;
        let mut surplus = Vec::new();
        for (_, name) in idle {
            let bytes =
                *sizes.entry(name.clone()).or_insert_with(|| disk_usage(&self.root.join(&name)));
            if kept_count < IDLE_WORKSPACES_MAX && kept_bytes + bytes < bytes_max {
                kept_count += 1;
                kept_bytes += bytes;
            } else {
                surplus.push(name);
            }
        }
        Ok(surplus)
    }
}

fn disk_usage(root: &Path) -> u64 {
    let mut bytes = 0;
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            bytes += metadata.blocks() * 512;
            directories.extend(metadata.is_dir().then(|| entry.path()));
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn idle_entries_go_in_the_order_of_their_use_also_after_a_restart() {
        let root = tempfile::tempdir().unwrap();
        let open = || {
            Arc::new(WorkspaceCache::new(
                root.path().join("cache"),
                Trash::open(root.path().join("trash")).unwrap(),
            ))
        };
        let cache = open();
        let mut now = SystemTime::UNIX_EPOCH;
        for name in ["adopted", "old", "new"] {
            cache.reset(&cache.pin(name)).await.unwrap();
            fs::create_dir(cache.pin(name).files()).unwrap();
            cache.pin(name).complete(name).await.unwrap();
            now += Duration::from_secs(1);
            assert!(cache.surplus(now, 0).unwrap().is_empty(), "none is idle yet");
        }
        let cache = open();
        let later = now + IDLE_AFTER;
        let adopted = cache.pin("adopted");
        cache.sizes.lock().unwrap().extend(["old", "new"].map(|name| (name.to_owned(), 10)));
        assert_eq!(cache.surplus(later, 15).unwrap(), ["old"]);
        cache.sweep(later + IDLE_AFTER, 0).await.unwrap();
        assert_eq!(fs::read_dir(&cache.root).unwrap().count(), 1);
        assert_eq!(adopted.completed().await.as_deref(), Some("adopted"));
        fs::write(adopted.path.join("complete"), "adopted\nanother boot").unwrap();
        assert_eq!(adopted.completed().await, None);
    }
}
