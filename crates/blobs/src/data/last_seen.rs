//! Keeps the [`LastSeen`] record of a temporary node up to date.

use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_cluster::blobs::last_seen::{LastSeen, OnRecord};
use ringrift_core::data::BlobId;

use super::{Data, DataError};

/// Time between two looks for blobs to ask about. The leader may vanish right after a task.
const LOOK_PAUSE: Duration = Duration::from_millis(500);
/// Questions after one look, to spare the leader.
const QUESTIONS_MAX: usize = 16;
/// Time between two questions for the lasting nodes.
const LASTING_PERIOD: Duration = Duration::from_secs(30);

impl Data {
    /// `None` on a lasting node, which keeps no record.
    pub(super) fn last_seen(&self) -> Option<MutexGuard<'_, LastSeen>> {
        let record = self.0.last_seen.as_ref()?;
        Some(record.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns only on a lasting node.
    pub fn follow_other_copies(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut lasting_due = Duration::ZERO;
            while let Some(blobs) = self.blobs_to_ask_about() {
                if !blobs.is_empty() || self.now() >= lasting_due {
                    lasting_due = self.now() + LASTING_PERIOD;
                    if let Err(error) = self.ask_for_copies(blobs).await {
                        tracing::debug!(%error, "cannot ask for the other copies of blobs");
                    }
                }
                tokio::time::sleep(LOOK_PAUSE).await;
            }
        })
    }

    fn blobs_to_ask_about(&self) -> Option<Vec<BlobId>> {
        Some(self.last_seen()?.due(self.now()).take(QUESTIONS_MAX).collect())
    }

    async fn ask_for_copies(&self, blobs: Vec<BlobId>) -> Result<(), DataError> {
        let status = self.store_status().await?;
        let mut lasting = BTreeSet::from_iter(status.lasting.iter().flat_map(|name| name.parse()));
        // A new leader may not know yet that this node is temporary.
        lasting.remove(self.node_id());
        if let Some(mut last_seen) = self.last_seen() {
            last_seen.set_lasting(lasting);
        }
        for id in blobs {
            let reply = self.ask_about(id).await?;
            if let Some(mut last_seen) = self.last_seen() {
                last_seen.learn(id, reply, self.now());
            }
        }
        Ok(())
    }

    pub(super) async fn ask_about(&self, id: BlobId) -> Result<OnRecord, DataError> {
        match self.record_of(id).await {
            Ok(blob) => {
                let holders = blob.holders.iter().flat_map(|name| name.parse()).collect();
                Ok(OnRecord::Copies { is_stored: blob.stored, holders })
            }
            Err(DataError::Unknown(_)) => {
                // The next comparison would delete an old one.
                let is_old = self.0.store.is_old(id, self.connections().clock.wall());
                Ok(if is_old { OnRecord::Forgotten } else { OnRecord::Unreported })
            }
            Err(error) => Err(error),
        }
    }
}
