//! Reads the state of the machine.

use alloc::collections::BTreeMap;
use core::ops::RangeBounds;

use super::state::line::Merge;
use super::{Counts, Machine, QueueLoad, Totals};
use crate::id::{LockName, NodeId, Owner, Position, QueueName, RunId, SessionId, Token, WorkId};
use crate::queue::item::{Item, Status};
use crate::queue::lock::Lock;
use crate::queue::resources::{ReportedCapacity, Reserved};
use crate::queue::tenant::QueueSettings;
use crate::run::Run;
pub use crate::run::report::RunItems;
use crate::time::Moment;
use crate::{limits, preference};

/// Unfinished items of a run that are examined to find one that waits. Most runs have fewer.
const WAITING_LOOKED_AT_MAX: usize = 1_000;

impl Machine {
    /// Replicated time: that of the last applied entry.
    #[must_use]
    pub const fn now(&self) -> Moment {
        self.facts.now
    }

    /// The last applied entry.
    #[must_use]
    pub const fn applied(&self) -> Position {
        self.facts.applied
    }

    /// Grows with every change of the consensus mode.
    #[must_use]
    pub const fn mode_epoch(&self) -> u32 {
        self.facts.mode_epoch
    }

    /// The name of the cluster; empty until it has one.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        &self.facts.cluster_id
    }

    /// One item with its own record; `None` if it is unknown or forgotten.
    #[must_use]
    pub fn item(&self, id: WorkId) -> Option<&Item> {
        self.facts.items.get(&id)
    }

    /// One item, also if it is still part of an array without its own record; `None` if it is unknown or
    /// forgotten.
    #[must_use]
    pub fn find(&self, id: WorkId) -> Option<Item> {
        self.item(id).cloned().or_else(|| self.unclaimed(id))
    }

    /// The item that was added with this key; `None` if it is unknown or forgotten, or if the key names an array.
    #[must_use]
    pub fn keyed(&self, queue: &QueueName, key: &str) -> Option<&Item> {
        let item = self.item(self.index.keys.get(queue, key)?)?;
        (item.request.key.as_deref() == Some(key)).then_some(item)
    }

    /// The remembered items by status.
    #[must_use]
    pub const fn counts(&self) -> Counts {
        self.index.counts
    }

    /// Counts since the cluster began.
    #[must_use]
    pub const fn totals(&self) -> Totals {
        self.facts.totals
    }

    /// Unfinished items by work type.
    #[must_use]
    pub fn counts_by_type(&self) -> BTreeMap<&str, u64> {
        let types = self.index.types.iter();
        types.map(|(name, of_type)| (name.as_str(), of_type.unfinished)).collect()
    }

    /// The first claimable items, in the order in which a claimer that fits all gets them.
    pub fn ready(&self, limit: usize) -> impl Iterator<Item = Item> {
        let ids = Merge::for_all(self).in_order(limit);
        ids.into_iter().filter_map(|id| self.find(id))
    }

    /// Items that are held, by node and age.
    pub fn held(&self, limit: usize) -> impl Iterator<Item = &Item> {
        let ids = self.index.nodes.values().flat_map(|of_node| &of_node.held);
        ids.take(limit).filter_map(|id| self.item(*id))
    }

    /// Items that one node holds, by age.
    pub fn held_by(&self, node: &NodeId) -> impl Iterator<Item = &Item> {
        let ids = self.index.nodes.get(node).into_iter().flat_map(|of_node| &of_node.held);
        ids.filter_map(|id| self.item(*id))
    }

    /// Claims of a node whose items were cancelled: it has yet to end their programs.
    pub fn stops_of(&self, node: &NodeId) -> impl Iterator<Item = (WorkId, Token)> {
        let ids = self.index.nodes.get(node).into_iter().flat_map(|of_node| &of_node.stops);
        ids.filter_map(|id| Some((*id, self.facts.stops.get(id)?.token)))
    }

    /// Finished items that are remembered, newest first; with a status only those.
    pub fn history(&self, limit: usize, status: Option<Status>) -> impl Iterator<Item = &Item> {
        let mut finished = self.index.finished.iter().rev().peekable();
        let mut dead = self.index.dead.iter().rev().peekable();
        let newest = core::iter::from_fn(move || match (finished.peek(), dead.peek()) {
            (Some(one), Some(other)) if one >= other => finished.next(),
            (Some(_), None) => finished.next(),
            (_, Some(_)) => dead.next(),
            (None, None) => None,
        });
        let items = newest.filter_map(|(_, id)| self.item(*id));
        items.filter(move |item| status.is_none_or(|wanted| item.status() == wanted)).take(limit)
    }

    /// Queues with their settings and what they hold, by name. The default queue is always there.
    #[must_use]
    pub fn queues(&self) -> BTreeMap<QueueName, (QueueSettings, QueueLoad)> {
        let settings = self.facts.queues.iter();
        let mut queues: BTreeMap<_, _> = settings
            .map(|(name, queue)| (name.clone(), (queue.settings, self.index.load(name))))
            .collect();
        let default = QueueName::default();
        let load = self.index.load(&default);
        queues.entry(default).or_insert((QueueSettings::default(), load));
        queues
    }

    /// The number of nodes with known capacity.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.facts.capacities.len()
    }

    /// Nodes with known capacity, and how much of it is reserved.
    pub fn capacities(&self) -> impl Iterator<Item = (&NodeId, &ReportedCapacity, Reserved)> {
        self.capacities_in(..)
    }

    /// The same for a range of names.
    pub fn capacities_in(
        &self,
        names: impl RangeBounds<NodeId>,
    ) -> impl Iterator<Item = (&NodeId, &ReportedCapacity, Reserved)> {
        self.facts.capacities.range(names).map(|(node, stated)| {
            let of_node = self.index.nodes.get(node);
            (node, stated, of_node.map(|of| of.reserved.clone()).unwrap_or_default())
        })
    }

    /// An open session: the number below which its client has all replies, and the number of kept replies.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<(u64, usize)> {
        self.facts.sessions.get(&id).map(|session| (session.floor, session.answers.len()))
    }

    /// Whether a repeated request of a session changes nothing, because its reply is known, it is too old,
    /// or the session does not exist.
    #[must_use]
    pub fn has_answered(&self, id: SessionId, seq: u64) -> bool {
        let session = self.facts.sessions.get(&id);
        session.is_none_or(|it| seq < it.floor || it.answers.contains_key(&seq))
    }

    /// For each node the items that it holds, and those together with the ones that ended there as
    /// far as remembered.
    #[must_use]
    pub fn node_totals(&self) -> BTreeMap<&NodeId, (u64, u64)> {
        let nodes = self.index.nodes.iter();
        nodes
            .map(|(node, of_node)| {
                let active = of_node.held.len() as u64;
                (node, (active, active.saturating_add(of_node.ended)))
            })
            .collect()
    }

    /// One run, unless it is unknown or forgotten.
    #[must_use]
    pub fn run(&self, id: &RunId) -> Option<&Run> {
        self.facts.runs.get(id).map(|run| &**run)
    }

    /// The same as a pointer, which stays as it is while the machine goes on.
    #[must_use]
    pub fn shared_run(&self, id: &RunId) -> Option<alloc::sync::Arc<Run>> {
        self.facts.runs.get(id).cloned()
    }

    /// Runs whose owner has yet to learn how they end, by id.
    pub fn owned_runs(&self) -> impl Iterator<Item = (&RunId, &Owner)> {
        let trainings =
            self.facts.trainings.iter().filter_map(|(id, it)| Some((id, it.owner.as_ref()?)));
        let searches =
            self.facts.optimizations.iter().filter_map(|(id, it)| Some((id, it.owner.as_ref()?)));
        self.facts.owners.iter().chain(trainings).chain(searches)
    }

    /// All remembered runs, newest first.
    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.index.submitted.iter().rev().filter_map(|(_, id)| self.run(id))
    }

    /// The runs that have not ended, by id.
    pub fn active_runs(&self) -> impl Iterator<Item = &Run> {
        self.index.active.iter().filter_map(|id| self.run(id))
    }

    /// Unfinished items of a run.
    #[must_use]
    pub fn run_items(&self, id: &RunId) -> RunItems {
        let of_run = self.index.runs.get(id);
        let crowded = |run: &Run| run.ended.is_none() && self.room_for(run) == 0;
        RunItems {
            outstanding: of_run.map_or(0, |of_run| of_run.outstanding.len() as u64),
            running: of_run.map_or(0, |of_run| of_run.running),
            crowded: self.run(id).is_some_and(crowded),
        }
    }

    /// The item whose reasons to wait are those of its run. `None` also while nodes hold items of the run and have reported no
    /// start: very short tasks end without that report, so the run goes on although none counts as running.
    #[must_use]
    pub fn first_held_up(&self, id: &RunId) -> Option<WorkId> {
        let of_run = self.index.runs.get(id)?;
        let is_held = |id: &WorkId| self.item(*id).is_some_and(|item| item.state.lease().is_some());
        let mut items = of_run.outstanding.iter().take(WAITING_LOOKED_AT_MAX);
        let is_starting = of_run.running == 0 && items.any(|(_, item)| is_held(item));
        if is_starting { None } else { self.first_waiting(id) }
    }

    /// The first item of a run that waits. Looks at a bounded number of them.
    #[must_use]
    pub fn first_waiting(&self, id: &RunId) -> Option<WorkId> {
        let items = self.index.runs.get(id)?.outstanding.iter().map(|(_, item)| *item);
        let waits = |id: &WorkId| self.item(*id).is_some_and(|item| item.state.lease().is_none());
        items.take(WAITING_LOOKED_AT_MAX).find(waits)
    }

    /// A held lock with its waiting owners. The time of some may already be over; the next log entry
    /// removes them.
    #[must_use]
    pub fn lock(&self, name: &LockName) -> Option<&Lock> {
        self.facts.locks.get(name).filter(|lock| lock.expires > self.facts.now)
    }

    /// Counts how often an owner left the line for a lock, with the lock or without. While the number stays
    /// the same, all waiting owners still wait.
    #[must_use]
    pub const fn lines_moved(&self) -> u64 {
        self.facts.lines_moved
    }

    /// The number of the last event.
    #[must_use]
    pub const fn last_event(&self) -> u64 {
        self.facts.events.last
    }

    /// The earliest moment at which a [`crate::command::Command::Tick`] changes something.
    #[must_use]
    pub fn next_due(&self) -> Option<Moment> {
        if !self.index.resolvable.is_empty() {
            return Some(self.facts.now);
        }
        let item = self.index.due.first().map(|(due, _)| *due);
        let stop = self.index.stops_due.first().map(|(due, _)| *due);
        let range = self.index.ranges_due.first().map(|(due, _)| *due);
        let session = self.index.heard.first().map(|(heard, _)| heard.after(limits::SESSION_TTL));
        let lock = self.index.locks_due.first().map(|(due, _)| *due);
        let wait = self.index.waits_due.first().map(|(until, _, _)| *until);
        let handover = self.nodes_in_handover().into_values().min();
        [item, stop, range, session, lock, wait, handover, self.next_rank()]
            .into_iter()
            .flatten()
            .min()
    }

    /// The next time at which a [preference] lets more nodes have an item.
    fn next_rank(&self) -> Option<Moment> {
        let classes =
            self.index.types.values().flat_map(|of_type| of_type.lanes.values()).flatten();
        let heads = classes.flat_map(|(needs, class)| {
            class.ready.values().filter_map(move |line| {
                preference::next_rank(&needs.capabilities, line.first()?.since, self.facts.now)
            })
        });
        heads.min()
    }
}
