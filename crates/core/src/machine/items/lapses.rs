//! Claims of tasks that keep running while their node is out of contact (`on_disconnect: continue`).
//!
//! Such a claim ends like any other, since the machine may be gone, but it is remembered until another attempt starts.
//! Until then any request with its token reinstates it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::command::FORMAT_10;
use crate::id::{NodeId, Token, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::machine::state::facts::LapsedClaim;
use crate::queue::item::{Lease, State};
use crate::queue::resources::ReportedBy;
use crate::run::Program;

impl Machine {
    /// The program of an item that belongs to a run.
    #[must_use]
    pub fn program_of(&self, id: WorkId) -> Option<Program<'_>> {
        Some(self.run(&self.item(id)?.origin()?.run)?.spec.program())
    }

    /// Remembers a claim that is about to end because its holder is silent.
    pub(in crate::machine) fn note_lapse(&mut self, id: WorkId) {
        let continues = self.facts.format >= FORMAT_10
            && self.program_of(id).is_some_and(|program| !program.on_disconnect.is_stop());
        // If an earlier claim is still remembered, this one has not started.
        if !continues || self.facts.lapsed.contains_key(&id) {
            return;
        }
        let Some(item) = self.item(id) else { return };
        let Some(lease) = item.state.lease() else { return };
        let capacity =
            if lease.share.is_nothing() { None } else { self.facts.capacities.get(&lease.node) };
        let lapsed = LapsedClaim {
            lease: lease.clone(),
            capacity: capacity.cloned(),
            last_error: item.last_error.as_deref().map(Into::into),
        };
        self.facts.lapsed.insert(id, lapsed);
    }

    /// Gives the item back to the holder of a lapsed claim with this token. That replaces a claim which has not started.
    pub(in crate::machine) fn reinstate(&mut self, id: WorkId, token: Token) {
        let Some(lapsed) = self.facts.lapsed.get(&id).filter(|it| it.lease.token == token) else {
            return;
        };
        let lapsed = LapsedClaim::clone(lapsed);
        let now = self.facts.now;
        let lease = Lease { deadline: now.after(limits::LEASE_DEFAULT), ..lapsed.lease.clone() };
        let has_time = self.item(id).is_some_and(|it| lease.due(it.request.attempt_timeout) > now);
        let is_possible = has_time && self.free_share(&lapsed);
        self.facts.lapsed.remove(&id);
        if is_possible {
            self.alter(id, |item| {
                item.attempts = item.attempts.saturating_add(lease.started.is_some().into());
                item.claims_lost = item.claims_lost.saturating_sub(1);
                item.last_error = lapsed.last_error.map(Into::into);
                item.last_node = Some(lease.node.clone());
                item.state = State::Claimed(Box::new(lease));
            });
            self.resume_holding(id, token);
        } else {
            self.close_holdings(id, now);
        }
    }

    /// Returns whether the node has the share of this claim free, with the same devices.
    fn free_share(&mut self, lapsed: &LapsedClaim) -> bool {
        let Some(before) = &lapsed.capacity else { return true };
        let Lease { node, share, .. } = &lapsed.lease;
        self.end_second_claims(node);
        // The agent would report its capacity again only at its next look.
        if self.capacity(node).is_none()
            && before.by == ReportedBy::Agent
            && self.set_capacity(node, Some(&before.capacity), before.by).is_err()
        {
            return false;
        }
        let mut reserved =
            self.index.nodes.get(node).map(|it| it.reserved.clone()).unwrap_or_default();
        reserved.add(share);
        self.capacity(node)
            .is_some_and(|it| reserved.fits(it) && it.has_gpus_of(share, &before.capacity))
    }

    /// A request from before the outage may have claimed the node's own tasks again, each with the devices of another.
    fn end_second_claims(&mut self, node: &NodeId) {
        let is_own =
            |id: &WorkId| self.facts.lapsed.get(id).is_some_and(|it| it.lease.node == *node);
        let again: Vec<WorkId> = self.held_by(node).map(|item| item.id).filter(is_own).collect();
        for id in again {
            self.put_back(id, None);
        }
    }
}
