//! Holders that have yet to hear that their item has ended.
//!
//! A request to cancel an item returns at once, but its process runs until the holder learns of it. Until
//! then, the item keeps its share of the node and its place in the group. They are released when the holder
//! confirms the end, or some time after a heartbeat told the holder, or when the lease ends.

use crate::id::{NodeId, Token, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::machine::state::facts::StoppingProcess;
use crate::queue::item::State;
use crate::time::Span;

impl Machine {
    /// Keeps the resources of an item whose holder does not know of its end yet. Such an end is final, so
    /// no item is stopped twice.
    pub(in crate::machine) fn stop(&mut self, id: WorkId) {
        let Some(item) = self.facts.items.get(&id) else {
            return;
        };
        let State::Claimed(lease) = &item.state else {
            return;
        };
        if lease.deadline <= self.facts.now {
            return;
        }
        let stop = StoppingProcess {
            node: lease.node.clone(),
            token: lease.token,
            until: lease.deadline,
            share: lease.share.clone(),
            group: crate::machine::state::index::group_of(&item.request),
        };
        self.index.insert_stop(id, &stop);
        self.facts.stops.insert(id, stop);
    }

    /// The holder sent a request that proves that it does not run the item any more, or has not started it.
    pub(in crate::machine) fn hear_of_stop(&mut self, id: WorkId, token: Token) {
        if self.facts.stops.get(&id).is_some_and(|stop| stop.token == token) {
            self.end_stop(id);
        }
    }

    /// The holder is being told that the item is not its any more. A process with a grace of its own keeps its
    /// resources for as long as heartbeats name it.
    pub(in crate::machine) fn tell_of_stop(
        &mut self,
        node: &NodeId,
        id: WorkId,
        token: Token,
        lease: Span,
    ) {
        let is_in_grace = self.is_in_grace(id, token);
        let until = self.facts.now.after(if is_in_grace { lease } else { limits::STOP_TIME });
        let theirs = |stop: &&mut StoppingProcess| stop.token == token && stop.node == *node;
        if let Some(stop) = self.facts.stops.get_mut(&id).filter(theirs)
            && (is_in_grace || until < stop.until)
        {
            self.index.stops_due.remove(&(stop.until, id));
            self.index.stops_due.insert((until, id));
            stop.until = until;
        }
    }

    /// Whether the item of this claim was cancelled, and its run has a grace of its own. A game runner that
    /// outlasts its run also gets time to finish.
    #[must_use]
    pub fn is_in_grace(&self, id: WorkId, token: Token) -> bool {
        let keeps_runner = || {
            let run = self.item(id).and_then(|item| self.run(&item.origin()?.run));
            run.is_some_and(|run| run.spec.has_own_runner() && self.programs_key_of(run).is_some())
        };
        self.facts.stops.get(&id).is_some_and(|stop| stop.token == token)
            && (self.program_of(id).is_some_and(|program| program.grace.is_some())
                || keeps_runner())
    }

    /// Ends what is due, up to a bound.
    pub(in crate::machine) fn elapse_stops(&mut self) {
        let now = self.facts.now;
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let due = self.index.stops_due.first().copied().filter(|(until, _)| *until <= now);
            let Some((_, id)) = due else {
                break;
            };
            self.end_stop(id);
        }
    }

    /// Ends the stops on a node that is lost or has less capacity than before.
    pub(in crate::machine) fn end_stops(
        &mut self,
        node: &NodeId,
        which: impl Fn(&StoppingProcess) -> bool,
    ) {
        let of_node = self.index.nodes.get(node);
        let stops = of_node.map(|of_node| of_node.stops.clone()).unwrap_or_default();
        for id in stops {
            if self.facts.stops.get(&id).is_some_and(&which) {
                self.end_stop(id);
            }
        }
    }

    fn end_stop(&mut self, id: WorkId) {
        let Some(stop) = self.facts.stops.remove(&id) else {
            return;
        };
        self.index.remove_stop(id, &stop);
        self.close_holdings(id, stop.until);
        if let Some(group) = &stop.group {
            self.index.reseat(&self.facts, group);
        }
    }
}
