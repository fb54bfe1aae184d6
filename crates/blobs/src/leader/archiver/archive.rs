//! Carries out the [rounds](ringrift_cluster::blobs::archiving) of uploads, and the backups and deletions.

mod ancestors;
mod rival;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use futures::StreamExt as _;
use ringrift_cluster::blobs::archiving::{self, Round};
use ringrift_cluster::blobs::listing::{self, Listing, SLICE_OBJECTS};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::limits;
use ringrift_core::time::Moment;
use ringrift_store::{AccessError, BackupName, Bucket, KnownManifests, Manifest};

use self::ancestors::Uncopied;
use super::problems::{Concern, Problems};
use crate::backup;
use crate::data::{Data, DataError};
use crate::leader::{change_data, facts_version, versioned_facts};

/// Blobs in transit at once. A large one takes about 30 MiB of memory.
const UPLOADS_MAX: usize = 8;
/// Uploads that one log entry records.
const UPLOADS_PER_ENTRY: usize = 64;
/// Together they outlast the two minutes after which an absent holder is given up.
const TRIES_MAX: u32 = 75;
const TRY_PAUSE: Duration = Duration::from_secs(2);
/// The listing of the first try finds the blobs that have vanished from the store, and the second uploads them again.
const BACKUP_TRIES_MAX: u32 = 2;

/// The knowledge that a leader gathers about the store, and loses with its office.
#[derive(Default)]
pub(super) struct Memory {
    pub(super) manifests: KnownManifests,
    /// The value of [`Manifest::forked`] in the backups so far.
    pub(super) forked: Option<Moment>,
    /// The time of the newest backup, whoever wrote it.
    pub(super) newest: Option<Moment>,
    uncopied: Uncopied,
    /// The end of the last slice that was listed.
    checked_through: Option<BlobId>,
}

impl Memory {
    fn next_slice(&self) -> Listing {
        // The blobs that are on their way from an ancestor may lie anywhere.
        if self.uncopied.awaited.is_empty() {
            Listing::new(self.checked_through, SLICE_OBJECTS)
        } else {
            Listing::whole()
        }
    }
}

/// This cluster's directory in the store.
pub(super) struct Archive<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) cluster: String,
    pub(super) consensus: &'a Consensus,
    pub(super) data: &'a Data,
    pub(super) problems: &'a Problems,
}

pub(super) fn lacking_right(AccessError { access, error }: AccessError) -> anyhow::Error {
    anyhow!("cannot {access} a test object, which the credentials must allow: {error}")
}

impl Archive<'_> {
    fn catalog(&self) -> Arc<Catalog> {
        self.consensus.read(|machine| Arc::clone(machine.catalog()))
    }

    pub(super) fn ancestors(&self) -> Vec<String> {
        self.consensus.read(|machine| machine.catalog().store().ancestors.clone())
    }

    /// A restored cluster creates its directory beside that of an ancestor, which shows that the store is mounted.
    pub(super) async fn open(&self) -> Result<()> {
        for ancestor in self.ancestors() {
            if self.bucket.require(&ancestor).await.is_ok() {
                self.bucket.create(&self.cluster).await?;
            }
        }
        Ok(self.bucket.require(&self.cluster).await?)
    }

    /// Writes, reads and deletes a test object.
    pub(super) async fn check_rights(&self) -> Result<(), AccessError> {
        self.bucket.check_cluster(&self.cluster, &self.data.node_id().to_string()).await
    }

    async fn record(&self, blobs: Vec<BlobId>, is_stored: bool) -> Result<()> {
        if blobs.is_empty() {
            return Ok(());
        }
        Ok(change_data(self.consensus, vec![DataChange::SetStored { blobs, is_stored }]).await?)
    }

    /// Carries a listing out, copies its blobs that only ancestors have, and corrects the catalog by it. Returns it without the
    /// objects of a wrong length.
    async fn reconcile(&self, mut listing: Listing, memory: &mut Memory) -> Result<Listing> {
        let catalog = self.catalog();
        while let Some((range, most)) = listing.next_request() {
            let slice = self.bucket.blobs(&self.cluster, range, most).await?;
            listing.add(slice.range, slice.objects);
        }
        let objects = &mut listing.objects;
        // The leader has emptied these because they were damaged, as those of the ancestors are.
        let emptied = BTreeSet::from_iter(
            objects.iter().filter(|(_, bytes)| **bytes == 0).map(|(id, _)| *id),
        );
        objects.retain(|id, bytes| catalog.blobs().get(id).is_none_or(|blob| blob.bytes == *bytes));
        memory.uncopied =
            self.copy_from_ancestors(&catalog, &mut listing, &emptied, &memory.uncopied).await?;
        // The listing of a missing directory is empty.
        self.bucket.require(&self.cluster).await?;
        self.problems.note(Concern::Ancestors, memory.uncopied.outcome());
        let awaited = memory.uncopied.awaited.clone();
        let compare = move || (listing.corrections(&catalog, &awaited), listing);
        let (corrections, listing) = aside(compare).await?;
        let vanished = listing::vanished(&corrections);
        if vanished > 0 {
            tracing::warn!(vanished, "the store has lost objects; uploading those that nodes have");
        }
        change_data(self.consensus, corrections).await?;
        if listing.shows_emptying(vanished) {
            return Box::pin(self.reconcile(Listing::whole(), memory)).await;
        }
        Ok(listing)
    }

    /// Reconciles all objects, as a new leader must: nodes may have uploaded while there was none, or the store may be another one.
    pub(super) async fn check_all(&self, memory: &mut Memory) -> Result<()> {
        let objects = self.reconcile(Listing::whole(), memory).await?.objects;
        // If each leader began with the first digest, short-lived ones would never delete the last.
        if objects.len() > SLICE_OBJECTS {
            let position = getrandom::u32().unwrap_or_default() as usize % objects.len();
            memory.checked_through = objects.into_keys().nth(position);
        }
        Ok(())
    }

    /// Reconciles the next slice.
    pub(super) async fn check_slice(&self, memory: &mut Memory) -> Result<Listing> {
        self.check(memory.next_slice(), memory).await
    }

    /// Reconciles a slice, and lets the next one begin at its end.
    async fn check(&self, slice: Listing, memory: &mut Memory) -> Result<Listing> {
        let listing = self.reconcile(slice, memory).await?;
        memory.checked_through = listing.end();
        Ok(listing)
    }

    /// The next round, and the version of the facts that it is for. It is empty if that version is `done`.
    pub(super) async fn next_round(&self, done: Option<u64>) -> Result<(Round, Option<u64>)> {
        if self.consensus.read(|machine| machine.catalog().unstored()) == 0 {
            return Ok((Round::default(), None));
        }
        if done == Some(facts_version(self.consensus, self.data)) {
            return Ok((Round::default(), done));
        }
        let (facts, version) = versioned_facts(self.consensus, self.data);
        Ok((aside(move || Round::of(&facts)).await?, Some(version)))
    }

    /// A blob whose holders are away does not hold up the others.
    pub(super) async fn upload(&self, round: &Round) -> Result<()> {
        let pins = round.pins(&self.catalog());
        change_data(self.consensus, pins).await?;
        let one = |(id, bytes): (BlobId, u64)| async move {
            let is_stored = || self.consensus.read(|it| it.catalog().store().blobs.contains(&id));
            let is_delegated =
                !is_stored() && self.data.delegate_upload(id, bytes, self.consensus).await;
            let _alone = self.data.lock_upload(id).await;
            // The other holder may have another store, so its upload is checked.
            let is_there = is_stored()
                || (is_delegated && self.bucket.has_blob(&self.cluster, id, bytes).await);
            if !is_there {
                match self.data.pass_through(id).await {
                    Ok(content) => self.bucket.put_blob(&self.cluster, id, bytes, content).await?,
                    // A holder that is gone may have uploaded its blob without a record.
                    Err(_) if self.bucket.has_blob(&self.cluster, id, bytes).await => {}
                    Err(error) => return Err(error.into()),
                }
            }
            anyhow::Ok(id)
        };
        // No upload begins while the store itself is away. Those on their way go on, so that their parts are not sent again.
        let is_away = AtomicBool::new(false);
        let open =
            round.uploads.clone().into_iter().take_while(|_| !is_away.load(Ordering::Relaxed));
        let uploads = futures::stream::iter(open).map(one).buffer_unordered(UPLOADS_MAX);
        let mut batches = uploads.ready_chunks(UPLOADS_PER_ENTRY);
        let mut outcome = Ok(());
        while let Some(results) = batches.next().await {
            let done = Vec::from_iter(results.iter().flatten().copied());
            self.record(done, true).await?;
            for result in results {
                let Err(error) = result else { continue };
                if is_away.load(Ordering::Relaxed) {
                    continue;
                }
                if !error.is::<DataError>() && self.bucket.backups(&self.cluster).await.is_err() {
                    is_away.store(true, Ordering::Relaxed);
                }
                outcome = Err(error.context("cannot upload a blob"));
            }
        }
        outcome
    }

    /// Repeats the failed uploads of a round, until their holders are back or given up.
    async fn complete(&self, mut round: Round) -> Result<Round> {
        if !round.is_in_reach(&self.catalog(), &self.data.alive()) {
            return self.upload(&round).await.map(|()| round);
        }
        let mut tries = 1;
        while let Err(error) = self.upload(&round).await {
            // A transfer that breaks off looks like a fault of the store, so any error gets a second try.
            let tries_max = if error.is::<DataError>() { TRIES_MAX } else { 2 };
            if tries >= tries_max {
                return Err(error);
            }
            tries += 1;
            tokio::time::sleep(TRY_PAUSE).await;
            round.narrow(&self.catalog());
        }
        Ok(round)
    }

    /// Also returns the listing of blobs by which it has checked the backup.
    pub(super) async fn back_up(
        &self,
        created: Moment,
        forked: Moment,
        memory: &mut Memory,
    ) -> Result<(BackupName, Listing)> {
        // The second try lists the same slice, to see the blobs that it has uploaded again.
        let slice = memory.next_slice();
        for _ in 0..BACKUP_TRIES_MAX {
            let (state, facts) = {
                let (snapshot, facts) = self.consensus.backup().await?;
                let head = backup::head(&snapshot, self.data.node_id(), created);
                (backup::state(ringrift_wire::backup::begin(&head)?, &snapshot)?, facts)
            };
            let uploaded = self.complete(aside(move || Round::of(&facts)).await?).await;
            // Also after a failure, so that a backup which keeps failing does not stop the checks.
            let listed = self.check(slice.clone(), memory).await;
            let round = uploaded?;
            let listing = listed?;
            if !round.is_complete(&listing, &self.catalog()) {
                continue;
            }
            let name = BackupName { cluster: self.cluster.clone(), created };
            let backups = self.backups().await?;
            self.announce(&name, &backups).await?;
            let rival = backups.foreign.last().copied();
            let manifest = Arc::new(Manifest {
                ancestors: self.ancestors(),
                forked: Some(forked),
                rival,
                blobs: round.needed,
            });
            self.bucket
                .put_backup(&name, state, Arc::clone(&manifest))
                .await
                .context("cannot write a backup")?;
            let mut known = std::mem::take(&mut memory.manifests);
            memory.manifests = aside(move || {
                known.add(created, &manifest.blobs);
                known
            })
            .await?;
            memory.forked = Some(forked);
            memory.newest = backups.all.last().copied().max(Some(created));
            return Ok((name, listing));
        }
        bail!("the store lacks blobs that the backup needs")
    }

    /// Deletes old backups, and the unneeded ones of the listed blobs. An object that cannot be deleted does not keep the others.
    /// Returns the number of those blobs.
    pub(super) async fn clean_up(
        &self,
        listed: Vec<BlobId>,
        backups_kept: usize,
        memory: &mut Memory,
    ) -> Result<usize> {
        if !self.backups().await?.foreign.is_empty() {
            return Ok(0);
        }
        let mut outcome = self.bucket.expire(&self.cluster, backups_kept).await;
        let forgotten = archiving::forgotten(&self.catalog(), listed);
        let unneeded =
            self.bucket.unneeded(&self.cluster, forgotten, &mut memory.manifests).await?;
        for blobs in unneeded.chunks(limits::BATCH_ITEMS_MAX) {
            let _alone = self.data.lock_deletion().await;
            let blobs = archiving::forgotten(&self.catalog(), blobs.iter().copied());
            // A deposed leader cannot commit this, and so does not delete by its outdated catalog.
            self.record(blobs.clone(), false).await?;
            let deleted = self.bucket.delete_blobs(&self.cluster, &blobs).await;
            outcome = outcome.and(deleted);
        }
        outcome?;
        Ok(unneeded.len())
    }
}
