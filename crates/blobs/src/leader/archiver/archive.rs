//! Carries out the [rounds](ringrift_cluster::blobs::archiving) of uploads, and the backups and deletions.

mod ancestors;
mod rival;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use futures::StreamExt as _;
use ringrift_cluster::blobs::archiving::{self, Listing, Round};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::limits;
use ringrift_core::time::Moment;
use ringrift_store::{AccessError, BackupName, Bucket, KnownManifests, Manifest};

use self::ancestors::Uncopied;
use super::problems::{Concern, Problems};
use crate::backup;
use crate::data::{Data, DataError};
use crate::leader::{change_data, versioned_facts};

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

    /// Copies the blobs that only ancestors have, and corrects the catalog by a listing. Returns that listing, without
    /// the objects of a wrong length.
    pub(super) async fn reconcile(&self, memory: &mut Memory) -> Result<Listing> {
        let catalog = self.catalog();
        let mut stored = self.bucket.blobs(&self.cluster).await?;
        // The leader has emptied these because they were damaged, as those of the ancestors are.
        let emptied =
            BTreeSet::from_iter(stored.iter().filter(|(_, bytes)| **bytes == 0).map(|(id, _)| *id));
        stored.retain(|id, bytes| catalog.blobs().get(id).is_none_or(|blob| blob.bytes == *bytes));
        memory.uncopied =
            self.copy_from_ancestors(&catalog, &mut stored, &emptied, &memory.uncopied).await?;
        // The listing of a missing directory is empty.
        self.bucket.require(&self.cluster).await?;
        self.problems.note(Concern::Ancestors, memory.uncopied.outcome());
        let corrections = if memory.uncopied.awaited.is_empty() {
            archiving::corrections(&catalog, &stored)
        } else {
            let mut readable = stored.clone();
            readable.extend(memory.uncopied.awaited.clone());
            archiving::corrections(&catalog, &readable)
        };
        change_data(self.consensus, corrections).await?;
        Ok(stored)
    }

    /// The next round, and the version of the facts that it is for. It is empty if that version is `done`.
    pub(super) async fn next_round(&self, done: Option<u64>) -> Result<(Round, Option<u64>)> {
        if self.consensus.read(|machine| machine.catalog().unstored()) == 0 {
            return Ok((Round::default(), None));
        }
        let (facts, version) = versioned_facts(self.consensus, self.data);
        if done == Some(version) {
            return Ok((Round::default(), done));
        }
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
                self.bucket
                    .put_blob(&self.cluster, id, bytes, self.data.pass_through(id).await?)
                    .await?;
            }
            anyhow::Ok(id)
        };
        let uploads =
            futures::stream::iter(round.uploads.clone()).map(one).buffer_unordered(UPLOADS_MAX);
        let mut batches = uploads.ready_chunks(UPLOADS_PER_ENTRY);
        let mut outcome = Ok(());
        while let Some(results) = batches.next().await {
            let done = Vec::from_iter(results.iter().flatten().copied());
            self.record(done, true).await?;
            for result in results {
                let Err(error) = result else { continue };
                if !error.is::<DataError>() {
                    // The rest is pointless if the store itself is away.
                    self.bucket.backups(&self.cluster).await?;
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
        for _ in 0..BACKUP_TRIES_MAX {
            let (state, facts) = {
                let (snapshot, facts) = self.consensus.backup().await?;
                let head = backup::head(&snapshot, self.data.node_id(), created);
                (backup::state(ringrift_wire::backup::begin(&head)?, &snapshot)?, facts)
            };
            let uploaded = self.complete(aside(move || Round::of(&facts)).await?).await;
            // Also after a failure: a holder that is gone may have uploaded its blob without a record.
            let listed = self.reconcile(memory).await;
            let round = uploaded?;
            let stored = listed?;
            if !round.is_complete(&stored) {
                continue;
            }
            let name = BackupName { cluster: self.cluster.clone(), created };
            let backups = self.backups().await?;
            self.announce(&name, &backups).await?;
            let rival = backups.foreign.last().copied();
            let manifest = Manifest {
                ancestors: self.ancestors(),
                forked: Some(forked),
                rival,
                blobs: round.needed,
            };
            self.bucket
                .put_backup(&name, state, &manifest)
                .await
                .context("cannot write a backup")?;
            memory.manifests.add(created, &manifest.blobs);
            memory.forked = Some(forked);
            memory.newest = backups.all.last().copied().max(Some(created));
            return Ok((name, stored));
        }
        bail!("the store lacks blobs that the backup needs")
    }

    /// An object that cannot be deleted does not keep the others.
    pub(super) async fn clean_up(
        &self,
        stored: Listing,
        backups_kept: usize,
        memory: &mut Memory,
    ) -> Result<()> {
        if !self.backups().await?.foreign.is_empty() {
            return Ok(());
        }
        let mut outcome = self.bucket.expire(&self.cluster, backups_kept).await;
        let forgotten = archiving::forgotten(&self.catalog(), stored.into_keys());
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
        Ok(outcome?)
    }
}
