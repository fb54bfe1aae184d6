//! Keeps every blob and recent backups in the object store.
//!
//! One task uploads, backs up and deletes in turn, so it never deletes a blob that a backup in progress needs.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_consensus::Consensus;
use ringrift_core::command::{Command, FORMAT_10};
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::event::Duty;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_store::{BackupName, Bucket, Manifest};
use ringrift_system::clock::Clock;
use ringrift_wire::store::{StoreStatus, StoredBackup};
use tokio::sync::watch;

use crate::cluster::leader::{clipped, leads, tell_of_duty};
use crate::cluster::{backup, origin};
use crate::local::data::{Data, DataError};
use crate::settings::config::StoreSettings;

/// Time between two searches for new blobs. It doubles after each failure, up to the maximum.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Time between two requests to an idle store, which show whether it is reachable.
const PROBE_PERIOD: Duration = Duration::from_secs(30);
/// Longest wait for the backup before an exit, so that a broken store does not keep a rented machine.
const LAST_BACKUP_TIMEOUT: Duration = Duration::from_secs(60);
/// Blobs in transit at once. A large one takes about 30 MiB of memory.
const UPLOADS_MAX: usize = 8;
/// Uploads that one log entry records.
const UPLOADS_PER_ENTRY: usize = 64;

/// Blobs with their lengths.
type Lengths = BTreeMap<BlobId, u64>;

/// The leader's duty for the object store.
#[derive(Debug)]
pub struct Archiver {
    settings: StoreSettings,
    clock: Clock,
    origin: Option<(String, Moment)>,
    /// A backup of this time or later was asked for.
    requested_ms: AtomicU64,
    last_backup: watch::Sender<Option<BackupName>>,
    problem: watch::Sender<Option<String>>,
}

/// Monotonic times at which work is due. A new leader has none, and reads the store first.
struct Schedule {
    backup: Duration,
    probe: Duration,
}

impl Archiver {
    pub fn new(settings: StoreSettings, data_dir: &Path, clock: Clock) -> Self {
        let (requested_ms, last_backup, problem) = Default::default();
        Self { settings, clock, origin: origin::read(data_dir), requested_ms, last_backup, problem }
    }

    /// The state of the store, on the leader.
    pub fn status(&self, machine: &Machine) -> StoreStatus {
        let record = machine.catalog().store();
        let own = self.settings.bucket.as_ref().map(|it| it.location().to_owned());
        let last_backup = self.last_backup.borrow().clone();
        StoreStatus {
            location: own.or_else(|| record.location.clone()),
            cluster_id: machine.cluster_id().to_owned(),
            ancestors: record.ancestors.clone(),
            stored: record.blobs.len(),
            pending: machine.catalog().unstored(),
            last_backup: last_backup
                .map(|it| StoredBackup { name: it.to_string(), created_ms: it.created.0 }),
            problem: self.problem.borrow().clone(),
            now_ms: self.clock.wall().0,
        }
    }

    /// Asks for a backup, unless there is one of this time or later.
    pub fn request_backup(&self, since_ms: Option<u64>) {
        let now = self.clock.wall().0;
        self.requested_ms
            .fetch_max(since_ms.map_or(now, |since| since.min(now)), Ordering::Relaxed);
    }

    /// Waits for a fresh backup if this agent is the only voter, since its disk may vanish after its exit.
    pub fn back_up_before_exit<'a>(
        &'a self,
        consensus: Option<&'a Consensus>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(consensus) = consensus.filter(|_| self.settings.bucket.is_some()) else {
                return;
            };
            let is_leader = consensus.leadership().borrow().is_leader;
            if !is_leader || consensus.status().voters.len() > 1 {
                return;
            }
            tracing::info!(timeout = ?LAST_BACKUP_TIMEOUT, "writing a last backup to the store");
            let (now, mut backups) = (self.clock.wall(), self.last_backup.subscribe());
            self.request_backup(Some(now.0));
            let written =
                backups.wait_for(|last| last.as_ref().is_some_and(|it| it.created >= now));
            let is_late = tokio::time::timeout(LAST_BACKUP_TIMEOUT, written).await.is_err();
            if is_late {
                tracing::warn!("the store lacks the latest changes; keep this data directory");
            }
        })
    }

    /// Works while this agent leads. Returns when consensus has stopped.
    pub(super) async fn run(&self, consensus: &Consensus, data: &Data) {
        while leads(consensus).await {
            let deposed =
                async { consensus.leadership().wait_for(|it| !it.is_leader).await.is_ok() };
            tokio::select! {
                () = self.lead(consensus, data) => {}
                is_running = deposed => if !is_running { return },
            }
            self.problem.send_replace(None);
        }
    }

    async fn lead(&self, consensus: &Consensus, data: &Data) {
        let (mut schedule, mut is_failing, mut pause) = (None, false, PAUSE);
        loop {
            tokio::time::sleep(pause).await;
            let outcome = self.step(consensus, data, &mut schedule).await;
            let problem = outcome.err().map(|error| clipped(&format!("{error:#}")));
            match (&problem, is_failing) {
                (Some(error), false) => {
                    tracing::warn!(%error, "the store is not up to date; trying again")
                }
                (None, true) => tracing::info!("the store is up to date again"),
                (Some(_), true) | (None, false) => {}
            }
            pause = if problem.is_some() { PAUSE_MAX.min(pause * 2) } else { PAUSE };
            tell_of_duty(
                consensus,
                data.node_id(),
                (Duty::Archiver, &mut is_failing),
                problem.as_ref(),
            )
            .await;
            self.problem.send_replace(problem);
        }
    }

    async fn step(
        &self,
        consensus: &Consensus,
        data: &Data,
        schedule: &mut Option<Schedule>,
    ) -> Result<()> {
        let Some(archive) = self.archive(consensus, data).await? else { return Ok(()) };
        let (now, period) = (self.clock.monotonic(), self.settings.backup_period);
        if schedule.as_ref().is_none_or(|due| now >= due.probe) {
            archive.open().await?;
            self.last_backup.send_replace(archive.bucket.backups(&archive.cluster).await?.pop());
            schedule.iter_mut().for_each(|due| due.probe = now + PROBE_PERIOD);
        }
        let last = self.last_backup.borrow().as_ref().map(|it| it.created);
        if schedule.is_none() {
            archive.reconcile().await?;
        }
        let due = schedule.get_or_insert_with(|| {
            let age =
                last.map_or(period, |at| Duration::from_millis(self.clock.wall().since(at).0));
            Schedule {
                backup: now.saturating_add(period.saturating_sub(age)),
                probe: now + PROBE_PERIOD,
            }
        });
        archive.upload_new().await?;
        let requested = Moment(self.requested_ms.load(Ordering::Relaxed));
        if now >= due.backup || last.is_none_or(|at| at < requested) {
            // Names keep their order when a clock is behind.
            let created =
                self.clock.wall().max(requested).max(Moment(last.map_or(0, |at| at.0 + 1)));
            let forked = match &self.origin {
                Some((cluster, forked)) if *cluster == archive.cluster => *forked,
                _ => archive.bucket.forked(&archive.cluster).await?.unwrap_or(created),
            };
            let (name, stored) = archive.back_up(created, forked).await?;
            self.last_backup.send_replace(Some(name));
            due.backup = now.saturating_add(period);
            archive
                .clean_up(stored, self.settings.backups_kept)
                .await
                .context("cannot delete expired objects")?;
        }
        Ok(())
    }

    /// Records this leader's store in the log; `None` if there is no work for it.
    async fn archive<'a>(
        &'a self,
        consensus: &'a Consensus,
        data: &'a Data,
    ) -> Result<Option<Archive<'a>>> {
        let (cluster, format, recorded) = consensus.read(|it| {
            (it.cluster_id().to_owned(), it.format(), it.catalog().store().location.clone())
        });
        let bucket = self.settings.bucket.as_ref();
        let location = bucket.map(|it| it.location().to_owned());
        if cluster.is_empty() {
            return Ok(None);
        }
        if location != recorded {
            if location.is_none() && !self.settings.is_disabled {
                bail!(
                    "the leader {} has no --store; give it to all agents that can vote, or give them `--store none`",
                    data.node_id()
                );
            }
            ensure!(
                format >= FORMAT_10,
                "the store is used once the upgrade of all voters is complete"
            );
            if let Some(bucket) = bucket {
                bucket.create(&cluster).await?;
            }
            consensus.propose(vec![Command::ChangeData(DataChange::SetStore { location })]).await?;
        }
        Ok(bucket.map(|bucket| Archive { bucket, cluster, consensus, data }))
    }
}

/// This cluster's directory in the store.
struct Archive<'a> {
    bucket: &'a Bucket,
    cluster: String,
    consensus: &'a Consensus,
    data: &'a Data,
}

impl Archive<'_> {
    fn select(&self, is_wanted: impl Fn(&Catalog, &BlobId) -> bool) -> Lengths {
        let catalog = self.consensus.read(|machine| Arc::clone(machine.catalog()));
        let wanted = catalog.blobs().iter().filter(|(id, _)| is_wanted(&catalog, id));
        wanted.map(|(id, blob)| (*id, blob.bytes)).collect()
    }

    fn ancestors(&self) -> Vec<String> {
        self.consensus.read(|machine| machine.catalog().store().ancestors.clone())
    }

    /// A restored cluster creates its directory beside that of an ancestor, which shows that the store is mounted.
    async fn open(&self) -> Result<()> {
        for ancestor in self.ancestors() {
            if self.bucket.require(&ancestor).await.is_ok() {
                self.bucket.create(&self.cluster).await?;
            }
        }
        Ok(self.bucket.require(&self.cluster).await?)
    }

    async fn record(&self, blobs: Vec<BlobId>, is_stored: bool) -> Result<()> {
        for blobs in blobs.chunks(limits::BATCH_ITEMS_MAX) {
            let change = DataChange::SetStored { blobs: blobs.to_vec(), is_stored };
            self.consensus.propose(vec![Command::ChangeData(change)]).await?;
        }
        Ok(())
    }

    /// Copies the blobs that only ancestors have, and corrects the catalog by a listing, which it returns.
    async fn reconcile(&self) -> Result<Lengths> {
        let mut stored = self.bucket.blobs(&self.cluster).await?;
        for ancestor in self.ancestors() {
            let mut wanted = self.select(|it, id| {
                !stored.contains_key(id)
                    && (it.store().blobs.contains(id) || it.lost().contains(id))
            });
            if wanted.is_empty() {
                break;
            }
            let theirs = self.bucket.blobs(&ancestor).await?;
            wanted.retain(|id, bytes| theirs.get(id) == Some(&*bytes));
            let copy = |blob| self.bucket.copy_blob(&ancestor, &self.cluster, blob);
            futures::stream::iter(wanted.clone())
                .map(Ok)
                .try_for_each_concurrent(UPLOADS_MAX, copy)
                .await?;
            stored.extend(wanted);
        }
        // The listing of a missing directory is empty.
        self.bucket.require(&self.cluster).await?;
        for is_stored in [true, false] {
            let mut wrong = self.select(|it, id| it.store().blobs.contains(id) != is_stored);
            wrong.retain(|id, bytes| (stored.get(id) == Some(&*bytes)) == is_stored);
            self.record(wrong.into_keys().collect(), is_stored).await?;
        }
        Ok(stored)
    }

    async fn upload_new(&self) -> Result<()> {
        if self.consensus.read(|machine| machine.catalog().unstored()) == 0 {
            return Ok(());
        }
        self.upload(self.select(|it, id| !it.store().blobs.contains(id) && !it.lost().contains(id)))
            .await
    }

    /// A blob whose holders are away does not hold up the others.
    async fn upload(&self, blobs: Lengths) -> Result<()> {
        let one = |(id, bytes): (BlobId, u64)| async move {
            let content = self.data.pass_through(id).await?;
            self.bucket.put_blob(&self.cluster, (id, bytes), content).await?;
            anyhow::Ok(id)
        };
        let uploads = futures::stream::iter(blobs).map(one).buffer_unordered(UPLOADS_MAX);
        let (mut batches, mut outcome) = (uploads.ready_chunks(UPLOADS_PER_ENTRY), Ok(()));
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

    /// Also returns the listing of blobs by which it has checked the backup.
    async fn back_up(&self, created: Moment, forked: Moment) -> Result<(BackupName, Lengths)> {
        let stored = self.reconcile().await?;
        // A blob stays in the catalog for longer than a snapshot may take, so one of the two looks sees it.
        let mut blobs = self.select(|it, id| !it.lost().contains(id));
        let state = {
            let snapshot = self.consensus.backup().await?;
            let head = backup::head(&snapshot, self.data.node_id(), created);
            backup::state(ringrift_wire::backup::begin(&head)?, &snapshot)?
        };
        blobs.extend(self.select(|it, id| !it.lost().contains(id)));
        let manifest = Manifest {
            ancestors: self.ancestors(),
            forked: Some(forked),
            blobs: blobs.keys().copied().collect(),
        };
        blobs.retain(|id, bytes| stored.get(id) != Some(&*bytes));
        self.upload(blobs).await?;
        let name = BackupName { cluster: self.cluster.clone(), created };
        self.bucket.put_backup(&name, state, &manifest).await.context("cannot write a backup")?;
        Ok((name, stored))
    }

    async fn clean_up(&self, stored: Lengths, backups_kept: usize) -> Result<()> {
        self.bucket.expire(&self.cluster, backups_kept).await?;
        let known = self.select(|_, _| true);
        let forgotten = stored.into_keys().filter(|id| !known.contains_key(id)).collect();
        let unneeded = self.bucket.unneeded(&self.cluster, forgotten).await?;
        for blobs in unneeded.chunks(limits::BATCH_ITEMS_MAX) {
            // A deposed leader cannot commit this, and so does not delete by its outdated catalog.
            self.record(blobs.to_vec(), false).await?;
            self.bucket.delete_blobs(&self.cluster, blobs).await?;
        }
        Ok(())
    }
}
