//! The model's catalog of blobs. Its histories stay below the limits on blobs, parts and uploads.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::{Alarm, BlobId, DataChange};
use ringrift_core::event::Event;
use ringrift_core::id::{NodeId, Owner, QueueName};
use ringrift_core::time::Moment;

use super::{Answer, INVALID, Model};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BlobRecord {
    pub(crate) bytes: u64,
    pub(crate) holders: BTreeSet<NodeId>,
    pub(crate) name: Option<String>,
    pub(crate) used: Moment,
}

#[derive(Debug, Clone)]
pub(crate) struct BlobRow {
    pub(crate) id: BlobId,
    pub(crate) record: BlobRecord,
    pub(crate) parts: BTreeSet<BlobId>,
    /// The queues that are charged for it, with its name in each.
    pub(crate) uploads: BTreeMap<QueueName, Option<String>>,
    pub(crate) stored: bool,
    pub(crate) pinned: bool,
    /// The controllers whose objects name it.
    pub(crate) wanted_by: BTreeSet<Owner>,
    /// It stays set when that holder returns, since the machine does not know which one it was.
    pub(super) holder_given_up: bool,
}

impl BlobRow {
    pub(crate) fn is_lost(&self) -> bool {
        self.record.holders.is_empty() && !self.stored
    }

    fn is_named(&self) -> bool {
        self.record.name.is_some()
            || self.uploads.values().any(Option::is_some)
            || !self.wanted_by.is_empty()
    }

    fn is_in_use(&self, since: u64) -> bool {
        self.record.used.0 >= since || self.is_named() || self.pinned
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Data {
    pub(crate) blobs: Vec<BlobRow>,
    quotas: BTreeMap<QueueName, u64>,
    pub(crate) store: Option<String>,
    pub(crate) lasting: BTreeSet<NodeId>,
    pub(crate) alarm: Alarm,
    pub(crate) own_backups: Vec<Moment>,
    /// `None` without isolation. It begins before any run has a pool, and so grants nothing.
    pub(crate) grants: Option<Vec<(QueueName, BlobId)>>,
}

impl Data {
    pub(super) fn get(&self, id: BlobId) -> Option<&BlobRow> {
        self.blobs.iter().find(|it| it.id == id)
    }

    fn get_mut(&mut self, id: BlobId) -> Option<&mut BlobRow> {
        self.blobs.iter_mut().find(|it| it.id == id)
    }

    fn each(&mut self, ids: &[BlobId], change: impl FnMut(&mut BlobRow)) {
        self.blobs.iter_mut().filter(|it| ids.contains(&it.id)).for_each(change);
    }

    pub(crate) fn ids(&self, which: impl Fn(&BlobRow) -> bool) -> BTreeSet<BlobId> {
        self.blobs.iter().filter(|it| which(it)).map(|it| it.id).collect()
    }

    /// Whether a blob and its direct parts pass a test. An unknown blob does.
    pub(super) fn all_of(&self, id: BlobId, test: impl Fn(&BlobRow) -> bool) -> bool {
        self.get(id).is_none_or(|top| {
            self.blobs.iter().filter(|it| it.id == id || top.parts.contains(&it.id)).all(test)
        })
    }

    pub(crate) fn is_available(&self, id: BlobId) -> bool {
        self.all_of(id, |it| !it.is_lost())
    }

    /// The known ones of these blobs, with their parts at any depth.
    fn with_parts(&self, ids: impl IntoIterator<Item = BlobId>) -> BTreeSet<BlobId> {
        let known = ids.into_iter().filter_map(|id| self.get(id));
        known.flat_map(|it| self.with_parts(it.parts.clone()).into_iter().chain([it.id])).collect()
    }

    /// These blobs and their parts at any depth, known or not.
    fn with_references(&self, mut ids: BTreeSet<BlobId>) -> BTreeSet<BlobId> {
        let known = self.with_parts(ids.clone());
        for blob in known.into_iter().filter_map(|id| self.get(id)) {
            ids.extend(&blob.parts);
        }
        ids
    }

    /// The bytes that a queue has uploaded, and its quota.
    pub(crate) fn usage(&self, queue: &QueueName) -> (u64, u64) {
        let own = self.blobs.iter().filter(|it| it.uploads.contains_key(queue));
        (own.map(|it| it.record.bytes).sum(), self.quotas.get(queue).copied().unwrap_or(10 << 30))
    }

    /// Returns whether the blob is known.
    pub(super) fn touch(&mut self, id: BlobId, now: u64) -> bool {
        self.get_mut(id).map(|it| it.record.used = Moment(now)).is_some()
    }

    fn hold(&mut self, node: &NodeId, id: BlobId, bytes: u64, now: u64) {
        if !self.touch(id, now) {
            let record = BlobRecord { bytes, holders: [].into(), name: None, used: Moment(now) };
            self.blobs.push(BlobRow {
                id,
                record,
                parts: BTreeSet::new(),
                uploads: BTreeMap::new(),
                stored: false,
                pinned: false,
                wanted_by: BTreeSet::new(),
                holder_given_up: false,
            });
        }
        self.each(&[id], |row| row.record.holders.extend([node.clone()]));
    }

    /// `None` if it is refused.
    fn change(&mut self, change: &DataChange, now: u64) -> Option<()> {
        use DataChange as D;
        match change {
            D::Hold { node, blobs } => {
                for (id, bytes) in blobs {
                    self.hold(node, *id, *bytes, now);
                }
            }
            D::Lose { node, blobs } => {
                self.each(blobs, |row| row.record.holders.retain(|by| by != node))
            }
            D::GiveUp { node, blobs } => {
                self.each(blobs, |row| row.holder_given_up |= row.record.holders.remove(node))
            }
            D::Name { blob, name } => {
                let row = self.get_mut(*blob)?;
                row.record.name.clone_from(name);
                if name.is_none() {
                    row.uploads.values_mut().for_each(|name_in_queue| *name_in_queue = None);
                }
            }
            D::NameInQueue { queue, blob, name } => {
                self.get_mut(*blob)?.uploads.get_mut(queue)?.clone_from(name)
            }
            D::Forget { blobs, unused_since } => {
                let wanted =
                    self.ids(|row| !blobs.contains(&row.id) || row.is_in_use(unused_since.0));
                let wanted = self.with_parts(wanted);
                self.blobs.retain(|row| wanted.contains(&row.id));
                self.grants.iter_mut().for_each(|all| all.retain(|(_, id)| wanted.contains(id)));
            }
            D::Retain { blob, parts } => {
                let below = self.with_parts(parts.clone());
                let is_sound = parts.iter().all(|id| below.contains(id)) && !below.contains(blob);
                if !is_sound {
                    return None;
                }
                self.get_mut(*blob)?.parts.extend(parts);
            }
            D::Renew { blobs } => self.each(blobs, |row| row.record.used = Moment(now)),
            D::Charge { queue, blob } => {
                let (used, quota) = self.usage(queue);
                let row = self.get_mut(*blob)?;
                if !row.uploads.contains_key(queue) && used + row.record.bytes > quota {
                    return None;
                }
                row.uploads.entry(queue.clone()).or_default();
            }
            D::SetQuota { queue, bytes } => self.quotas.extend([(queue.clone(), *bytes)]),
            D::SetStore { location } => {
                self.store.clone_from(location);
                if location.is_none() {
                    for row in &mut self.blobs {
                        row.stored = false;
                        row.pinned = false;
                    }
                }
            }
            D::SetStored { blobs, is_stored } => self.each(blobs, |row| row.stored = *is_stored),
            D::SetLasting { nodes } => self.lasting.clone_from(nodes),
            D::Pin { blobs } => self.each(blobs, |row| row.pinned = true),
            D::Unpin => self.blobs.iter_mut().for_each(|row| row.pinned = false),
            D::AnnounceBackup { created, kept_from } => {
                self.own_backups.retain(|backup| backup >= kept_from && backup != created);
                self.own_backups.push(*created);
                self.own_backups.sort();
            }
            // No history lasts the month after which a list ends.
            D::Want { owner, blobs, is_wanted } => self.each(blobs, |row| {
                if *is_wanted {
                    row.wanted_by.insert(owner.clone());
                } else if row.wanted_by.remove(owner) {
                    row.record.used = Moment(now);
                }
            }),
            D::SetAlarm(alarm) => self.alarm = *alarm,
            D::Isolate(false) => self.grants = None,
            D::Isolate(true) => self.grants = self.grants.take().or(Some(Vec::new())),
            D::Grant { scope, blobs } => {
                let known = self.ids(|row| blobs.contains(&row.id));
                self.grants
                    .iter_mut()
                    .for_each(|all| all.extend(known.iter().map(|id| (scope.clone(), *id))));
            }
        }
        Some(())
    }
}

impl Model {
    pub(super) fn change_data(&mut self, change: &DataChange) -> Answer {
        let lost = self.data.ids(BlobRow::is_lost);
        let old = self.data.alarm;
        if self.data.change(change, self.now).is_none() {
            return INVALID;
        }
        if !lost.is_subset(&self.data.ids(BlobRow::is_lost)) {
            self.wake("a wake-up by a blob");
        }
        let new = self.data.alarm;
        let level = |it: Alarm| {
            [it.lost, it.one_copy.min(1), it.exposed.min(1), it.is_backup_overdue.into()]
        };
        let is_worse = level(new).into_iter().zip(level(old)).any(|(new, old)| new > old);
        if is_worse || new != old && new == Alarm::default() {
            self.tell(Event::DataAlarm(new));
        }
        Answer::Done
    }

    /// The live blobs. A backup leaves out logs, and all of an ended run but its games.
    pub(crate) fn needed_blobs(&self, for_backup: bool) -> BTreeSet<BlobId> {
        let mut all = self.data.ids(BlobRow::is_named);
        all.extend(self.histories.iter().flat_map(|history| history.live(&self.data)));
        for run in &self.runs {
            all.extend(run.games.reports.iter().filter_map(|report| Some(report.packed?.blob)));
            if !for_backup {
                all.extend(run.record.blobs());
            }
            if !for_backup || run.outcome.is_none() {
                all.extend(
                    run.job.tasks.iter().filter_map(|task| task.output).chain(run.job.input),
                );
            }
        }
        if !for_backup {
            for copy in self.rows.iter().flat_map(|row| &row.past.logs) {
                all.extend(copy.switches.into_iter().chain([copy.log]));
            }
        }
        self.with_times(&self.data.with_references(all))
    }

    /// The blobs that a clean-up at this time forgets.
    pub(crate) fn spare_blobs(&self, now: u64) -> BTreeSet<BlobId> {
        let mut wanted = self.needed_blobs(false);
        let in_use = self.data.ids(|it| it.is_in_use(now - 600_000));
        wanted.extend(self.with_times(&self.data.with_references(in_use)));
        let kept = self.histories.iter().flat_map(|it| &it.kept).map(|it| it.tree);
        wanted.extend(self.data.with_parts(kept));
        self.data.ids(|it| !wanted.contains(&it.id))
    }
}
