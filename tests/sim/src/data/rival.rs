//! A second writer of the store: a copy of the cluster that has no nodes, and only takes backups and cleans up.

use std::collections::BTreeSet;

use ringrift_cluster::blobs::archiving;
use ringrift_core::command::{Batch, Command, FORMAT_12};
use ringrift_core::id::Position;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;

use super::store::{BACKUP_PERIOD, Link};
use super::{Checked, Flaw, Fleet};

pub(super) struct Rival {
    machine: Machine,
    begun: Moment,
    pub(super) backups: BTreeSet<Moment>,
}

impl Fleet {
    /// Starts a copy, or stops it and removes its backups.
    pub(super) fn toggle_rival(&mut self) {
        if self.store.rival.take().is_none() && self.machine.format() >= FORMAT_12 {
            self.store.rival = Some(Rival {
                machine: self.machine.clone(),
                begun: self.now,
                backups: BTreeSet::new(),
            });
        }
    }

    /// Whether the leader of this machine may clean up.
    pub(super) fn may_delete(&self, machine: &Machine) -> bool {
        self.flaw == Some(Flaw::UnnoticedRival)
            || archiving::foreign_backups(
                machine.catalog(),
                &self.store.backup_times(),
                self.store.marked,
            )
            .is_empty()
    }

    pub(super) fn step_rival(&mut self) -> Checked {
        let listed = self.store.backup_times();
        let Some(rival) = &mut self.store.rival else { return Ok(()) };
        let last = rival.backups.last().copied().unwrap_or(rival.begun);
        if self.store.link == Link::Absent || self.now.since(last) < BACKUP_PERIOD {
            return Ok(());
        }
        // The cluster's own backups have the times of ticks.
        let created = Moment(self.now.0 + 1);
        let change = archiving::announcement(rival.machine.catalog(), &listed, created);
        let position = Position { term: 1, index: rival.machine.applied().index + 1 };
        let batch = Batch { now: self.now, commands: vec![Command::ChangeData(change)] };
        rival.machine.apply(position, &batch).remove(0).map_err(|refusal| refusal.to_string())?;
        rival.backups.insert(created);

        let machine = rival.machine.clone();
        self.store.marked.get_or_insert(created);
        let has_diverged = self
            .store
            .newest_backup()
            .is_some_and(|newest| !machine.catalog().own_backups().contains(&newest));
        if has_diverged && self.may_delete(&machine) {
            return Err(format!(
                "at {} s, a copy deletes beside the backups of another history",
                self.now.0 / 1_000
            ));
        }
        Ok(())
    }
}
