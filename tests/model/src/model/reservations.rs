//! The model's reservations of nodes for large items.

use ringrift_core::command::Claim;
use ringrift_core::queue::resources::Demand;

use super::claims::{place, suits};
use super::tenants::Room;
use super::{Model, Row};

impl Model {
    /// Node and item of each reservation that counts.
    pub(crate) fn reservations(&self) -> Vec<(String, u64)> {
        let counts = |(node, id): &&(String, u64)| {
            let at = self.rows.iter().position(|row| row.id == *id).expect("rows stay");
            !self.is_excluded(at) && self.may_start(&self.rows[at], node)
        };
        self.reserved.keys().filter(counts).cloned().collect()
    }
}

/// An item that stood in line when a claim began.
struct Queued {
    row: Row,
    may_start: bool,
    has_enough_nodes: bool,
}

/// One claim on its way through the rows.
#[derive(Default)]
pub(super) struct Walk {
    node: String,
    queued: Vec<Queued>,
    /// The items for which the node is reserved.
    own: Vec<u64>,
    /// Those that did not fit, with the room that is kept for them.
    kept: Vec<(u64, Demand, Room)>,
    /// The other rows that did not fit, and whether their line has had the one try to reserve the node that format 10 allows.
    passed: Vec<(Row, bool)>,
    /// Whether the pairs of each run have a line of their own.
    splits_pairs: bool,
    /// The rare rules that have applied.
    pub(super) reached: Vec<&'static str>,
}

impl Walk {
    fn same_line(&self, one: &Row, other: &Row) -> bool {
        let run = |row: &Row| {
            let is_split = self.splits_pairs && row.request.work_type == "pair";
            row.origin().filter(|_| is_split).map(|part| part.run)
        };
        let is_same_run = run(one) == run(other);
        let one = &one.request;
        let other = &other.request;
        is_same_run
            && (&one.queue, &one.work_type, &one.needs, one.priority)
                == (&other.queue, &other.work_type, &other.needs, other.priority)
    }

    pub(super) fn new(model: &Model, claim: &Claim, reserves: bool) -> Self {
        let mut walk = Self {
            node: claim.node.to_string(),
            splits_pairs: model.format >= 12,
            ..Self::default()
        };
        if !reserves || model.format < 10 {
            return walk;
        }
        let reservations = model.reservations();
        for (at, row) in model.rows.iter().enumerate() {
            if place(row).is_none() || model.is_excluded(at) || !suits(row, claim) {
                continue;
            }
            let nodes: Vec<_> = reservations.iter().filter(|(_, id)| *id == row.id).collect();
            if nodes.iter().any(|(node, _)| *node == walk.node) {
                if !model.is_kept_from(row, &walk.node) {
                    walk.own.push(row.id);
                }
                continue;
            }
            let is_recent = nodes.iter().any(|key| model.now - model.reserved[*key] < 300_000);
            let may_start = model.may_start(row, &walk.node);
            walk.queued.push(Queued {
                row: row.clone(),
                may_start,
                has_enough_nodes: is_recent || nodes.len() >= 3,
            });
        }
        walk.queued.sort_by_key(|it| place(&it.row));
        walk
    }

    pub(super) fn is_own(&self, row: &Row) -> bool {
        self.own.contains(&row.id)
    }

    /// Whether a row has had its turn.
    pub(super) fn is_over(&self, row: &Row) -> bool {
        if self.is_own(row) {
            self.kept.iter().any(|(id, _, _)| *id == row.id)
        } else {
            self.passed.iter().any(|(other, _)| self.same_line(row, other))
        }
    }

    pub(super) fn used(&self, model: &Model) -> Vec<Room> {
        let kept = self.kept.iter().map(|(_, _, room)| room.clone());
        model.used(&self.node).into_iter().chain(kept).collect()
    }

    pub(super) fn pass_over(&mut self, model: &Model, row: &Row) {
        if self.is_own(row) {
            let demand = row.request.needs.demand;
            let room = model.room_to_keep(&self.node, &self.used(model), &demand);
            self.kept.push((row.id, demand, room));
        } else {
            self.passed.push((row.clone(), false));
        }
    }

    /// Reserves the node for an earlier row whose room `next` would take, if there is one.
    pub(super) fn reserve_before(&mut self, model: &Model, next: &Row) -> bool {
        for (at, (first, has_tried)) in self.passed.clone().into_iter().enumerate() {
            let demand = first.request.needs.demand;
            let mut used = self.used(model);
            used.push(model.room_to_keep(&self.node, &used, &demand));
            if has_tried
                || self.kept.iter().any(|(_, kept, _)| *kept == demand)
                || model.room_on(&self.node, &used, &next.request.needs.demand).is_some()
            {
                continue;
            }
            self.passed[at].1 = model.format < 11;
            let line = self
                .queued
                .iter()
                .filter(|it| self.same_line(&it.row, &first) && place(&it.row) >= place(&first));
            let mut earlier = (0..32_u64).zip(line).take_while(|(ahead, it)| {
                let more = if first.request.queue == next.request.queue { 0 } else { *ahead };
                let ranks = [model.rank(&it.row, self, more), model.rank(next, self, 0)];
                let is_earlier = if model.are_rivals(&it.row, next) && !self.is_own(next) {
                    (model.served(&it.row, *ahead), ranks[0]) < (model.served(next, 0), ranks[1])
                } else {
                    ranks[0] < ranks[1]
                };
                it.may_start && model.has_room(&it.row, ahead + 1) && is_earlier
            });
            let found = earlier.find(|(_, it)| !it.has_enough_nodes).map(|(_, it)| it.row.clone());
            if let Some(row) = found {
                self.own.push(row.id);
                self.pass_over(model, &row);
                return true;
            }
        }
        false
    }

    pub(super) fn end(self, model: &mut Model, got_work: bool) {
        model.reached.extend(&self.reached);
        for id in &self.own {
            model.reserved.entry((self.node.clone(), *id)).or_insert(model.now);
        }
        let counting = model.reservations();
        model.reserved.retain(|key, _| {
            key.0 != self.node || counting.contains(key) && (self.own.contains(&key.1) || !got_work)
        });
    }
}
