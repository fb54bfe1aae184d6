//! The record of which nodes keep room for which waiting items. Claims decide that, in `state/line/reserving.rs`.
//!
//! A reservation counts only while its item could start on the node, given room. That is checked when it is read, so cancelling,
//! suspending or granting an item costs no more. The node's next claim deletes the entries that do not count.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::id::{NodeId, WorkId};
use crate::machine::Machine;
use crate::machine::state::class::PlaceInClass;
use crate::machine::state::index::group_of;
use crate::queue::item::{NewItem, State};
use crate::queue::resources::Reserved;
use crate::{limits, preference};

impl Machine {
    /// The reservations that count now.
    pub fn reservations(&self) -> impl Iterator<Item = (&NodeId, WorkId)> {
        let nodes = self.facts.reservations.keys();
        nodes.flat_map(|node| self.reserved_on(node).map(move |(_, place)| (node, place.id)))
    }

    /// The items for which a node keeps room.
    pub(in crate::machine) fn reserved_on(
        &self,
        node: &NodeId,
    ) -> impl Iterator<Item = (&NewItem, PlaceInClass)> {
        let ids = self.facts.reservations.get(node).into_iter().flat_map(BTreeMap::keys);
        ids.filter_map(move |id| self.startable(*id, node))
    }

    /// The request and place of an item that could start on this node now, if the node were idle. Work types, capabilities and
    /// labels are not checked, since only claims state them.
    pub(in crate::machine) fn startable(
        &self,
        id: WorkId,
        node: &NodeId,
    ) -> Option<(&NewItem, PlaceInClass)> {
        let facts = &self.facts;
        let (request, place) = self.in_line(id)?;
        let NewItem { queue, priority, needs, .. } = request;
        let capacity = self.capacity(node)?;
        let gpu_milli = Reserved::default().place(&needs.demand, capacity)?.gpu_milli();
        let delay = preference::delay(&needs.capabilities, node, &facts.catalog);
        let may_start = capacity.stays_for(&needs.demand, facts.now)
            && !facts.drains.contains_key(node)
            && !facts.holds_back(queue, *priority)
            && facts.now.since(place.since) >= delay
            && self.index.load(queue).allows(&facts.settings(queue), 1, gpu_milli);
        may_start.then_some((request, place))
    }

    /// `None` unless the item is ready, and neither its group nor its array holds it up.
    fn in_line(&self, id: WorkId) -> Option<(&NewItem, PlaceInClass)> {
        if let Some(item) = self.item(id) {
            let State::Ready { since } = item.state else { return None };
            let group = group_of(&item.request).and_then(|group| self.index.groups.get(&group));
            let is_next = group.is_none_or(|group| group.front == Some(id));
            return is_next.then_some((&item.request, PlaceInClass::of(item, since)));
        }
        let (_, range) = self.range_of(id).filter(|(_, range)| range.ready)?;
        let request = self.array_request(range.array)?;
        let bytes = self.index.bytes.saturating_add(request.bytes_of_element());
        let may_leave =
            self.bounds.let_leave(self.index.outstanding(range.array), self.records(), bytes)
                && self.check_parts(id).is_ok();
        may_leave.then_some((request, PlaceInClass::new(request.priority, range.since, id)))
    }

    /// The items that may reserve no further node now.
    pub(in crate::machine) fn fully_reserved(&self) -> BTreeSet<WorkId> {
        let mut full = BTreeSet::new();
        let mut counts = BTreeMap::<WorkId, usize>::new();
        for (node, items) in &self.facts.reservations {
            for (id, since) in items.iter().filter(|(id, _)| self.startable(**id, node).is_some()) {
                let nodes = counts.entry(*id).or_default();
                *nodes += 1;
                if *nodes >= limits::RESERVED_NODES_MAX
                    || self.facts.now.since(*since) < limits::RESERVATION_PATIENCE
                {
                    full.insert(*id);
                }
            }
        }
        full
    }

    /// Records the reservations that a claim has honoured or made.
    ///
    /// The node's others do not suit this claimer. They end only if it `got_work`: otherwise two different claimers of one node
    /// would fill the log by replacing each other's reservations.
    pub(in crate::machine) fn record_reservations(
        &mut self,
        node: &NodeId,
        honoured: &[WorkId],
        got_work: bool,
    ) {
        let mut items = self.facts.reservations.remove(node).unwrap_or_default();
        for id in honoured {
            items.entry(*id).or_insert(self.facts.now);
        }
        items.retain(|id, _| {
            (honoured.contains(id) || !got_work) && self.startable(*id, node).is_some()
        });
        if !items.is_empty() {
            self.facts.reservations.insert(node.clone(), items);
        }
    }
}
