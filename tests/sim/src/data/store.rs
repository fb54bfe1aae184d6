//! The object store, the leader's uploads and backups, and restores.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ringrift_cluster::blobs::archiving::{self, Round};
use ringrift_cluster::blobs::listing::{self, Listing};
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::machine::Machine;
use ringrift_core::time::{Moment, Span};
use ringrift_store::lineage::{self, History};
use ringrift_store::{BackupName, Manifest};

use super::nodes::Host;
use super::oracle::Promises;
use super::rival::Rival;
use super::{Checked, Flaw, Fleet};

pub(super) const BACKUP_PERIOD: Span = Span::seconds(120);
const BACKUPS_KEPT: usize = 8;
/// Without faults, even a slow store has a backup that is at most this old.
const BACKUP_AGE_MAX: Span = Span::seconds(900);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Link {
    #[default]
    NoStore,
    Fast,
    /// One blob in a tick, which no task waits for.
    Slow,
    Absent,
}

#[derive(Default)]
pub(super) struct Store {
    pub(super) link: Link,
    blobs: BTreeMap<BlobId, u64>,
    /// The objects of one listing, and the end of the last.
    pub(super) slice_objects: usize,
    checked_through: Option<BlobId>,
    /// Whether this leader has listed all objects.
    is_read: bool,
    /// Listed objects with wrong bytes, and all that ever had them.
    pub(super) damaged: BTreeSet<BlobId>,
    pub(super) ever_damaged: BTreeSet<BlobId>,
    /// The objects that went when it was emptied. Some have come back.
    pub(super) vanished: BTreeSet<BlobId>,
    backups: VecDeque<Backup>,
    pub(super) rival: Option<Rival>,
    /// The time of the first announced backup under the cluster's id.
    pub(super) marked: Option<Moment>,
    /// The newest backups of ancestors and rehearsals.
    others: Vec<History>,
    /// The origin of the living cluster.
    origin: Lineage,
    underway: Option<(Round, Option<Backup>)>,
}

/// The ancestors of a cluster, and the time of its fork.
#[derive(Clone, Default)]
struct Lineage {
    ancestors: Vec<String>,
    forked: Moment,
}

struct Backup {
    history: History,
    machine: Machine,
    promises: Promises,
    needed: Vec<BlobId>,
}

impl Store {
    pub(super) fn has(&self, id: BlobId) -> bool {
        self.blobs.contains_key(&id) && !self.damaged.contains(&id)
    }

    /// The times of the backups under the cluster's id, whoever wrote them.
    pub(super) fn backup_times(&self) -> BTreeSet<Moment> {
        let mut times =
            BTreeSet::from_iter(self.backups.iter().map(|backup| backup.history.name.created));
        times.extend(self.rival.iter().flat_map(|rival| &rival.backups));
        times
    }

    /// The time of the living cluster's newest backup.
    pub(super) fn newest_backup(&self) -> Option<Moment> {
        self.backups.back().map(|backup| backup.history.name.created)
    }

    pub(super) fn listed(&self) -> Vec<BlobId> {
        self.blobs.keys().copied().collect()
    }

    pub(super) fn remove(&mut self, id: BlobId) {
        self.blobs.remove(&id);
        self.damaged.remove(&id);
    }

    /// An object that is there stays, even a damaged one.
    pub(super) fn put(&mut self, id: BlobId) {
        self.blobs.insert(id, 1);
    }

    pub(super) fn change_leader(&mut self) {
        self.underway = None;
        self.checked_through = None;
        self.is_read = false;
    }
}

fn history(cluster: String, origin: Lineage, created: Moment) -> History {
    let Lineage { ancestors, forked } = origin;
    History {
        name: BackupName { cluster, created },
        manifest: Manifest { ancestors, ..Manifest::default() },
        forked,
    }
}

/// The origin of a cluster that is restored from this backup.
fn origin(History { name, manifest, .. }: &History) -> Lineage {
    let ancestors = [std::slice::from_ref(&name.cluster), &manifest.ancestors].concat();
    Lineage { ancestors, forked: name.created }
}

impl Fleet {
    pub(super) fn disturb_store(&mut self) -> Checked {
        let store = &mut self.store;
        match self.chance.below(12) {
            _ if store.link == Link::NoStore => {}
            0 => {
                store.vanished.extend(std::mem::take(&mut store.blobs).into_keys());
                store.damaged.clear();
                store.backups.clear();
                store.others.clear();
                store.marked = None;
                store.rival = None;
                self.spoiled_at = Some(self.now);
            }
            1 => {
                let rehearse = |it: &Backup| {
                    history(format!("drill-{}", self.now.0), origin(&it.history), self.now)
                };
                store.others.extend(store.backups.back().map(rehearse));
            }
            2 => return self.restore(),
            3 => self.damage_store(),
            4 => self.toggle_rival(),
            _ => {
                store.link =
                    [Link::Fast, Link::Slow, Link::Slow, Link::Absent][self.chance.below(4)]
            }
        }
        Ok(())
    }

    pub(super) fn upload(&mut self, id: BlobId) -> Checked {
        self.store.put(id);
        self.change([DataChange::SetStored { blobs: vec![id], is_stored: true }])
    }

    /// One tick of the leader's duty for the store.
    pub(super) fn archive(&mut self) -> Checked {
        if matches!(self.store.link, Link::NoStore | Link::Absent) {
            self.store.underway = None;
            self.troubled_at = self.now;
            return Ok(());
        }
        let last = self.store.newest_backup();
        if self.now.since(last.unwrap_or_default().max(self.troubled_at)) > BACKUP_AGE_MAX {
            return Err(format!("at {:?}, the last backup is of {last:?}", self.now));
        }
        if !std::mem::replace(&mut self.store.is_read, true) {
            self.reconcile(Listing::whole())?;
        }
        let (mut round, mut backup) = match self.store.underway.take() {
            Some(underway) => underway,
            None => self.begin_round(last.is_none_or(|at| self.now.since(at) >= BACKUP_PERIOD))?,
        };
        for (id, _) in &round.uploads {
            self.read_from_holders(*id)?;
        }
        let is_possible = |id: &BlobId| self.has_holder(*id) || self.store.blobs.contains_key(id);
        let possible = round.uploads.iter().map(|(id, _)| *id).filter(is_possible);
        let rate = if self.store.link == Link::Fast { usize::MAX } else { 1 };
        let batch = Vec::from_iter(possible.take(rate));
        batch.iter().try_for_each(|id| self.upload(*id))?;
        round.uploads.retain(|(id, _)| {
            !batch.contains(id) && self.machine.catalog().blobs().contains_key(id)
        });
        if batch.is_empty()
            && let Some(backup) = &mut backup
        {
            backup.needed.retain(|id| {
                self.is_in_reach(&[*id]) || !self.machine.catalog().lost().contains(id)
            });
            round.narrow(self.machine.catalog());
        }
        if !round.uploads.is_empty() && (backup.is_some() || !batch.is_empty()) {
            self.store.underway = Some((round, backup));
        } else if let Some(mut backup) = backup {
            let slice = Listing::new(self.store.checked_through, self.store.slice_objects);
            let listing = self.reconcile(slice)?;
            self.store.checked_through = listing.end();
            if !round.is_complete(&listing, self.machine.catalog()) {
                return Ok(());
            }
            // A store that had few objects when it was emptied may have grown beyond a slice. Later slices find the others.
            if self.store.blobs.len() >= self.store.slice_objects {
                backup.needed.retain(|id| {
                    listing.covers(id) || self.store.has(*id) || !self.store.vanished.contains(id)
                });
            }
            backup.history.manifest.blobs = round.needed;
            let created = backup.history.name.created;
            self.change([archiving::announcement(
                self.machine.catalog(),
                &self.store.backup_times(),
                created,
            )])?;
            if self.machine.catalog().own_backups().contains(&created) {
                self.store.marked.get_or_insert(created);
            }
            self.store.backups.push_back(backup);
            self.check_deletion()?;
            if self.may_delete(&self.machine) {
                self.expire(listing);
            }
            self.store.backups.iter().try_for_each(|backup| self.check_backup(backup))?;
        }
        Ok(())
    }

    fn reconcile(&mut self, mut listing: Listing) -> Checked<Listing> {
        while let Some((mut range, most)) = listing.next_request() {
            let in_range = self.store.blobs.iter().filter(|(id, _)| range.contains(id));
            let objects = BTreeMap::from_iter(in_range.take(most).map(|(id, bytes)| (*id, *bytes)));
            if objects.len() == most {
                range.through = objects.keys().next_back().copied();
            }
            listing.add(range, objects);
        }
        let corrections = listing.corrections(self.machine.catalog(), &BTreeSet::new());
        let was_emptied = listing.shows_emptying(listing::vanished(&corrections));
        self.change(corrections)?;
        if was_emptied { self.reconcile(Listing::whole()) } else { Ok(listing) }
    }

    fn begin_round(&mut self, is_backup: bool) -> Checked<(Round, Option<Backup>)> {
        let mut round = Round::of(&self.machine.freeze());
        let catalog = self.machine.catalog();
        if self.flaw == Some(Flaw::WholeBacklog) {
            let lacking = catalog
                .blobs()
                .keys()
                .filter(|id| !self.store.has(**id) && !catalog.lost().contains(id));
            round.uploads = lacking.map(|id| (*id, 1)).collect();
        }
        let is_backup =
            is_backup && round.is_in_reach(catalog, &self.hosts_where(Host::is_present));
        let backup = is_backup.then(|| Backup {
            history: history(
                format!("cluster-{}", self.store.origin.ancestors.len()),
                self.store.origin.clone(),
                self.now,
            ),
            machine: self.machine.clone(),
            promises: self.promises.clone(),
            needed: self.needed(),
        });
        if self.flaw != Some(Flaw::NoPins) {
            self.change(round.pins(catalog))?;
        }
        Ok((round, backup))
    }

    fn expire(&mut self, listing: Listing) {
        let Store { blobs, damaged, backups, .. } = &mut self.store;
        backups.drain(..backups.len().saturating_sub(BACKUPS_KEPT));
        for id in archiving::forgotten(self.machine.catalog(), listing.objects.into_keys()) {
            let is_needed = backups.iter().any(|it| it.history.manifest.blobs.contains(&id));
            if !is_needed || self.flaw == Some(Flaw::EarlyDeletion) {
                blobs.remove(&id);
                damaged.remove(&id);
            }
        }
    }

    fn check_backup(&self, backup: &Backup) -> Checked {
        let missing = backup
            .needed
            .iter()
            .find(|id| !self.store.has(**id) && !self.store.ever_damaged.contains(*id));
        missing.map_or(Ok(()), |id| Err(format!("{} does not restore {id}", backup.history.name)))
    }

    /// All disks are lost. If the restore asks for a choice, the operator makes the right one.
    fn restore(&mut self) -> Checked {
        let Some(Backup { history, machine, promises, .. }) = self.store.backups.pop_back() else {
            return Ok(());
        };
        self.store.others.push(history.clone());
        let has_rehearsal = self.store.others.iter().any(|it| it.name.cluster.starts_with("drill"));
        let is_right = match &lineage::tips(self.store.others.clone())[..] {
            [only] => only.name == history.name || only.forked == history.name.created,
            several => has_rehearsal && !several.is_empty(),
        };
        if !is_right {
            return Err(format!("a restore does not take {}", history.name));
        }
        self.store.others.retain(|it| !it.name.cluster.starts_with("drill"));
        self.store.origin = origin(&history);
        self.store.backups = VecDeque::new();
        self.store.change_leader();
        self.store.rival = None;
        self.store.marked = None;
        self.machine = machine;
        self.promises = promises;
        let gone = self.hosts_where(|_| true);
        let stored = self.store.blobs.keys().copied().collect();
        self.promises.limit_to(&stored);
        self.machine.relocate_blobs(
            gone.first().ok_or("there is no node")?,
            &BTreeSet::new(),
            &stored,
        );
        gone.iter().try_for_each(|name| self.replace_host(name))
    }
}
