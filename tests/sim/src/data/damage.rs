//! Copies that go bad on a disk or in the store. The catalog counts on them until somebody reads them.

use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::NodeId;

use super::nodes::Host;
use super::store::Link;
use super::{Checked, Fleet};

/// The chance of each copy on a bad disk, or in a bad store.
const DAMAGE_PER_MILLE: u64 = 300;

impl Fleet {
    pub(super) fn damage_disk(&mut self, name: &NodeId) {
        self.spoiled_at = Some(self.now);
        for id in self.hosts[name].disk.clone() {
            if self.chance.per_mille(DAMAGE_PER_MILLE) {
                self.host(name).disk.remove(&id);
                self.host(name).damaged.insert(id);
            }
        }
    }

    pub(super) fn damage_store(&mut self) {
        self.spoiled_at = Some(self.now);
        for id in self.store.listed() {
            if self.chance.per_mille(DAMAGE_PER_MILLE) {
                self.store.damaged.insert(id);
                self.store.ever_damaged.insert(id);
            }
        }
    }

    /// A node wants a blob. At worst, it reads the damaged copies only if no holder has a good one.
    pub(super) fn read_from_holders(&mut self, id: BlobId) -> Checked {
        if self.has_holder(id) {
            return Ok(());
        }
        for name in self.hosts_where(|host| host.is_present() && host.damaged.contains(&id)) {
            self.drop_damaged(&name, id)?;
        }
        Ok(())
    }

    /// A task wants a blob that no holder has delivered.
    pub(super) fn read_from_store(&mut self, id: BlobId) -> Checked {
        if self.store.link != Link::Absent && self.store.damaged.contains(&id) {
            self.store.remove(id);
            self.change([DataChange::SetStored { blobs: vec![id], is_stored: false }])?;
        }
        Ok(())
    }

    fn drop_damaged(&mut self, name: &NodeId, id: BlobId) -> Checked {
        self.host(name).damaged.remove(&id);
        self.change([DataChange::Lose { node: name.clone(), blobs: vec![id] }])
    }

    /// Every copy is read once the faults have ended, since unread damage is never mended.
    pub(super) fn read_everything(&mut self) -> Checked {
        for name in self.hosts_where(|_| true) {
            for id in self.hosts[&name].damaged.clone() {
                self.drop_damaged(&name, id)?;
            }
        }
        for id in self.store.damaged.clone() {
            self.read_from_store(id)?;
        }
        Ok(())
    }

    /// Whether a blob is in reach, or seems so.
    pub(super) fn seems_in_reach(&self, id: BlobId) -> bool {
        let seems_to_hold = |host: &Host| host.is_present() && host.damaged.contains(&id);
        self.is_in_reach(&[id])
            || self.store.damaged.contains(&id)
            || self.hosts.values().any(seems_to_hold)
    }
}
