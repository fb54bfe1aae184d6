//! Nodes: their capacity, and the claims that end when a node has less capacity or is lost.
//!
//! Example: gpu-1 has two GPUs, and w1 and w4 use one each. An operator removes the one of w4. Its claim
//! ends, and another node can take w4. When gpu-1 fails, the claim of w1 ends as well.
//!
//! Step by step: `crates/core/tests/transcripts/capacity.txt`.

mod drains;
mod health;
mod reservations;

use alloc::format;
use alloc::vec::Vec;

use crate::command::{Refusal, Reply};
use crate::event::Event;
use crate::id::{NodeId, WorkId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::queue::item::{Lease, State};
use crate::queue::resources::{Capacity, ReportedBy, ReportedCapacity};

impl Machine {
    /// Sets the capacity of a node. Reservations never exceed it: claims of devices that are gone end, and if the others
    /// do not fit, the newest of them.
    pub(super) fn set_capacity(
        &mut self,
        node: &NodeId,
        capacity: Option<&Capacity>,
        by: ReportedBy,
    ) -> Result<Reply, Refusal> {
        if by.yields_to(self.facts.capacities.get(node).map(|stated| stated.by)) {
            return Ok(Reply::Done);
        }
        let Some(capacity) = capacity else {
            self.facts.capacities.remove(node);
            self.facts.reservations.remove(node);
            self.end_stops(node, |stop| !stop.share.is_nothing());
            self.end_claims(node, |lease| !lease.share.is_nothing());
            return Ok(Reply::Done);
        };
        if capacity.gpu_devices > limits::NODE_GPUS_MAX {
            let problem = format!("must be at most {}", limits::NODE_GPUS_MAX);
            return Err(invalid("gpu_devices", problem));
        }
        if !capacity.is_counted_right() {
            let count = capacity.gpu_devices;
            let most = limits::NODE_GPUS_MAX;
            let problem =
                format!("must name all {count} devices or none, with numbers below {most}");
            return Err(invalid("gpus", problem));
        }
        let most = usize::from(limits::NODE_GPUS_MAX);
        let longest = limits::ERROR_BYTES_MAX;
        let faults = &capacity.gpu_faults;
        if faults.len() > most || faults.iter().any(|fault| fault.len() > longest) {
            let problem = format!("must be at most {most} texts of at most {longest} bytes");
            return Err(invalid("gpu_faults", problem));
        }
        if !self.facts.capacities.contains_key(node)
            && self.facts.capacities.len() >= limits::NODES_MAX
        {
            let problem = format!("would be one more than the {} nodes", limits::NODES_MAX);
            return Err(invalid("node", problem));
        }
        let stated = ReportedCapacity { capacity: capacity.clone(), by };
        let before = self.facts.capacities.insert(node.clone(), stated);
        if before.is_none() && by == ReportedBy::Agent {
            self.note_arrival(node);
        }
        let before = before.map(|stated| stated.capacity).unwrap_or_default();
        self.end_stops(node, |stop| !capacity.has_gpus_of(&stop.share, &before));
        self.end_claims(node, |lease| !capacity.has_gpus_of(&lease.share, &before));
        let of_node = self.index.nodes.get(node);
        if of_node.is_some_and(|of_node| !of_node.reserved.fits(capacity)) {
            self.end_stops(node, |stop| !stop.share.is_nothing());
        }
        // The number of claims of one node is limited, and usually none must end.
        for id in self.newest_first(node) {
            let of_node = self.index.nodes.get(node);
            if of_node.is_none_or(|of_node| of_node.reserved.fits(capacity)) {
                break;
            }
            self.end_claim(id, |lease| !lease.share.is_nothing());
        }
        Ok(Reply::Done)
    }

    /// Ends the claims of a lost node, as if their leases had ended. Also forgets the capacity that its agent reported and
    /// the drain that it asked for, since only that agent would remove them.
    pub(super) fn expire_node(&mut self, node: &NodeId) -> u32 {
        self.facts.reservations.remove(node);
        self.end_stops(node, |_| true);
        self.newest_first(node).into_iter().for_each(|id| self.note_lapse(id));
        let claims = self.end_claims(node, |_| true);
        self.facts.accounts.end_stay(node, self.facts.now);
        if self.is_counted_on(node) {
            self.note_loss(node);
            self.facts.capacities.remove(node);
        }
        if self.facts.drains.get(node).is_some_and(|drain| drain.by == ReportedBy::Agent) {
            self.facts.drains.remove(node);
        }
        self.record(Event::NodeGone { node: node.clone(), claims });
        claims
    }

    fn newest_first(&self, node: &NodeId) -> Vec<WorkId> {
        let held = self.index.nodes.get(node).into_iter().flat_map(|of_node| &of_node.held);
        let mut held: Vec<_> = held.copied().collect();
        held.sort_by_key(|id| {
            core::cmp::Reverse(match self.item(*id).map(|item| &item.state) {
                Some(State::Claimed(lease)) => Some(lease.token),
                _ => None,
            })
        });
        held
    }

    fn end_claims(&mut self, node: &NodeId, which: impl Fn(&Lease) -> bool) -> u32 {
        let held = self.newest_first(node);
        held.into_iter().map(|id| u32::from(self.end_claim(id, &which))).sum()
    }

    fn end_claim(&mut self, id: WorkId, which: impl Fn(&Lease) -> bool) -> bool {
        let Some(State::Claimed(lease)) = self.item(id).map(|item| &item.state) else {
            return false;
        };
        if !which(lease) {
            return false;
        }
        let lease = Lease::clone(lease);
        self.end_lease(id, &lease);
        true
    }

    /// The known capacity of a node.
    #[must_use]
    pub fn capacity(&self, node: &NodeId) -> Option<&Capacity> {
        self.facts.capacities.get(node).map(|stated| &stated.capacity)
    }

    /// Whether the capacity of a node comes from its own agent.
    #[must_use]
    pub fn is_counted_on(&self, node: &NodeId) -> bool {
        self.facts.capacities.get(node).is_some_and(|stated| stated.by == ReportedBy::Agent)
    }
}
