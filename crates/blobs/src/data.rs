//! Data by digest on this node: it stores new blobs, fetches others, and tells the catalog what it has.
//!
//! A blob is on the disk before the catalog names this node, and it has its other copies before its task is reported as done.

mod archive;
mod blocks;
mod compare;
mod damage;
mod export;
mod feeders;
mod fetch;
mod handover;
mod last_seen;
mod late_failures;
mod objects;
mod place;
mod remote;
mod spare;
mod store;
mod transfer;
mod trees;
mod upload;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, io};

pub use archive::unpack_blobs;
use blocks::{BLOB_BYTES_MAX, BLOCK_BYTES, Blocks, NewBlocks};
use futures::future::BoxFuture;
use late_failures::LateFailures;
use place::Placing;
pub use remote::RemoteData;
use ring::digest::{Context, SHA256};
use ringrift_client::{Client, ClientError};
use ringrift_cluster::blobs::handover::Handover;
use ringrift_cluster::blobs::last_seen::LastSeen;
use ringrift_consensus::Consensus;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{Gossip, State};
use ringrift_net::peers::Peers;
use ringrift_net::relay::Relay;
use ringrift_store::Bucket;
use ringrift_system::clock::Clock;
use ringrift_wire::data::DataReport;
use ringrift_wire::problem::Retry;
use store::{Partial, Store};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::sync::{Notify, OwnedMutexGuard, Semaphore, watch};
use trees::Trees;
use upload::StoreUploads;
use versions::Versions;

/// Blocks that are read at once, and as many that are fetched. A check takes 4 MiB of memory.
const BLOCKS_AT_ONCE_MAX: usize = 8;
/// Blocks of one blob, and blobs of one list or directory, that are on their way at once.
const AT_ONCE_MAX: usize = 4;
/// Copies that others have asked this node for, and that are still on their way.
const SYNCS_MAX: usize = 256;
/// Reports of fetched blobs that are on their way to the catalog. Further fetches wait for them.
const REPORTS_MAX: usize = 16;
/// An upload is ended if one block takes longer.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(300);
/// Time between two reports of a blob that is still being copied: well within [`ringrift_core::limits::BLOB_GRACE`].
const REMINDER_PERIOD: Duration = Duration::from_secs(60);
/// Requests for one copy, each of which waits for [`SYNC_WAIT`]: a day.
const SYNC_ROUNDS_MAX: u32 = 8_640;
/// A request for a copy gets a reply after this time, and the copy goes on.
const SYNC_WAIT: Duration = Duration::from_secs(10);
/// Work waits for a safe copy as long as that takes at 2 Mbit/s. On a slower link, it goes on without.
const BYTES_PER_SECOND_MIN: u64 = 250_000;
/// Tries of a call that may succeed later, and the longest pause between two. Together they take about two minutes: the leader
/// gives a holder up after one.
const TRIES_MAX: u32 = 64;
const TRY_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Why a blob was not stored or fetched.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("{0} is not known; store it with `ringrift data put`")]
    Unknown(BlobId),
    #[error("{0} is lost: all nodes that had it are gone. Start one of them, or store it again")]
    Lost(BlobId),
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    Disk(#[from] io::Error),
}

impl From<ClientError> for DataError {
    fn from(error: ClientError) -> Self {
        match error.problem().map(|problem| problem.code.retry()) {
            Some(Retry::Never) => Self::Refused(error.to_string()),
            Some(Retry::Later | Retry::IfHarmless) | None => Self::Unavailable(error.to_string()),
        }
    }
}

/// The connections of this node to its cluster, which change with the agent's role.
pub struct Connections {
    pub node_id: NodeId,
    pub clock: Clock,
    /// `None` on a client, which has no replica of the catalog.
    pub consensus: Option<Consensus>,
    pub gossip: Gossip,
    /// `host:port` of the agent that has started this one over SSH.
    pub upstream: Option<String>,
    pub peers: Peers,
    pub relay: Arc<Relay>,
    /// A client of this agent itself, which forwards requests to the leader.
    pub own_client: Client,
}

/// The settings of a node's blobs.
#[derive(Debug, Clone)]
pub struct DataSettings {
    /// The object store, if this node can use it itself.
    pub bucket: Option<Bucket>,
    /// Percent of the disk that may be in use before uploads and copies are refused.
    pub disk_limit: u8,
    /// Mebibytes a second that this node may fetch.
    pub rate: Option<NonZeroU32>,
    /// Whether the machine has a known end, so that its blobs need a copy elsewhere.
    pub is_temporary: bool,
}

/// The blobs of this node; cheap to clone.
#[derive(Clone)]
pub struct Data(Arc<DataState>);

struct DataState {
    node_id: NodeId,
    connections: watch::Sender<Arc<Connections>>,
    store: Store,
    trees: Trees,
    bucket: Option<Bucket>,
    disk_limit: u8,
    /// Mebibytes a second, and the time at which the next block may be fetched.
    pace: Option<(NonZeroU32, Mutex<Duration>)>,
    serving: Arc<Semaphore>,
    fetching: Semaphore,
    syncs: Arc<Semaphore>,
    reports: Arc<Semaphore>,
    sync_turns: BlobLocks,
    late_failures: LateFailures,
    locks: BlobLocks,
    /// The disk has a copy that the catalog may lack.
    must_compare: Notify,
    is_leaving: AtomicBool,
    handover: Mutex<Handover>,
    last_seen: Option<Mutex<LastSeen>>,
    placing: Placing,
    uploads: StoreUploads,
    downloads: transfer::Downloads,
    feed_trees: Mutex<feeders::FeedTrees>,
    versions: Mutex<Versions>,
}

/// One task at a time fetches or removes a blob.
#[derive(Debug, Default)]
struct BlobLocks(Mutex<BTreeMap<BlobId, Weak<tokio::sync::Mutex<()>>>>);

impl BlobLocks {
    async fn take(&self, id: BlobId) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(&id).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(id, Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.store.fmt(f)
    }
}

/// The source of a new blob.
#[derive(Debug, Clone, Copy)]
pub enum Source<'a> {
    /// A person or the runner of a pool, who may name the digest that it must have.
    Upload(Option<&'a str>),
    /// The same for a token of one queue, with the bytes that are left of its quota.
    Tenant { expected: Option<&'a str>, room: u64 },
    /// A task. Its work is done, so it may use the disk beyond the limit.
    Task,
    /// The same for the last checkpoint of an evicted task.
    Eviction,
    /// The planner of Trainings. It waits only briefly for the second copy, since it can write the same again.
    Manifest,
}

impl Source<'_> {
    fn check_quota(self, bytes: u64) -> Result<(), DataError> {
        match self {
            Self::Tenant { room, .. } if bytes > room => Err(DataError::Refused(format!(
                "the upload exceeds the quota of this token's queue, which has {room} bytes left. Remove data or forget \
                 ended runs, or ask an operator to raise it with `ringrift data quota`"
            ))),
            _ => Ok(()),
        }
    }
}

impl Data {
    pub fn new(connections: Connections, folder: PathBuf, settings: &DataSettings) -> Self {
        let store = Store::new(folder);
        let disk_limit = settings.disk_limit;
        Self(Arc::new(DataState {
            node_id: connections.node_id.clone(),
            connections: watch::Sender::new(Arc::new(connections)),
            trees: Trees::new(store.clone(), disk_limit),
            store,
            disk_limit,
            bucket: settings.bucket.clone(),
            pace: settings.rate.map(|rate| (rate, Mutex::default())),
            serving: Arc::new(Semaphore::new(BLOCKS_AT_ONCE_MAX)),
            fetching: Semaphore::new(BLOCKS_AT_ONCE_MAX),
            syncs: Arc::new(Semaphore::new(SYNCS_MAX)),
            reports: Arc::new(Semaphore::new(REPORTS_MAX)),
            sync_turns: BlobLocks::default(),
            late_failures: LateFailures::default(),
            locks: BlobLocks::default(),
            must_compare: Notify::new(),
            is_leaving: AtomicBool::new(false),
            handover: Mutex::default(),
            last_seen: if settings.is_temporary { Some(Mutex::default()) } else { None },
            placing: Placing::new(settings),
            uploads: StoreUploads::new(),
            downloads: transfer::Downloads::default(),
            feed_trees: Mutex::default(),
            versions: Mutex::new(Versions::new()),
        }))
    }

    pub fn node_id(&self) -> &NodeId {
        &self.0.node_id
    }

    /// Switches to the connections of the agent's next role. Running tasks keep their locks and cached directories.
    pub fn reconnect(&self, connections: Connections) -> Self {
        self.0.connections.send_replace(Arc::new(connections));
        self.clone()
    }

    fn connections(&self) -> Arc<Connections> {
        Arc::clone(&self.0.connections.borrow())
    }

    /// The members that are not known to be dead.
    pub fn alive(&self) -> BTreeSet<NodeId> {
        let members = self.connections().gossip.members().into_iter();
        members
            .filter(|member| member.state != State::Failed)
            .map(|member| member.node_id)
            .collect()
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let store = self.0.store.clone();
        tokio::task::spawn_blocking(move || work(&store)).await?
    }

    /// Stores a new blob here, on one more node, and where it is safe, as far as the cluster allows.
    pub async fn store(
        &self,
        content: impl AsyncRead + Unpin,
        source: Source<'_>,
    ) -> Result<BlobId, DataError> {
        let mut stored = self.store_all(vec![content], source).await?;
        Ok(stored.pop().ok_or_else(|| io::Error::other("no blob was stored"))?)
    }

    /// No run or name needs these blobs before this returns. So they are reported again and again, or the leader would forget them.
    async fn store_all(
        &self,
        contents: Vec<impl AsyncRead + Unpin>,
        source: Source<'_>,
    ) -> Result<Vec<BlobId>, DataError> {
        let stored = watch::Sender::new(Vec::new());
        let so_far = || stored.borrow().clone();
        let storing = async {
            let mut pins = Vec::new();
            for content in contents {
                let name = format!("new-{:016x}", getrandom::u64().map_err(io::Error::other)?);
                let partial = Arc::new(self.on_disk(|store| store.partial(name)).await?);
                let written = self.write(content, source, &partial).await;
                partial.discard();
                let id = written?;
                pins.push(self.0.store.pin(id));
                stored.send_modify(|all| all.push(id));
                insist(|| self.report(vec![id])).await?;
                if let Err(error) = self.place_new(id, source).await {
                    tracing::warn!(%id, %error, "only this node has a new blob; the leader will try another copy");
                }
            }
            match so_far().into_iter().find(|id| self.0.store.bytes(*id).is_none()) {
                Some(gone) => Err(DataError::Lost(gone)),
                None => Ok(so_far()),
            }
        };
        let mut storing = std::pin::pin!(storing);
        loop {
            match tokio::time::timeout(REMINDER_PERIOD, &mut storing).await {
                Ok(done) => return done,
                Err(_goes_on) => drop(self.report(so_far()).await),
            }
        }
    }

    async fn write(
        &self,
        content: impl AsyncRead + Unpin,
        source: Source<'_>,
        partial: &Arc<Partial>,
    ) -> Result<BlobId, DataError> {
        let blocks = self.receive(content, source, partial).await?;
        let partial = Arc::clone(partial);
        let _alone = self.0.locks.take(blocks.id()).await;
        Ok(self.on_disk(move |store| store.keep(&partial, &blocks).map(|()| blocks.id())).await?)
    }

    /// Fills a partial file, and hashes it.
    async fn receive(
        &self,
        mut content: impl AsyncRead + Unpin,
        source: Source<'_>,
        partial: &Arc<Partial>,
    ) -> Result<Blocks, DataError> {
        let (expected, percent) = match source {
            Source::Upload(expected) | Source::Tenant { expected, room: _ } => {
                (expected, self.0.disk_limit)
            }
            Source::Task | Source::Eviction | Source::Manifest => (None, 100),
        };
        let mut hashes = NewBlocks::default();
        let expects_sha256 = expected.is_some_and(|digest| digest.starts_with("sha256:"));
        let mut sha256 = if expects_sha256 { Some(Context::new(&SHA256)) } else { None };
        // A buffer that grows would read a file in many small parts, each on another thread.
        let mut block = Vec::with_capacity(blocks::BLOCK_LENGTH);
        for number in 0..=BLOB_BYTES_MAX / BLOCK_BYTES {
            block.clear();
            let partial = Arc::clone(partial);
            tokio::time::timeout(
                BLOCK_TIMEOUT,
                (&mut content).take(BLOCK_BYTES).read_to_end(&mut block),
            )
            .await
            .map_err(io::Error::other)??;
            source.check_quota(hashes.bytes() + block.len() as u64)?;
            let is_last = (block.len() as u64) < BLOCK_BYTES;
            (hashes, sha256, block) = self
                .on_disk(move |store| {
                    store.check_room(block.len() as u64, percent)?;
                    hashes.add(&block);
                    if let Some(sha256) = &mut sha256 {
                        sha256.update(&block);
                    }
                    partial.write(number, &block)?;
                    Ok((hashes, sha256, block))
                })
                .await?;
            if is_last {
                break;
            }
        }
        if hashes.bytes() > BLOB_BYTES_MAX {
            return Err(DataError::Refused(format!(
                "a blob may have {BLOB_BYTES_MAX} bytes; nothing was stored"
            )));
        }
        let blocks = hashes.finish();
        let found = match sha256 {
            Some(sha256) => format!("sha256:{}", hex::encode(sha256.finish())),
            None => blocks.id().to_string(),
        };
        if let Some(expected) = expected.filter(|expected| !expected.eq_ignore_ascii_case(&found)) {
            return Err(DataError::Refused(format!(
                "the upload has the digest {found}, not {expected}; nothing was stored"
            )));
        }
        Ok(blocks)
    }

    /// Tells the catalog which of these blobs are here, and which are not.
    async fn report(&self, blobs: Vec<BlobId>) -> Result<(), DataError> {
        if let Some(mut last_seen) = self.last_seen() {
            last_seen.reset(&blobs);
        }
        let report = self.on_disk(|store| {
            let mut report = DataReport::default();
            for id in blobs {
                match store.bytes(id) {
                    Some(bytes) => drop(report.held.insert(id.to_string(), bytes)),
                    None => report.lost.push(id.to_string()),
                }
            }
            Ok(report)
        });
        let connections = self.connections();
        connections
            .own_client
            .post::<_, DataReport>(&format!("/nodes/{}/data", connections.node_id), &report.await?)
            .await?;
        Ok(())
    }

    /// Reads from a blob on this node. A damaged one is removed, so that the leader has it copied again.
    async fn read<T: Send + 'static>(
        &self,
        id: BlobId,
        read: impl FnOnce(&Store) -> io::Result<T> + Send + 'static,
    ) -> Result<T, DataError> {
        use io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
        let place = self.0.serving.acquire().await;
        let found = self.on_disk(read).await;
        drop(place);
        if let Err(error) = &found
            && matches!(error.kind(), InvalidData | UnexpectedEof | NotFound)
            && self.0.store.bytes(id).is_some()
        {
            self.check_again(id).await;
        }
        Ok(found?)
    }

    /// The list of a blob's blocks, for another node.
    pub async fn blocks(&self, id: BlobId) -> Result<Vec<u8>, DataError> {
        self.read(id, move |store| Ok(store.blocks(id)?.to_bytes())).await
    }

    /// One block, for another node; `None` beyond the last one.
    pub async fn block(&self, id: BlobId, number: u64) -> Result<Option<Vec<u8>>, DataError> {
        self.read(id, move |store| {
            let blocks = store.blocks(id)?;
            if number >= blocks.count() {
                return Ok(None);
            }
            store.block(&blocks, number).map(Some)
        })
        .await
    }

    /// Removes the blobs that the cluster has forgotten, and corrects the catalog, such as after this node was away. Also reports
    /// damaged copies, and drops spare ones when the disk is near its limit. Never returns.
    pub fn keep_disk_and_catalog_equal(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::join!(self.keep_comparing(), self.report_damage(), self.keep_room());
        })
    }
}

fn patience_for(bytes: u64) -> Duration {
    SYNC_WAIT + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN)
}

/// Repeats a call while the cluster or a holder is unavailable.
async fn insist<T, F: Future<Output = Result<T, DataError>>>(
    call: impl Fn() -> F,
) -> Result<T, DataError> {
    let mut pause = Duration::from_millis(50);
    for _ in 1..TRIES_MAX {
        match call().await {
            Err(DataError::Unavailable(_)) => tokio::time::sleep(pause).await,
            other => return other,
        }
        pause = TRY_PAUSE_MAX.min(pause * 2);
    }
    call().await
}
