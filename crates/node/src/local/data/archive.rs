//! Moves blobs between nodes and the places that outlive them: the object store and backup files.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_core::data::BlobId;
use ringrift_store::{Bucket, Content};
use ringrift_wire::backup::{BackupError, Reader};
use ringrift_wire::data::BlobStatus;
use ringrift_wire::status::RaftStatus;
use ringrift_wire::store::StoreStatus;
use tokio_util::io::StreamReader;

use super::blocks::{BLOCK_BYTES, Blocks, NewBlocks};
use super::store::Store;
use super::{Data, DataError, SYNC_ROUNDS_MAX, Source};

impl Data {
    /// The checked bytes of a blob, from this node or its holders. It takes no room on this disk.
    pub(crate) async fn pass_through(&self, id: BlobId) -> Result<Content, DataError> {
        if self.0.store.bytes(id).is_some() {
            return self.cached(id).await;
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

    /// The checked bytes of a blob from any source, by way of this disk.
    pub(crate) async fn cached(&self, id: BlobId) -> Result<Content, DataError> {
        Ok(self.content(id).await?.map_ok(Bytes::from).map_err(io::Error::other).boxed())
    }

    /// Fetches a blob that no holder has delivered, or returns `cause` if it is not stored. The caller has its lock.
    pub(super) async fn copy_from_store(
        &self,
        id: BlobId,
        cause: DataError,
    ) -> Result<(), DataError> {
        let ways = self.ways();
        let status = ways.own_client.get::<BlobStatus>(&format!("/data/{id}")).await;
        if !status.is_ok_and(|blob| blob.stored) {
            return Err(cause);
        }
        let cause = match &self.0.bucket {
            Some(bucket) => match self.download(bucket, id).await {
                Err(error @ DataError::Unavailable(_)) => error,
                outcome => return outcome,
            },
            None => DataError::Unavailable(format!(
                "{id} is only in the store, and {} has no --store",
                self.node_id()
            )),
        };
        // The leader has credentials, so workers need none.
        let RaftStatus { leader_id, .. } = ways.own_client.get("/raft/status").await?;
        let leader = ways.requests.gossip.members().into_iter().find(|it| {
            Some(it.node_id.as_str()) == leader_id.as_deref() && it.node_id != *self.node_id()
        });
        let leader = self.upstream().or(leader).ok_or(cause)?;
        for _ in 0..SYNC_ROUNDS_MAX {
            if self.ask_to_sync(id, &leader).await?.done {
                break;
            }
        }
        self.copy_from(id, vec![leader]).await
    }

    async fn download(&self, bucket: &Bucket, id: BlobId) -> Result<(), DataError> {
        let unavailable = |error: io::Error| {
            DataError::Unavailable(format!("cannot fetch {id} from the store: {error}"))
        };
        let StoreStatus { cluster_id, ancestors, .. } =
            self.ways().own_client.get("/cluster/store").await?;
        let clusters = [vec![cluster_id], ancestors].concat();
        let content = bucket.blob(&clusters, id).await.map_err(unavailable)?;
        let paced = content.and_then(|piece| async move {
            self.pace(piece.len() as u64).await;
            Ok(piece)
        });
        let content = StreamReader::new(Box::pin(paced));
        let partial = Arc::new(self.on_disk(move |store| store.partial(id.digits())).await?);
        let error = match self.receive(content, Source::Upload(None), &partial).await {
            Ok(blocks) if blocks.id() == id => {
                return Ok(self.on_disk(move |store| store.keep(&partial, &blocks)).await?);
            }
            Ok(_) => DataError::Refused(format!(
                "{id} is damaged in {}; delete that object, and store the blob again",
                bucket.location()
            )),
            Err(DataError::Disk(error)) if error.kind() != io::ErrorKind::StorageFull => {
                unavailable(error)
            }
            Err(error) => error,
        };
        partial.discard();
        Err(error)
    }
}

/// Writes the blobs of a backup into the data directory of an agent that is not running. It blocks.
pub(crate) fn unpack_blobs(
    backup: &mut Reader<impl Read>,
    directory: PathBuf,
) -> Result<BTreeSet<BlobId>, BackupError> {
    let (store, mut unpacked) = (Store::new(directory), BTreeSet::new());
    let whole = usize::try_from(BLOCK_BYTES).map_err(io::Error::other)?;
    while let Some(id) = backup.next_blob()? {
        let partial = store.partial(id.digits())?;
        let (mut hashes, mut block) = (NewBlocks::default(), Vec::new());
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
