//! The order in which claimers get items.
//!
//! Alice's queue has weight 3 and Bob's has weight 1. While both have work, Alice gets three of four items. In full:
//!
//! 1. Ten priorities are one band, such as 50 to 59, and a higher band goes first. An item that waits rises by one
//!    band every five minutes. It starts no higher than its queue's cap.
//! 2. Inside a band the next item comes from the queue that was served least for its weight.
//! 3. Inside a queue the more urgent item goes first, and of equal ones the older.
//!    Of the tests with one priority, only [the least served](sharing) stands in line.
//! 4. An item that does not fit is passed over, but may [reserve the node](reserving).
//!
//! A claim does not read whole lines. There is one line for each class and priority, and the claim looks at the first
//! item of each, and at those that it takes.
//!
//! Step by step: `crates/core/tests/transcripts/tenants.txt`.

mod reserving;
mod seniority;
pub(in crate::machine) mod sharing;

use alloc::collections::{BTreeMap, BTreeSet, btree_set};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;

use self::reserving::Reserving;
pub(in crate::machine) use self::seniority::with_seniority;
use self::sharing::{Rivals, Test};
use crate::command::{Claim, FORMAT_12, FORMAT_WITH_REACTIONS};
use crate::id::{NodeId, QueueName, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::machine::state::bounds::Bounds;
use crate::machine::state::class::{Class, PlaceInClass};
use crate::machine::state::facts::{Facts, Queue};
use crate::machine::state::index::{Index, Lanes, QueueLoad, group_of};
use crate::preference;
use crate::queue::capability;
use crate::queue::item::{Item, Needs, NewItem, State};
use crate::queue::resources::{Capacity, Demand, Reserved, Share};
use crate::queue::work_type::PROCESS;
use crate::time::{Moment, Span};

/// The claimable items of one class and one priority, in order. Pairs have a line for each run.
struct Line<'a> {
    places: btree_set::Iter<'a, PlaceInClass>,
    demand: &'a Demand,
    /// The time for which an item must have waited before this claimer gets it.
    delay: Span,
    /// The range of an array that items are being taken from.
    range: Option<Rest>,
    /// `None` unless these are the pairs of a test.
    test: Option<Test<'a>>,
}

/// The rest of a range, with the item that is the head of its line.
#[derive(Debug, Clone, Copy)]
struct Rest {
    place: PlaceInClass,
    last: WorkId,
    array: WorkId,
    /// Bytes of one of its items.
    bytes: u64,
}

impl Line<'_> {
    fn next(&mut self, facts: &Facts) -> Option<PlaceInClass> {
        if let Some(Rest { place, last, array, bytes }) = self.range.take()
            && place.id < last
        {
            let place = PlaceInClass { id: WorkId(place.id.0 + 1), ..place };
            self.range = Some(Rest { place, last, array, bytes });
            return Some(place);
        }
        let place = *self.places.next()?;
        self.range = facts.ranges.get(&place.id).map(|range| {
            let of = facts.arrays.get(&range.array);
            let bytes = of.map_or(0, |array| array.request.bytes_of_element());
            Rest { place, last: range.last, array: range.array, bytes }
        });
        Some(place)
    }
}

/// The first item of a line. The order of heads is the order in which a queue gives its items away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Head {
    aged: Reverse<u8>,
    since: Moment,
    id: WorkId,
    line: usize,
    /// `since` without [seniority].
    ready_at: Moment,
}

impl Head {
    fn of(facts: &Facts, index: &Index, queue: &Queue, place: PlaceInClass, line: usize) -> Self {
        let senior = with_seniority(facts, index, place);
        let aged = Reverse(senior.aged(&queue.settings, facts.now));
        Self { aged, since: senior.since, id: place.id, line, ready_at: place.since }
    }

    const fn band(&self) -> Reverse<u8> {
        Reverse(self.aged.0 / limits::BAND_WIDTH)
    }
}

/// The lines of one queue that this claimer may use.
struct Lane<'a> {
    name: &'a QueueName,
    queue: Queue,
    load: QueueLoad,
    lines: Vec<Line<'a>>,
    heads: BTreeSet<Head>,
    /// The heads of tests by priority. Only the first of each is among `heads`.
    rivals: BTreeMap<u8, Rivals>,
}

impl Lane<'_> {
    /// Its service for each unit of weight, if it held `more` items than it does.
    fn level(&self, now: Moment, more: u64) -> u64 {
        self.queue.service.level(now, self.queue.settings.weight, self.load.held + more)
    }

    fn is_full(&self) -> bool {
        !self.load.allows(&self.queue.settings, 1, 0)
    }

    fn allows(&self, items: u64, share: &Share) -> bool {
        self.load.allows(&self.queue.settings, items, share.gpu_milli())
    }
}

/// An item whose turn has come.
#[derive(Clone, Copy)]
struct Contender<'a> {
    lane: usize,
    head: Head,
    demand: &'a Demand,
    range: Option<Rest>,
    /// Whether the claimer's node is reserved for it. Then it does not come from a line.
    has_reservation: bool,
}

/// The items that a claimer gets, each with its reserved share, and the queue of each item.
#[derive(Default)]
pub(in crate::machine) struct Choice {
    pub(in crate::machine) items: Vec<(WorkId, Share)>,
    pub(in crate::machine) served: Vec<QueueName>,
    /// The items whose reservations the claim has honoured or made.
    pub(in crate::machine) reservations: Vec<WorkId>,
}

/// Merges the lines of all queues into the order in which one claimer gets their items.
pub(in crate::machine) struct Merge<'a> {
    facts: &'a Facts,
    index: &'a Index,
    bounds: Bounds,
    lanes: Vec<Lane<'a>>,
    /// Held and retried items of each array that was looked at.
    outstanding: BTreeMap<WorkId, usize>,
    /// Unfinished items with a record, including the items of arrays that get one here.
    records: u64,
    /// Their bytes, counted in the same way.
    bytes: u64,
    /// The lanes with work, next first: band, service for each unit of weight, place in `lanes`.
    order: BTreeSet<(Reverse<u8>, u64, usize)>,
    capacity: Option<&'a Capacity>,
    reserved: Reserved,
    reserving: Reserving<'a>,
    /// The claimer's node, if it has declined a run.
    decliner: Option<&'a NodeId>,
}

impl<'a> Merge<'a> {
    /// The items that this claimer may take.
    pub(in crate::machine) fn for_claim(machine: &'a Machine, claim: &'a Claim) -> Self {
        if machine.facts.drains.contains_key(&claim.node) {
            return Self::empty(machine);
        }
        let index = &machine.index;
        let types: Vec<&Lanes> = if claim.work_types.is_empty() {
            index.types.values().map(|of_type| &of_type.lanes).collect()
        } else {
            let named = claim.work_types.iter().filter_map(|name| index.types.get(name));
            named.map(|of_type| &of_type.lanes).collect()
        };
        let mut merge = Self::on_node(machine, &claim.node);
        merge.decliner = Some(&claim.node)
            .filter(|node| machine.facts.declines.values().any(|it| it.contains_key(*node)));
        let capacity = merge.capacity;
        merge.fill(
            &types,
            |needs| fits(needs, claim).then(|| delay(&machine.facts, needs, claim)),
            |demand| match capacity {
                Some(capacity) => Reserved::default().place(demand, capacity).is_some(),
                None => demand.is_nothing(),
            },
        );
        merge.load_reservations(machine, claim);
        merge.find_heads();
        merge
    }

    /// This one item, if the claimer may take it.
    pub(in crate::machine) fn for_item(
        machine: &'a Machine,
        claim: &Claim,
        item: &'a Item,
    ) -> Self {
        let mut merge = Self::on_node(machine, &claim.node);
        let NewItem { queue: name, needs, .. } = &item.request;
        let Machine { facts, index, bounds: _ } = machine;
        let is_next = group_of(&item.request).is_none_or(|group| {
            index.groups.get(&group).is_some_and(|of_group| of_group.front == Some(item.id))
        });
        if let State::Ready { since } = item.state
            && is_next
            && !facts.holds_back(name, item.request.priority)
            && !facts.drains.contains_key(&claim.node)
            && suits(&item.request, claim)
        {
            let places = btree_set::Iter::default();
            let queue = facts.queues.get(name).copied().unwrap_or_default();
            let head = Head::of(facts, index, &queue, PlaceInClass::of(item, since), 0);
            merge.lanes.push(Lane {
                name,
                queue,
                load: index.load(name),
                lines: vec![Line {
                    places,
                    demand: &needs.demand,
                    delay: Span(0),
                    range: None,
                    test: None,
                }],
                heads: BTreeSet::from([head]),
                rivals: BTreeMap::new(),
            });
            merge.enqueue(0);
        }
        merge
    }

    /// All claimable items.
    pub(in crate::machine) fn for_all(machine: &'a Machine) -> Self {
        let types = machine.index.types.values().map(|of_type| &of_type.lanes);
        let types: Vec<&Lanes> = types.collect();
        let mut merge = Self::empty(machine);
        merge.fill(&types, |_needs| Some(Span(0)), |_demand| true);
        merge.find_heads();
        merge
    }

    /// No items yet, with the room of a node.
    fn on_node(machine: &'a Machine, node: &NodeId) -> Self {
        let of_node = machine.index.nodes.get(node);
        Self {
            capacity: machine.facts.capacities.get(node).map(|stated| &stated.capacity),
            reserved: of_node.map(|of_node| of_node.reserved.clone()).unwrap_or_default(),
            ..Self::empty(machine)
        }
    }

    fn empty(machine: &'a Machine) -> Self {
        let Machine { facts, index, bounds } = machine;
        Self {
            facts,
            index,
            bounds: *bounds,
            lanes: Vec::new(),
            outstanding: BTreeMap::new(),
            records: index.records(),
            bytes: index.bytes,
            order: BTreeSet::new(),
            capacity: None,
            reserved: Reserved::default(),
            reserving: Reserving::default(),
            decliner: None,
        }
    }

    /// `delay` returns `None` for the items that the claimer can never have.
    fn fill(
        &mut self,
        types: &[&'a Lanes],
        delay: impl Fn(&Needs) -> Option<Span>,
        fits_idle_node: impl Fn(&Demand) -> bool,
    ) {
        let mut found: BTreeMap<&QueueName, Vec<Line<'a>>> = BTreeMap::new();
        let facts = self.facts;
        for (name, classes) in types.iter().flat_map(|lanes| lanes.iter()) {
            for (needs, class) in classes.iter().filter(|(_, class)| !class.is_idle()) {
                let Some(delay) = delay(needs) else { continue };
                if self.is_all_declined(class) {
                    continue;
                }
                let mut add = |priority: u8, places: &'a BTreeSet<PlaceInClass>, test| {
                    if !facts.holds_back(name, priority) {
                        let demand = &needs.demand;
                        let line = Line { places: places.iter(), demand, delay, range: None, test };
                        found.entry(name).or_default().push(line);
                    }
                };
                if facts.format >= FORMAT_12 && !class.by_run.is_empty() {
                    // A test that cannot play here must not keep its rivals out of line.
                    let shares = !sharing::is_copy(needs) && fits_idle_node(&needs.demand);
                    for ((Reverse(priority), run), places) in &class.by_run {
                        let test = |run| Test::of(facts, self.index, run, name, *priority);
                        add(*priority, places, run.as_ref().filter(|_run| shares).and_then(test));
                    }
                } else {
                    for (Reverse(priority), places) in &class.ready {
                        add(*priority, places, None);
                    }
                }
            }
        }
        for (name, lines) in found {
            let queue = self.facts.queues.get(name).copied().unwrap_or_default();
            self.lanes.push(Lane {
                name,
                queue,
                load: self.index.load(name),
                lines,
                heads: BTreeSet::new(),
                rivals: BTreeMap::new(),
            });
        }
    }

    fn find_heads(&mut self) {
        for lane in 0..self.lanes.len() {
            for line in 0..self.lanes[lane].lines.len() {
                self.advance(lane, line);
            }
            self.enqueue(lane);
        }
    }

    /// Whether a class has only the tasks of one declined Job. The claim then need not skip thousands of them one by one.
    fn is_all_declined(&self, class: &Class) -> bool {
        let declined_tasks = |node| {
            let first = class.ready.values().next()?.first()?.id;
            let item = self.facts.items.get(&first).filter(|it| it.request.work_type == PROCESS)?;
            let of_run = self.index.runs.get(&item.origin()?.run)?;
            self.facts.has_declined(node, first).then_some(of_run.outstanding.len() as u64)
        };
        self.decliner.and_then(declined_tasks) == Some(class.unfinished)
    }

    /// Makes the next item of a line its head.
    fn advance(&mut self, lane: usize, line: usize) {
        let Some(lane) = self.lanes.get_mut(lane) else {
            return;
        };
        // A reserved pair does not come from its line, so it must not keep other tests out of theirs.
        let is_test = lane.lines[line].test.is_some();
        let mut places = core::iter::from_fn(|| lane.lines.get_mut(line)?.next(self.facts));
        let is_open = |place: &PlaceInClass| {
            self.decliner.is_none_or(|node| !self.facts.has_declined(node, place.id))
                && !(is_test && self.reserving.items.contains(&place.id))
        };
        if let Some(place) = places.find(is_open) {
            lane.add_head(Head::of(self.facts, self.index, &lane.queue, place, line));
        }
    }

    fn enqueue(&mut self, at: usize) {
        if let Some(lane) = self.lanes.get(at)
            && let Some(head) = lane.heads.first()
            && !lane.is_full()
        {
            self.order.insert((head.band(), lane.level(self.facts.now, 0), at));
        }
    }

    /// The share of the claimer's node that a demand gets; `None` when it does not fit.
    fn place(&self, demand: &Demand) -> Option<Share> {
        match self.capacity {
            Some(capacity) if !capacity.stays_for(demand, self.facts.now) => None,
            Some(capacity) => self.reserved.place(demand, capacity),
            None => demand.is_nothing().then(Share::default),
        }
    }

    /// Returns the first item of the next lane, and its range if it is still part of an array. If an array
    /// may not give out more items, its range is skipped, since retried items of the array may follow it.
    fn pop(&mut self) -> Option<(usize, Head, Option<Rest>)> {
        // There is one round for each skipped range and each lane without work.
        while let Some((_, _, at)) = self.order.pop_first() {
            let Some(lane) = self.lanes.get_mut(at) else {
                continue;
            };
            let Some(head) = lane.pop_head() else {
                continue;
            };
            let range = lane.lines.get(head.line).and_then(|line| line.range);
            if self.may_leave(range) {
                return Some((at, head, range));
            }
            self.lanes[at].lines[head.line].range = None;
            self.advance(at, head.line);
            self.enqueue(at);
        }
        None
    }

    /// Whether an item may leave its array, if it is part of one.
    fn may_leave(&mut self, range: Option<Rest>) -> bool {
        let Some(rest) = range else { return true };
        let known = || self.index.outstanding(rest.array);
        let outstanding = *self.outstanding.entry(rest.array).or_insert_with(known);
        self.bounds.let_leave(outstanding, self.records, self.bytes.saturating_add(rest.bytes))
    }

    /// Counts an item that leaves its array.
    fn note_leaving(&mut self, range: Option<Rest>) {
        if let Some(Rest { place: _, last: _, array, bytes }) = range
            && let Some(outstanding) = self.outstanding.get_mut(&array)
        {
            *outstanding += 1;
            self.records += 1;
            self.bytes += bytes;
        }
    }

    /// Returns the next item that the claimer may have, given room. Its lane must be enqueued again.
    fn next_contender(&mut self) -> Option<Contender<'a>> {
        // There is one round for each delayed line and each reservation.
        loop {
            let first = self.pop();
            if let Some(reserved) = self.next_reserved(first.map(|(_, head, _)| head)) {
                if let Some((lane, head, _)) = first {
                    self.lanes[lane].add_head(head);
                    self.enqueue(lane);
                }
                self.order.retain(|(_, _, lane)| *lane != reserved.lane);
                return Some(reserved);
            }
            let (lane, head, range) = first?;
            if let Some(reserved) = self.reserved_rival(lane, head) {
                self.lanes[lane].add_head(head);
                return Some(reserved);
            }
            let Line { demand, delay, .. } = self.lanes[lane].lines[head.line];
            if self.reserving.items.contains(&head.id) {
                // It has had its turn.
                self.advance(lane, head.line);
            } else if self.facts.now.since(head.ready_at) >= delay {
                return Some(Contender { lane, head, demand, range, has_reservation: false });
            }
            self.enqueue(lane);
        }
    }

    /// Chooses the next item that fits the node and the limits of its queue.
    fn take(&mut self) -> Option<(WorkId, Share, usize)> {
        // If a head does not fit, its whole line is dropped: at most one round for each line.
        while let Some(next) = self.next_contender() {
            let share = self.place(next.demand).filter(|it| self.lanes[next.lane].allows(1, it));
            let Some(share) = share.filter(|it| it.is_nothing() || !self.reserve_before(&next))
            else {
                self.pass_over(next);
                self.enqueue(next.lane);
                continue;
            };
            self.reserved.add(&share);
            self.note_leaving(next.range);
            let lane = &mut self.lanes[next.lane];
            lane.load.held += 1;
            lane.load.gpu_milli += share.gpu_milli();
            lane.queue.service.serve(self.facts.now);
            lane.count_pair(self.facts, next.head.id);
            if !next.has_reservation {
                self.advance(next.lane, next.head.line);
            }
            self.enqueue(next.lane);
            return Some((next.head.id, share, next.lane));
        }
        None
    }

    /// Whether the claimer would get an item or a new reservation.
    pub(in crate::machine) fn has_effect(mut self) -> bool {
        let reservations = self.reserving.items.len();
        self.take().is_some() || self.reserving.items.len() > reservations
    }

    /// Chooses up to `limit` items.
    pub(in crate::machine) fn choose(mut self, limit: usize) -> Choice {
        let mut choice = Choice::default();
        while choice.items.len() < limit
            && let Some((id, share, at)) = self.take()
        {
            choice.items.push((id, share));
            choice.served.extend(self.lanes.get(at).map(|lane| lane.name.clone()));
        }
        Choice { reservations: self.reserving.items, ..choice }
    }

    /// The first `limit` items in order, without regard to room on nodes and to the limits of
    /// queues.
    pub(in crate::machine) fn in_order(mut self, limit: usize) -> Vec<WorkId> {
        let mut ids = Vec::new();
        for lane in &mut self.lanes {
            lane.queue.settings.max_running = None;
        }
        self.order.clear();
        for at in 0..self.lanes.len() {
            self.enqueue(at);
        }
        while ids.len() < limit
            && let Some((at, head, range)) = self.pop()
        {
            ids.push(head.id);
            self.note_leaving(range);
            if let Some(lane) = self.lanes.get_mut(at) {
                lane.load.held += 1;
                lane.queue.service.serve(self.facts.now);
                lane.count_pair(self.facts, head.id);
            }
            self.advance(at, head.line);
            self.enqueue(at);
        }
        ids
    }
}

fn delay(facts: &Facts, needs: &Needs, claim: &Claim) -> Span {
    if facts.format < FORMAT_WITH_REACTIONS {
        return Span(0);
    }
    preference::delay(&needs.capabilities, &claim.node, &facts.catalog)
}

fn suits(request: &NewItem, claim: &Claim) -> bool {
    (claim.work_types.is_empty() || claim.work_types.contains(&request.work_type))
        && fits(&request.needs, claim)
}

/// Whether a claimer has the capabilities and labels that a class needs. Room is checked elsewhere.
pub(in crate::machine) fn fits(needs: &Needs, claim: &Claim) -> bool {
    capability::meets(&claim.capabilities, &needs.capabilities)
        && needs.labels.iter().all(|(label, value)| claim.labels.get(label) == Some(value))
}
