//! Explains why an item has no room on the nodes that are large enough.

use super::{Explainer, TypeAndNeeds};
use crate::command::FORMAT_10;
use crate::id::{NodeId, WorkId};
use crate::limits;
use crate::machine::state::class::PlaceInClass;
use crate::machine::state::line::with_seniority;
use crate::queue::item::{Item, NewItem};
use crate::queue::resources::{Demand, Reserved};
use crate::queue::why::{Reason, Reservation};

impl Explainer<'_> {
    /// `None` if some node has room.
    pub(super) fn no_room(&self, kind: TypeAndNeeds<'_>, item: Option<WorkId>) -> Option<Reason> {
        let machine = self.machine;
        let demand = &kind.1.demand;
        let stated = &machine.facts.capacities;
        let able = || stated.iter().filter(|(node, _)| self.is_able(node, kind));
        let mut large_enough = 0_usize;
        let mut own = None;
        let mut other = None;
        let idle = Reserved::default();
        let mut may_reserve = false;
        for (node, has) in able().filter(|(node, _)| self.is_large_enough(node, demand)) {
            large_enough += 1;
            let taken = machine.index.nodes.get(node).map_or(&idle, |of| &of.reserved);
            if taken.place(demand, &has.capacity).is_some() {
                other = Some(self.reserved_for_other(item?, node, taken.clone())?);
            } else if let Some(id) = item
                && own.is_none()
            {
                let is_own = machine.reserved_on(node).any(|(_, place)| place.id == id);
                own = is_own.then_some(node);
                may_reserve = may_reserve || machine.startable(id, node).is_some();
            }
        }
        let is_expected =
            may_reserve && machine.facts.format >= FORMAT_10 && self.smaller_items_wait(demand);
        let expected = is_expected.then_some(Reservation::NotYet);
        (large_enough > 0).then(|| Reason::NoRoom {
            large_enough,
            nodes: stated.len(),
            outlook: match own {
                Some(own) => machine.outlook(demand, |node| node == own),
                None => self.outlook(kind, demand),
            },
            with_less: able()
                .find_map(|(node, _)| Some((node.clone(), machine.with_less(node, demand)?))),
            reservation: own.cloned().map(Reservation::Own).or(other).or(expected),
        })
    }

    /// The reservation that keeps an item from the free room of a node.
    fn reserved_for_other(
        &self,
        id: WorkId,
        node: &NodeId,
        mut taken: Reserved,
    ) -> Option<Reservation> {
        let machine = self.machine;
        let facts = &self.machine.facts;
        let band = |(request, place): (&NewItem, PlaceInClass)| {
            let place = with_seniority(facts, &machine.index, place);
            place.aged(&facts.settings(&request.queue), facts.now) / limits::BAND_WIDTH
        };
        let waiting = machine.startable(id, node)?;
        let capacity = machine.capacity(node)?;
        let mut ahead =
            machine.reserved_on(node).filter(|it| it.1.id != id && band(*it) >= band(waiting));
        let (_, place) = ahead.find(|(request, _)| {
            taken.set_aside(&request.needs.demand, capacity);
            taken.place(&waiting.0.needs.demand, capacity).is_none()
        })?;
        let run = machine.item(place.id).and_then(Item::origin).map(|origin| origin.run.clone());
        Some(Reservation::Other { node: node.clone(), item: place.id, run })
    }

    /// Whether a ready item needs less of a resource that both need.
    fn smaller_items_wait(&self, demand: &Demand) -> bool {
        let amounts = |it: &Demand| [it.cpu_milli, it.memory_mib, it.gpu_milli, it.gpu_memory_mib];
        let classes = self.machine.index.types.values().flat_map(|of| of.lanes.values()).flatten();
        classes.filter(|(_, class)| !class.is_idle()).any(|(needs, _)| {
            let mut pairs = amounts(&needs.demand).into_iter().zip(amounts(demand));
            pairs.any(|(other, own)| (1..own).contains(&other))
        })
    }
}
