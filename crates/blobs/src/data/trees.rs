//! Directories on this node: unpacks them for tasks, keeps a bounded cache of read-only ones unchanged, and stores new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::limits;
use ringrift_snapshot::{
    Access, Part, Selection, SendError, Snapshot, Stamp, StoredSnapshot, Summary,
};
use ringrift_wire::store::DamagePlace;
use ringrift_worker::{Input, InputError, TaskData};
use tokio::task::spawn_blocking;

use super::damage::Findings;
use super::store::{Condition, PageCache, Store};
use super::{AT_ONCE_MAX, BlobLocks, DataError, insist};

/// Bytes of unpacked directories that a node keeps while no task uses them. They can be unpacked again from its blobs.
const IDLE_TREES_BYTES_MAX: u64 = 4 * 1024 * 1024 * 1024;
/// The disk space of an entry beside its contents, roughly.
const ENTRY_BYTES: u64 = 4 << 10;
/// A list may name all blobs of the cluster, with some words behind each.
const LIST_BYTES_MAX: u64 = limits::BLOBS_MAX as u64 * 160;

/// Turns blobs into the paths that tasks get. The blobs themselves come from [`TaskData::input`].
#[derive(Debug)]
pub(super) struct Trees {
    store: Store,
    disk_limit: u8,
    locks: BlobLocks,
    cache: Mutex<Cache>,
    pub(super) findings: Findings,
}

/// The directories that tasks have used since this agent started. Adopted tasks may still use others, which go with their blobs.
#[derive(Debug, Default)]
struct Cache {
    trees: BTreeMap<BlobId, Cached>,
    uses: u64,
}

#[derive(Debug)]
struct Cached {
    bytes: u64,
    last_use: u64,
    /// Each task that uses it has a copy.
    pin: Arc<()>,
    /// Its stamp when it was last found whole.
    stamp: Option<Stamp>,
}

impl Cache {
    fn pin(&mut self, id: BlobId) -> Option<Arc<()>> {
        let cached = self.trees.get_mut(&id)?;
        self.uses += 1;
        cached.last_use = self.uses;
        Some(Arc::clone(&cached.pin))
    }

    fn stamp(&self, id: BlobId) -> Option<Stamp> {
        self.trees.get(&id)?.stamp
    }

    fn add(&mut self, id: BlobId, bytes: u64, stamp: Option<Stamp>) -> Option<Arc<()>> {
        let new = || Cached { bytes, last_use: 0, pin: Arc::default(), stamp };
        self.trees.entry(id).or_insert_with(new).stamp = stamp;
        self.pin(id)
    }

    /// Takes out the least recently used of the idle directories, if these have more than `bytes_max` together.
    fn evict(&mut self, bytes_max: u64) -> Option<BlobId> {
        let idle = || self.trees.iter().filter(|(_, cached)| Arc::strong_count(&cached.pin) == 1);
        let idle_bytes: u64 = idle().map(|(_, cached)| cached.bytes).sum();
        if idle_bytes <= bytes_max {
            return None;
        }
        let (&oldest, _) = idle().min_by_key(|(_, cached)| cached.last_use)?;
        self.trees.remove(&oldest);
        Some(oldest)
    }
}

impl Trees {
    pub(super) fn new(store: Store, disk_limit: u8) -> Self {
        Self {
            store,
            disk_limit,
            locks: BlobLocks::default(),
            cache: Mutex::default(),
            findings: Findings::default(),
        }
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> io::Result<T> + Send + 'static,
    ) -> Result<T, InputError> {
        let store = self.store.clone();
        let done =
            spawn_blocking(move || work(&store)).await.unwrap_or_else(|error| Err(error.into()));
        done.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => InputError::Wrong(error.to_string()),
            _ => DataError::Disk(error).into(),
        })
    }

    async fn open(
        &self,
        data: &dyn TaskData,
        id: BlobId,
    ) -> Result<Option<StoredSnapshot>, InputError> {
        data.input(id).await?;
        self.on_disk(move |store| StoredSnapshot::open(File::open(store.path(id))?)).await
    }

    /// Checks the file of a blob, and removes it if it is damaged. The caller has the lock under which that file is written.
    pub(super) async fn check_file(&self, id: BlobId, cache: PageCache) -> io::Result<Condition> {
        let store = self.store.clone();
        let condition = spawn_blocking(move || store.check(id, cache)).await??;
        if condition == Condition::Damaged {
            // On another thread, this could outlast a cancelled caller, and hit the next copy.
            self.store.remove_file(id);
            self.findings.add(DamagePlace::File, id);
            // Without its blob, only the cache would ever delete a directory.
            let cache = self.cache();
            if !cache.trees.contains_key(&id) {
                let _swept_later = self.store.discard_tree(id);
            }
        }
        Ok(condition)
    }

    /// The inputs among these blobs that tasks have had before, and that still have their stamps. It reads only metadata, and
    /// changes the thread once for a whole window of shards.
    async fn unchanged(&self, blobs: &[BlobId]) -> Result<Vec<Option<Input>>, InputError> {
        let mut known = Vec::new();
        for id in blobs {
            let mut cache = self.cache();
            known.push((*id, cache.pin(*id), cache.stamp(*id)));
        }
        self.on_disk(move |store| {
            let mut inputs = Vec::new();
            for (id, tree_pin, stamp) in known {
                let mut pins = vec![store.pin(id)];
                pins.extend(tree_pin);
                inputs.push(if stamp.is_some() && store.tree_stamp(id) == stamp {
                    Some(Input { path: store.tree(id), pins })
                } else if store.is_unchanged_file(id) {
                    Some(Input { path: store.path(id), pins })
                } else {
                    None
                });
            }
            Ok(inputs)
        })
        .await
    }

    /// See [`TaskData::resolve`].
    pub(super) async fn resolve(
        &self,
        data: &dyn TaskData,
        id: BlobId,
    ) -> Result<Input, InputError> {
        let alone = self.locks.take(id).await;
        if let Some(input) = self.unchanged(&[id]).await?.pop().flatten() {
            return Ok(input);
        }
        let mut pins = vec![self.store.pin(id)];
        let _not_evicted = self.cache().pin(id);
        let Some(tree) = self.open(data, id).await? else {
            self.store.mark_plain(id);
            return Ok(Input { path: self.store.path(id), pins });
        };
        let _parts = self.pin_parts(&tree);
        let bytes = disk_bytes(&tree);
        let is_unpacked = self.store.has_tree(id);
        if is_unpacked {
            fetch_parts(data, &tree).await?;
        } else {
            self.prepare(data, &tree).await?;
        }
        let findings = self.findings.clone();
        // The lock goes with the work, which continues if the task is cancelled.
        let work = move |store: &Store| {
            let open = |part: BlobId| File::open(store.path(part));
            if !is_unpacked {
                store.keep_tree(id, |into| tree.unpack(into, Access::ReadOnly, open))?;
                return Ok((store.tree_stamp(id), alone));
            }
            // A running task may edit a file that has been compared already. So the next task compares a mended directory again.
            let stamp = store.tree_stamp(id);
            if tree.mend(&store.tree(id), &store.scratch_path(), open)? {
                findings.add(DamagePlace::Directory, id);
                return Ok((None, alone));
            }
            Ok((stamp, alone))
        };
        let (stamp, _alone) = self.on_disk(work).await?;
        pins.extend(self.cache().add(id, bytes, stamp));
        Ok(Input { path: self.store.tree(id), pins })
    }

    /// See [`TaskData::unpack`].
    pub(super) async fn unpack(
        &self,
        data: &dyn TaskData,
        id: BlobId,
        into: PathBuf,
        owner: Option<(u32, u32)>,
    ) -> Result<(), InputError> {
        let tree = self
            .open(data, id)
            .await?
            .ok_or_else(|| InputError::Wrong(format!("{id} is a file, not a directory")))?;
        let _parts = self.pin_parts(&tree);
        self.prepare(data, &tree).await?;
        self.on_disk(move |store| {
            tree.unpack(&into, Access::Writable(owner), |part| File::open(store.path(part)))
        })
        .await
    }

    fn pin_parts(&self, tree: &StoredSnapshot) -> Vec<Arc<()>> {
        let parts: BTreeSet<BlobId> = BTreeSet::from_iter(tree.parts());
        parts.into_iter().map(|part| self.store.pin(part)).collect()
    }

    /// Makes room for a tree, and fetches its parts.
    async fn prepare(&self, data: &dyn TaskData, tree: &StoredSnapshot) -> Result<(), InputError> {
        let bytes = disk_bytes(tree);
        let percent = self.disk_limit;
        let has_room = self
            .on_disk(move |store| store.check_room(bytes.saturating_mul(2), percent))
            .await
            .is_ok();
        while let Some(evicted) = self.evict(if has_room { IDLE_TREES_BYTES_MAX } else { 0 }) {
            let _swept_later = tokio::fs::remove_dir_all(evicted).await;
        }
        fetch_parts(data, tree).await?;
        self.on_disk(move |store| store.check_room(bytes, percent)).await
    }

    /// Returns a directory to delete. It is moved while the cache is locked, so no task finds it in between.
    fn evict(&self, bytes_max: u64) -> Option<PathBuf> {
        let mut cache = self.cache();
        cache.evict(bytes_max).map(|id| self.store.discard_tree(id))
    }

    /// See [`TaskData::list`].
    pub(super) async fn list(&self, data: &dyn TaskData, id: BlobId) -> Result<Input, InputError> {
        let list_pin = self.store.pin(id);
        let blobs = listed(id, data.input(id).await?).await?;
        let unchanged = self.unchanged(&blobs).await?;
        let inputs = futures::stream::iter(blobs.into_iter().zip(unchanged)).map(
            |(blob, input): (BlobId, Option<Input>)| async move {
                match input {
                    Some(input) => Ok(input),
                    None => data.resolve(blob).await,
                }
            },
        );
        let inputs: Vec<Input> = inputs.buffered(AT_ONCE_MAX).try_collect().await?;
        let (paths, mut pins): (Vec<_>, Vec<_>) =
            inputs.into_iter().map(|it| (it.path, it.pins)).unzip();
        let _alone = self.locks.take(id).await;
        let path = self.on_disk(move |store| store.write_list(id, &paths)).await?;
        pins.push(vec![list_pin]);
        Ok(Input { path, pins: pins.concat() })
    }
}

async fn fetch_parts(data: &dyn TaskData, tree: &StoredSnapshot) -> Result<(), InputError> {
    let parts = futures::stream::iter(BTreeSet::from_iter(tree.parts())).map(Ok);
    parts
        .try_for_each_concurrent(
            AT_ONCE_MAX,
            |part| async move { data.input(part).await.map(drop) },
        )
        .await
}

fn disk_bytes(tree: &StoredSnapshot) -> u64 {
    tree.bytes().saturating_add((tree.entries() as u64 + 1) * ENTRY_BYTES)
}

/// The blobs that a list names. `path` is its file.
async fn listed(id: BlobId, path: PathBuf) -> Result<Vec<BlobId>, DataError> {
    let wrong =
        |problem: &str| DataError::Refused(format!("{id} is no list of digests: {problem}"));
    if tokio::fs::metadata(&path).await?.len() > LIST_BYTES_MAX {
        return Err(wrong("it is too long"));
    }
    let text = tokio::fs::read(path).await?;
    let lines = str::from_utf8(&text).map_err(|error| wrong(&error.to_string()))?.lines();
    let blobs = lines.filter_map(|line| line.split_ascii_whitespace().next()).map(str::parse);
    blobs.collect::<Result<_, String>>().map_err(|problem| wrong(&problem))
}

/// See [`TaskData::store_directory`]. `store` stores one blob.
pub(super) async fn store_directory<F: Future<Output = Result<BlobId, DataError>>>(
    client: &Client,
    directory: PathBuf,
    selection: Selection,
    owner: Option<u32>,
    store: impl Fn(Part) -> F + Copy,
) -> Result<Summary, String> {
    let taken = spawn_blocking(move || Snapshot::take(&directory, &selection, owner)).await;
    let snapshot =
        taken.unwrap_or_else(|error| Err(error.into())).map_err(|error| error.to_string())?;
    let send = || async {
        snapshot.send(client, |_bytes| (), store).await.map_err(|error| match error {
            SendError::Cluster(error) => error,
            SendError::Changed(error) => DataError::Disk(error),
        })
    };
    insist(send).await.map(|()| snapshot.summary()).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_directories_go_in_the_order_of_their_use_and_pinned_ones_stay() {
        let mut cache = Cache::default();
        let ids = [1, 2, 3].map(|byte| BlobId([byte; 32]));
        let _running = cache.add(ids[0], 10, None);
        for id in [ids[1], ids[2], ids[1]] {
            cache.add(id, 10, None);
        }
        assert_eq!(
            [20, 10, 10, 0, 0].map(|most| cache.evict(most)),
            [None, Some(ids[2]), None, Some(ids[1]), None]
        );
    }
}
