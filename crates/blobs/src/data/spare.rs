//! Drops unused copies when the disk is near its limit, once the leader has [released](ringrift_cluster::blobs::release) them.
//!
//! A node holds a blob's lock from before it asks until it has deleted the file. It needs the same lock to confirm its copy, so
//! no other node counts on a copy that is about to go.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use ringrift_cluster::blobs::release::{self, Witness};
use ringrift_core::data::{BlobId, Catalog};
use ringrift_core::id::NodeId;
use ringrift_core::queue::drain::DISK_SLACK;
use ringrift_system::backoff::Backoff;
use ringrift_system::disk;
use ringrift_wire::data::Digests;
use tokio::time::{sleep, timeout};

use super::{Data, DataError};

/// Time between two looks at the disk.
const LOOK_PERIOD: Duration = Duration::from_secs(2);
/// A pass that leaves the disk near its limit is followed by a pause of so many times its length, to spare the leader.
const PAUSE_FACTOR: u32 = 4;
/// While the disk stays near its limit, as when other files fill it, the pause also doubles up to this.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// A pause is longer by up to this many milliseconds, so that two nodes do not block each other's requests again and again.
const JITTER_MS: u32 = 8_000;
/// A request ends at this number of blobs or of bytes. Then the disk is measured again, so that little more goes than must.
const OFFER_BLOBS_MAX: usize = 64;
const OFFER_BYTES_MAX: u64 = 64 << 20;
/// Blobs of one request that the leader asks about at once.
const QUESTIONS_AT_ONCE_MAX: usize = 16;
/// The leader replies after this time with the copies that it has released so far. Tasks may be waiting for their locks.
const RELEASE_WAIT: Duration = Duration::from_secs(4);
/// A blob whose lock takes longer is being fetched or checked, and is not offered.
const LOCK_WAIT: Duration = Duration::from_millis(10);

/// The percentage of the disk above which copies are dropped. A limit of 100 is no limit.
fn mark(limit: u8) -> u8 {
    if limit >= 100 {
        return limit;
    }
    disk::limit_with_headroom(limit).min(limit.saturating_sub(DISK_SLACK))
}

impl Data {
    /// Never returns.
    pub(super) async fn keep_room(&self) {
        let mut backoff = Backoff::new(LOOK_PERIOD, PAUSE_MAX);
        loop {
            sleep(LOOK_PERIOD).await;
            let begun = self.now();
            let outcome = Box::pin(self.make_room()).await;
            if let Err(error) = &outcome {
                // A leader of an earlier release has no such route.
                tracing::debug!(%error, "cannot drop spare copies");
            }
            if matches!(outcome, Ok(true)) {
                backoff.reset();
            } else {
                let jitter = getrandom::u32().unwrap_or_default() % JITTER_MS;
                let pause = backoff.pause().max(self.now().saturating_sub(begun) * PAUSE_FACTOR);
                sleep(pause + Duration::from_millis(jitter.into())).await;
            }
        }
    }

    async fn has_spare_room(&self) -> Result<bool, DataError> {
        let percent = mark(self.0.disk_limit);
        Ok(self.on_disk(move |store| Ok(!store.is_over(percent))).await?)
    }

    /// Makes at most one pass over the idle blobs. Returns whether there is room afterwards.
    async fn make_room(&self) -> Result<bool, DataError> {
        if self.has_spare_room().await? {
            return Ok(true);
        }
        let idle = self.on_disk(|store| Ok(store.idle_blobs())).await?;
        let mut offer = Vec::new();
        let mut offer_bytes = 0;
        for (id, bytes) in idle {
            // It can be unpacked again, so it needs no release.
            let mut may_have_room = self.0.store.has_tree(id);
            if may_have_room {
                self.on_disk(move |store| {
                    store.remove_idle_tree(id);
                    Ok(())
                })
                .await?;
            }
            offer.push(id);
            offer_bytes += bytes;
            if offer.len() >= OFFER_BLOBS_MAX || offer_bytes >= OFFER_BYTES_MAX {
                self.drop_released(std::mem::take(&mut offer)).await?;
                offer_bytes = 0;
                may_have_room = true;
            }
            if may_have_room && self.has_spare_room().await? {
                return Ok(true);
            }
        }
        self.drop_released(offer).await?;
        self.has_spare_room().await
    }

    async fn drop_released(&self, offer: Vec<BlobId>) -> Result<(), DataError> {
        let mut locks = Vec::new();
        let mut blobs = Vec::new();
        for id in offer {
            if let Ok(lock) = timeout(LOCK_WAIT, self.0.locks.take(id)).await {
                locks.push(lock);
                blobs.push(id);
            }
        }
        if blobs.is_empty() {
            return Ok(());
        }
        let connections = self.connections();
        let route = format!("/nodes/{}/data/release", connections.node_id);
        let request = Digests { blobs };
        let released: Digests = connections.own_client.post(&route, &request).await?;
        // The locks go with the work, which continues if this is cancelled.
        let removing = self.on_disk(move |store| {
            let _locks = locks;
            let mut kept = Vec::new();
            for id in request.blobs {
                if released.blobs.contains(&id) && !store.remove_idle(id) {
                    kept.push(id);
                }
            }
            Ok(kept)
        });
        // These have come into use meanwhile, and the catalog no longer names this node for them.
        let kept = removing.await?;
        if kept.is_empty() { Ok(()) } else { self.report(kept).await }
    }

    /// For the leader: those of the blobs that enough other places confirm within some seconds, so that `asker` may drop them.
    pub fn confirm_spare<'a>(
        &'a self,
        asker: &'a NodeId,
        blobs: Vec<BlobId>,
        catalog: &'a Catalog,
    ) -> BoxFuture<'a, Vec<BlobId>> {
        Box::pin(async move {
            let alive = &self.alive();
            let lasting = catalog.lasting();
            let one = |id: BlobId| async move {
                let witnesses = release::witnesses(catalog, id, asker, alive, lasting);
                (id, self.is_spare(id, asker, witnesses, lasting).await)
            };
            let mut outcomes =
                futures::stream::iter(blobs).map(one).buffer_unordered(QUESTIONS_AT_ONCE_MAX);
            let mut spare = Vec::new();
            let asking = async {
                while let Some((id, is_spare)) = outcomes.next().await {
                    if is_spare {
                        spare.push(id);
                    }
                }
            };
            let _the_rest_stays = timeout(RELEASE_WAIT, asking).await;
            spare
        })
    }

    async fn is_spare(
        &self,
        id: BlobId,
        asker: &NodeId,
        witnesses: Vec<Witness>,
        lasting: &BTreeSet<NodeId>,
    ) -> bool {
        let mut confirmed = Vec::new();
        for witness in witnesses {
            if matches!(self.ask_witness(&witness, id).await, Ok(true)) {
                confirmed.push(witness);
            }
            if release::may_release(asker, &confirmed, lasting) {
                return true;
            }
        }
        false
    }

    /// A place that has lost the blob gets it again, if it has room to spare.
    async fn ask_witness(&self, witness: &Witness, id: BlobId) -> Result<bool, DataError> {
        match witness {
            Witness::Store => self.upload(id).await,
            Witness::Node(node) if node == self.node_id() => {
                Ok(self.sync(id, node, true).await? && !self.is_leaving())
            }
            Witness::Node(node) => {
                let member = self.member(node)?;
                let reply = self.ask_to(&member, id, "sync?spare=true").await?;
                Ok(reply.done && !reply.leaving)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_go_until_a_drained_node_resumes() {
        assert_eq!([1, 70, 96, 99, 100].map(mark), [0, 65, 94, 97, 100]);
    }
}
