//! Deals with a damaged object in the store. Only the leader judges it, by its own reads.
//!
//! The leader overwrites it with an empty object. Its length then tells every listing that the store lacks the blob, also under a
//! later leader, and the next upload replaces it. If it were deleted, a restored cluster would copy it from its ancestor again.

use std::io;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_consensus::Consensus;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_store::{Bucket, OUTAGE};
use ringrift_wire::store::DamagePlace;

use super::{Data, DataError, insist};

/// A read of an object that has ended without an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Reading {
    digest: BlobId,
    /// Whether the store confirms the length that has arrived.
    is_complete: bool,
}

/// A transfer may break off or flip a bit, but hardly twice in the same way.
fn proves_damage(id: BlobId, first: Reading, second: Reading) -> bool {
    first.digest != id && first.is_complete && first == second
}

#[derive(Debug, Clone, Copy)]
enum ObjectState {
    Whole,
    Absent,
    Damaged,
}

impl Data {
    /// The consensus of this agent, if it leads.
    pub(super) fn leading(&self) -> Option<Consensus> {
        let consensus = self.connections().consensus.clone();
        consensus.filter(|consensus| consensus.leadership().borrow().is_leader)
    }

    /// The leader checks an object that has delivered wrong bytes. Any other agent does nothing.
    pub async fn verify_object(&self, id: BlobId) {
        let Some(consensus) = self.leading() else { return };
        let Some(bucket) = self.0.bucket.clone() else { return };
        let data = self.clone();
        // It goes on if the reader leaves.
        let verifying = tokio::spawn(async move {
            if let Err(error) = data.replace_object(&consensus, &bucket, id).await {
                tracing::warn!(%id, %error, "cannot check or replace an object that seems damaged");
            }
        });
        let _logged = verifying.await;
    }

    /// Lets the leader check an object that has delivered wrong bytes to this agent.
    pub(super) async fn request_verification(&self, id: BlobId) {
        let outcome = match self.other_leader().await {
            Ok(None) => return self.verify_object(id).await,
            Ok(Some(leader)) => self.ask_to(&leader, id, "store?verify=true").await,
            Err(error) => Err(error),
        };
        if let Err(error) = outcome {
            tracing::debug!(%id, %error, "cannot let the leader check an object");
        }
    }

    async fn replace_object(
        &self,
        consensus: &Consensus,
        bucket: &Bucket,
        id: BlobId,
    ) -> Result<(), DataError> {
        let _no_upload = self.lock_upload(id).await;
        let recorded = consensus.read(|machine| {
            let catalog = machine.catalog();
            let store = catalog.store();
            let is_stored =
                store.blobs.contains(&id) && store.location.as_deref() == Some(bucket.location());
            let bytes = catalog.blobs().get(&id)?.bytes;
            is_stored.then(|| (machine.cluster_id().to_owned(), store.ancestors.clone(), bytes))
        });
        let Some((own, ancestors, bytes)) = recorded else { return Ok(()) };
        let mut is_damaged = false;
        let mut has_good_copy = false;
        for cluster in [std::slice::from_ref(&own), ancestors.as_slice()].concat() {
            let state = match self.examine(bucket, &cluster, id).await {
                // An ancestor's object that the store refuses to read, such as an archived one, is no good copy.
                Err(error) if is_damaged && error.kind() != OUTAGE => ObjectState::Absent,
                state => state?,
            };
            match state {
                ObjectState::Absent => {}
                ObjectState::Damaged => is_damaged = true,
                // Readers get the first object that exists.
                ObjectState::Whole if !is_damaged => return Ok(()),
                ObjectState::Whole => {
                    let copied = bucket.copy_blob(&cluster, &own, id, bytes).await;
                    copied.map_err(|failure| failure.error)?;
                    has_good_copy = true;
                    break;
                }
            }
        }
        if !is_damaged {
            return Ok(());
        }
        self.0.trees.findings.add(DamagePlace::Store, id);
        if has_good_copy {
            return Ok(());
        }
        // A deposed leader cannot commit this, and so does not overwrite the upload of its successor.
        record_unstored(consensus, id).await?;
        // Until this succeeds, a listing counts the object as stored.
        let empty = || async {
            let written = bucket.put_blob(&own, id, 0, futures::stream::empty().boxed()).await;
            written.map_err(|error| DataError::Unavailable(error.to_string()))
        };
        insist(empty).await?;
        // A listing may have found the old object meanwhile.
        record_unstored(consensus, id).await
    }

    async fn examine(&self, bucket: &Bucket, cluster: &str, id: BlobId) -> io::Result<ObjectState> {
        let first = match self.read_object(bucket, cluster, id).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(ObjectState::Absent);
            }
            first => first?,
        };
        if first.digest == id {
            return Ok(ObjectState::Whole);
        }
        if proves_damage(id, first, self.read_object(bucket, cluster, id).await?) {
            return Ok(ObjectState::Damaged);
        }
        Err(io::Error::other("the transfers from the store are unreliable"))
    }

    async fn read_object(&self, bucket: &Bucket, cluster: &str, id: BlobId) -> io::Result<Reading> {
        let mut content = bucket.blob(&[cluster.to_owned()], id).await?;
        let mut hasher = Box::new(blake3::Hasher::new());
        while let Some(piece) = content.try_next().await? {
            self.pace(piece.len() as u64).await;
            hasher.update(&piece);
        }
        let is_complete = bucket.has_blob(cluster, id, hasher.count()).await;
        Ok(Reading { digest: BlobId(hasher.finalize().into()), is_complete })
    }
}

async fn record_unstored(consensus: &Consensus, id: BlobId) -> Result<(), DataError> {
    let change = DataChange::SetStored { blobs: vec![id], is_stored: false };
    let recorded = consensus.propose(vec![Command::ChangeData(change)]).await;
    recorded.map(drop).map_err(|error| DataError::Unavailable(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_complete_reads_with_the_same_wrong_digest_prove_damage() {
        let id = BlobId([0; 32]);
        let read = |byte, is_complete| Reading { digest: BlobId([byte; 32]), is_complete };
        for (first, second, is_proof) in [
            (read(1, true), read(1, true), true),
            (read(0, true), read(0, true), false),
            (read(1, true), read(0, true), false),
            (read(1, true), read(2, true), false),
            (read(1, false), read(1, false), false),
        ] {
            assert_eq!(proves_damage(id, first, second), is_proof, "{first:?}, {second:?}");
        }
    }
}
