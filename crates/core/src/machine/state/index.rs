//! Data that is computed from the facts and stored beside them, so that no command must scan all items.

mod keys;
pub(in crate::machine) mod results;
mod upkeep;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use self::keys::Keys;
use self::results::KeptResults;
pub(in crate::machine) use self::upkeep::group_of;
use crate::command::session::Answer;
use crate::id::{GroupName, LockName, NodeId, QueueName, RunId, SessionId, WorkId};
use crate::machine::state::class::{Class, PlaceInClass};
use crate::machine::state::facts::{Facts, ForgottenKey};
use crate::queue::item::{Needs, NewItem, State, Status};
use crate::queue::lock::{Lock, Waiter};
use crate::queue::resources::Reserved;
use crate::queue::tenant::QueueSettings;
use crate::time::Moment;

/// Items that are remembered, by status. Unclaimed items of arrays count too.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Waiting for their time.
    pub delayed: u64,
    /// Waiting for other items.
    pub blocked: u64,
    /// Claimable, or held up by their group.
    pub ready: u64,
    /// Claimed, not yet started.
    pub claimed: u64,
    /// Started.
    pub running: u64,
    /// Done, as far as remembered.
    pub completed: u64,
    /// Dead, as far as remembered.
    pub dead: u64,
    /// Cancelled, as far as remembered.
    pub cancelled: u64,
}

impl Counts {
    /// Items that have not ended.
    #[must_use]
    pub const fn unfinished(&self) -> u64 {
        self.delayed + self.blocked + self.ready + self.claimed + self.running
    }

    /// Items that have ended and are still remembered.
    #[must_use]
    pub const fn finished(&self) -> u64 {
        self.completed + self.dead + self.cancelled
    }

    const fn of(&mut self, status: Status) -> &mut u64 {
        match status {
            Status::Delayed => &mut self.delayed,
            Status::Blocked => &mut self.blocked,
            Status::Ready => &mut self.ready,
            Status::Claimed => &mut self.claimed,
            Status::Running => &mut self.running,
            Status::Completed => &mut self.completed,
            Status::Dead => &mut self.dead,
            Status::Cancelled => &mut self.cancelled,
        }
    }
}

/// Classes of equal needs, by queue.
pub(in crate::machine) type Lanes = BTreeMap<QueueName, BTreeMap<Needs, Class>>;

/// Unfinished items of one work type, in classes of equal queue and needs: a claimer fits a whole
/// class or none of it, so a claim never looks at an item that does not fit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct OfType {
    pub(in crate::machine) unfinished: u64,
    pub(in crate::machine) lanes: Lanes,
}

/// The load of a queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QueueLoad {
    /// Items that wait: ready, delayed or blocked.
    pub queued: u64,
    /// Items that are held.
    pub held: u64,
    /// Thousandths of GPU devices that held items take.
    pub gpu_milli: u64,
}

impl QueueLoad {
    /// Whether the queue's limits allow `items` more held items, each with this GPU share.
    pub(in crate::machine) fn allows(
        &self,
        settings: &QueueSettings,
        items: u64,
        gpu_milli: u64,
    ) -> bool {
        let within = |most: Option<u32>, sum: u64| most.is_none_or(|most| sum <= u64::from(most));
        within(settings.max_running, self.held + items)
            && (gpu_milli == 0
                || within(settings.max_gpu_milli, self.gpu_milli + items * gpu_milli))
    }
}

/// The claims of one node, and the number of remembered items that ended there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct OfNode {
    pub(in crate::machine) held: BTreeSet<WorkId>,
    pub(in crate::machine) ended: u64,
    /// Items that have ended and whose holder, this node, has yet to hear of it.
    pub(in crate::machine) stops: BTreeSet<WorkId>,
    pub(in crate::machine) reserved: Reserved,
}

impl OfNode {
    fn is_idle(&self) -> bool {
        self.held.is_empty() && self.stops.is_empty() && self.ended == 0
    }
}

/// Unfinished items of one run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct OfRun {
    /// By match-up.
    pub(in crate::machine) outstanding: BTreeSet<(u16, WorkId)>,
    /// Held by a node, and not started.
    pub(in crate::machine) claimed: u64,
    pub(in crate::machine) running: u64,
}

/// Items of one group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct OfGroup {
    /// Held items, and ended ones whose holder has yet to hear of it.
    pub(in crate::machine) held: u64,
    pub(in crate::machine) ready: BTreeSet<PlaceInClass>,
    /// The item that represents the group in the line: the first one, while none is held.
    pub(in crate::machine) front: Option<WorkId>,
}

/// The unfinished items of one array.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct OfArray {
    /// The ranges of its unclaimed items, by their first.
    pub(in crate::machine) ranges: BTreeSet<WorkId>,
    /// Claimed and retried items.
    pub(in crate::machine) outstanding: BTreeSet<WorkId>,
}

/// The index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct Index {
    pub(in crate::machine) counts: Counts,
    /// Items that were never claimed and have no record of their own.
    pub(in crate::machine) in_ranges: u64,
    /// Bytes of unfinished items with a record of their own, and of arrays.
    pub(in crate::machine) bytes: u64,
    /// Bytes of [`Self::finished`] and of [`Self::dead`].
    pub(in crate::machine) finished_bytes: u64,
    pub(in crate::machine) dead_bytes: u64,
    pub(in crate::machine) types: BTreeMap<String, OfType>,
    /// Number of classes, all types together.
    pub(in crate::machine) classes: usize,
    /// Items that time alone changes.
    pub(in crate::machine) due: BTreeSet<(Moment, WorkId)>,
    pub(in crate::machine) stops_due: BTreeSet<(Moment, WorkId)>,
    pub(in crate::machine) ranges_due: BTreeSet<(Moment, WorkId)>,
    pub(in crate::machine) locks_due: BTreeSet<(Moment, LockName)>,
    /// Owners that wait for locks, by the end of their wait.
    pub(in crate::machine) waits_due: BTreeSet<(Moment, LockName, String)>,
    /// Sessions by when they were last heard of.
    pub(in crate::machine) heard: BTreeSet<(Moment, SessionId)>,
    /// Replies that all sessions keep together.
    pub(in crate::machine) answers: usize,
    /// Numbers of items in them.
    pub(in crate::machine) answer_ids: usize,
    /// Keys of the items that are remembered.
    pub(in crate::machine) keys: Keys<WorkId>,
    /// Keys of the others, by their number in [`Facts::forgotten`].
    pub(in crate::machine) forgotten: Keys<u64>,
    pub(in crate::machine) queues: BTreeMap<QueueName, QueueLoad>,
    pub(in crate::machine) groups: BTreeMap<(QueueName, GroupName), OfGroup>,
    /// Items that wait for others, by those others.
    pub(in crate::machine) dependents: BTreeMap<WorkId, BTreeSet<WorkId>>,
    /// Ended items for which some waiting items are not updated yet.
    pub(in crate::machine) resolvable: BTreeSet<WorkId>,
    pub(in crate::machine) arrays: BTreeMap<WorkId, OfArray>,
    pub(in crate::machine) nodes: BTreeMap<NodeId, OfNode>,
    /// Runs with unfinished items.
    pub(in crate::machine) runs: BTreeMap<RunId, OfRun>,
    /// Completed and cancelled items by their end.
    pub(in crate::machine) finished: BTreeSet<(Moment, WorkId)>,
    /// Dead items by their end.
    pub(in crate::machine) dead: BTreeSet<(Moment, WorkId)>,
    /// All runs by their submission.
    pub(in crate::machine) submitted: BTreeSet<(Moment, RunId)>,
    pub(in crate::machine) active: BTreeSet<RunId>,
    /// The active runs that tasks have submitted, by those tasks.
    pub(in crate::machine) nested: BTreeMap<WorkId, BTreeSet<RunId>>,
    /// Ended runs that may be forgotten, by their end: no owner has yet to learn of it.
    pub(in crate::machine) ended: BTreeSet<(Moment, RunId)>,
    /// The ended tasks that Jobs keep.
    pub(in crate::machine) results: KeptResults,
    /// The numbers of [`Facts::past_runs`].
    pub(in crate::machine) past_runs: BTreeMap<RunId, u64>,
}

impl Index {
    /// The index over these facts.
    pub(in crate::machine) fn of(facts: &Facts) -> Self {
        let mut index = Self::default();
        for item in facts.items.values() {
            if item.state.ended().is_none() {
                index.insert_unfinished(item);
            }
            index.remember_key(item);
            index.insert(item);
        }
        for (id, stop) in &facts.stops {
            index.insert_stop(id, stop);
        }
        for (first, array) in &facts.arrays {
            index.bytes += array.request.bytes();
            if let Some(key) = &array.request.key {
                index.keys.insert(&array.request.queue, key, *first);
            }
        }
        for (first, range) in &facts.ranges {
            if let Some(array) = facts.arrays.get(&range.array) {
                index.insert_range(*first, *range, &array.request);
            }
        }
        for (number, ForgottenKey { queue, key, .. }) in &facts.forgotten {
            index.forgotten.insert(queue, key, number);
        }
        for (name, lock) in &facts.locks {
            index.insert_lock(name, lock);
        }
        for (id, session) in &facts.sessions {
            index.heard.insert((session.heard, id));
            index.answers += session.answers.len();
            index.answer_ids += session.answers.values().map(Answer::ids).sum::<usize>();
        }
        for run in facts.runs.values() {
            index.insert_run(run, facts.owners.contains_key(&run.id));
            index.results.resize(run, 0, results::bytes_of(run));
        }
        for (number, run) in &facts.past_runs {
            index.past_runs.insert(run.clone(), number);
        }
        let ended = |id: &WorkId| facts.items.get(id).is_none_or(|i| i.state.ended().is_some());
        index.resolvable = index.dependents.keys().copied().filter(ended).collect();
        let groups: BTreeSet<_> = index.groups.keys().cloned().collect();
        for group in &groups {
            index.reseat(facts, group);
        }
        index
    }

    /// Unfinished items with a record of their own, and ended ones whose holder has yet to hear of it.
    pub(in crate::machine) fn records(&self) -> u64 {
        let unfinished = self.counts.unfinished().saturating_sub(self.in_ranges);
        unfinished.saturating_add(self.stops_due.len() as u64)
    }

    /// Items of an array that are held or retried.
    pub(in crate::machine) fn outstanding(&self, array: WorkId) -> usize {
        self.arrays.get(&array).map_or(0, |of_array| of_array.outstanding.len())
    }

    /// The classes of a work type in a queue, while unfinished items are in any.
    pub(in crate::machine) fn classes_of(
        &self,
        work_type: &str,
        queue: &QueueName,
    ) -> Option<&BTreeMap<Needs, Class>> {
        self.types.get(work_type)?.lanes.get(queue)
    }

    /// The class of a request, while unfinished items are in it.
    pub(in crate::machine) fn class(&mut self, request: &NewItem) -> Option<&mut Class> {
        let lanes = &mut self.types.get_mut(&request.work_type)?.lanes;
        lanes.get_mut(&request.queue)?.get_mut(&request.needs)
    }

    /// A lock is held from now on, and these wait for it.
    pub(in crate::machine) fn insert_lock(&mut self, name: &LockName, lock: &Lock) {
        self.locks_due.insert((lock.expires, name.clone()));
        for Waiter { owner, until, ttl: _ } in &lock.waiters {
            self.waits_due.insert((*until, name.clone(), owner.clone()));
        }
    }

    /// Removes a lock that is free and has no waiting owners.
    pub(in crate::machine) fn remove_lock(&mut self, name: &LockName, lock: &Lock) {
        self.locks_due.remove(&(lock.expires, name.clone()));
        for Waiter { owner, until, ttl: _ } in &lock.waiters {
            self.waits_due.remove(&(*until, name.clone(), owner.clone()));
        }
    }

    /// The load of a queue.
    pub(in crate::machine) fn load(&self, queue: &QueueName) -> QueueLoad {
        self.queues.get(queue).copied().unwrap_or_default()
    }

    fn node(&mut self, node: &NodeId) -> &mut OfNode {
        self.nodes.entry(node.clone()).or_default()
    }

    fn drop_idle(&mut self, node: &NodeId) {
        if self.nodes.get(node).is_some_and(|of| of.is_idle()) {
            self.nodes.remove(node);
        }
    }

    /// Puts the first of a group in line while none of the group is held, and only that one.
    pub(in crate::machine) fn reseat(&mut self, facts: &Facts, group: &(QueueName, GroupName)) {
        let Some(of_group) = self.groups.get(group) else {
            return;
        };
        let first = if of_group.held == 0 { of_group.ready.first().copied() } else { None };
        let before = of_group.front;
        let wanted = first.map(|place| place.id);
        if before == wanted {
            return;
        }
        for (id, enters) in [(before, false), (wanted, true)] {
            let Some(item) = id.and_then(|id| facts.items.get(&id)) else {
                continue;
            };
            let State::Ready { since } = item.state else {
                continue;
            };
            if let Some(class) = self.class(&item.request) {
                let place = PlaceInClass::of(item, since);
                if enters {
                    class.join(place, &item.request)
                } else {
                    class.quit(place, &item.request)
                }
            }
        }
        if let Some(of_group) = self.groups.get_mut(group) {
            of_group.front = wanted;
        }
    }
}
