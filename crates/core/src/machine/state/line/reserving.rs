//! Reservations keep small items from starving a large one.
//!
//! Example: a node has 4 CPUs and runs four items of 1 CPU. w9 needs 4 CPUs and is next in line. When one item ends, the node's
//! claim would pass over w9 and take another small one. Instead it reserves the node, and gets w9 after the other three have
//! ended. Other nodes see the reservation and go on with small items.
//!
//! A node is reserved only when an item would take room that an earlier one needs, so work of one size never reserves any. On
//! that node the item then goes first in its band: the order of queues changes too quickly to wait for a node to drain.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{Contender, Head, Merge, Rest, suits};
use crate::command::{Claim, FORMAT_10, FORMAT_11};
use crate::id::{NodeId, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::queue::resources::{Demand, Reserved};

/// Lines without room that are compared with one item before it is granted. Thousands may wait.
const PASSED_COMPARED_MAX: usize = 64;

/// The outcome of searching a line for an item that may reserve the node.
enum LineSearch {
    Found(WorkId),
    /// The rest of the line comes after the compared item, but may precede a later one of the same claim.
    Later {
        head: Head,
        ahead: u64,
    },
}

/// The reservations of the claimer's node during one claim.
#[derive(Default)]
pub(super) struct Reserving<'a> {
    /// `None` if this claim makes no reservations.
    node: Option<(&'a Machine, &'a NodeId)>,
    /// The items for which the node is reserved.
    pub(super) items: Vec<WorkId>,
    /// Those that have not had their turn, the next one last.
    pending: Vec<Contender<'a>>,
    /// The demands for which room is set aside.
    set_aside: Vec<&'a Demand>,
    /// The heads of lines that did not fit, in order, and how many items ahead of each have other nodes.
    passed: Vec<(Contender<'a>, u64)>,
    /// Computed on first use, since it reads the reservations of all nodes.
    fully_reserved: Option<BTreeSet<WorkId>>,
}

impl<'a> Merge<'a> {
    pub(super) fn load_reservations(&mut self, machine: &'a Machine, claim: &'a Claim) {
        if self.facts.format < FORMAT_10 || self.capacity.is_none() {
            return;
        }
        self.reserving.node = Some((machine, &claim.node));
        for (request, place) in machine.reserved_on(&claim.node).filter(|it| suits(it.0, claim)) {
            if self.facts.has_declined(&claim.node, place.id) {
                continue;
            }
            let Some(lane) = self.lanes.iter().position(|lane| *lane.name == request.queue) else {
                continue;
            };
            let head = Head::of(self.facts, self.index, &self.lanes[lane].queue, place, 0);
            let range = machine.range_of(place.id).map(|(_, range)| Rest {
                place,
                last: range.last,
                array: range.array,
                bytes: request.bytes_of_element(),
            });
            let demand = &request.needs.demand;
            self.reserving.items.push(place.id);
            self.reserving.pending.push(Contender {
                lane,
                head,
                demand,
                range,
                has_reservation: true,
            });
        }
        self.reserving.pending.sort_by_key(|it| Reverse(it.head));
    }

    /// The next item with a reservation, unless the `first` in line has a higher band.
    pub(super) fn next_reserved(&mut self, first: Option<Head>) -> Option<Contender<'a>> {
        let is_due =
            |it: &mut Contender<'a>| first.is_none_or(|first| it.head.band() <= first.band());
        while let Some(next) = self.reserving.pending.pop_if(is_due) {
            // Earlier items of this claim may have used up a limit.
            if self.could_hold(&next, 1) && self.may_leave(next.range) {
                return Some(next);
            }
        }
        None
    }

    /// The next reserved pair of a rival of `first`. It goes first even in a lower band, or old pairs would keep the node from draining.
    pub(super) fn reserved_rival(&mut self, lane: usize, first: Head) -> Option<Contender<'a>> {
        let is_rival = |reserved: &Contender<'a>| {
            reserved.lane == lane
                && self.lanes[lane].is_rival(self.facts, first, reserved.head.id)
                && self.could_hold(reserved, 1)
        };
        let at = self.reserving.pending.iter().rposition(is_rival)?;
        Some(self.reserving.pending.remove(at))
    }

    /// Whether such an item fits the idle node, and its queue may hold this many more of them.
    fn could_hold(&self, item: &Contender<'_>, count: u64) -> bool {
        let share = self.capacity.and_then(|has| Reserved::default().place(item.demand, has));
        share.is_some_and(|share| self.lanes[item.lane].allows(count, &share))
    }

    /// Notes an item that the claimer does not get.
    pub(super) fn pass_over(&mut self, item: Contender<'a>) {
        if item.has_reservation {
            self.set_aside(item.demand);
        } else if self.reserving.node.is_some() {
            self.reserving.passed.push((item, 0));
        }
    }

    fn set_aside(&mut self, demand: &'a Demand) {
        if let Some(capacity) = self.capacity {
            self.reserved.set_aside(demand, capacity);
            self.reserving.set_aside.push(demand);
        }
    }

    /// Reserves the node for an earlier item whose room `next` would take. Returns whether there is one.
    pub(super) fn reserve_before(&mut self, next: &Contender<'_>) -> bool {
        let mut at = 0;
        while at < PASSED_COMPARED_MAX
            && let Some((passed, ahead)) = self.reserving.passed.get(at).copied()
        {
            let is_eligible =
                !self.reserving.set_aside.contains(&passed.demand) && self.could_hold(&passed, 1);
            if is_eligible && self.fits_beside(next.demand, passed.demand) {
                at += 1;
                continue;
            }
            self.reserving.passed.remove(at);
            if !is_eligible {
                continue;
            }
            match self.first_without_node(&passed, ahead, next) {
                Some(LineSearch::Found(id)) => {
                    self.reserving.items.push(id);
                    self.set_aside(passed.demand);
                    return true;
                }
                // Logs of format 10 must replay to the same grants.
                Some(LineSearch::Later { head, ahead }) if self.facts.format >= FORMAT_11 => {
                    self.reserving.passed.insert(at, (Contender { head, ..passed }, ahead));
                    at += 1;
                }
                Some(LineSearch::Later { .. }) | None => {}
            }
        }
        false
    }

    fn fits_beside(&self, demand: &Demand, waiting: &Demand) -> bool {
        self.capacity.is_some_and(|capacity| {
            let mut reserved = self.reserved.clone();
            reserved.set_aside(waiting, capacity);
            reserved.place(demand, capacity).is_some()
        })
    }

    /// The first item in the line of `passed` that may reserve the node, and comes before `next`. The items ahead of it have
    /// other nodes, so they count as held towards the limits and the share of their queue.
    fn first_without_node(
        &mut self,
        passed: &Contender<'_>,
        searched: u64,
        next: &Contender<'_>,
    ) -> Option<LineSearch> {
        let (machine, node) = self.reserving.node?;
        let now = self.facts.now;
        let next_turn = (self.lanes[next.lane].level(now, 0), next.lane);
        let mut head = passed.head;
        for ahead in searched..limits::RESERVATION_DEPTH as u64 {
            let lane = &self.lanes[passed.lane];
            let are_rivals = passed.lane == next.lane
                && !next.has_reservation
                && lane.are_rivals(head, next.head);
            let is_earlier = if are_rivals {
                lane.turn(head, ahead) < lane.turn(next.head, 0)
            } else if head.band() != next.head.band() || next.has_reservation {
                head.band() < next.head.band()
            } else if passed.lane == next.lane {
                head < next.head
            } else {
                (self.lanes[passed.lane].level(now, ahead), passed.lane) < next_turn
            };
            if !is_earlier {
                return Some(LineSearch::Later { head, ahead });
            }
            if !self.could_hold(passed, ahead + 1) {
                return None;
            }
            machine.startable(head.id, node)?;
            let Reserving { items, fully_reserved, .. } = &mut self.reserving;
            if !fully_reserved.get_or_insert_with(|| machine.fully_reserved()).contains(&head.id) {
                return Some(LineSearch::Found(head.id));
            }
            let lane = &mut self.lanes[passed.lane];
            let mut rest = core::iter::from_fn(|| lane.lines[head.line].next(&machine.facts));
            let place = rest.find(|place| !items.contains(&place.id))?;
            head = Head::of(self.facts, self.index, &lane.queue, place, head.line);
        }
        None
    }
}
