//! Uploads single blobs to the object store. Any agent with `--store` can, but a blob counts as stored only once the leader
//! has seen it there: another agent's credentials may lead to another place.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_consensus::Consensus;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_store::Bucket;
use tokio::sync::{Mutex, MutexGuard, OwnedMutexGuard, Semaphore, watch};
use tokio::time::timeout;

use super::{BlobLocks, Data, DataError, SYNC_WAIT, patience_for};

/// Uploads that go on after their callers have left.
const UPLOADS_MAX: u8 = 8;
/// After a failed upload, an agent leaves its blobs to the leader for this time.
const FAILURE_PAUSE: Duration = Duration::from_secs(300);

pub(super) struct StoreUploads {
    turns: BlobLocks,
    places: Arc<Semaphore>,
    paused_until: watch::Sender<Duration>,
    deletion: Mutex<()>,
}

impl StoreUploads {
    pub(super) fn new() -> Self {
        Self {
            turns: BlobLocks::default(),
            places: Arc::new(Semaphore::new(UPLOADS_MAX.into())),
            paused_until: watch::Sender::default(),
            deletion: Mutex::default(),
        }
    }
}

impl Data {
    /// The leader holds this from its last look at the catalog until it has deleted forgotten blobs from the store.
    pub(crate) async fn lock_deletion(&self) -> MutexGuard<'_, ()> {
        self.0.uploads.deletion.lock().await
    }

    /// Waits for another upload of the same blob by this agent.
    pub(crate) async fn lock_upload(&self, id: BlobId) -> OwnedMutexGuard<()> {
        self.0.uploads.turns.take(id).await
    }

    /// Puts a blob into this agent's store. Returns whether it is there within some seconds; the upload goes on.
    pub fn upload(&self, id: BlobId) -> BoxFuture<'_, Result<bool, DataError>> {
        Box::pin(async move {
            timeout(SYNC_WAIT, self.upload_unless_cut_off(id))
                .await
                .map_or(Ok(false), |done| done.map(|()| true))
        })
    }

    /// Parts are tried for minutes. Meanwhile the leader may reach the store, or else it reports the outage.
    async fn upload_unless_cut_off(&self, id: BlobId) -> Result<(), DataError> {
        let is_leader = self
            .connections()
            .consensus
            .as_ref()
            .is_some_and(|consensus| consensus.leadership().borrow().is_leader);
        let cut_off = async {
            match &self.0.bucket {
                Some(bucket) if !is_leader => bucket.wait_for_outage().await,
                Some(_) | None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = cut_off => Err(DataError::Refused(format!("{} cannot reach the store", self.node_id()))),
            outcome = self.upload_in_turn(id) => outcome,
        }
    }

    async fn upload_in_turn(&self, id: BlobId) -> Result<(), DataError> {
        let refused = |cause| DataError::Refused(format!("{} {cause}", self.node_id()));
        let bucket = self.0.bucket.clone().ok_or_else(|| refused("has no --store"))?;
        let (location, cluster) = self.store_of_cluster().await?;
        if location.as_deref() != Some(bucket.location()) {
            return Err(refused("has another --store than the leader"));
        }
        let uploads = &self.0.uploads;
        let data = self.clone();
        let held = (self.lock_upload(id).await, Arc::clone(&uploads.places).acquire_owned().await);
        let leader = self.leading();
        if leader.is_none() && self.now() < *uploads.paused_until.borrow() {
            return Err(refused("has just failed to reach the store"));
        }
        let upload = tokio::spawn(async move {
            let _held = held;
            match leader {
                Some(consensus) => data.put_and_record(&consensus, &bucket, &cluster, id).await,
                None => data.put_own(&bucket, &cluster, id).await,
            }
        });
        upload.await.map_err(io::Error::other)?
    }

    /// The location of the cluster's store, and the cluster's id. A replica knows both without a leader.
    async fn store_of_cluster(&self) -> Result<(Option<String>, String), DataError> {
        if let Some(replica) = &self.connections().consensus {
            let (location, cluster) = replica.read(|machine| {
                (machine.catalog().store().location.clone(), machine.cluster_id().to_owned())
            });
            if location.is_some() {
                return Ok((location, cluster));
            }
        }
        let status = self.store_status().await?;
        Ok((status.location.clone(), status.cluster_id.clone()))
    }

    /// A replica also uploads blobs that it lacks, since it may have outlived the leader.
    async fn put_own(&self, bucket: &Bucket, cluster: &str, id: BlobId) -> Result<(), DataError> {
        let recorded_bytes = || {
            let replica = self.connections().consensus.clone()?;
            replica.read(|machine| Some(machine.catalog().blobs().get(&id)?.bytes))
        };
        let bytes = self.0.store.bytes(id).or_else(recorded_bytes).ok_or(DataError::Unknown(id))?;
        self.put_if_absent(bucket, cluster, id, bytes).await.inspect_err(|error| {
            tracing::warn!(%id, %error, "cannot upload to the store; leaving that to the leader");
            self.0.uploads.paused_until.send_replace(self.now() + FAILURE_PAUSE);
        })
    }

    async fn put_and_record(
        &self,
        consensus: &Consensus,
        bucket: &Bucket,
        cluster: &str,
        id: BlobId,
    ) -> Result<(), DataError> {
        let bytes = consensus.read(|machine| {
            let catalog = machine.catalog();
            // The format allows a record of stored blobs once it has that of the store.
            let early =
                || DataError::Unavailable("the leader has not opened the store yet".to_owned());
            catalog.store().location.as_ref().ok_or_else(early)?;
            catalog.blobs().get(&id).map(|it| it.bytes).ok_or(DataError::Unknown(id))
        })?;
        // The same content may have been forgotten a moment ago. Any later deletion finds it in the catalog.
        drop(self.lock_deletion().await);
        self.put_if_absent(bucket, cluster, id, bytes).await?;
        // A leaving node asks for each of its blobs, most of which are recorded.
        if consensus.read(|machine| machine.catalog().store().blobs.contains(&id)) {
            return Ok(());
        }
        let change = DataChange::SetStored { blobs: vec![id], is_stored: true };
        let recorded = consensus.propose(vec![Command::ChangeData(change)]).await;
        recorded.map(drop).map_err(|error| DataError::Unavailable(error.to_string()))
    }

    async fn put_if_absent(
        &self,
        bucket: &Bucket,
        cluster: &str,
        id: BlobId,
        bytes: u64,
    ) -> Result<(), DataError> {
        if bucket.has_blob(cluster, id, bytes).await {
            return Ok(());
        }
        tracing::debug!(%id, "uploading to the store");
        let written = bucket.put_blob(cluster, id, bytes, self.pass_through(id).await?).await;
        written.map_err(|error| DataError::Unavailable(format!("cannot upload {id}: {error}")))
    }

    /// Gets a blob of this node into the store and its record: by an upload from here if possible, or else through the leader.
    pub(super) fn bring_to_store(&self, id: BlobId) -> BoxFuture<'_, Result<(), DataError>> {
        Box::pin(async move {
            let own = self.upload_unless_cut_off(id).await;
            match self.other_leader().await? {
                Some(leader) => self.ask_until_done(&leader, id, "store").await,
                None => own,
            }
        })
    }

    /// Lets another holder upload a blob, which spares the leader's link. Returns whether one says that it has.
    pub(crate) async fn delegate_upload(
        &self,
        id: BlobId,
        bytes: u64,
        consensus: &Consensus,
    ) -> bool {
        let is_here = self.0.store.bytes(id).is_some();
        let names = consensus.read(|machine| {
            let catalog = machine.catalog();
            let holders = catalog.blobs().get(&id).into_iter().flat_map(|blob| blob.holders.iter());
            // Voters tend to share a link.
            Vec::from_iter(
                holders
                    .filter(|it| !is_here || !catalog.lasting().contains(it))
                    .map(NodeId::to_string),
            )
        });
        let (holders, _has_room) = self.holders_among(&names);
        for holder in holders.iter().take(limits::COPIES_MIN) {
            let asked = timeout(
                patience_for(bytes) * UPLOADS_MAX.into(),
                self.ask_until_done(holder, id, "store"),
            );
            if let Ok(Ok(())) = asked.await {
                return true;
            }
        }
        false
    }
}
