//! The checkpoints and outputs that the cluster has acknowledged, and the checks that it keeps them.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_cluster::blobs::handover::CONFIRMATION_TTL;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_core::limits::{CHECKPOINT_WAIT, CHECKPOINTS_KEPT};
use ringrift_core::time::{Moment, Span};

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

    /// Those in reach among the outputs, and among the blobs of each task's newest checkpoint that seems in reach.
    pub(super) fn needed(&self) -> Vec<BlobId> {
        let seems_whole = |blobs: &&Blobs| blobs.iter().all(|id| self.seems_in_reach(*id));
        let newest =
            self.promises.tasks.values().filter_map(|task| task.last_few().find(seems_whole));
        let all = newest.flatten().chain(&self.promises.outputs);
        all.copied().filter(|id| self.is_in_reach(&[*id])).collect()
    }

    /// No attempt passes over a checkpoint that the store has, or one of the last few that survives on any disk. For absent
    /// nodes, the stated wait is enough. Returns the blobs that the attempt must fetch.
    pub(super) fn check_start(&mut self, index: u32, tree: Option<BlobId>) -> Checked<Vec<BlobId>> {
        let mut task = self.promises.tasks.remove(&index).unwrap_or_default();
        let newer =
            task.checkpoints.iter().enumerate().rev().take_while(|(_, it)| Some(it[0]) != tree);
        for (age, (number, blobs)) in newer.enumerate() {
            // Only the newest checkpoint in the store stays in the history, and it may be damaged.
            let has_damage = !self.store.ever_damaged.is_empty();
            // One whose shared part had vanished may have been dropped before that part came back.
            let was_incomplete = blobs.iter().any(|id| self.store.vanished.contains(id));
            let is_excused = age >= CHECKPOINTS_KEPT && (has_damage || was_incomplete);
            if is_excused
                || !blobs.iter().all(|id| self.is_stored_or_on(*id, |_| age < CHECKPOINTS_KEPT))
            {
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

    /// While any voter lives, no needed blob goes with a node that leaves in order.
    pub(super) fn check_exit(&self, name: &NodeId, begun: Moment) -> Checked {
        if !self.voters().iter().any(|voter| self.hosts[voter].is_present()) {
            return Ok(());
        }
        // A copy can vanish or go bad right after it was confirmed.
        let is_unforeseeable = self.spoiled_at.is_some_and(|spoiled_at| {
            spoiled_at >= begun && self.now.since(spoiled_at) < Span::from(CONFIRMATION_TTL)
        });
        if is_unforeseeable {
            return Ok(());
        }
        for id in self.needed() {
            let holders = self.hosts_where(|host| host.is_present() && host.disk.contains(&id));
            // The store confirms only the length of an object.
            let seems_stored = self.store.has(id) || self.store.damaged.contains(&id);
            if !seems_stored && holders.iter().eq([name]) {
                return Err(format!(
                    "at {} s, {name} leaves with the last copy of {id}",
                    self.now.0 / 1_000
                ));
            }
        }
        Ok(())
    }

    /// The leader cleans up if it is the only writer, and only then.
    pub(super) fn check_deletion(&self) -> Checked {
        let is_shared = self.store.rival.as_ref().is_some_and(|rival| !rival.backups.is_empty());
        let at = self.now.0 / 1_000;
        match (is_shared, self.may_delete(&self.machine)) {
            (true, true) => {
                Err(format!("at {at} s, the leader deletes beside the backups of another history"))
            }
            (false, false) => {
                Err(format!("at {at} s, the leader takes its own backups for foreign"))
            }
            (true, false) | (false, true) => Ok(()),
        }
    }

    /// A rental does not run up a bill while a survivor could take its blobs.
    pub(super) fn check_stay(&self, name: &NodeId) -> Checked {
        let voters = self.voters();
        let living = Vec::from_iter(
            voters.iter().map(|voter| &self.hosts[voter]).filter(|host| host.is_present()),
        );
        let is_election = self.leaderless_until.is_some() && living.len() * 2 > voters.len();
        if !is_election && living.iter().any(|voter| !voter.is_full) {
            return Err(format!(
                "at {} s, {name} stays, although a survivor has room",
                self.now.0 / 1_000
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
