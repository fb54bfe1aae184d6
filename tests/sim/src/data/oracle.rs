//! The checkpoints and outputs that the cluster has acknowledged, and the checks that it keeps them.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::BlobId;
use ringrift_core::limits::{CHECKPOINT_WAIT, CHECKPOINTS_KEPT};
use ringrift_core::time::Moment;

use super::nodes::Host;
use super::store::Link;
use super::{Checked, Fleet, TASKS_AT_ONCE};

/// The tree of a checkpoint, and its parts.
type Blobs = [BlobId; 3];

#[derive(Debug, Clone, Default)]
pub(super) struct Promises {
    tasks: BTreeMap<u32, Progress>,
    outputs: Vec<BlobId>,
}

#[derive(Debug, Clone, Default)]
struct Progress {
    /// The oldest is first.
    checkpoints: Vec<Blobs>,
    worked_at: Moment,
    /// The numbers of those for which it has waited in vain.
    given_up: BTreeSet<usize>,
}

impl Progress {
    fn last_few(&self) -> impl Iterator<Item = &Blobs> {
        self.checkpoints.iter().rev().take(CHECKPOINTS_KEPT)
    }
}

impl Promises {
    pub(super) fn note_work(&mut self, task: u32, now: Moment) {
        self.tasks.entry(task).or_default().worked_at = now;
    }

    pub(super) fn note_checkpoint(&mut self, task: u32, blobs: Blobs) {
        self.tasks.entry(task).or_default().checkpoints.push(blobs);
    }

    pub(super) fn note_output(&mut self, task: u32, output: BlobId) {
        self.tasks.remove(&task);
        self.outputs.push(output);
    }

    /// After a restore, those of the last few count that the store has. Some may have arrived after the backup.
    pub(super) fn limit_to(&mut self, stored: &BTreeSet<BlobId>) {
        for task in self.tasks.values_mut() {
            task.checkpoints.drain(..task.checkpoints.len().saturating_sub(CHECKPOINTS_KEPT));
            task.checkpoints.retain(|blobs| blobs.iter().all(|id| stored.contains(id)));
            task.given_up.clear();
        }
    }
}

impl Fleet {
    fn is_stored_or_on(&self, id: BlobId, counts: impl Fn(&Host) -> bool) -> bool {
        self.store.has(id)
            || self.hosts.values().any(|host| counts(host) && host.disk.contains(&id))
    }

    pub(super) fn is_in_reach(&self, blobs: &[BlobId]) -> bool {
        blobs.iter().all(|id| self.is_stored_or_on(*id, Host::is_present))
    }

    /// The outputs in reach, and each task's newest checkpoint in reach.
    pub(super) fn needed(&self) -> Vec<BlobId> {
        let newest = self
            .promises
            .tasks
            .values()
            .filter_map(|it| it.last_few().find(|blobs| self.is_in_reach(*blobs)));
        let outputs = self.promises.outputs.iter().filter(|id| self.is_in_reach(&[**id]));
        newest.flatten().chain(outputs).copied().collect()
    }

    /// No attempt passes over a checkpoint that the store has, or one of the last few that survives on any disk. For absent
    /// nodes, the stated wait is enough. Returns the blobs that the attempt must fetch.
    pub(super) fn check_start(&mut self, index: u32, tree: Option<BlobId>) -> Checked<Vec<BlobId>> {
        let mut task = self.promises.tasks.remove(&index).unwrap_or_default();
        let newer =
            task.checkpoints.iter().enumerate().rev().take_while(|(_, it)| Some(it[0]) != tree);
        for (age, (number, blobs)) in newer.enumerate() {
            if !blobs.iter().all(|id| self.is_stored_or_on(*id, |_| age < CHECKPOINTS_KEPT)) {
                task.given_up.insert(number);
                continue;
            }
            let passed_over = format!(
                "at {} s, task {index} starts without checkpoint {number}",
                self.now.0 / 1_000
            );
            if self.is_in_reach(blobs) {
                return Err(format!("{passed_over}, which is in reach"));
            }
            if task.given_up.insert(number) && self.now.since(task.worked_at) < CHECKPOINT_WAIT {
                return Err(format!("{passed_over}, which absent nodes have"));
            }
        }
        self.promises.tasks.insert(index, task);
        Ok(Vec::from_iter(self.machine.catalog().with_parts(tree)))
    }

    pub(super) fn check_placement(&self, id: BlobId) -> Checked {
        let has_room =
            self.hosts.values().any(|it| it.is_lasting && it.is_present() && !it.is_full);
        if (has_room || self.store.link == Link::Fast)
            && !self.is_stored_or_on(id, |it| it.is_lasting)
        {
            return Err(format!(
                "{id} is not safe, although the store is fast or a lasting node has room"
            ));
        }
        Ok(())
    }

    /// Nodes delete the blobs that the catalog has forgotten. Absent nodes may still have the others.
    pub(super) fn check_retention(&self) -> Checked {
        let newest = self.promises.tasks.values().filter_map(|it| it.checkpoints.last());
        let mut kept = newest.flatten().chain(&self.promises.outputs);
        let forgotten = kept.find(|id| !self.machine.catalog().blobs().contains_key(id));
        forgotten.map_or(Ok(()), |id| Err(format!("{id} was collected, although it is needed")))
    }

    /// Once the faults have stopped, all tasks run and all needed blobs are safe.
    pub(super) fn check_end(&self) -> Checked {
        let has_lasting = self.hosts.values().any(|it| it.is_lasting);
        for id in self.needed() {
            let copies = self.hosts_where(|it| it.disk.contains(&id)).len();
            let is_safe = match self.store.link {
                Link::NoStore => {
                    copies >= 2 && self.is_stored_or_on(id, |it| it.is_lasting || !has_lasting)
                }
                Link::Fast | Link::Slow | Link::Absent => self.store.has(id),
            };
            if !is_safe {
                return Err(format!("{id} is not safe in the end; {copies} nodes have it"));
            }
        }
        let running = self.hosts_where(|it| it.attempt.is_some()).len();
        if running != TASKS_AT_ONCE as usize {
            return Err(format!("{running} tasks run in the end"));
        }
        self.machine.violations().pop().map_or(Ok(()), Err)
    }
}
