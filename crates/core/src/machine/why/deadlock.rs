//! Finds tasks that wait for their own nested runs, and hold all the room that those could use.
//!
//! Example: a node has two slots. Both run a call that maps a function and waits for its results, which never come.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use super::Explainer;
use crate::id::{NodeId, RunId, WorkId};
use crate::machine::Machine;
use crate::queue::item::{Item, NewItem, State};
use crate::queue::process::CALLER_VARIABLE;
use crate::queue::why::{Deadlock, Reason};
use crate::run::{Run, RunSpec};
use crate::time::{Moment, Span};

/// The machine does not know the slots of nodes. One that is free, or has just become so, takes a task much sooner
/// than this.
const UNCLAIMED_MIN: Span = Span::seconds(3);

impl Run {
    /// The work item that has submitted it, if its client has said so.
    pub(in crate::machine) fn caller(&self) -> Option<WorkId> {
        let RunSpec::Job(job) = &self.spec else { return None };
        job.task.env.get(CALLER_VARIABLE)?.parse().ok()
    }
}

impl Machine {
    /// A held task of this run that has submitted a run which is still active.
    #[must_use]
    pub fn first_caller(&self, run: &RunId) -> Option<WorkId> {
        let is_held_of_run = |item: &Item| {
            item.state.lease().is_some() && item.origin().is_some_and(|origin| origin.run == *run)
        };
        self.index.nested.keys().copied().find(|id| self.item(*id).is_some_and(is_held_of_run))
    }

    /// An active run that this item has submitted, with an item that keeps that run from ending.
    fn awaited_by(&self, caller: WorkId) -> Option<(&RunId, WorkId)> {
        self.index.nested.get(&caller)?.iter().find_map(|run| {
            let (_matchup, first) = self.index.runs.get(run)?.outstanding.first()?;
            Some((run, self.first_waiting(run).unwrap_or(*first)))
        })
    }
}

impl Explainer<'_> {
    /// Follows all that an item waits for. It is a deadlock if that leads to no task which can end.
    pub(super) fn deadlock(&self, id: WorkId) -> Option<Reason> {
        let machine = self.machine;
        if machine.index.nested.is_empty() {
            return None;
        }
        let mut callers = BTreeSet::new();
        let mut kinds = BTreeSet::new();
        let mut pending = vec![id];
        while let Some(id) = pending.pop() {
            let item = machine.item(id)?;
            let NewItem { queue, work_type, needs, .. } = &item.request;
            if item.state.lease().is_some() {
                let (_run, awaited) = machine.awaited_by(id)?;
                if callers.insert(id) {
                    pending.push(awaited);
                }
            } else if !matches!(item.state, State::Ready { .. }) {
                return None;
            } else if kinds.insert((queue, work_type, needs)) {
                pending.extend(self.holders_of_room(item)?);
            }
        }
        let first = *callers.first()?;
        let origin = machine.item(first)?.origin()?;
        let (nested, _awaited) = machine.awaited_by(first)?;
        Some(Reason::Deadlock(Deadlock {
            callers: callers.len(),
            run: origin.run.clone(),
            index: origin.index,
            nested: nested.clone(),
        }))
    }

    /// The held items of which one must end before this ready one can run; `None` if it may wait for something else.
    fn holders_of_room(&self, item: &Item) -> Option<Vec<WorkId>> {
        let Machine { facts, index, bounds: _ } = self.machine;
        let NewItem { queue, work_type, needs, priority, .. } = &item.request;
        let State::Ready { since } = item.state else { return None };
        let waited = facts.now.since(since);
        if waited < UNCLAIMED_MIN
            || facts.holds_back(queue, *priority)
            || crate::preference::avoids_for(&needs.capabilities, waited).is_some()
            || crate::preference::prefers_for(&needs.capabilities, waited).is_some()
        {
            return None;
        }
        let is_limited = !self.queue_limits(queue, &needs.demand).is_empty();
        let frees_room = |node: &NodeId, id: &WorkId| {
            if is_limited {
                self.machine.item(*id).is_some_and(|other| other.request.queue == *queue)
            } else {
                self.is_able(node, (work_type, needs)) && self.is_large_enough(node, &needs.demand)
            }
        };
        let is_recent = |(end, _id): &&(Moment, WorkId)| facts.now.since(*end) < UNCLAIMED_MIN;
        for ended in [&index.finished, &index.dead] {
            for (_end, id) in ended.iter().rev().take_while(is_recent) {
                let node = self.machine.item(*id).and_then(|other| other.last_node.as_ref());
                if node.is_some_and(|node| frees_room(node, id)) {
                    return None;
                }
            }
        }
        let mut holders = Vec::new();
        for (node, of_node) in &index.nodes {
            let held = of_node.held.iter().chain(&of_node.stops);
            holders.extend(held.filter(|id| frees_room(node, id)));
        }
        if holders.is_empty() { None } else { Some(holders) }
    }
}
