//! The model's queues and nodes.

use ringrift_core::event::Event;
use ringrift_core::id::{NodeId, QueueName};
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::resources::{Capacity, Demand, ReportedBy};
use ringrift_core::queue::tenant::QueueSettings;

use super::{Answer, Model, Standing};

/// A queue's settings, and its service in millionths of items up to a time.
#[derive(Debug, Clone, Default)]
pub(super) struct Lane {
    pub(super) settings: QueueSettings,
    served: u64,
    at: u64,
}

impl Lane {
    /// Half is gone after each 2 s, in between a straight line.
    fn service(&self, now: u64) -> u64 {
        let mut served = self.served;
        let mut elapsed = now - self.at;
        while elapsed >= 2_000 && served > 0 {
            served /= 2;
            elapsed -= 2_000;
        }
        if served == 0 {
            return 0;
        }
        served - (served / 2) * elapsed / 2_000
    }

    pub(super) fn serve(&mut self, now: u64) {
        self.served = self.service(now) + 1_000_000;
        self.at = now;
    }

    pub(super) fn level(&self, now: u64, held: u64) -> u64 {
        (self.service(now) + 1_000_000 * held) / u64::from(self.settings.weight)
    }
}

/// Whether a node has a device of this number.
fn has(capacity: &Capacity, device: u16) -> bool {
    match capacity.gpus.len() {
        0 => device < capacity.gpu_devices,
        _ => capacity.gpus.contains_key(&device),
    }
}

/// Resources that a held item uses on its node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Room {
    cpu: u64,
    memory: u64,
    /// Device and thousandths.
    gpus: Vec<(u16, u64)>,
}

impl Room {
    pub(super) const fn cpu(&self) -> u64 {
        self.cpu
    }

    pub(super) fn gpu_milli(&self) -> u64 {
        self.gpus.iter().map(|(_, milli)| milli).sum()
    }
}

impl Model {
    pub(super) fn set_queue(&mut self, queue: &QueueName, settings: QueueSettings) -> Answer {
        if !(1..=1_000).contains(&settings.weight) || settings.max_priority > Some(100) {
            return Answer::Refused("Invalid");
        }
        let is_new = !self.lanes.contains_key(queue.as_str());
        let lane = self.lanes.entry(queue.to_string()).or_default();
        let changed = is_new || lane.settings != settings;
        lane.settings = settings;
        if changed && settings.max_priority.is_some() {
            self.tell(Event::QueueCapped { queue: queue.clone(), settings });
        } else if changed {
            self.tell(Event::QueueSet { queue: queue.clone(), settings });
        }
        Answer::Done
    }

    pub(super) fn remove_queue(&mut self, name: &QueueName) -> Answer {
        let queue = name.as_str();
        if !self.lanes.contains_key(queue) {
            return Answer::Refused("UnknownQueue");
        }
        if self.rows.iter().any(|row| row.unfinished() && row.request.queue.as_str() == queue) {
            return Answer::Refused("QueueInUse");
        }
        if self.runs.iter().any(|run| run.outcome.is_none() && run.queue == queue) {
            return Answer::Refused("QueueInUse");
        }
        self.lanes.remove(queue);
        self.tell(Event::QueueRemoved { queue: name.clone() });
        Answer::Done
    }

    pub(super) fn has_queue(&self, queue: &str) -> bool {
        queue == "default" || self.lanes.contains_key(queue)
    }

    pub(super) fn queued(&self, queue: &str) -> u64 {
        let of = |row: &&super::Row| row.request.queue.as_str() == queue;
        self.rows.iter().filter(of).filter(|row| row.unfinished() && !row.is_held()).count() as u64
    }

    pub(super) fn held_in(&self, queue: &str) -> u64 {
        let of = |row: &&super::Row| row.request.queue.as_str() == queue;
        self.rows.iter().filter(of).filter(|row| row.is_held()).count() as u64
    }

    /// Whether the queue's own limits let so many more like this row be held.
    pub(super) fn has_room(&self, row: &super::Row, more: u64) -> bool {
        let queue = row.request.queue.as_str();
        let demand = &row.request.needs.demand;
        let of = |row: &&super::Row| row.request.queue.as_str() == queue;
        let rooms = self.rows.iter().filter(of).filter_map(|row| match &row.standing {
            Standing::Held { room, .. } => Some(room),
            _ => None,
        });
        let rooms: Vec<_> = rooms.collect();
        let gpus: u64 = rooms.iter().flat_map(|room| &room.gpus).map(|(_, milli)| milli).sum();
        let QueueSettings { max_running, max_gpu_milli, .. } = self.lane_of(row).settings;
        max_running.is_none_or(|most| rooms.len() as u64 + more <= u64::from(most))
            && (demand.gpu_milli == 0
                || max_gpu_milli
                    .is_none_or(|most| gpus + more * u64::from(demand.gpu_milli) <= most.into()))
    }

    fn rooms_of<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Room> {
        let held = self.rows.iter().filter_map(move |row| match &row.standing {
            Standing::Held { node: on, room, .. } if on == node => Some(room),
            _ => None,
        });
        let stops = self.stops.iter().filter(move |stop| stop.node == node);
        held.chain(stops.map(|stop| &stop.room))
    }

    /// The rooms that are in use on a node.
    pub(super) fn used(&self, node: &str) -> Vec<Room> {
        self.rooms_of(node).cloned().collect()
    }

    pub(super) fn lane_of(&self, row: &super::Row) -> Lane {
        self.lanes.get(row.request.queue.as_str()).cloned().unwrap_or_default()
    }

    /// The room that a node keeps for a waiting demand, beside the `used` ones.
    pub(super) fn room_to_keep(&self, node: &str, used: &[Room], demand: &Demand) -> Room {
        let mut cpu = u64::from(demand.cpu_milli);
        let mut memory = u64::from(demand.memory_mib);
        let only_gpus = Demand { gpu_milli: demand.gpu_milli, ..Demand::default() };
        if let Some(room) = self.room_on(node, used, &only_gpus) {
            return Room { cpu, memory, ..room };
        }
        for room in self.rooms_of(node).filter(|room| !room.gpus.is_empty()) {
            cpu = cpu.saturating_sub(room.cpu);
            memory = memory.saturating_sub(room.memory);
        }
        Room { cpu, memory, gpus: (0..64).map(|device| (device, 1_000)).collect() }
    }

    /// The share that a demand gets on a node, beside the `used` ones.
    pub(super) fn room_on(&self, node: &str, used: &[Room], demand: &Demand) -> Option<Room> {
        let taken = |device: u16| -> u64 {
            let gpus = used.iter().flat_map(|room| &room.gpus);
            gpus.filter(|(other, _)| *other == device).map(|(_, milli)| milli).sum()
        };
        let Some((capacity, _)) = self.nodes.get(node) else {
            return (*demand == Demand::default()).then(Room::default);
        };
        let cpu = u64::from(demand.cpu_milli);
        let memory = u64::from(demand.memory_mib);
        let cpu_taken: u64 = used.iter().map(|room| room.cpu).sum();
        let memory_taken: u64 = used.iter().map(|room| room.memory).sum();
        if cpu > 0 && cpu_taken + cpu > capacity.cpu_milli.into()
            || memory > 0 && memory_taken + memory > capacity.memory_mib.into()
            || demand.disk_floor_mib > capacity.disk_free_mib
        {
            return None;
        }
        let milli = u64::from(demand.gpu_milli);
        let devices = (0..64).filter(|device| has(capacity, *device));
        let gpus = if milli == 0 {
            vec![]
        } else if milli < 1_000 {
            let fits = devices.filter(|device| taken(*device) + milli <= 1_000);
            // The fullest; of equal ones the lowest.
            let mut fits: Vec<u16> = fits.collect();
            fits.sort_by_key(|device| (1_000 - taken(*device), *device));
            vec![(*fits.first()?, milli)]
        } else {
            let free = devices.filter(|device| taken(*device) == 0);
            let free: Vec<_> = free.take(demand.gpu_milli as usize / 1_000).collect();
            if free.len() * 1_000 < demand.gpu_milli as usize {
                return None;
            }
            free.into_iter().map(|device| (device, 1_000)).collect()
        };
        Some(Room { cpu, memory, gpus })
    }

    pub(super) fn fits(&self, node: &str, capacity: &Capacity) -> bool {
        let cpu: u64 = self.rooms_of(node).map(|room| room.cpu).sum();
        let memory: u64 = self.rooms_of(node).map(|room| room.memory).sum();
        let taken = |device| {
            self.rooms_of(node)
                .flat_map(|room| &room.gpus)
                .filter(|it| it.0 == device)
                .map(|it| it.1)
                .sum::<u64>()
        };
        let beyond = |(device, _): &(u16, u64)| !has(capacity, *device) || taken(*device) > 1_000;
        cpu <= capacity.cpu_milli.into()
            && memory <= capacity.memory_mib.into()
            && !self.rooms_of(node).flat_map(|room| &room.gpus).any(beyond)
    }

    pub(super) fn set_capacity(
        &mut self,
        node: &NodeId,
        capacity: Option<&Capacity>,
        by: ReportedBy,
    ) -> Answer {
        let node = node.as_str();
        if by == ReportedBy::Agent
            && matches!(self.nodes.get(node), Some((_, ReportedBy::Operator)))
        {
            return Answer::Done;
        }
        if let Some(capacity) = capacity {
            let named = capacity.gpus.len();
            if capacity.gpu_devices > 64
                || named > 0 && named != usize::from(capacity.gpu_devices)
                || capacity.gpus.keys().any(|number| *number >= 64)
            {
                return Answer::Refused("Invalid");
            }
        }
        let before = match capacity {
            Some(capacity) => self.nodes.insert(node.to_owned(), (capacity.clone(), by)),
            None => {
                self.reserved.retain(|(on, _), _| on != node);
                self.nodes.remove(node)
            }
        };
        if let Some(capacity) = capacity {
            let before = before.map(|(before, _)| before).unwrap_or_default();
            self.lose_devices(node, &before, capacity);
        }
        if !capacity.is_some_and(|capacity| self.fits(node, capacity)) {
            self.stops.retain(|stop| stop.node != node || stop.room == Room::default());
        }
        for at in self.newest_of(node) {
            if capacity.is_some_and(|capacity| self.fits(node, capacity)) {
                break;
            }
            if matches!(&self.rows[at].standing, Standing::Held { room, .. } if *room != Room::default())
            {
                self.lose_lease(at);
            }
        }
        Answer::Done
    }

    pub(super) fn drain(
        &mut self,
        node: &NodeId,
        drain: Option<&DrainRequest>,
        by: ReportedBy,
    ) -> Answer {
        let name = node.to_string();
        let stands = self
            .drained
            .get(&name)
            .filter(|(known, _)| drain.is_some() || !known.leave)
            .map(|(_, by)| *by);
        if (stands, by) == (Some(ReportedBy::Operator), ReportedBy::Agent) {
            return Answer::Done;
        }
        let Some(request @ DrainRequest { reason, .. }) = drain else {
            if self.drained.remove(&name).is_some() {
                self.tell(Event::NodeResumed { node: node.clone() });
            }
            return Answer::Done;
        };
        if reason.is_empty() {
            return Answer::Refused("Invalid");
        }
        let wanted = (request.clone(), by);
        if self.drained.get(&name) != Some(&wanted) {
            self.drained.insert(name, wanted);
            self.tell(Event::NodeDrained { node: node.clone(), reason: reason.clone() });
        }
        Answer::Done
    }

    /// Ends what uses a device that is gone, or that has another one's number now.
    fn lose_devices(&mut self, node: &str, before: &Capacity, now: &Capacity) {
        let lost = |room: &Room| {
            room.gpus.iter().any(|(device, _)| {
                let name =
                    |capacity: &Capacity| capacity.gpus.get(device).map(|gpu| gpu.id.clone());
                let is_other =
                    name(before).is_some_and(|then| name(now).is_some_and(|it| it != then));
                !has(now, *device) || is_other
            })
        };
        self.stops.retain(|stop| stop.node != node || !lost(&stop.room));
        for at in self.newest_of(node) {
            if matches!(&self.rows[at].standing, Standing::Held { room, .. } if lost(room)) {
                self.lose_lease(at);
            }
        }
    }

    pub(super) fn expire_node(&mut self, node: &str) -> u32 {
        self.reserved.retain(|(on, _), _| on != node);
        self.stops.retain(|stop| stop.node != node);
        let held = self.newest_of(node);
        let count = held.len();
        held.into_iter().for_each(|at| self.lapse(at));
        u32::try_from(count).expect("few")
    }

    fn newest_of(&self, node: &str) -> Vec<usize> {
        let held = self.rows.iter().enumerate().filter_map(|(at, row)| match &row.standing {
            Standing::Held { node: on, token, .. } if on == node => Some((*token, at)),
            _ => None,
        });
        let mut held: Vec<_> = held.collect();
        held.sort_by(|one, other| other.cmp(one));
        held.into_iter().map(|(_, at)| at).collect()
    }
}
