//! The data of a runner in a pod. The runner is no holder: it downloads inputs from the voters, and uploads outputs to them.
//!
//! Example: a pod plays 40 shards with one model. It downloads the model once, and keeps it until the cluster forgets it.

use std::io;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_snapshot::{Part, Selection, Summary};
use ringrift_system::clock::Clock;
use ringrift_wire::data::{BlobStatus, Compared, OnDisk, Stored};
use ringrift_worker::{Input, InputError, TaskData};

use super::blocks::{BLOCK_BYTES, NewBlocks};
use super::compare::COMPARE_PERIOD;
use super::store::{Condition, PageCache, Store};
use super::trees::{self, Trees};
use super::{BlobLocks, DataError, insist};

#[derive(Debug)]
pub struct RemoteData {
    client: Client,
    node: NodeId,
    store: Store,
    trees: Trees,
    locks: BlobLocks,
}

impl RemoteData {
    pub fn new(client: Client, node: NodeId, folder: PathBuf) -> Arc<Self> {
        let store = Store::new(folder);
        Arc::new(Self {
            client,
            node,
            trees: Trees::new(store.clone(), 100),
            store,
            locks: BlobLocks::default(),
        })
    }

    /// Downloads a blob, unless a whole copy is here. The file gets its name when its digest is right.
    async fn fetch(&self, id: BlobId) -> Result<PathBuf, DataError> {
        let _alone = self.locks.take(id).await;
        if matches!(self.trees.check_file(id, PageCache::Keep).await, Ok(Condition::Whole)) {
            return Ok(self.store.path(id));
        }
        let partial = self.store.partial(id.digits())?;
        let mut hashes = NewBlocks::default();
        let mut block = Vec::new();
        let mut write = |block: &[u8]| {
            let number = hashes.bytes() / BLOCK_BYTES;
            hashes.add(block);
            self.store.check_room(BLOCK_BYTES, 100).and_then(|()| partial.write(number, block))
        };
        let whole = usize::try_from(BLOCK_BYTES).map_err(io::Error::other)?;
        let mut of_disk = None;
        let take = |piece: &[u8]| {
            block.extend_from_slice(piece);
            while block.len() >= whole {
                write(block.drain(..whole).as_slice())
                    .map_err(|error| of_disk.insert(error).kind())?;
            }
            Ok(())
        };
        let downloaded = self.client.download(&format!("/data/{id}/content"), take).await;
        let downloaded =
            downloaded.map_err(|error| of_disk.map_or_else(|| error.into(), DataError::Disk));
        downloaded.and_then(|_| Ok(write(&block)?)).inspect_err(|_| partial.discard())?;
        let blocks = hashes.finish();
        let store = self.store.clone();
        if blocks.id() != id {
            return Err(DataError::Unavailable(format!("the download of {id} has another digest")));
        }
        tokio::task::spawn_blocking(move || store.keep(&partial, &blocks))
            .await
            .map_err(io::Error::from)??;
        Ok(self.store.path(id))
    }

    /// Removes the blobs that the cluster has forgotten. Never returns.
    pub fn clean_up(&self, clock: Clock) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                tokio::time::sleep(COMPARE_PERIOD).await;
                self.store.remove_stale_partials(clock.wall());
                let here = Vec::from_iter(self.store.listing().into_iter().map(String::from));
                for blobs in here.chunks(limits::BLOBS_COMPARED_MAX) {
                    if let Err(error) = self.remove_unknown(blobs.to_vec()).await {
                        tracing::debug!(%error, "cannot compare the blobs with the catalog");
                    }
                }
            }
        })
    }

    async fn remove_unknown(&self, blobs: Vec<String>) -> Result<(), DataError> {
        let route = format!("/nodes/{}/data/compare", self.node);
        let on_disk = OnDisk { blobs, after: None, through: None };
        let reply: Compared = self.client.post(&route, &on_disk).await?;
        for id in reply.unknown.iter().flat_map(|digest| digest.parse()) {
            self.store.remove(id);
        }
        Ok(())
    }
}

impl TaskData for RemoteData {
    fn input(&self, blob: BlobId) -> BoxFuture<'_, Result<PathBuf, InputError>> {
        Box::pin(async move { Ok(insist(|| self.fetch(blob)).await?) })
    }

    fn resolve(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>> {
        Box::pin(self.trees.resolve(self, blob))
    }

    fn list(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>> {
        Box::pin(self.trees.list(self, blob))
    }

    fn pin_inherited(&self) -> Arc<()> {
        self.store.pin_inherited()
    }

    fn unpack(
        &self,
        tree: BlobId,
        into: PathBuf,
        owner: Option<(u32, u32)>,
    ) -> BoxFuture<'_, Result<(), InputError>> {
        Box::pin(self.trees.unpack(self, tree, into, owner))
    }

    fn store_directory(
        &self,
        directory: PathBuf,
        selection: Selection,
        owner: Option<u32>,
        _is_urgent: bool,
    ) -> BoxFuture<'_, Result<Summary, String>> {
        let store = move |part: Part| async move {
            let route = format!("/nodes/{}/outputs", self.node);
            let stored: Stored = self.client.upload_from(&route, || Ok(part.reader())).await?;
            stored.digest.parse::<BlobId>().map_err(DataError::Refused)
        };
        Box::pin(trees::store_directory(&self.client, directory, selection, owner, store))
    }

    fn status(&self, blob: BlobId) -> BoxFuture<'_, Option<BlobStatus>> {
        Box::pin(async move { self.client.get(&format!("/data/{blob}")).await.ok() })
    }

    fn renew(&self, blobs: Vec<BlobId>) -> BoxFuture<'_, ()> {
        Box::pin(async move { drop(self.client.missing_blobs(&blobs).await) })
    }

    fn outputs(&self, files: Vec<tokio::fs::File>) -> BoxFuture<'_, Result<Vec<BlobId>, String>> {
        Box::pin(async move {
            let route = format!("/nodes/{}/outputs", self.node);
            let mut blobs = Vec::new();
            for file in &files {
                // Each try opens the checked file anew, from its beginning.
                let path = PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
                let upload = || async { Ok(self.client.upload::<Stored>(&route, &path).await?) };
                blobs
                    .push(insist(upload).await.map_err(|error| error.to_string())?.digest.parse()?);
            }
            Ok(blobs)
        })
    }
}
