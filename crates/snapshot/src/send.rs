//! Brings a snapshot into the cluster.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::{Client, ClientError};
use ringrift_spec::data::BlobId;

use crate::part::{Part, changed};
use crate::snapshot::Snapshot;

/// Parts that are on their way at once. Each waits for two disks and a commit, and takes a block of the agent's memory.
const PARTS_AT_ONCE_MAX: usize = 3;
/// Time between two renewals of the parts that have arrived: well within [`ringrift_spec::limits::BLOB_GRACE`].
const RENEWAL_PERIOD: Duration = Duration::from_secs(60);

/// Why a snapshot was not stored.
#[derive(Debug)]
pub enum SendError<E> {
    /// The cluster did not take it.
    Cluster(E),
    /// Its files are no longer as they were.
    Changed(io::Error),
}

impl Snapshot {
    /// Passes the blobs that the cluster lacks to `store`, and lets the tree retain its parts. `announce` first gets the bytes of
    /// those blobs. A repeat continues where this call has stopped.
    ///
    /// # Errors
    /// As [`SendError`] says.
    pub async fn send<E: From<ClientError>, F: Future<Output = Result<BlobId, E>>>(
        &self,
        client: &Client,
        announce: impl FnOnce(u64),
        store: impl Fn(Part) -> F,
    ) -> Result<(), SendError<E>> {
        let refused = |error: ClientError| SendError::Cluster(error.into());
        let parts: Vec<BlobId> = self.parts.iter().map(|part| part.id).collect();
        let all = [&parts[..], &[self.id()], self.times().map(|it| it.id).as_slice()].concat();
        let missing = BTreeSet::from_iter(client.missing_blobs(&all).await.map_err(refused)?);
        let blobs: Vec<Part> = self
            .parts
            .iter()
            .chain([&self.root])
            .chain(self.times())
            .filter(|it| missing.contains(&it.id))
            .cloned()
            .collect();
        announce(blobs.iter().map(|blob| blob.bytes).sum());
        let one = |blob: Part| {
            let id = blob.id;
            let storing = store(blob);
            async move {
                let is_same = storing.await.map_err(SendError::Cluster)? == id;
                if is_same { Ok(()) } else { Err(SendError::Changed(changed())) }
            }
        };
        let mut storing = std::pin::pin!(
            futures::stream::iter(blobs).map(Ok).try_for_each_concurrent(PARTS_AT_ONCE_MAX, one)
        );
        loop {
            match tokio::time::timeout(RENEWAL_PERIOD, &mut storing).await {
                Ok(stored) => break stored?,
                Err(_goes_on) => drop(client.missing_blobs(&all).await),
            }
        }
        client.retain_parts(self.id(), &parts).await.map_err(refused)
    }
}
