//! Reads whole blobs as streams: from their holders, the object store and backup files.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Bytes;
use axum::http::Method;
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _};
use ringrift_core::data::BlobId;
use ringrift_net::gossip::Member;
use ringrift_store::{Bucket, Content};
use ringrift_wire::backup::{BackupError, Reader};
use ringrift_wire::status::RaftStatus;
use ringrift_wire::store::StoreStatus;
use tokio::io::AsyncReadExt as _;
use tokio_util::io::{ReaderStream, StreamReader};

use super::blocks::{BLOCK_BYTES, Blocks, NewBlocks};
use super::store::{PageCache, Store};
use super::{Data, DataError, SYNC_WAIT, Source};

/// The default of 4 KiB would cost a write to the socket each.
const PART_BUFFER_BYTES: usize = 256 * 1024;

impl Data {
    /// The checked bytes of a blob, from this node or its holders. It takes no room on this disk.
    pub(crate) async fn pass_through(&self, id: BlobId) -> Result<Content, DataError> {
        if self.0.store.bytes(id).is_some() {
            return Ok(self.read_here(id, 0));
        }
        let (holders, _has_room) = self.holders(id).await?;
        let path = format!("/data/{id}/blocks");
        let blocks = self.ask_holders(&holders, 0, &path, |list| Blocks::read(id, &list)).await?;
        let numbers = futures::stream::iter(0..blocks.count()).enumerate();
        let shared = Arc::new((self.clone(), holders, blocks, path));
        let one = move |(turn, number): (usize, u64)| {
            let shared = Arc::clone(&shared);
            async move {
                let (data, holders, blocks, path) = &*shared;
                data.pace(blocks.length(number)).await;
                let check = |block: Bytes| blocks.has(number, &block).then_some(block);
                data.ask_holders(holders, turn, &format!("{path}/{number}"), check).await
            }
        };
        Ok(numbers.then(one).map_err(io::Error::other).boxed())
    }

    /// As [`Self::pass_through`], and else from the store.
    pub(super) async fn without_copy(&self, id: BlobId) -> Result<Content, DataError> {
        match (self.pass_through(id).await, &self.0.bucket) {
            (Err(_), Some(bucket)) => Ok(self.checked(id, self.open_stored(bucket, id).await?)),
            (outcome, _) => outcome,
        }
    }

    fn read_here(&self, id: BlobId, first_block: u64) -> Content {
        let blocks = futures::stream::try_unfold(
            (self.clone(), first_block, self.0.store.pin(id)),
            move |(data, number, pin)| async move {
                let block = data.block(id, number).await.map_err(io::Error::other)?;
                Ok(block.map(|block| (Bytes::from(block), (data, number + 1, pin))))
            },
        );
        blocks.boxed()
    }

    /// The checked bytes of any blob of the cluster. This node keeps a copy if it has room.
    pub fn content(&self, id: BlobId) -> BoxFuture<'_, Result<Content, DataError>> {
        Box::pin(async move {
            match self.fetch(id).await {
                Ok(_path) => Ok(self.read_here(id, 0)),
                Err(DataError::Disk(error)) if error.kind() == io::ErrorKind::StorageFull => {
                    self.without_copy(id).await.map_err(|_elsewhere| error.into())
                }
                Err(error) => Err(error),
            }
        })
    }

    /// The [content](Self::content) of a text that the cluster has written itself, and that fits into memory.
    pub async fn text(&self, id: BlobId) -> Result<String, DataError> {
        let mut text = String::new();
        StreamReader::new(self.content(id).await?).read_to_string(&mut text).await?;
        Ok(text)
    }

    /// At most `length` bytes of [`Self::content`], from `offset` on.
    pub async fn part(&self, id: BlobId, offset: u64, length: u64) -> Result<Content, DataError> {
        let whole = self.content(id).await?;
        let (content, skipped) = match self.0.store.bytes(id) {
            Some(bytes) if offset >= bytes => return Ok(futures::stream::empty().boxed()),
            Some(_) => (self.read_here(id, offset / BLOCK_BYTES), offset % BLOCK_BYTES),
            None => (whole, offset),
        };
        let mut reader = StreamReader::new(content);
        tokio::io::copy_buf(&mut (&mut reader).take(skipped), &mut tokio::io::sink()).await?;
        Ok(ReaderStream::with_capacity(reader.take(length), PART_BUFFER_BYTES).boxed())
    }

    /// The leader, or the only agent that a machine of `--ssh` reaches; `None` if this agent leads.
    pub(super) async fn other_leader(&self) -> Result<Option<Member>, DataError> {
        let connections = self.connections();
        let RaftStatus { leader_id, .. } = connections.own_client.get("/raft/status").await?;
        let leader =
            self.upstream().or_else(|| connections.gossip.member(&leader_id?.parse().ok()?));
        let leader =
            leader.ok_or_else(|| DataError::Unavailable("no leader is known".to_owned()))?;
        Ok(Some(leader).filter(|it| it.node_id != *self.node_id()))
    }

    /// Fetches a blob that no holder has delivered, or returns `cause` if it is not stored. The caller has its lock.
    pub(super) async fn copy_from_store(
        &self,
        id: BlobId,
        cause: DataError,
    ) -> Result<(), DataError> {
        let bytes = self.record_of(id).await.ok().filter(|blob| blob.stored).ok_or(cause)?.bytes;
        let percent = self.0.disk_limit;
        self.on_disk(move |store| store.check_room_for_download(bytes, percent)).await?;
        let cause = match &self.0.bucket {
            Some(bucket) => {
                match self.open_stored(bucket, id).and_then(|it| self.download(it, id)).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => {
                        self.request_verification(id).await;
                        damaged(id)
                    }
                    Err(error @ DataError::Unavailable(_)) => error,
                    Err(error) => return Err(error),
                }
            }
            None => DataError::Unavailable(format!(
                "{id} is only in the store, and {} has no --store",
                self.node_id()
            )),
        };
        // The leader has credentials, so workers need none. A copy on its disk makes the transfer resumable.
        let leader = self.other_leader().await?.ok_or(cause)?;
        match self.let_leader_fetch(&leader, id).await {
            Ok(()) => self.copy_from(id, vec![leader], PageCache::Keep).await,
            Err(maybe_full) => {
                let content = self.stream_from(&leader, id).await.ok_or(maybe_full)?;
                if self.download(content, id).await? { Ok(()) } else { Err(damaged(id)) }
            }
        }
    }

    /// Fetches a blob from holders behind NAT, to which only replicas have a way. A full leader passes it on without keeping it.
    /// Returns `cause` if that fails too. The caller has the blob's lock.
    pub(super) async fn copy_through_leader(
        &self,
        id: BlobId,
        cause: DataError,
    ) -> Result<(), DataError> {
        let Ok(Some(leader)) = self.other_leader().await else { return Err(cause) };
        let content = match self.let_leader_fetch(&leader, id).await {
            Ok(()) => return self.copy_from(id, vec![leader], PageCache::Keep).await,
            Err(_maybe_full) => self.stream_from(&leader, id).await,
        };
        let Some(content) = content else { return Err(cause) };
        if self.download(content, id).await? { Ok(()) } else { Err(cause) }
    }

    /// It stops at an election: the new leader may be this agent, and the old one would then wait here for the blob's lock.
    async fn let_leader_fetch(&self, leader: &Member, id: BlobId) -> Result<(), DataError> {
        let deposed = async {
            loop {
                tokio::time::sleep(SYNC_WAIT).await;
                if let Ok(current) = self.other_leader().await
                    && current.is_none_or(|current| current.node_id != leader.node_id)
                {
                    return DataError::Unavailable(format!("{} no longer leads", leader.node_id));
                }
            }
        };
        tokio::select! {
            outcome = self.ask_until_done(leader, id, "sync") => outcome,
            error = deposed => Err(error),
        }
    }

    pub(super) async fn stream_from(&self, member: &Member, id: BlobId) -> Option<Content> {
        self.call(member, Method::GET, &format!("/data/{id}/content")).await.ok()
    }

    async fn open_stored(&self, bucket: &Bucket, id: BlobId) -> Result<Content, DataError> {
        let StoreStatus { cluster_id, ancestors, .. } = &*self.store_status().await?;
        let clusters = [std::slice::from_ref(cluster_id), ancestors].concat();
        bucket.blob(&clusters, id).await.map_err(|error| unavailable(id, &error))
    }

    /// Returns whether the content had its digest.
    async fn download(&self, content: Content, id: BlobId) -> Result<bool, DataError> {
        let paced = content.and_then(|piece| async move {
            self.pace(piece.len() as u64).await;
            Ok(piece)
        });
        let content = StreamReader::new(Box::pin(paced));
        let _only_writer = self.0.downloads.writers.take(id).await;
        let partial = Arc::new(self.on_disk(move |store| store.partial(id.digits())).await?);
        let outcome = match self.receive(content, Source::Upload(None), &partial).await {
            Ok(blocks) if blocks.id() == id => {
                self.on_disk(move |store| store.keep(&partial, &blocks)).await?;
                return Ok(true);
            }
            Ok(_) => Ok(false),
            Err(DataError::Disk(error)) if error.kind() != io::ErrorKind::StorageFull => {
                Err(unavailable(id, &error))
            }
            Err(error) => Err(error),
        };
        partial.discard();
        outcome
    }

    /// The stream of an object breaks at its end if it has another digest.
    fn checked(&self, id: BlobId, content: Content) -> Content {
        let pieces = futures::stream::try_unfold(
            (self.clone(), content, blake3::Hasher::new()),
            move |(data, mut content, mut hasher)| async move {
                if let Some(piece) = content.try_next().await? {
                    hasher.update(&piece);
                    return Ok(Some((piece, (data, content, hasher))));
                }
                if hasher.finalize() == id.0 {
                    return Ok(None);
                }
                tokio::spawn(async move { data.request_verification(id).await });
                Err(io::Error::other(damaged(id)))
            },
        );
        pieces.boxed()
    }
}

fn unavailable(id: BlobId, error: &io::Error) -> DataError {
    DataError::Unavailable(format!("cannot fetch {id} from the store: {error}"))
}

/// A later try finds the blob whole or lost.
fn damaged(id: BlobId) -> DataError {
    DataError::Unavailable(format!("the store has delivered other bytes than {id}; try again"))
}

/// Writes the blobs of a backup into the data directory of an agent that is not running. It blocks.
pub fn unpack_blobs(
    backup: &mut Reader<impl Read>,
    directory: PathBuf,
) -> Result<BTreeSet<BlobId>, BackupError> {
    let store = Store::new(directory);
    let mut unpacked = BTreeSet::new();
    let whole = usize::try_from(BLOCK_BYTES).map_err(io::Error::other)?;
    while let Some(id) = backup.next_blob()? {
        let partial = store.partial(id.digits())?;
        let mut hashes = NewBlocks::default();
        let mut block = Vec::new();
        let mut write = |block: &[u8]| {
            partial.write(hashes.bytes() / BLOCK_BYTES, block).map(|()| hashes.add(block))
        };
        while let Some(piece) = backup.block()? {
            block.extend(piece);
            if block.len() >= whole {
                write(block.drain(..whole).as_slice())?;
            }
        }
        write(&block)?;
        let blocks = hashes.finish();
        if blocks.id() != id {
            return Err(BackupError::Damaged(format!("{id} has other content")));
        }
        store.keep(&partial, &blocks)?;
        unpacked.insert(id);
    }
    Ok(unpacked)
}
