//! Hands the blobs of a leaving node to nodes that stay, or else to the object store.
//!
//! Two holders that leave together must not rely on each other. So a node marks itself as leaving before it
//! lists its disk, and a copy counts only if its node was unmarked after storing it.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use futures::StreamExt as _;
use ringrift_core::data::BlobId;
use ringrift_net::gossip::{Member, State};
use ringrift_wire::data::Synced;

use super::{Data, DataError, SYNC_ROUNDS_MAX, patience_for};

/// Blobs in transit at once. Most are on another node already and need only its confirmation.
const HANDOVERS_MAX: usize = 16;

impl Data {
    /// Whether other nodes must not rely on the copies here. A machine of `--ssh` may go with the agent that asks.
    pub fn is_leaving(&self) -> bool {
        self.0.is_leaving.load(Ordering::SeqCst) || self.connections().upstream.is_some()
    }

    pub fn cancel_handover(&self) {
        self.0.is_leaving.store(false, Ordering::SeqCst);
    }

    pub(super) async fn blobs_to_hand_over(
        &self,
        done: &BTreeSet<BlobId>,
    ) -> Result<BTreeSet<BlobId>, DataError> {
        self.0.is_leaving.store(true, Ordering::SeqCst);
        let now = self.connections().clock.wall();
        let here = self.on_disk(move |store| Ok(store.sweep(now))).await?;
        Ok(&here - done)
    }

    /// Hands over the blobs that are not in `done`, and adds them to it. One failure does not hold up the rest.
    pub async fn hand_over(&self, done: &mut BTreeSet<BlobId>) -> Result<(), DataError> {
        let here = self.blobs_to_hand_over(done).await?;
        let mut results = futures::stream::iter(here)
            .map(|id| async move { self.hand_over_one(id).await.map(|()| id) })
            .buffer_unordered(HANDOVERS_MAX);
        let mut outcome = Ok(());
        while let Some(result) = results.next().await {
            match result {
                Ok(id) => done.extend([id]),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    async fn hand_over_one(&self, id: BlobId) -> Result<(), DataError> {
        if self.record_of(id).await.is_ok_and(|blob| blob.stored) {
            return Ok(());
        }
        let holders = match self.holders(id).await {
            Ok((holders, _has_room)) => holders,
            Err(DataError::Unknown(_)) => return Ok(()),
            // Others find the only copy through the catalog.
            Err(DataError::Lost(_)) => {
                self.report(vec![id]).await?;
                Vec::new()
            }
            Err(error) => return Err(error),
        };
        let mut others = self.connections().gossip.members();
        others.retain(|member| member.state == State::Alive && member.node_id != *self.node_id());
        // Holders need no transfer, and replicas tend to stay longest.
        others.sort_by_cached_key(|member| {
            let lacks_blob = holders.iter().all(|holder| holder.node_id != member.node_id);
            let is_client = member.raft_address.is_none();
            (lacks_blob, is_client, getrandom::u32().ok())
        });
        others.extend(self.upstream());
        let mut problem = "no other node stays".to_owned();
        for other in &others {
            match self.is_kept_by(id, other).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) => problem = error.to_string(),
            }
        }
        let patience = patience_for(self.0.store.bytes(id).unwrap_or(0));
        match tokio::time::timeout(patience, self.bring_to_store(id)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => {
                Err(DataError::Unavailable(format!("cannot hand over {id}: {problem}")))
            }
        }
    }

    async fn is_kept_by(&self, id: BlobId, other: &Member) -> Result<bool, DataError> {
        for _ in 0..SYNC_ROUNDS_MAX {
            let Synced { done, leaving } = self.ask_to(other, id, "sync").await?;
            if done || leaving {
                return Ok(!leaving);
            }
        }
        Ok(false)
    }
}
