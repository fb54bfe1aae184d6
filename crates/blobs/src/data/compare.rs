//! Compares the disk of this node with the catalog: removes the blobs that the cluster has forgotten, and reports the others.

use std::collections::BTreeSet;
use std::time::Duration;

use ringrift_core::data::{BlobId, DigestRange};
use ringrift_core::limits;
use ringrift_core::time::Moment;
use ringrift_snapshot::Stamp;
use ringrift_wire::data::{Compared, OnDisk};

use super::{Data, DataError};

/// Time between two comparisons, and the pause after one that failed.
pub(super) const COMPARE_PERIOD: Duration = Duration::from_secs(120);
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The outcome of a comparison, by which the next one may be skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Agreement {
    None,
    /// The disk was empty.
    Empty,
    /// This state of the disk had no difference from this version of the catalog.
    Equal(Stamp, u64),
}

impl Data {
    /// Never returns.
    pub(super) async fn keep_comparing(&self) {
        let mut last = Agreement::None;
        loop {
            // It grows when this node returns from an absence, and tasks may be waiting for its blobs.
            let mut generation = self.connections().gossip.generation();
            generation.mark_unchanged();
            let compared = self.compare(last).await.inspect_err(
                |error| tracing::debug!(%error, "cannot compare the blobs with the catalog"),
            );
            let may_pass = matches!(compared, Err(DataError::Unavailable(_)));
            last = compared.unwrap_or(Agreement::None);
            let pause = if may_pass { RETRY_PAUSE } else { COMPARE_PERIOD };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.0.must_compare.notified() => tokio::time::sleep(RETRY_PAUSE).await,
                Ok(()) = generation.changed() => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
    }

    async fn compare(&self, last: Agreement) -> Result<Agreement, DataError> {
        let now = self.connections().clock.wall();
        let stamp = self.on_disk(move |store| {
            store.remove_stale_partials(now);
            Ok(store.listing_stamp(now))
        });
        let stamp = stamp.await?;
        // This only asks for the catalog's version. A leader of an earlier release refuses the question.
        if let Agreement::Equal(known_stamp, known_version) = last
            && stamp == Some(known_stamp)
            && let Ok(reply) = self.ask_to_compare(DigestRange::EMPTY, &[]).await
            && reply.catalog_version == Some(known_version)
        {
            return Ok(last);
        }

        let here = self.on_disk(|store| Ok(store.listing())).await?;
        if let Some(mut last_seen) = self.last_seen() {
            last_seen.set_blobs(&here);
        }
        if here.is_empty() && last == Agreement::Empty {
            return Ok(last);
        }
        let here = Vec::from_iter(here);
        let mut versions = BTreeSet::new();
        for (range, blobs) in DigestRange::split(&here, limits::BLOBS_COMPARED_MAX) {
            let reply = self.ask_to_compare(range, blobs).await?;
            let is_equal = reply.unknown.is_empty() && reply.to_report.is_empty();
            versions.insert(reply.catalog_version.filter(|_| is_equal));
            self.correct(reply, now).await?;
        }
        Ok(match (stamp, Vec::from_iter(versions).as_slice()) {
            _ if here.is_empty() => Agreement::Empty,
            (Some(stamp), [Some(version)]) => Agreement::Equal(stamp, *version),
            _ => Agreement::None,
        })
    }

    async fn ask_to_compare(
        &self,
        DigestRange { after, through }: DigestRange,
        blobs: &[BlobId],
    ) -> Result<Compared, DataError> {
        let connections = self.connections();
        let on_disk =
            OnDisk { blobs: blobs.iter().copied().map(String::from).collect(), after, through };
        let route = format!("/nodes/{}/data/compare", connections.node_id);
        Ok(connections.own_client.post(&route, &on_disk).await?)
    }

    /// `listed_at` is a time before the listing of the disk.
    async fn correct(&self, reply: Compared, listed_at: Moment) -> Result<(), DataError> {
        for id in parse_ids(&reply.unknown) {
            let _alone = self.0.locks.take(id).await;
            self.on_disk(move |store| {
                // The report of a new blob may still be on its way to the catalog.
                if store.is_old(id, listed_at) {
                    store.remove(id);
                }
                Ok(())
            })
            .await?;
        }
        for blobs in parse_ids(&reply.to_report).chunks(limits::BATCH_ITEMS_MAX) {
            self.report(blobs.to_vec()).await?;
        }
        Ok(())
    }
}

fn parse_ids(digests: &[String]) -> Vec<BlobId> {
    digests.iter().filter_map(|digest| digest.parse().ok()).collect()
}
