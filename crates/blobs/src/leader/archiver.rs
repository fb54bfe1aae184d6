//! Keeps the live blobs and recent backups in the object store.
//!
//! One task uploads, backs up and deletes in turn, so it never deletes a blob that a backup in progress needs.

mod archive;
mod problems;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::BoxFuture;
use ringrift_cluster::blobs::listing::{self, Listing};
use ringrift_cluster::blobs::risk;
use ringrift_consensus::duty::{DutyHealth, clipped, leads};
use ringrift_consensus::{BackupError, Consensus};
use ringrift_core::command::{Command, FORMAT_10};
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::event::Duty;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_store::{BackupName, Bucket};
use ringrift_system::clock::Clock;
use ringrift_wire::store::{StoreStatus, StoredBackup};
use tokio::sync::watch;

use self::archive::{Archive, Memory, lacking_right};
use self::problems::{Concern, Problems};
use crate::data::Data;
use crate::origin;

/// Time between two searches for new blobs. It doubles after each failure, up to the maximum.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// Time between two requests to an idle store, which show whether it is reachable.
const PROBE_PERIOD: Duration = Duration::from_secs(30);
/// Longest wait for the backup before an exit, so that a broken store does not keep a rented machine.
const LAST_BACKUP_TIMEOUT: Duration = Duration::from_secs(60);
/// The search for live blobs reads all results, so it may take only a tenth of the time.
const SEARCH_PAUSE_FACTOR: u32 = 9;

/// The object store and its backups.
#[derive(Debug, Clone)]
pub struct StoreSettings {
    pub bucket: Option<Bucket>,
    /// The operator has given the store up with `--store none`.
    pub is_disabled: bool,
    pub backup_period: Duration,
    pub backups_kept: usize,
    /// Whether this agent restores a backup instead of founding an empty cluster.
    pub restores: bool,
    /// The backup or cluster to restore; `None` for the newest.
    pub backup: Option<String>,
    /// The queues and namespaces whose tenants may give their Trainings an archive; `*` stands for all.
    pub archive_tenants: Vec<String>,
}

/// The leader's duty for the object store.
#[derive(Debug)]
pub struct Archiver {
    settings: StoreSettings,
    clock: Clock,
    origin: Option<(String, Moment)>,
    /// A backup of this time or later was asked for.
    requested_ms: AtomicU64,
    last_backup: watch::Sender<Option<BackupName>>,
    problems: Problems,
    leading_since: watch::Sender<Option<Moment>>,
}

/// Monotonic times at which work is due. A new leader has none, and reads the store first.
struct Schedule {
    backup: Duration,
    probe: Duration,
    /// Of the next slice, unless a backup lists it sooner.
    check: Duration,
    search: Duration,
    /// The version of the facts whose uploads are done.
    uploaded: Option<u64>,
}

impl Archiver {
    pub fn new(settings: StoreSettings, data_dir: &Path, clock: Clock) -> Self {
        Self {
            settings,
            clock,
            origin: origin::read(data_dir),
            requested_ms: AtomicU64::default(),
            last_backup: watch::Sender::default(),
            problems: Problems::default(),
            leading_since: watch::Sender::default(),
        }
    }

    pub const fn settings(&self) -> &StoreSettings {
        &self.settings
    }

    /// Reports a failure to write the archives of Trainings as a problem of the store, or its end.
    pub fn note_archives(&self, outcome: Result<()>) {
        self.problems.note(Concern::Trainings, outcome);
    }

    /// The state of the store, on the leader. It says nothing about nodes, and counts skipped blobs as pending.
    pub fn status(&self, machine: &Machine) -> StoreStatus {
        let record = machine.catalog().store();
        let own = self.settings.bucket.as_ref().map(|it| it.location().to_owned());
        let last_backup = self.last_backup.borrow().clone();
        let problem = self.problem();
        StoreStatus {
            location: own.or_else(|| record.location.clone()),
            cluster_id: machine.cluster_id().to_owned(),
            ancestors: record.ancestors.clone(),
            stored: record.blobs.len(),
            pending: machine.catalog().unstored(),
            last_backup: last_backup
                .map(|it| StoredBackup { name: it.to_string(), created_ms: it.created.0 }),
            backups_continue: problem.is_some() && !self.is_held_up(),
            has_second_writer: self.problems.of(Concern::Rival).is_some(),
            problem,
            now_ms: self.clock.wall().0,
            backup_overdue: self.is_overdue(machine.catalog()),
            lasting: Vec::new(),
            at_risk: None,
            damaged: Vec::new(),
        }
    }

    fn problem(&self) -> Option<String> {
        let mut all = Vec::from_iter(self.outage());
        all.extend(self.problems.all());
        if all.is_empty() { None } else { Some(clipped(&all.join("; "))) }
    }

    fn is_held_up(&self) -> bool {
        self.outage().is_some() || self.problems.of(Concern::Progress).is_some()
    }

    fn outage(&self) -> Option<String> {
        self.settings.bucket.as_ref().and_then(Bucket::outage)
    }

    /// The age of the newest backup, or the time for which this leader has seen none; `None` unless it leads and has a store.
    pub fn backup_age(&self, catalog: &Catalog) -> Option<Duration> {
        let has_store = self.settings.bucket.is_some() || catalog.store().location.is_some();
        if !has_store {
            return None;
        }
        let since = (*self.leading_since.borrow())?;
        let created = self.last_backup.borrow().as_ref().map_or(since, |it| it.created);
        Some(Duration::from_millis(self.clock.wall().since(created).0))
    }

    pub(super) fn is_overdue(&self, catalog: &Catalog) -> bool {
        // A new leader that cannot read the store must not end the alarm.
        let was_overdue = catalog.alarm().is_backup_overdue && self.last_backup.borrow().is_none();
        self.backup_age(catalog).is_some_and(|age| {
            was_overdue || risk::is_backup_overdue(age, self.settings.backup_period)
        })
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
            let Some(consensus) = consensus else { return };
            if self.settings.bucket.is_none() {
                return;
            }
            let is_leader = consensus.leadership().borrow().is_leader;
            if !is_leader || consensus.status().voters.len() > 1 {
                return;
            }
            tracing::info!(timeout = ?LAST_BACKUP_TIMEOUT, "writing a last backup to the store");
            let now = self.clock.wall();
            let mut backups = self.last_backup.subscribe();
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
            self.leading_since.send_replace(Some(self.clock.wall()));
            let deposed =
                async { consensus.leadership().wait_for(|it| !it.is_leader).await.is_ok() };
            tokio::select! {
                () = self.lead(consensus, data) => {}
                () = self.report(consensus, data) => {}
                is_running = deposed => if !is_running { return },
            }
            self.problems.clear();
            self.leading_since.send_replace(None);
            self.last_backup.send_replace(None);
        }
    }

    async fn lead(&self, consensus: &Consensus, data: &Data) {
        let mut schedule = None;
        let mut memory = Memory::default();
        let mut pause = PAUSE;
        loop {
            tokio::time::sleep(pause).await;
            let outcome = self.step(consensus, data, &mut schedule, &mut memory).await;
            pause = if outcome.is_err() { PAUSE_MAX.min(pause * 2) } else { PAUSE };
            self.problems.note(Concern::Progress, outcome);
        }
    }

    /// Runs beside the steps, since one of them may last for minutes.
    async fn report(&self, consensus: &Consensus, data: &Data) {
        let mut health = DutyHealth::new(Duty::Archiver);
        let mut reported = BTreeSet::new();
        loop {
            tokio::time::sleep(PAUSE).await;
            let mut concerns = self.problems.concerns();
            concerns.extend(self.outage().map(|_| Concern::Progress));
            // A problem that lasts must not hide the next one.
            if !concerns.is_subset(&reported) {
                health = DutyHealth::new(Duty::Archiver);
            }
            reported = concerns;
            let problem = self.problem();
            match (&problem, health.is_failing()) {
                (Some(error), false) => {
                    tracing::warn!(%error, "the store is not up to date; trying again")
                }
                (None, true) => tracing::info!("the store is up to date again"),
                (Some(_), true) | (None, false) => {}
            }
            health.update(consensus, data.node_id(), problem.as_deref()).await;
        }
    }

    async fn step(
        &self,
        consensus: &Consensus,
        data: &Data,
        schedule: &mut Option<Schedule>,
        memory: &mut Memory,
    ) -> Result<()> {
        let Some(archive) = self.archive(consensus, data).await? else { return Ok(()) };
        let now = self.clock.monotonic();
        let period = self.settings.backup_period;
        // A store that is still away must not cost a snapshot for each try.
        let has_failed = self.problems.of(Concern::Progress).is_some();
        if has_failed || schedule.as_ref().is_none_or(|due| now >= due.probe) {
            self.probe(&archive, schedule.is_none(), memory).await?;
            if let Some(due) = schedule {
                due.probe = now + PROBE_PERIOD;
            }
        }
        let last = self.last_backup.borrow().as_ref().map(|it| it.created);
        let due = if let Some(due) = schedule {
            due
        } else {
            archive.check_all(memory).await?;
            // This finds again the backups that the last leader could not delete.
            self.clean_up(&archive, Vec::new(), memory).await;
            let age =
                last.map_or(period, |at| Duration::from_millis(self.clock.wall().since(at).0));
            schedule.insert(Schedule {
                backup: now.saturating_add(period.saturating_sub(age)),
                probe: now + PROBE_PERIOD,
                search: now,
                uploaded: None,
                check: now + listing::PAUSE_MIN,
            })
        };
        let requested = Moment(self.requested_ms.load(Ordering::Relaxed));
        if now >= due.backup || last.is_none_or(|at| at < requested) {
            // Names keep their order when a clock is behind.
            let after_newest = Moment(memory.newest.map_or(0, |newest| newest.0 + 1));
            let created = self.clock.wall().max(requested).max(after_newest);
            let forked = match &self.origin {
                Some((cluster, forked)) if *cluster == archive.cluster => *forked,
                _ if archive.ancestors().is_empty() => Moment(0),
                _ => {
                    if memory.forked.is_none() {
                        memory.forked =
                            archive.bucket.forked(&archive.cluster, &mut memory.manifests).await?;
                    }
                    memory.forked.unwrap_or(created)
                }
            };
            let (name, listing) = match archive.back_up(created, forked, memory).await {
                // A backup for a file has the turn while it is downloaded. That is no problem, and it ends none.
                Err(error)
                    if matches!(error.downcast_ref::<BackupError>(), Some(BackupError::Busy)) =>
                {
                    self.upload_if_due(&archive, due).await?;
                    return match self.problems.of(Concern::Progress) {
                        Some(earlier) => Err(anyhow::Error::msg(earlier)),
                        None => Ok(()),
                    };
                }
                outcome => outcome?,
            };
            // First, so that the caller who waits for the backup learns whether it can be read.
            self.check_rights(&archive).await;
            self.last_backup.send_replace(Some(name));
            due.backup = now.saturating_add(period);
            due.check = self.clean_slice(&archive, &listing, memory).await;
        } else {
            if now >= due.check {
                let listing = archive.check_slice(memory).await?;
                due.check = self.clean_slice(&archive, &listing, memory).await;
            }
            self.upload_if_due(&archive, due).await?;
        }
        Ok(())
    }

    /// Returns the time at which the next slice is due.
    async fn clean_slice(
        &self,
        archive: &Archive<'_>,
        listing: &Listing,
        memory: &mut Memory,
    ) -> Duration {
        let deleted =
            self.clean_up(archive, listing.objects.keys().copied().collect(), memory).await;
        self.clock.monotonic() + listing.pause(deleted)
    }

    /// Returns the number of deleted blobs, or zero after a failure.
    async fn clean_up(
        &self,
        archive: &Archive<'_>,
        listed: Vec<BlobId>,
        memory: &mut Memory,
    ) -> usize {
        let cleaned = archive.clean_up(listed, self.settings.backups_kept, memory).await;
        let deleted = cleaned.as_ref().copied().unwrap_or(0);
        self.problems
            .note(Concern::Deletion, cleaned.map(drop).context("cannot delete expired objects"));
        deleted
    }

    async fn upload_if_due(&self, archive: &Archive<'_>, due: &mut Schedule) -> Result<()> {
        let begun = self.clock.monotonic();
        if begun < due.search {
            return Ok(());
        }
        let (round, version) = archive.next_round(due.uploaded).await?;
        let searched = self.clock.monotonic();
        // After a failure the search stays due, since a step without work would end the problem.
        archive.upload(&round).await?;
        due.uploaded = version;
        due.search = searched + (searched - begun) * SEARCH_PAUSE_FACTOR;
        Ok(())
    }

    /// Finds this cluster's newest backup. A write costs more than a look, so it checks the rights only if they are in doubt.
    async fn probe(
        &self,
        archive: &Archive<'_>,
        is_first: bool,
        memory: &mut Memory,
    ) -> Result<()> {
        archive.open().await?;
        let backups = archive.backups().await?;
        memory.newest = backups.all.last().copied();
        let newest_own = backups.all.difference(&backups.foreign).last();
        let newest = newest_own
            .map(|created| BackupName { cluster: archive.cluster.clone(), created: *created });
        let is_readable = match &newest {
            Some(name) => archive.bucket.has_state(name).await,
            None => true,
        };
        if is_first || !is_readable || self.problems.of(Concern::Rights).is_some() {
            self.check_rights(archive).await;
        }
        self.last_backup.send_replace(newest);
        Ok(())
    }

    async fn check_rights(&self, archive: &Archive<'_>) {
        let outcome = archive.check_rights().await;
        self.problems.note(Concern::Rights, outcome.map_err(lacking_right));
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
        Ok(bucket.map(|bucket| Archive {
            bucket,
            cluster,
            consensus,
            data,
            problems: &self.problems,
        }))
    }
}
