//! Removes the damaged copies on this node, and tells the cluster of all damage that this node finds.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ringrift_core::data::BlobId;
use ringrift_net::incidents;
use ringrift_wire::admin::NodeIncident;
use ringrift_wire::store::DamagePlace;
use tokio::sync::watch;

use super::store::{Condition, PageCache};
use super::{Data, DataError, SYNC_WAIT, insist};

/// Time between two events for one place. A trainer that consumes its window changes thousands of directories in each step.
const EVENT_PAUSE: Duration = Duration::from_secs(600);

/// For each place, the first damaged copy that no event has reported, and their number. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct Findings(Arc<watch::Sender<BTreeMap<DamagePlace, (BlobId, u32)>>>);

impl Findings {
    pub(super) fn add(&self, place: DamagePlace, id: BlobId) {
        tracing::warn!(%id, ?place, "a copy does not match its digest; check the disk, and that no task changes its inputs");
        self.0.send_modify(|found| {
            let (_first, copies) = found.entry(place).or_insert((id, 0));
            *copies = copies.saturating_add(1);
        });
    }

    /// Waits until there is one.
    async fn take(&self, place: DamagePlace) -> Option<(BlobId, u32)> {
        let mut changes = self.0.subscribe();
        drop(changes.wait_for(|found| found.contains_key(&place)).await);
        let mut taken = None;
        self.0.send_modify(|found| taken = found.remove(&place));
        taken
    }
}

impl Data {
    /// Whether this node has a whole copy. A damaged one is removed, and counts as lost. The caller has the blob's lock.
    pub(super) async fn has_whole(&self, id: BlobId, cache: PageCache) -> io::Result<bool> {
        let condition = self.0.trees.check_file(id, cache).await?;
        if condition == Condition::Damaged {
            let _compared_later = self.report(vec![id]).await;
        }
        Ok(condition == Condition::Whole)
    }

    /// Hashes a blob of which a block was wrong. The hash goes on if it takes long, or if the caller leaves.
    pub(super) async fn check_again(&self, id: BlobId) {
        let data = self.clone();
        let checking = tokio::spawn(async move {
            let _alone = data.0.locks.take(id).await;
            data.0.store.distrust(id);
            if let Err(error) = data.has_whole(id, PageCache::Free).await {
                tracing::warn!(%id, %error, "cannot check a blob; keeping it");
            }
        });
        let _goes_on = tokio::time::timeout(SYNC_WAIT, checking).await;
    }

    /// Never returns.
    pub(super) async fn report_damage(&self) {
        let places = [DamagePlace::File, DamagePlace::Directory, DamagePlace::Store];
        futures::future::join_all(places.map(|place| self.report_damage_in(place))).await;
    }

    async fn report_damage_in(&self, place: DamagePlace) {
        while let Some((digest, copies)) = self.0.trees.findings.take(place).await {
            let incident = &NodeIncident::DataDamaged { place, digest, copies };
            let report = || async move {
                let connections = self.connections();
                let client = &connections.own_client;
                Ok(incidents::report(client, self.node_id(), incident, None).await?)
            };
            let mut outcome = insist(report).await;
            while matches!(outcome, Err(DataError::Unavailable(_))) {
                outcome = insist(report).await;
            }
            match outcome {
                Ok(_recorded) => tokio::time::sleep(EVENT_PAUSE).await,
                // A cluster below format 12 has no such event.
                Err(error) => tracing::debug!(%error, "cannot report damaged copies"),
            }
        }
    }
}
