//! Nodes that are short of room and drop spare copies, several at the same time.

use std::collections::BTreeSet;

use ringrift_cluster::blobs::placement;
use ringrift_cluster::blobs::release::{self, PROMISE_TTL, Witness};
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::NodeId;
use ringrift_core::time::Span;

use super::nodes::Host;
use super::store::Link;
use super::{Checked, FAULTS_END, Flaw, Fleet};

/// The chances that disks are short of room in a tick, that a node is among them, and that it offers a copy.
const SHORTAGE_PER_MILLE: u64 = 30;
const NODE_PER_MILLE: u64 = 600;
const COPY_PER_MILLE: u64 = 500;

type Offers = BTreeSet<(NodeId, BlobId)>;

impl Fleet {
    pub(super) fn promise(&mut self, name: &NodeId, id: BlobId) {
        let now = self.now;
        self.host(name).promised.insert(id, now);
    }

    /// The leader decides on all offers before any node deletes.
    pub(super) fn drop_spare_copies(&mut self) -> Checked {
        if self.now >= FAULTS_END || !self.chance.per_mille(SHORTAGE_PER_MILLE) {
            return Ok(());
        }
        let alive = self.hosts_where(Host::is_present);
        let lasting = self.hosts_where(|host| host.is_lasting);
        let offers = self.offers(&alive);
        let mut released = Vec::new();
        for (name, id) in &offers {
            let mut confirmed =
                release::witnesses(self.machine.catalog(), *id, name, &alive, &lasting);
            confirmed.retain(|witness| self.confirms(witness, *id, &offers));
            if release::may_release(name, &confirmed, &lasting) {
                released.push((name, *id));
            }
        }
        for &(name, id) in &released {
            self.change([DataChange::Lose { node: name.clone(), blobs: vec![id] }])?;
            self.host(name).disk.remove(&id);
        }
        let short = placement::shortfalls(&self.machine.freeze(), &alive, &lasting);
        for (name, id) in released {
            self.check_release(name, id)?;
            if short.iter().any(|blob| blob.id == id) {
                return Err(format!("the leader replaces the copy of {id} that it has released"));
            }
        }
        Ok(())
    }

    fn offers(&mut self, alive: &BTreeSet<NodeId>) -> Offers {
        let mut offers = Offers::new();
        for name in alive {
            if !self.chance.per_mille(NODE_PER_MILLE) {
                continue;
            }
            let host = &self.hosts[name];
            for id in &host.disk {
                let promised_at = host.promised.get(id);
                let is_promised =
                    promised_at.is_some_and(|at| self.now.since(*at) < Span::from(PROMISE_TTL));
                if !is_promised && self.chance.per_mille(COPY_PER_MILLE) {
                    offers.insert((name.clone(), *id));
                }
            }
        }
        offers
    }

    fn confirms(&self, witness: &Witness, id: BlobId, offers: &Offers) -> bool {
        match witness {
            Witness::Store => {
                self.flaw == Some(Flaw::ReleaseByRecord)
                    || (self.store.link != Link::Absent && self.seems_stored(id))
            }
            Witness::Node(node) => {
                let host = &self.hosts[node];
                let is_offered =
                    offers.contains(&(node.clone(), id)) && self.flaw != Some(Flaw::MutualRelease);
                host.disk.contains(&id) && host.departure.is_none() && !is_offered
            }
        }
    }

    /// The store confirms only the length of an object.
    fn seems_stored(&self, id: BlobId) -> bool {
        self.store.has(id) || self.store.damaged.contains(&id)
    }

    fn check_release(&self, name: &NodeId, id: BlobId) -> Checked {
        let holders = self.hosts_where(|host| {
            host.is_present() && host.departure.is_none() && host.disk.contains(&id)
        });
        let has_lasting = holders.iter().any(|holder| self.hosts[holder].is_lasting);
        if self.seems_stored(id) || (has_lasting && holders.len() >= 2) {
            return Ok(());
        }
        Err(format!(
            "at {} s, {name} drops a copy of {id}, which only {holders:?} keep",
            self.now.0 / 1_000
        ))
    }
}
