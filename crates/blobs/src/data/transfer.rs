//! Copies the blocks of a blob between nodes. They are hashed and written as they arrive, and passed on once they are checked.
//!
//! Example: a model has 30 blocks and three holders. Four blocks are on their way at once, each from the next holder, or all from
//! a [feeder](super::feeders). A block that does not come, or is wrong, is asked of the others.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Seek as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use axum::body::Bytes;
use axum::http::Method;
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_core::data::BlobId;
use ringrift_net::gossip::Member;
use ringrift_net::peers::CALL_TIMEOUT;
use ringrift_store::Content;
use rustix::buffer::spare_capacity;
use tokio::io::AsyncReadExt as _;
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::timeout;
use tokio_util::io::StreamReader;

use super::blocks::{BLOCK_BYTES, Blocks, hasher};
use super::fetch::{CallError, in_turn};
use super::store::{PageCache, Partial};
use super::{AT_ONCE_MAX, BlobLocks, Data, DataError};

/// Bytes that are read or written at once. They stay in the cache of a CPU between the socket and the file.
const PIECE_BYTES: u64 = 512 << 10;
/// A feeder that needs longer for a block is left for the holders.
const FEEDER_PATIENCE: Duration = Duration::from_secs(10);

/// The blobs that are on their way to this node.
#[derive(Default)]
pub(super) struct Downloads {
    running: Mutex<BTreeMap<BlobId, Weak<Download>>>,
    pub(super) writers: BlobLocks,
}

impl Downloads {
    fn running(&self) -> MutexGuard<'_, BTreeMap<BlobId, Weak<Download>>> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|_, it| it.strong_count() > 0);
        running
    }
}

struct Download {
    blocks: Blocks,
    partial: Partial,
    cache: PageCache,
    missing: watch::Sender<BTreeSet<u64>>,
    /// A write of unchecked bytes outlives a cancelled download, and must not land in the next one.
    _only_writer: OwnedMutexGuard<()>,
}

impl Data {
    pub(super) async fn copy_from(
        &self,
        id: BlobId,
        holders: Vec<Member>,
        cache: PageCache,
    ) -> Result<(), DataError> {
        let path = format!("/data/{id}/blocks");
        let blocks = self.ask_holders(&holders, 0, &path, |list| Blocks::read(id, &list)).await?;
        let download = &self.begin_download(blocks, cache).await?;
        let feeder = &self.find_feeder(&download.blocks, &holders).await;
        let holders = &holders;
        let is_fed = &AtomicBool::new(true);
        let one = |(turn, number): (usize, u64)| async move {
            self.pace(download.blocks.length(number)).await;
            let _place = self.0.fetching.acquire().await;
            if let Some(feeder) = feeder
                && is_fed.load(Ordering::Relaxed)
            {
                let deadline = self.now() + FEEDER_PATIENCE;
                let copied = self.copy_block(download, number, feeder, FEEDER_PATIENCE).await?;
                is_fed.fetch_and(copied.is_ok() && self.now() < deadline, Ordering::Relaxed);
                if copied.is_ok() {
                    return Ok(());
                }
            }
            let mut problem = String::new();
            for holder in in_turn(holders, turn) {
                match self.copy_block(download, number, holder, CALL_TIMEOUT).await? {
                    Ok(()) => return Ok(()),
                    Err(cause) => problem = format!("{}: {cause}", holder.node_id),
                }
            }
            Err(DataError::Unavailable(format!("cannot fetch block {number} of {id}: {problem}")))
        };
        let missing = download.missing.borrow().clone();
        futures::stream::iter(missing)
            .enumerate()
            .map(Ok)
            .try_for_each_concurrent(AT_ONCE_MAX, one)
            .await?;
        let whole = Arc::clone(download);
        Ok(self.on_disk(move |store| store.keep(&whole.partial, &whole.blocks)).await?)
    }

    async fn begin_download(&self, blocks: Blocks, cache: PageCache) -> io::Result<Arc<Download>> {
        let id = blocks.id();
        let percent = self.0.disk_limit;
        let _only_writer = self.0.downloads.writers.take(id).await;
        let begun = self.on_disk(move |store| {
            let partial = store.partial(id.digits())?;
            let missing = partial.missing(&blocks);
            store.check_room_for_download(
                missing.iter().map(|it| blocks.length(*it)).sum(),
                percent,
            )?;
            let missing = watch::Sender::new(BTreeSet::from_iter(missing));
            Ok(Arc::new(Download { blocks, partial, cache, missing, _only_writer }))
        });
        let download = begun.await?;
        self.0.downloads.running().insert(id, Arc::downgrade(&download));
        Ok(download)
    }

    /// The outer error is that of this disk, and the inner one that of the source.
    async fn copy_block(
        &self,
        download: &Arc<Download>,
        number: u64,
        source: &Member,
        patience: Duration,
    ) -> io::Result<Result<(), CallError>> {
        let path = format!("/data/{}/blocks/{number}", download.blocks.id());
        let reply =
            timeout(patience, self.call(source, Method::GET, &format!("{path}?unchecked=true")))
                .await;
        let mut content = match reply.unwrap_or_else(|late| Err(late.into())) {
            Ok(content) => StreamReader::new(content),
            Err(error) => return Ok(Err(error)),
        };
        let length = download.blocks.length(number);
        let percent = self.0.disk_limit;
        let mut hashed = Box::new(hasher(number));
        let mut piece = piece_for(length);
        loop {
            let offset = hashed.count();
            if let Err(error) = fill(&mut piece, &mut content, patience).await {
                return Ok(Err(error));
            }
            let end = offset + piece.len() as u64;
            if piece.is_empty() || end > length {
                break;
            }
            hashed.update(&piece);
            let download = Arc::clone(download);
            let written = self.on_disk(move |store| {
                let Download { partial, cache, .. } = &*download;
                if offset == 0 {
                    // Other fetches and tasks fill the disk too.
                    store.check_room(length, percent).inspect_err(|_full| partial.discard())?;
                }
                partial.write_at(number * BLOCK_BYTES + offset, &piece)?;
                if end == BLOCK_BYTES {
                    partial.start_flush(number, *cache);
                }
                Ok(piece)
            });
            piece = written.await?;
        }
        if !download.blocks.has_hashed(number, &hashed) {
            // The source checks this one, and removes a damaged copy.
            drop(timeout(patience, self.call(source, Method::GET, &path)).await);
            return Ok(Err("it sent wrong bytes".into()));
        }
        download.missing.send_if_modified(|it| it.remove(&number));
        Ok(Ok(()))
    }

    /// A block for a node that checks it. If the blob is on its way here, this waits for that block.
    /// Beyond the end of the file it is empty, so that the other node notices a truncated copy.
    pub async fn unchecked_block(&self, id: BlobId, number: u64) -> Result<Content, DataError> {
        let download = self.0.downloads.running().get(&id).cloned().unwrap_or_default();
        if let Some(mut missing) = download.upgrade().map(|it| it.missing.subscribe()) {
            let arrived = timeout(FEEDER_PATIENCE, missing.wait_for(|it| !it.contains(&number)));
            if arrived.await.is_err() {
                return Err(DataError::Unavailable(format!(
                    "block {number} has not arrived here yet"
                )));
            }
        }
        let opened = self.on_disk(move |store| {
            let partial = download.upgrade().and_then(|it| it.partial.open_to_read().ok());
            let mut file = partial.map_or_else(|| File::open(store.path(id)), Ok)?;
            let length = file.metadata()?.len();
            // A file system refuses offsets beyond its largest file.
            let start = number.saturating_mul(BLOCK_BYTES).min(length);
            file.seek(io::SeekFrom::Start(start))?;
            Ok((file, (length - start).min(BLOCK_BYTES)))
        });
        let data = self.clone();
        let next = move |(file, left)| data.clone().next_piece(file, left);
        Ok(futures::stream::try_unfold(opened.await?, next).boxed())
    }

    async fn next_piece(self, file: File, left: u64) -> io::Result<Option<(Bytes, (File, u64))>> {
        if left == 0 {
            return Ok(None);
        }
        let place = Arc::clone(&self.0.serving).acquire_owned().await;
        let read = tokio::task::spawn_blocking(move || {
            // Held here, since a stalled receiver stops polling this future.
            let _place = place;
            let mut piece = piece_for(left);
            let bytes = rustix::io::read(&file, spare_capacity(&mut piece))? as u64;
            Ok((bytes > 0).then(|| (piece.into(), (file, left.saturating_sub(bytes)))))
        });
        read.await?
    }
}

fn piece_for(bytes: u64) -> Vec<u8> {
    Vec::with_capacity(bytes.min(PIECE_BYTES).try_into().unwrap_or(0))
}

/// It may take any time while bytes arrive, since many blocks may share a slow link.
async fn fill(
    piece: &mut Vec<u8>,
    content: &mut StreamReader<Content, Bytes>,
    patience: Duration,
) -> Result<(), CallError> {
    piece.clear();
    while piece.len() < piece.capacity() && timeout(patience, content.read_buf(piece)).await?? > 0 {
    }
    Ok(())
}
