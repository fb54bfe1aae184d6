//! Finds out why an item does not run yet.

mod deadlock;
mod forecast;
mod room;
mod threads;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::OnceCell;

use crate::id::{NodeId, QueueName, RunId, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::machine::state::class::PlaceInClass;
use crate::machine::state::index::group_of;
use crate::machine::state::line::Merge;
use crate::queue::capability;
use crate::queue::item::{Item, Needs, NewItem, Payload, State};
use crate::queue::pool::{self, Obstacle};
use crate::queue::resources::{Capacity, Demand, Reserved};
use crate::queue::why::{Outlook, Reason, Shortage};
use crate::run::{Run, RunSpec};
use crate::time::Moment;

/// Number of items that are examined to find the position of an item in line.
const LINE_LOOKED_AT_MAX: usize = 1_000;
/// Number of kinds of items that are compared with all nodes when items are counted by reason.
const KINDS_EXAMINED_MAX: usize = 64;
/// The word under which items of further kinds are counted.
pub const UNEXAMINED: &str = "unexamined";

/// A claimer as described by its last request. The machine does not store claimers, because a claim that
/// gets no item is not in the log.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Claimer {
    /// Its node.
    pub node: NodeId,
    /// Capabilities of the node.
    pub capabilities: BTreeSet<String>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Work types that it accepts; if empty, any type.
    pub work_types: BTreeSet<String>,
}

/// Items of one kind are the same for all nodes: they have the same work type and needs.
type TypeAndNeeds<'a> = (&'a str, &'a Needs);

/// Explains why items wait, at one moment.
#[derive(Debug)]
pub struct Explainer<'a> {
    machine: &'a Machine,
    claimers: BTreeMap<&'a NodeId, Vec<&'a Claimer>>,
    /// Whether every node that holds work is among the known claimers. Only then are there no others.
    all_known: bool,
    lacks_workers: bool,
    obstacles: Arc<BTreeMap<String, Obstacle>>,
    line: OnceCell<Vec<WorkId>>,
}

impl Machine {
    /// Explains why items wait, using the known claimers.
    #[must_use]
    pub fn explain<'a>(&'a self, claimers: &'a [Claimer]) -> Explainer<'a> {
        let mut by_node: BTreeMap<&NodeId, Vec<&Claimer>> = BTreeMap::new();
        for claimer in claimers {
            by_node.entry(&claimer.node).or_default().push(claimer);
        }
        let mut holders = self.index.nodes.iter().filter(|(_, of)| !of.held.is_empty());
        let all_known = !claimers.is_empty() && holders.all(|(node, _)| by_node.contains_key(node));
        Explainer {
            machine: self,
            claimers: by_node,
            all_known,
            lacks_workers: false,
            obstacles: Arc::default(),
            line: OnceCell::new(),
        }
    }
}

impl Explainer<'_> {
    /// The same, knowing the obstacles of some pools by their names.
    #[must_use]
    pub fn with_obstacles(self, obstacles: Arc<BTreeMap<String, Obstacle>>) -> Self {
        Self { obstacles, ..self }
    }

    /// The same, knowing the nodes whose agents have failed.
    #[must_use]
    pub fn with_failed(self, failed: &BTreeSet<NodeId>) -> Self {
        let holders = self.machine.index.nodes.iter().filter(|(_, of)| !of.held.is_empty());
        let lacks_workers = holders
            .map(|(node, _)| node)
            .chain(self.machine.facts.capacities.keys())
            .chain(self.claimers.keys().copied())
            .all(|node| failed.contains(node));
        Self { lacks_workers, ..self }
    }

    /// Why an item waits, the most telling reason first; empty when it does not wait or is unknown.
    #[must_use]
    pub fn why(&self, id: WorkId) -> Vec<Reason> {
        let Some(item) = self.machine.find(id) else {
            return Vec::new();
        };
        if let Some(deadlock) = self.deadlock(id) {
            return vec![deadlock];
        }
        match &item.state {
            state if state.is_suspended() => {
                let run = item.origin().map(|origin| &origin.run);
                run.map(|run| self.machine.suspension_of(run)).into_iter().collect()
            }
            State::Delayed { until } if self.machine.waits_for_holders(&item) => {
                vec![Reason::AbsentHolders(until.since(self.machine.facts.now))]
            }
            State::Delayed { until } => vec![Reason::Delayed {
                until: *until,
                left: until.since(self.machine.facts.now),
                after: item.last_error.as_deref().map(String::from),
                attempt: [u32::from(item.attempts).saturating_add(1), item.request.attempts_max],
            }],
            State::Blocked { open } => {
                let first = open.keys().next().copied();
                let reason = |first| Reason::Dependencies { open: open.len(), first };
                first.map(reason).into_iter().collect()
            }
            State::Ready { since } => self.why_ready(&item, *since),
            State::Claimed(lease) => {
                let origin = if lease.started.is_none() { item.origin() } else { None };
                let setting_up = origin
                    .and_then(|origin| self.machine.setting_up(&origin.run, Some(&lease.node)));
                Vec::from_iter(setting_up)
            }
            State::Completed(_) | State::Dead { .. } | State::Cancelled { .. } => Vec::new(),
        }
    }

    /// Counts waiting items by reason. Items with the same queue, work type and needs share one. After a limited
    /// number of kinds, the others count as [`UNEXAMINED`].
    #[must_use]
    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        let facts = &self.machine.facts;
        let index = &self.machine.index;
        let suspended = self.machine.suspended_items();
        let mut counts = BTreeMap::from([
            ("suspended", suspended),
            ("delayed", index.counts.delayed.saturating_sub(suspended)),
            ("dependencies", index.counts.blocked),
        ]);
        let mut by_class: BTreeMap<(&str, &QueueName, &Needs), (&'static str, u64)> =
            BTreeMap::new();
        let mut by_kind: BTreeMap<TypeAndNeeds<'_>, Option<&'static str>> = BTreeMap::new();
        let types = index.types.iter();
        let lanes = types.flat_map(|(name, of)| of.lanes.iter().map(move |lane| (name, lane)));
        for (name, (queue, classes)) in lanes {
            for (needs, class) in classes.iter().filter(|(_, class)| !class.is_idle()) {
                let open =
                    class.ready.iter().filter(|(priority, _)| !facts.holds_back(queue, priority.0));
                let places = open.map(|(_, line)| line.len() as u64).sum();
                let mut limits = self.queue_limits(queue, &needs.demand).into_iter();
                let reason = limits.next().map(|reason| reason.as_str());
                let reason = reason.or_else(|| self.word_of((name, needs), &mut by_kind));
                by_class.insert((name, queue, needs), (reason.unwrap_or("in_line"), places));
            }
        }
        let mut in_line = 0_u64;
        for (first, range) in facts.ranges.iter().filter(|(_, range)| range.ready) {
            let Some(array) = facts.arrays.get(&range.array) else {
                continue;
            };
            let request = &array.request;
            let class = (request.work_type.as_str(), &request.queue, &request.needs);
            if facts.holds_back(&request.queue, request.priority) {
                continue;
            }
            let Some((reason, places)) = by_class.get_mut(&class) else {
                continue;
            };
            let more = range.len(*first).saturating_sub(1);
            if *reason == "in_line"
                && let Some(stays) = self.must_stay(*first)
            {
                // All of the range, its place in the class among them.
                *places = places.saturating_sub(1);
                in_line = in_line.saturating_add(more).saturating_add(1);
                *counts.entry(stays.as_str()).or_default() += more + 1;
            } else {
                // A range replaced a single item.
                *places = places.saturating_add(more);
            }
        }
        for (reason, items) in by_class.into_values() {
            in_line = in_line.saturating_add(items);
            *counts.entry(reason).or_default() += items;
        }
        // While the cluster is unhealthy, items that wait for their group are counted as `cluster_unhealthy` too.
        let rest = facts
            .health
            .absence
            .map_or("group_busy", |absence| Reason::Unhealthy(absence).as_str());
        counts.insert(rest, index.counts.ready.saturating_sub(in_line));
        counts
    }

    /// The reason that stops all items of a kind, in one word. It is computed once for each kind.
    fn word_of<'a>(
        &self,
        kind: TypeAndNeeds<'a>,
        known: &mut BTreeMap<TypeAndNeeds<'a>, Option<&'static str>>,
    ) -> Option<&'static str> {
        if let Some(word) = known.get(&kind) {
            return *word;
        }
        if known.len() >= KINDS_EXAMINED_MAX {
            return Some(UNEXAMINED);
        }
        let word = self.nodes(kind, None).map(|reason| reason.as_str());
        known.insert(kind, word);
        word
    }

    fn why_ready(&self, item: &Item, since: Moment) -> Vec<Reason> {
        let NewItem { queue, priority, needs, .. } = &item.request;
        let facts = &self.machine.facts;
        let absence = if facts.holds_back(queue, *priority) { facts.health.absence } else { None };
        let mut reasons = Vec::from_iter(absence.map(Reason::Unhealthy));
        reasons.extend(self.busy_group(item, PlaceInClass::of(item, since)));
        reasons.extend(self.queue_limits(&item.request.queue, &needs.demand));
        reasons.extend(self.nodes((&item.request.work_type, needs), Some(item.id)));
        reasons.extend(self.must_stay(item.id));
        let waited = self.machine.facts.now.since(since);
        reasons
            .extend(crate::preference::avoids_for(&needs.capabilities, waited).map(Reason::Avoids));
        if reasons.is_empty() {
            let left = crate::preference::prefers_for(&needs.capabilities, waited);
            reasons.extend(left.map(Reason::Prefers));
        }
        if reasons.is_empty() {
            let line =
                self.line.get_or_init(|| Merge::for_all(self.machine).in_order(LINE_LOOKED_AT_MAX));
            // Other pools have other runners, and may be those of other tenants.
            let pool_of = |id| pool::among(&self.machine.item(id)?.request.needs.capabilities);
            let own = pool::among(&needs.capabilities);
            let line = &Vec::from_iter(line.iter().copied().filter(|id| pool_of(*id) == own));
            // The end of any task frees a slot.
            let outlook = self.outlook((&item.request.work_type, needs), &Demand::default());
            reasons.push(match line.iter().position(|other| *other == item.id) {
                Some(0) => Reason::NoClaimer {
                    outlook,
                    capabilities: needs.capabilities.len(),
                    labels: needs.labels.len(),
                    lacks_workers: self.lacks_workers,
                },
                Some(ahead) => self.in_line(item, &line[..ahead], false, outlook),
                None => self.in_line(item, line, true, outlook),
            });
        }
        let cap = facts.settings(queue).max_priority.filter(|cap| cap < priority);
        reasons.extend(cap.map(|cap| Reason::Capped(queue.clone(), cap)));
        reasons
    }

    fn in_line(&self, item: &Item, ahead: &[WorkId], or_more: bool, outlook: Outlook) -> Reason {
        let run_of = |id: &WorkId| match &self.machine.item(*id)?.request.payload {
            Payload::OfRun(origin) => Some(&origin.run),
            Payload::Opaque(_) | Payload::OfArray(_) => None,
        };
        let own = run_of(&item.id);
        let mut others: BTreeMap<&RunId, usize> = BTreeMap::new();
        for run in ahead.iter().filter_map(run_of).filter(|run| Some(*run) != own) {
            let count = others.entry(run).or_default();
            *count = count.saturating_add(1);
        }
        let most = others.into_iter().max_by_key(|(_, count)| *count);
        let run = most.map(|(run, _)| run.clone());
        Reason::InLine { ahead: ahead.len(), or_more, run, outlook }
    }

    fn busy_group(&self, item: &Item, place: PlaceInClass) -> Option<Reason> {
        let key = group_of(&item.request)?;
        let of_group = self.machine.index.groups.get(&key)?;
        let first = of_group.ready.first() == Some(&place);
        (of_group.held > 0 || !first).then_some(Reason::GroupBusy {
            group: key.1,
            held: of_group.held,
            waiting: of_group.ready.len(),
        })
    }

    /// The reason why an unclaimed item cannot leave its array.
    fn must_stay(&self, id: WorkId) -> Option<Reason> {
        let machine = self.machine;
        let (_, range) = machine.range_of(id)?;
        let outstanding = machine.index.outstanding(range.array);
        let limit = machine.bounds.array_outstanding;
        if outstanding >= limit {
            return Some(Reason::ArrayFull { array: range.array, outstanding, limit });
        }
        let held = machine.records();
        let limit = machine.bounds.records;
        if held >= limit {
            return Some(Reason::Full { held, limit });
        }
        let more = machine.array_request(range.array).map_or(0, NewItem::bytes_of_element);
        let bytes = machine.index.bytes;
        let limit = machine.bounds.bytes;
        (bytes.saturating_add(more) > limit).then_some(Reason::TooHeavy { bytes, limit })
    }

    fn queue_limits(&self, queue: &QueueName, demand: &Demand) -> Vec<Reason> {
        let load = self.machine.index.load(queue);
        let settings = self.machine.facts.settings(queue);
        let running = settings.max_running.filter(|limit| load.held >= u64::from(*limit));
        let running = running.map(|limit| Reason::QueueMaxRunning {
            queue: queue.clone(),
            held: load.held,
            limit,
        });
        // A part of a device that is given by its memory depends on the device.
        let asked = demand.gpu_milli.max(u32::from(demand.gpu_memory_mib > 0));
        let beyond = |limit: &u32| {
            asked > 0 && load.gpu_milli.saturating_add(u64::from(asked)) > u64::from(*limit)
        };
        let gpu = settings.max_gpu_milli.filter(beyond).map(|limit| Reason::QueueMaxGpu {
            queue: queue.clone(),
            taken: load.gpu_milli,
            asked,
            limit,
        });
        running.into_iter().chain(gpu).collect()
    }

    /// The reason, among those about nodes, that stops all items of a kind: permanent reasons first, then
    /// temporary ones. Reservations are examined only for a single `item`.
    fn nodes(&self, kind: TypeAndNeeds<'_>, item: Option<WorkId>) -> Option<Reason> {
        if let Some(pool) = pool::among(&kind.1.capabilities) {
            let obstacle = self.obstacles.get(pool).cloned();
            if obstacle.is_some() || !self.has_runner(pool) {
                return Some(Reason::Runners { pool: pool.into(), obstacle });
            }
        }
        let demand = &kind.1.demand;
        let large = |node: &NodeId| self.is_large_enough(node, demand);
        let stated = &self.machine.facts.capacities;
        if !demand.is_nothing() && !stated.keys().any(large) {
            let capacities = stated.values().map(|stated| &stated.capacity);
            let short = shortage(demand, capacities, self.machine.facts.now);
            return Some(Reason::NoNodeLargeEnough { nodes: stated.len(), short });
        }
        if let Some(reason) = self.no_capable_node(kind).or_else(|| self.all_drained(kind)) {
            return Some(reason);
        }
        if demand.is_nothing() { None } else { self.no_room(kind, item) }
    }

    /// A runner that starts states its capacity first, and counts from its first claim.
    fn has_runner(&self, pool: &str) -> bool {
        let has_claimed = |node: &NodeId| !self.all_known || self.claimers.contains_key(node);
        self.machine.runners().any(|(of, node, _)| of == pool && has_claimed(node))
    }

    /// Whether a node takes items of this kind, whatever their size. A node that never claimed may take any.
    fn is_able(&self, node: &NodeId, kind: TypeAndNeeds<'_>) -> bool {
        self.claimers.get(node).is_none_or(|of| of.iter().any(|claimer| !claimer.lacks(kind)))
            && !self.machine.facts.drains.contains_key(node)
            && pool::of_runner(node.as_str())
                .is_none_or(|own| pool::among(&kind.1.capabilities) == Some(own))
    }

    fn outlook(&self, kind: TypeAndNeeds<'_>, wanted: &Demand) -> Outlook {
        self.machine.outlook(wanted, |node| {
            self.is_able(node, kind) && self.is_large_enough(node, &kind.1.demand)
        })
    }

    fn is_large_enough(&self, node: &NodeId, demand: &Demand) -> bool {
        let stated = self.machine.facts.capacities.get(node);
        let now = self.machine.facts.now;
        stated.map_or(demand.is_nothing(), |has| {
            has.capacity.stays_for(demand, now)
                && Reserved::default().place(demand, &has.capacity).is_some()
        })
    }

    fn no_capable_node(&self, kind: TypeAndNeeds<'_>) -> Option<Reason> {
        if !self.all_known {
            return None;
        }
        let mut other_types = 0_usize;
        let mut lacking_capabilities = 0_usize;
        let mut lacking_labels = 0_usize;
        let mut too_small = 0_usize;
        for claimer in self.claimers.values().flatten() {
            let lacking = if !claimer.takes(kind.0) {
                &mut other_types
            } else if !capability::meets(&claimer.capabilities, &kind.1.capabilities) {
                &mut lacking_capabilities
            } else if !claimer.has_labels(kind.1) {
                &mut lacking_labels
            } else if !self.is_large_enough(&claimer.node, &kind.1.demand) {
                &mut too_small
            } else {
                return None;
            };
            *lacking = lacking.saturating_add(1);
        }
        if let Some(reason) = self.no_folder(kind) {
            return Some(reason);
        }
        let claimers = self.claimers.values().map(Vec::len).sum();
        Some(Reason::NoCapableNode {
            claimers,
            other_types,
            lacking_capabilities,
            lacking_labels,
            too_small,
            label: self.label_of_no_node(kind.1),
        })
    }

    /// The first label that an item needs and no known claimer has, as `gpu=h100`.
    fn label_of_no_node(&self, needs: &Needs) -> Option<String> {
        let is_there = |label: &String, value: &String| {
            self.claimers.values().flatten().any(|claimer| claimer.labels.get(label) == Some(value))
        };
        let (label, value) = needs.labels.iter().find(|(label, value)| !is_there(label, value))?;
        Some(format!("{label}={value}"))
    }
}

impl Explainer<'_> {
    /// The reason, if all nodes that could run items of this kind are drained.
    fn all_drained(&self, kind: TypeAndNeeds<'_>) -> Option<Reason> {
        let drains = &self.machine.facts.drains;
        if drains.is_empty() || !self.all_known {
            return None;
        }
        let able = self.claimers.iter().filter(|(node, of_node)| {
            of_node.iter().any(|claimer| !claimer.lacks(kind))
                && self.is_large_enough(node, &kind.1.demand)
        });
        let drained: Option<Vec<_>> =
            able.map(|(node, _)| Some((*node, drains.get(*node)?))).collect();
        let drained = drained?;
        let (node, drain) = drained.first()?;
        Some(Reason::Drained {
            node: (*node).clone(),
            reason: drain.request.reason.clone(),
            by: drain.by,
            nodes: drained.len(),
        })
    }

    /// The nodes that could run the items of a run, but have found that they lack its directory.
    #[must_use]
    pub fn left_out(&self, spec: &RunSpec) -> Vec<&NodeId> {
        let Some(cwd) = spec.cwd() else { return Vec::new() };
        let word = capability::no_folder(cwd);
        let mut needs = spec.needs();
        needs.capabilities.remove(&capability::with_folder(cwd));
        let is_left_out = |claimer: &&Claimer| {
            claimer.capabilities.contains(&word)
                && !claimer.lacks((spec.work_type(), &needs))
                && self.is_large_enough(&claimer.node, &needs.demand)
        };
        let nodes = self.claimers.iter().filter(|(_, of_node)| of_node.iter().any(is_left_out));
        nodes.map(|(node, _)| *node).collect()
    }

    fn suits(&self, node: &NodeId, run: &Run, needs: &Needs) -> bool {
        // An agent that has not claimed from this leader yet may be able to.
        let is_expected =
            self.machine.is_counted_on(node) && pool::of_runner(node.as_str()) == run.spec.pool();
        (is_expected || self.claimers.contains_key(node))
            && self.is_able(node, (run.spec.work_type(), needs))
            && self.is_large_enough(node, &needs.demand)
    }

    /// The runs that every suitable node has declined, and of which no node holds an item.
    pub fn declined_by_all(&self) -> impl Iterator<Item = &Run> {
        let Machine { facts, index, bounds: _ } = self.machine;
        facts.declines.iter().filter_map(move |(id, declines)| {
            let run = self.machine.run(id)?;
            let needs = run.spec.needs();
            let may_run =
                |node: &NodeId| !declines.contains_key(node) && self.suits(node, run, &needs);
            let mut items =
                index.runs.get(id)?.outstanding.iter().filter_map(|(_, it)| self.machine.item(*it));
            (!facts.capacities.keys().any(may_run) && items.all(|it| it.state.lease().is_none()))
                .then_some(run)
        })
    }

    /// The folder that keeps items off nodes that could run them otherwise.
    fn no_folder(&self, (work_type, needs): TypeAndNeeds<'_>) -> Option<Reason> {
        let claimers = self.claimers.values().flatten().filter(|claimer| {
            claimer.takes(work_type)
                && claimer.has_labels(needs)
                && self.is_large_enough(&claimer.node, &needs.demand)
        });
        let folder = |claimer: &Claimer| {
            capability::only_folder_lacking(&claimer.capabilities, &needs.capabilities)
        };
        let folders: Vec<String> = claimers.filter_map(|claimer| folder(claimer)).collect();
        let folder = folders.first().cloned()?;
        Some(Reason::NoFolder { folder, nodes: folders.len() })
    }
}

impl Claimer {
    /// Whether it claims items of this type.
    #[must_use]
    pub fn takes(&self, work_type: &str) -> bool {
        self.work_types.is_empty() || self.work_types.contains(work_type)
    }

    fn has_labels(&self, needs: &Needs) -> bool {
        needs.labels.iter().all(|(label, value)| self.labels.get(label) == Some(value))
    }

    fn lacks(&self, (work_type, needs): TypeAndNeeds<'_>) -> bool {
        !self.takes(work_type)
            || !capability::meets(&self.capabilities, &needs.capabilities)
            || !self.has_labels(needs)
    }
}

const _: () = assert!(LINE_LOOKED_AT_MAX <= limits::ITEMS_UNFINISHED_MAX);

/// The unit of the time for which a node stays.
const STAY: [&str; 2] = ["minute on one node", "minutes on one node"];

/// The first resource of which none of the nodes has as much as the item needs.
fn shortage<'a>(
    demand: &Demand,
    nodes: impl Iterator<Item = &'a Capacity> + Clone,
    now: Moment,
) -> Option<Shortage> {
    let short = |unit, asked: u64, has: fn(&Capacity) -> u64| {
        let most = nodes.clone().map(has).max().unwrap_or(0);
        (asked > most).then_some(Shortage { unit, asked, most })
    };
    let Demand { cpu_milli, memory_mib, gpu_milli, disk_floor_mib, gpu_memory_mib, stay_s } =
        *demand;
    let gpu_memory = |node: &Capacity| {
        let most = node.gpus.values().map(|gpu| gpu.memory_mib).max();
        u64::from(most.unwrap_or(0)) * 1_000
    };
    let milli = |number: u32| u64::from(number) * 1_000;
    short(Shortage::GPUS, gpu_milli.into(), |it| it.gpus_of_one_task() * 1_000)
        .or_else(|| short(["MiB on one GPU"; 2], milli(gpu_memory_mib), gpu_memory))
        .or_else(|| short(Shortage::PROCESSORS, cpu_milli.into(), |it| it.cpu_milli.into()))
        .or_else(|| {
            short(Shortage::MEMORY, milli(memory_mib), |it| u64::from(it.memory_mib) * 1_000)
        })
        .or_else(|| {
            let unit = ["MiB of free disk"; 2];
            short(unit, milli(disk_floor_mib), |it| u64::from(it.disk_free_mib) * 1_000)
        })
        .or_else(|| {
            let left = nodes.map(|node| node.time_left(now).map_or(u64::MAX, |left| left.0));
            let most = left.max()?;
            // In whole minutes, since the time left changes all the time.
            let asked = u64::from(stay_s.div_ceil(60)) * 1_000;
            let whole = most / 60_000 * 1_000;
            (milli(stay_s) > most).then_some(Shortage { unit: STAY, asked, most: whole })
        })
}
