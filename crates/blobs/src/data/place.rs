//! Carries out the [placement](ringrift_cluster::blobs::placement) of a blob's copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_cluster::blobs::placement::{Placer, Shortfall, Sites, StoreUse, Target};
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{Link, State};
use ringrift_wire::store::StoreStatus;
use tokio::time::timeout;

use super::{Data, DataError, DataSettings, SYNC_ROUNDS_MAX, Source, patience_for};

/// The leader's reply about lasting nodes and the store is cached for this time.
const STATUS_TTL: Duration = Duration::from_secs(5);
/// An evicted task waits this long for the safe copy of a part. A neighbour may be much faster.
const URGENT_PATIENCE: Duration = Duration::from_secs(3);
/// A safe target that takes longer to fail would hold up each part of a checkpoint, so it is avoided.
const SLOW_FAILURE: Duration = Duration::from_millis(400);
/// A target is avoided for so many times the time that it has cost.
const AVOIDANCE_FACTOR: u32 = 10;
const AVOIDANCE_MAX: Duration = Duration::from_secs(600);

/// All times are monotonic.
pub(super) struct Placing {
    store_use: StoreUse,
    status: tokio::sync::Mutex<Option<(Duration, Arc<StoreStatus>)>>,
    avoided_until: Mutex<BTreeMap<Target, Duration>>,
}

impl Placing {
    pub(super) fn new(settings: &DataSettings) -> Self {
        let is_near_store = settings.is_temporary && settings.bucket.is_some();
        let store_use = if is_near_store { StoreUse::First } else { StoreUse::Last };
        Self { store_use, status: tokio::sync::Mutex::default(), avoided_until: Mutex::default() }
    }
}

impl Data {
    pub(crate) fn now(&self) -> Duration {
        self.connections().clock.monotonic()
    }

    pub(super) async fn store_status(&self) -> Result<Arc<StoreStatus>, DataError> {
        let mut known = self.0.placing.status.lock().await;
        if let Some((_, status)) = known.as_ref().filter(|(until, _)| self.now() < *until) {
            return Ok(Arc::clone(status));
        }
        let status = match self.connections().own_client.get("/cluster/store?brief=true").await {
            Ok(status) => Arc::new(status),
            // No leader replies during an election, so the expired reply is used again.
            Err(error) => Arc::clone(&known.as_ref().ok_or(error)?.1),
        };
        *known = Some((self.now() + STATUS_TTL, Arc::clone(&status)));
        Ok(status)
    }

    /// Places a blob that only this node has.
    pub(super) fn place_new(
        &self,
        id: BlobId,
        source: Source<'_>,
    ) -> BoxFuture<'_, Result<(), DataError>> {
        let waits = !matches!(source, Source::Manifest);
        let patience = match source {
            Source::Eviction | Source::Manifest => URGENT_PATIENCE,
            Source::Task | Source::Upload(_) | Source::Tenant { .. } => {
                patience_for(self.0.store.bytes(id).unwrap_or(0))
            }
        };
        Box::pin(async move {
            if let Some(upstream) = self.upstream() {
                let mut syncing = Box::pin(self.ask_until_done(&upstream, id, "sync"));
                let early = tokio::time::timeout(patience, &mut syncing).await;
                if matches!(early, Ok(Ok(()))) {
                    return Ok(());
                }
                let storing = self.copy_to(&Target::Store, id, 1, patience);
                return match early {
                    Ok(refused) => storing.await.or(refused),
                    Err(_slow) => tokio::select! {
                        Ok(()) = storing => Ok(()),
                        synced = syncing => synced,
                    },
                };
            }
            let blob = Shortfall { id, holders: [self.node_id().clone()].into(), must_last: true };
            let mut sites =
                Sites { nodes: self.nodes_that_reach(&blob.holders), ..Sites::default() };
            if let Ok(status) = self.store_status().await {
                sites.lasting = status.lasting.iter().flat_map(|node| node.parse()).collect();
                if status.location.is_some() && waits {
                    sites.store = self.0.placing.store_use;
                }
            }
            self.place(&blob, sites, if waits { SYNC_ROUNDS_MAX } else { 1 }, patience)
                .await
                .map(drop)
        })
    }

    /// The nodes that can fetch a blob from these holders, and serve it.
    pub(crate) fn nodes_that_reach(&self, holders: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let mut members = self.connections().gossip.members();
        // Only replicas have a way to a node behind NAT.
        let is_hidden = members
            .iter()
            .filter(|it| holders.contains(&it.node_id))
            .all(|it| it.link == Link::Relay);
        members.retain(|it| {
            it.state == State::Alive
                && it.link != Link::Relay
                && (!is_hidden || it.raft_address.is_some())
        });
        members.into_iter().map(|it| it.node_id).collect()
    }

    /// Returns whether it has made a copy, and an error only if the blob is left on one node. After `rounds` requests, a copy
    /// goes on by itself. A safe one also counts as failed after `patience`.
    pub(crate) async fn place(
        &self,
        blob: &Shortfall,
        sites: Sites,
        rounds: u32,
        patience: Duration,
    ) -> Result<bool, DataError> {
        let avoided =
            || self.0.placing.avoided_until.lock().unwrap_or_else(PoisonError::into_inner);
        avoided().retain(|_, until| self.now() < *until);
        let mut placer = Placer::new(blob, &sites);
        let mut has_copied = false;
        let mut problem = None;
        while let Some(target) = placer.next_target() {
            if avoided().contains_key(&target) {
                continue;
            }
            let begun = self.now();
            let Err(error) = self.copy_to(&target, blob.id, rounds, patience).await else {
                placer.succeed(&target);
                has_copied = true;
                continue;
            };
            tracing::debug!(id = %blob.id, ?target, %error, "cannot place a copy");
            let took = self.now() - begun;
            if took > SLOW_FAILURE && !matches!(target, Target::Node(_)) {
                avoided().insert(target, self.now() + AVOIDANCE_MAX.min(took * AVOIDANCE_FACTOR));
            }
            problem = Some(error);
        }
        let is_only_copy = !has_copied && !placer.has_second_copy();
        if is_only_copy && let Some(error) = problem {
            return Err(error);
        }
        Ok(has_copied)
    }

    async fn copy_to(
        &self,
        target: &Target,
        id: BlobId,
        rounds: u32,
        patience: Duration,
    ) -> Result<(), DataError> {
        let outcome = match target {
            Target::Node(node) => return self.sync_for(id, node, rounds, false).await,
            Target::Lasting(node) => timeout(patience, self.sync_for(id, node, rounds, true)).await,
            Target::Store => timeout(patience, self.bring_to_store(id)).await,
        };
        outcome
            .map_err(|_late| DataError::Unavailable(format!("no safe copy within {patience:?}")))?
    }

    async fn sync_for(
        &self,
        id: BlobId,
        node: &NodeId,
        rounds: u32,
        needs_spare_room: bool,
    ) -> Result<(), DataError> {
        for _ in 0..rounds {
            if self.sync(id, node, needs_spare_room).await? {
                break;
            }
        }
        Ok(())
    }
}
