//! Copies the blobs of a restored cluster from the directories of its ancestors. One that fails holds up no other.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use futures::StreamExt as _;
use ringrift_cluster::blobs::listing::Listing;
use ringrift_core::data::{BlobId, Catalog};
use ringrift_store::{Access, AccessError, OUTAGE};

use super::{Archive, UPLOADS_MAX, lacking_right};

/// Copies after which failures are judged, so that a store that is away does not get a request for each blob.
const COPIES_PER_BATCH: usize = 64;
/// Reads of one object that fail like an outage, while the store passes its check. A backup that needs the object makes as many
/// in about two minutes.
const READS_MAX: u32 = 20;

/// A blob, its length, and the outcome of its copy.
type Attempt = (BlobId, u64, Result<(), AccessError>);

/// The blobs that an ancestor has, and that are not copied yet.
#[derive(Default)]
pub(super) struct Uncopied {
    /// Their number of failed copies.
    failures: BTreeMap<BlobId, u32>,
    /// Those that still count as stored, since readers look in the ancestors' directories too.
    pub(super) awaited: BTreeSet<BlobId>,
    last_failure: Option<String>,
}

impl Uncopied {
    pub(super) fn outcome(&self) -> Result<()> {
        match &self.last_failure {
            Some(failure) if !self.failures.is_empty() => bail!(
                "{} of the restored blobs cannot be copied; keep the old cluster's directory, and make them readable or store them again: {failure}",
                self.failures.len()
            ),
            Some(_) | None => Ok(()),
        }
    }
}

/// Whether an object counts as absent after this many failed copies. If no node has its blob, the fallbacks for lost data apply.
fn is_unreadable(failure: &AccessError, failures: u32) -> bool {
    failure.access == Access::Read && (failure.error.kind() != OUTAGE || failures >= READS_MAX)
}

impl Archive<'_> {
    /// Copies the blobs that a listing lacks, and adds them to it. It fails only if the whole store does.
    pub(super) async fn copy_from_ancestors(
        &self,
        catalog: &Catalog,
        listing: &mut Listing,
        emptied: &BTreeSet<BlobId>,
        earlier: &Uncopied,
    ) -> Result<Uncopied> {
        let failures_of = |id: &BlobId| earlier.failures.get(id).copied().unwrap_or(0);
        let mut uncopied = Uncopied {
            failures: earlier.failures.clone(),
            awaited: BTreeSet::new(),
            last_failure: earlier.last_failure.clone(),
        };
        uncopied.failures.retain(|id, _| !listing.covers(id) && catalog.lost().contains(id));
        for ancestor in self.ancestors() {
            let mut wanted = Vec::new();
            for range in listing.ranges() {
                let mut lacking = Vec::new();
                for (id, blob) in catalog.blobs().range(*range) {
                    let is_expected =
                        catalog.store().blobs.contains(id) || catalog.lost().contains(id);
                    if is_expected && !listing.objects.contains_key(id) && !emptied.contains(id) {
                        lacking.push((*id, blob.bytes));
                    }
                }
                if !lacking.is_empty() {
                    let theirs = self.bucket.blobs(&ancestor, *range, usize::MAX).await?.objects;
                    wanted.extend(
                        lacking.into_iter().filter(|(id, bytes)| theirs.get(id) == Some(bytes)),
                    );
                }
            }
            // Lost blobs come last, and take turns.
            wanted.sort_by_key(|(id, _)| (catalog.lost().contains(id), failures_of(id)));
            uncopied.failures.extend(wanted.iter().map(|(id, _)| (*id, failures_of(id))));
            for batch in wanted.chunks(COPIES_PER_BATCH) {
                let mut is_hopeless = true;
                for (id, bytes, outcome) in self.copy(&ancestor, batch.to_vec()).await? {
                    is_hopeless &= outcome.is_err() && catalog.lost().contains(&id);
                    let Err(failure) = outcome else {
                        listing.objects.insert(id, bytes);
                        uncopied.failures.remove(&id);
                        continue;
                    };
                    let failures = failures_of(&id).saturating_add(1);
                    uncopied.failures.insert(id, failures);
                    if catalog.store().blobs.contains(&id) && !is_unreadable(&failure, failures) {
                        uncopied.awaited.insert(id);
                    }
                    let AccessError { access, error } = failure;
                    uncopied.last_failure = Some(format!("cannot {access} {id}: {error}"));
                }
                // A whole directory may be archived, and each backup would pay for requests for all of it.
                if is_hopeless {
                    break;
                }
            }
        }
        Ok(uncopied)
    }

    /// Returns the outcome for each blob, unless the failures are those of the store or its credentials.
    async fn copy(&self, ancestor: &str, blobs: Vec<(BlobId, u64)>) -> Result<Vec<Attempt>> {
        let one = |(id, bytes): (BlobId, u64)| async move {
            (id, bytes, self.bucket.copy_blob(ancestor, &self.cluster, id, bytes).await)
        };
        let copies = futures::stream::iter(blobs).map(one).buffer_unordered(UPLOADS_MAX);
        let outcomes: Vec<_> = copies.collect().await;
        let has_failed = outcomes.iter().any(|(_, _, outcome)| outcome.is_err());
        if has_failed
            && let Err(failure) = self.check_rights().await
            && failure.access != Access::Delete
        {
            return Err(lacking_right(failure));
        }
        Ok(outcomes)
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::*;

    #[test]
    fn only_a_refused_read_or_many_failed_ones_give_an_object_up() {
        for (access, kind, failures, expected) in [
            (Access::Read, ErrorKind::Other, 1, true),
            (Access::Read, OUTAGE, READS_MAX - 1, false),
            (Access::Read, OUTAGE, READS_MAX, true),
            (Access::Write, ErrorKind::Other, READS_MAX, false),
        ] {
            let failure = AccessError { access, error: kind.into() };
            assert_eq!(is_unreadable(&failure, failures), expected, "{failure:?} {failures}");
        }
    }
}
