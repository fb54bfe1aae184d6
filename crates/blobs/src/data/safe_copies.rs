//! Keeps the [`SafeCopies`] of a temporary node up to date.

use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_client::ClientError;
use ringrift_cluster::safe_copies::SafeCopies;
use ringrift_core::data::BlobId;
use ringrift_wire::data::BlobStatus;
use ringrift_wire::problem::Code;
use ringrift_wire::status::RaftStatus;

use super::{Data, DataError};

/// Time between two looks for blobs to ask about. The leader may vanish right after a task.
const LOOK_PAUSE: Duration = Duration::from_millis(500);
/// Questions after one look, to spare the leader.
const QUESTIONS_MAX: usize = 16;
/// Time between two questions for the voters.
const VOTERS_PERIOD: Duration = Duration::from_secs(30);

impl Data {
    /// `None` on a lasting node, which keeps no record.
    pub(super) fn safe_copies<T>(&self, with: impl FnOnce(&mut SafeCopies) -> T) -> Option<T> {
        let copies = self.0.safe_copies.as_ref()?;
        Some(with(&mut copies.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Returns only on a lasting node.
    pub fn follow_safe_copies(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let clock = self.connections().clock;
            let mut voters_at = Duration::ZERO;
            let due =
                |it: &mut SafeCopies| Vec::from_iter(it.due(clock.monotonic()).take(QUESTIONS_MAX));
            while let Some(blobs) = self.safe_copies(due) {
                if !blobs.is_empty() || clock.monotonic() >= voters_at {
                    voters_at = clock.monotonic() + VOTERS_PERIOD;
                    if let Err(error) = self.ask_for_copies(blobs).await {
                        tracing::debug!(%error, "cannot ask for the other copies of blobs");
                    }
                }
                tokio::time::sleep(LOOK_PAUSE).await;
            }
        })
    }

    async fn ask_for_copies(&self, blobs: Vec<BlobId>) -> Result<(), ClientError> {
        let connections = self.connections();
        let RaftStatus { mut voters, .. } = connections.own_client.get("/raft/status").await?;
        voters.retain(|name| name != self.node_id().as_str());
        self.safe_copies(|it| it.voters = voters);
        for id in blobs {
            let (is_stored, holders) =
                match connections.own_client.get::<BlobStatus>(&format!("/data/{id}")).await {
                    Err(error) if error.problem().is_some_and(|it| it.code == Code::NotFound) => {
                        // The next comparison would delete such a blob, so it needs no copy.
                        (self.0.store.is_old(id, connections.clock.wall()), Vec::new())
                    }
                    reply => reply.map(|blob| (blob.stored, blob.holders))?,
                };
            self.safe_copies(|it| it.learn(id, is_stored, holders, connections.clock.monotonic()));
        }
        Ok(())
    }

    /// Takes the place of a handover when the cluster is gone.
    pub async fn require_safe_copies(
        &self,
        handed_over: &BTreeSet<BlobId>,
    ) -> Result<(), DataError> {
        let mut blobs = self.blobs_to_hand_over(handed_over).await?;
        self.safe_copies(|it| blobs.retain(|id| !it.is_safe(id)));
        let Some(first) = blobs.first() else { return Ok(()) };
        Err(DataError::Unavailable(format!(
            "the cluster is gone, and this node may hold the only copy of {} blobs, such as {first}",
            blobs.len()
        )))
    }
}
