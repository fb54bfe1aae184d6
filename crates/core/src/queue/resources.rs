//! Resources that items need, and the share of a node that a claim reserves.
//!
//! Placement inside a node: an item that needs whole devices gets unused ones, lowest number first. An item
//! that needs a part of a device gets it where the smallest sufficient part is left (best fit), so that
//! other devices stay unused. Several devices come from one group of linked devices, if one has enough free ones.
//!
//! A node's agent measures the capacity and reports it. An operator can set another one, which then
//! holds.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

pub use ringrift_spec::resources::stored::{DEVICE_MILLI, Demand};
use serde::{Deserialize, Serialize};

use crate::limits;
use crate::time::{Moment, Span};

/// Resources that a node offers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Capacity {
    /// Thousandths of a processor.
    pub cpu_milli: u32,
    /// Mebibytes of memory.
    pub memory_mib: u32,
    /// Number of GPU devices.
    pub gpu_devices: u16,
    /// Mebibytes of free disk when last reported.
    pub disk_free_mib: u32,
    /// The devices by the numbers under which programs hold them. Empty if only their count is known; then they are
    /// numbered from 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gpus: BTreeMap<u16, Gpu>,
    /// When the node goes away, such as a rented machine; `None` if it stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Moment>,
    /// Devices that get no tasks, with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gpu_faults: Vec<String>,
    /// How long its tasks outlive its agent; `None` if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts_within: Option<Span>,
}

/// A GPU device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Gpu {
    /// The name that no other device has, such as `GPU-8f6d1e2a-...`.
    pub id: String,
    /// Its model.
    pub model: String,
    /// Mebibytes of its memory; 0 if unknown.
    pub memory_mib: u32,
    /// Devices with the same number are linked, such as by NVLink. 0 if it is linked to none.
    #[serde(default, skip_serializing_if = "is_alone")]
    pub group: u16,
}

impl Gpu {
    /// The group of MIG instances. They have no field of their own, since released clients refuse unknown fields.
    pub const MIG_GROUP: u16 = u16::MAX;

    /// Whether it is a MIG instance. A process that has one can use no other device.
    #[must_use]
    pub const fn is_mig(&self) -> bool {
        self.group == Self::MIG_GROUP
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_alone(group: &u16) -> bool {
    *group == 0
}

/// The source of a node's reported capacity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportedBy {
    /// A person. Their report holds until they withdraw it.
    Operator,
    /// The node's own agent. Its reports change nothing while an operator's value exists.
    Agent,
}

impl ReportedBy {
    /// Whether a report changes nothing, because a person has reported something else.
    #[must_use]
    pub const fn yields_to(self, known: Option<Self>) -> bool {
        matches!((self, known), (Self::Agent, Some(Self::Operator)))
    }
}

/// A node's capacity, as the ledger knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedCapacity {
    /// The capacity.
    #[serde(with = "crate::by_name")]
    pub capacity: Capacity,
    /// The source of the value.
    pub by: ReportedBy,
}

/// The change that an agent has to report about its node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CapacityChange {
    /// None: the ledger is right, or an operator has set the capacity.
    None,
    /// The node has this capacity.
    Set(Capacity),
    /// The node offers nothing any more.
    Withdraw,
}

/// The smallest change of free disk that is reported: caches and logs change it by this much all
/// the time.
const DISK_STEP_MIN_MIB: u32 = 64;
/// The free disk must have changed by this part of the reported value: one eighth.
const DISK_STEP_PART: u32 = 8;

impl CapacityChange {
    /// Compares the capacity that a node offers with the recorded one.
    #[must_use]
    pub fn between(offered: Option<&Capacity>, ledger: Option<&ReportedCapacity>) -> Self {
        match (offered, ledger) {
            (_, Some(ReportedCapacity { by: ReportedBy::Operator, .. })) | (None, None) => {
                Self::None
            }
            (None, Some(_)) => Self::Withdraw,
            (Some(offered), None) => Self::Set(offered.clone()),
            (Some(offered), Some(stated)) => {
                let mut offered = offered.clone().numbered_as(&stated.capacity);
                // Tasks that were adopted from the previous agent keep its time.
                offered.restarts_within =
                    offered.restarts_within.max(stated.capacity.restarts_within);
                if stated.capacity.tells_of(&offered) { Self::None } else { Self::Set(offered) }
            }
        }
    }
}

impl Capacity {
    /// Whether this is still as good as what there is now. Free disk changes all the time, so it
    /// may differ by a step.
    fn tells_of(&self, now: &Self) -> bool {
        let Self {
            cpu_milli,
            memory_mib,
            gpu_devices,
            disk_free_mib,
            gpus,
            until,
            gpu_faults,
            restarts_within,
        } = self;
        let step = (disk_free_mib / DISK_STEP_PART).max(DISK_STEP_MIN_MIB);
        *cpu_milli == now.cpu_milli
            && *memory_mib == now.memory_mib
            && *gpu_devices == now.gpu_devices
            && *gpus == now.gpus
            && *until == now.until
            && *gpu_faults == now.gpu_faults
            && *restarts_within == now.restarts_within
            && disk_free_mib.abs_diff(now.disk_free_mib) < step
    }

    /// Gives each device the number that it has in the ledger, since programs hold it by that number. Example: GPU 0 of three
    /// is gone after a restart; the others stay 1 and 2. A new device gets the lowest free number.
    fn numbered_as(mut self, ledger: &Self) -> Self {
        let mut found: Vec<Gpu> = core::mem::take(&mut self.gpus).into_values().collect();
        for (number, known) in &ledger.gpus {
            if let Some(at) = found.iter().position(|gpu| gpu.id == known.id) {
                self.gpus.insert(*number, found.remove(at));
            }
        }
        for gpu in found {
            let free = (0..u16::MAX).find(|number| !self.gpus.contains_key(number));
            self.gpus.extend(free.map(|number| (number, gpu)));
        }
        self
    }

    /// Whether the names of the devices, if there are any, agree with their count.
    #[must_use]
    pub fn is_counted_right(&self) -> bool {
        let is_low = |(number, _): (&u16, &Gpu)| *number < limits::NODE_GPUS_MAX;
        self.gpus.is_empty()
            || self.gpus.len() == usize::from(self.gpu_devices)
                && self.gpus.last_key_value().is_some_and(is_low)
    }

    /// Whether it has a device of this number.
    fn has_gpu(&self, number: u16) -> bool {
        if self.gpus.is_empty() {
            number < self.gpu_devices
        } else {
            self.gpus.contains_key(&number)
        }
    }

    /// How long the node is still there; `None` if it stays.
    #[must_use]
    pub fn time_left(&self, now: Moment) -> Option<Span> {
        self.until.map(|until| until.since(now))
    }

    /// Whether the node is there for as long as an item needs it.
    #[must_use]
    pub fn stays_for(&self, demand: &Demand, now: Moment) -> bool {
        self.time_left(now).is_none_or(|left| left >= Span::seconds(demand.stay_s.into()))
    }

    /// Thousandths of a device that have this much memory; `None` if it has less, or if its memory is unknown.
    fn part_with(&self, device: u16, memory_mib: u32) -> Option<u16> {
        if memory_mib == 0 {
            return Some(0);
        }
        let all = self.gpus.get(&device)?.memory_mib;
        if memory_mib > all {
            return None;
        }
        let part = (u64::from(memory_mib) * u64::from(DEVICE_MILLI)).div_ceil(all.into());
        u16::try_from(part).ok()
    }

    /// The most devices that one task can get.
    pub(crate) fn gpus_of_one_task(&self) -> u64 {
        let all = u64::from(self.gpu_devices);
        let instances = self.gpus.values().filter(|it| it.is_mig());
        all.saturating_sub(instances.count() as u64).max(all.min(1))
    }

    /// The numbers of the devices that can serve a demand of this many thousandths.
    fn gpu_numbers(&self, gpu_milli: u32) -> impl Iterator<Item = u16> {
        let highest = self.gpus.last_key_value().map_or(self.gpu_devices, |(number, _)| number + 1);
        let is_single = gpu_milli <= u32::from(DEVICE_MILLI);
        (0..highest).filter(move |number| {
            self.has_gpu(*number) && (is_single || !self.gpus.get(number).is_some_and(Gpu::is_mig))
        })
    }

    /// Whether a program has all devices that it has reserved. `before` is the capacity when it reserved them: another
    /// device may have the number of one that is gone.
    #[must_use]
    pub fn has_gpus_of(&self, share: &Share, before: &Self) -> bool {
        let is_same = |number| match (before.gpus.get(number), self.gpus.get(number)) {
            (Some(then), Some(now)) => then.id == now.id,
            _ => true,
        };
        share.gpus.iter().all(|(number, _)| self.has_gpu(*number) && is_same(number))
    }
}

/// The share of a node that a claim reserves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Thousandths of a processor.
    pub cpu_milli: u32,
    /// Mebibytes of memory.
    pub memory_mib: u32,
    /// Devices by number, each with the thousandths that are taken of it.
    pub gpus: Vec<(u16, u16)>,
}

/// The sum of the shares on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reserved {
    /// Thousandths of a processor.
    pub cpu_milli: u64,
    /// Mebibytes of memory.
    pub memory_mib: u64,
    /// Thousandths taken of each device that is in use.
    pub gpus: BTreeMap<u16, u16>,
    /// The part of `cpu_milli` that belongs to shares with a GPU.
    cpu_milli_with_gpus: u64,
    /// The same part of `memory_mib`.
    memory_mib_with_gpus: u64,
}

impl Share {
    /// Thousandths of GPU devices, together.
    #[must_use]
    pub fn gpu_milli(&self) -> u64 {
        self.gpus.iter().map(|(_, milli)| u64::from(*milli)).sum()
    }

    /// Whether it reserves no resources.
    #[must_use]
    pub const fn is_nothing(&self) -> bool {
        self.cpu_milli == 0 && self.memory_mib == 0 && self.gpus.is_empty()
    }
}

impl Reserved {
    /// Adds a share.
    pub fn add(&mut self, share: &Share) {
        let Share { cpu_milli, memory_mib, gpus } = share;
        self.cpu_milli += u64::from(*cpu_milli);
        self.memory_mib += u64::from(*memory_mib);
        if !gpus.is_empty() {
            self.cpu_milli_with_gpus += u64::from(*cpu_milli);
            self.memory_mib_with_gpus += u64::from(*memory_mib);
        }
        for (device, milli) in gpus {
            *self.gpus.entry(*device).or_default() += milli;
        }
    }

    /// Removes a share that was added before.
    pub fn remove(&mut self, share: &Share) {
        let Share { cpu_milli, memory_mib, gpus } = share;
        self.cpu_milli = self.cpu_milli.saturating_sub(u64::from(*cpu_milli));
        self.memory_mib = self.memory_mib.saturating_sub(u64::from(*memory_mib));
        if !gpus.is_empty() {
            self.cpu_milli_with_gpus =
                self.cpu_milli_with_gpus.saturating_sub(u64::from(*cpu_milli));
            self.memory_mib_with_gpus =
                self.memory_mib_with_gpus.saturating_sub(u64::from(*memory_mib));
        }
        for (device, milli) in gpus {
            if let Some(taken) = self.gpus.get_mut(device) {
                *taken = taken.saturating_sub(*milli);
                if *taken == 0 {
                    self.gpus.remove(device);
                }
            }
        }
    }

    /// Whether no resources are reserved.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        self.cpu_milli == 0 && self.memory_mib == 0 && self.gpus.is_empty()
    }

    /// Counts the room that a waiting item needs as taken, even beyond the capacity.
    ///
    /// If it lacks GPUs, any suitable device may be the first to become free, so all of them are set aside. Their holders
    /// will return CPUs and memory too, so only the rest of those is set aside.
    pub(crate) fn set_aside(&mut self, demand: &Demand, capacity: &Capacity) {
        let mut cpu_milli = u64::from(demand.cpu_milli);
        let mut memory_mib = u64::from(demand.memory_mib);
        if let Some(gpus) = self.place_gpus(demand, capacity) {
            self.add(&Share { gpus, ..Share::default() });
        } else {
            let suits = |device: &u16| capacity.part_with(*device, demand.gpu_memory_mib).is_some();
            self.gpus.extend(
                capacity.gpu_numbers(demand.gpu_milli).filter(suits).map(|it| (it, DEVICE_MILLI)),
            );
            cpu_milli = cpu_milli.saturating_sub(self.cpu_milli_with_gpus);
            memory_mib = memory_mib.saturating_sub(self.memory_mib_with_gpus);
        }
        self.cpu_milli += cpu_milli;
        self.memory_mib += memory_mib;
    }

    /// Whether this much fits a node.
    #[must_use]
    pub fn fits(&self, capacity: &Capacity) -> bool {
        self.cpu_milli <= u64::from(capacity.cpu_milli)
            && self.memory_mib <= u64::from(capacity.memory_mib)
            && self
                .gpus
                .iter()
                .all(|(device, milli)| capacity.has_gpu(*device) && *milli <= DEVICE_MILLI)
    }

    /// Returns the share that a demand gets on a node with these reservations; `None` if it does not fit.
    #[must_use]
    pub fn place(&self, demand: &Demand, capacity: &Capacity) -> Option<Share> {
        let Demand { cpu_milli, memory_mib, disk_floor_mib, .. } = *demand;
        let free = |have: u32, taken: u64| u64::from(have).saturating_sub(taken);
        if u64::from(cpu_milli) > free(capacity.cpu_milli, self.cpu_milli)
            || u64::from(memory_mib) > free(capacity.memory_mib, self.memory_mib)
            || disk_floor_mib > capacity.disk_free_mib
        {
            return None;
        }
        let gpus = self.place_gpus(demand, capacity)?;
        Some(Share { cpu_milli, memory_mib, gpus })
    }

    fn place_gpus(&self, demand: &Demand, capacity: &Capacity) -> Option<Vec<(u16, u16)>> {
        let Demand { gpu_milli, gpu_memory_mib, .. } = *demand;
        if gpu_milli == 0 && gpu_memory_mib == 0 {
            return Some(Vec::new());
        }
        let taken = |device: u16| self.gpus.get(&device).copied().unwrap_or_default();
        let devices = capacity.gpu_numbers(gpu_milli);
        let fitting = devices.filter_map(|it| Some((it, capacity.part_with(it, gpu_memory_mib)?)));
        if gpu_milli < u32::from(DEVICE_MILLI) {
            let asked = u16::try_from(gpu_milli).ok()?;
            let parts = fitting.map(|(device, least)| (device, least.max(asked)));
            let free = parts.filter(|(device, part)| taken(*device) + part <= DEVICE_MILLI);
            return free.max_by_key(|(device, _)| (taken(*device), !device)).map(|it| [it].into());
        }
        let wanted = usize::try_from(gpu_milli / u32::from(DEVICE_MILLI)).ok()?;
        let mut groups: BTreeMap<(u16, Option<u16>), Vec<u16>> = BTreeMap::new();
        for (device, _) in fitting.filter(|(device, _)| taken(*device) == 0) {
            let group =
                capacity.gpus.get(&device).filter(|it| !it.is_mig()).map_or(0, |it| it.group);
            // A device that is linked to none is a group of its own.
            let alone = (group == 0).then_some(device);
            groups.entry((group, alone)).or_default().push(device);
        }
        let devices = from_one_group(groups.into_values().collect(), wanted);
        (devices.len() == wanted)
            .then(|| devices.into_iter().map(|it| (it, DEVICE_MILLI)).collect())
    }
}

/// Takes free devices from the smallest group that has enough, or else from as few groups as possible. Returns fewer if
/// there are not enough.
fn from_one_group(mut groups: Vec<Vec<u16>>, wanted: usize) -> Vec<u16> {
    let enough = groups.iter().filter(|group| group.len() >= wanted);
    if let Some(smallest) = enough.min_by_key(|group| group.len()) {
        return smallest[..wanted].to_vec();
    }
    groups.sort_by_key(|group| Reverse(group.len()));
    groups.into_iter().flatten().take(wanted).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gpu(milli: u32) -> Demand {
        Demand { gpu_milli: milli, ..Demand::default() }
    }

    fn node(gpu_devices: u16) -> Capacity {
        let cpu_milli = 4_000;
        let memory_mib = 1_024;
        let disk_free_mib = 100;
        Capacity { cpu_milli, memory_mib, gpu_devices, disk_free_mib, ..Capacity::default() }
    }

    /// A node with devices of these names, numbered as they come.
    fn found(ids: &[&str]) -> Capacity {
        let gpu = |id: &&str| Gpu {
            id: (*id).into(),
            model: "H100".into(),
            memory_mib: 81_920,
            group: 0,
        };
        let gpus: BTreeMap<u16, Gpu> = (0..).zip(ids.iter().map(gpu)).collect();
        Capacity { gpus, ..node(u16::try_from(ids.len()).unwrap()) }
    }

    #[test]
    fn devices_keep_their_numbers_when_one_is_gone() {
        let names = |capacity: &Capacity| -> Vec<_> {
            capacity.gpus.iter().map(|(number, gpu)| (*number, gpu.id.clone())).collect()
        };
        let next = |ledger: &Capacity, ids: &[&str]| {
            let ledger = ReportedCapacity { capacity: ledger.clone(), by: ReportedBy::Agent };
            match CapacityChange::between(Some(&found(ids)), Some(&ledger)) {
                CapacityChange::Set(capacity) => capacity,
                other => panic!("{other:?}"),
            }
        };
        let first = found(&["a", "b", "c"]);
        let without_a = next(&first, &["b", "c"]);
        assert_eq!(names(&without_a), [(1, "b".into()), (2, "c".into())]);
        let holds = |number| Share { gpus: [(number, 1_000)].into(), ..Share::default() };
        assert!(!without_a.has_gpus_of(&holds(0), &first));
        assert!(without_a.has_gpus_of(&holds(2), &first));
        let mut reserved = Reserved::default();
        reserved.add(&holds(2));
        let share = reserved.place(&gpu(1_000), &without_a).expect("b is free");
        assert_eq!(share, holds(1));
        // A new device takes the free number, and a program that held the old one does not have it.
        let repaired = next(&without_a, &["d", "b", "c"]);
        assert_eq!(names(&repaired), [(0, "d".into()), (1, "b".into()), (2, "c".into())]);
        assert!(!repaired.has_gpus_of(&holds(0), &first));
        assert!(repaired.has_gpus_of(&holds(0), &node(3)), "its devices had no names");
    }

    #[test]
    fn a_task_with_several_gpus_gets_no_mig_instance() {
        let mut node = found(&["MIG-a", "MIG-b", "c", "d"]);
        node.gpus.values_mut().take(2).for_each(|gpu| gpu.group = Gpu::MIG_GROUP);
        let placed = |milli| Reserved::default().place(&gpu(milli), &node).map(|it| it.gpus);
        assert_eq!(placed(1_000), Some([(0, 1_000)].into()));
        assert_eq!(placed(2_000), Some([(2, 1_000), (3, 1_000)].into()));
        assert_eq!((placed(3_000), node.gpus_of_one_task()), (None, 2));
    }

    #[test]
    fn fractions_share_a_device_and_leave_the_others_whole() {
        let node = node(3);
        let mut reserved = Reserved::default();
        for (milli, device) in [(500, 0), (600, 1), (400, 1), (500, 0), (10, 2)] {
            let share = reserved.place(&gpu(milli), &node).expect("room");
            assert_eq!(share.gpus, [(device, u16::try_from(milli).unwrap())], "{milli}");
            reserved.add(&share);
        }
        assert_eq!(reserved.place(&gpu(1_000), &node), None, "no device is whole any more");
        assert!(reserved.fits(&node));
    }

    #[test]
    fn whole_devices_are_the_lowest_free_ones() {
        let node = node(4);
        let mut reserved = Reserved::default();
        reserved.add(&Share { gpus: [(1, 10)].into(), ..Share::default() });
        let share = reserved.place(&gpu(2_000), &node).expect("room");
        assert_eq!(share.gpus, [(0, 1_000), (2, 1_000)]);
        reserved.add(&share);
        assert_eq!(reserved.place(&gpu(2_000), &node), None);
        reserved.remove(&share);
        assert_eq!(reserved.gpus, BTreeMap::from([(1, 10)]));
    }

    #[test]
    fn processors_memory_and_the_floor_of_the_disk_bound_a_placement() {
        let node = node(0);
        let mut reserved = Reserved::default();
        let half = Demand { cpu_milli: 2_000, memory_mib: 512, ..Demand::default() };
        for _ in 0..2 {
            let share = reserved.place(&half, &node).expect("room");
            reserved.add(&share);
        }
        let least = Demand { cpu_milli: 1, ..Demand::default() };
        assert_eq!(reserved.place(&least, &node), None);
        let floor = |disk_floor_mib| Demand { disk_floor_mib, ..Demand::default() };
        assert_eq!(reserved.place(&floor(100), &node), Some(Share::default()));
        assert_eq!(reserved.place(&floor(101), &node), None);
        assert_eq!(reserved.place(&gpu(1), &node), None, "it has no device");
    }

    #[test]
    fn an_agent_speaks_when_the_ledger_is_wrong_and_no_operator_has_spoken() {
        let has = node(1);
        let stated = |capacity: &Capacity, by| ReportedCapacity { capacity: capacity.clone(), by };
        let by_agent = stated(&has, ReportedBy::Agent);
        assert_eq!(CapacityChange::between(Some(&has), None), CapacityChange::Set(has.clone()));
        assert_eq!(CapacityChange::between(Some(&has), Some(&by_agent)), CapacityChange::None);
        assert_eq!(CapacityChange::between(None, Some(&by_agent)), CapacityChange::Withdraw);
        assert_eq!(CapacityChange::between(None, None), CapacityChange::None);
        for other in [
            Capacity { cpu_milli: 3_999, ..has.clone() },
            Capacity { memory_mib: 1_025, ..has.clone() },
            Capacity { gpu_devices: 0, ..has.clone() },
        ] {
            assert_eq!(
                CapacityChange::between(Some(&other), Some(&by_agent)),
                CapacityChange::Set(other.clone())
            );
            let by_operator = stated(&other, ReportedBy::Operator);
            assert_eq!(
                CapacityChange::between(Some(&has), Some(&by_operator)),
                CapacityChange::None
            );
            assert_eq!(CapacityChange::between(None, Some(&by_operator)), CapacityChange::None);
        }
    }

    #[test]
    fn memory_of_a_gpu_reserves_a_part_of_it() {
        let node = found(&["a", "b"]);
        let needs =
            |gpu_milli, gpu_memory_mib| Demand { gpu_milli, gpu_memory_mib, ..Demand::default() };
        let place = |demand| Reserved::default().place(&demand, &node).map(|share| share.gpus);
        assert_eq!(place(needs(0, 20_480)), Some([(0, 250)].into()));
        assert_eq!(place(needs(0, 1)), Some([(0, 1)].into()), "never none");
        assert_eq!(place(needs(100, 20_481)), Some([(0, 251)].into()), "more than asked for");
        assert_eq!(place(needs(500, 20_480)), Some([(0, 500)].into()));
        assert_eq!(place(needs(2_000, 81_920)), Some([(0, 1_000), (1, 1_000)].into()));
        for too_much in [81_921, 5_368_700, u32::MAX] {
            assert_eq!(place(needs(0, too_much)), None, "no device has that much");
        }
        let nameless = Reserved::default().place(&needs(0, 1), &super::tests::node(2));
        assert_eq!(nameless, None, "its memory is unknown");
    }

    #[test]
    fn several_devices_come_from_one_group() {
        // 0 and 3 are linked, and so are 1, 2 and 4.
        let mut node = found(&["a", "b", "c", "d", "e", "f"]);
        for (device, group) in [(0, 1), (3, 1), (1, 2), (2, 2), (4, 2)] {
            node.gpus.get_mut(&device).unwrap().group = group;
        }
        let place = |reserved: &Reserved, devices: u32| {
            let share = reserved.place(&gpu(devices * 1_000), &node)?;
            Some(share.gpus.into_iter().map(|(device, _)| device).collect::<Vec<_>>())
        };
        let mut reserved = Reserved::default();
        assert_eq!(place(&reserved, 1), Some([5].into()), "no group loses one");
        assert_eq!(place(&reserved, 2), Some([0, 3].into()));
        assert_eq!(place(&reserved, 3), Some([1, 2, 4].into()));
        assert_eq!(place(&reserved, 4), Some([1, 2, 4, 0].into()), "from two groups");
        assert_eq!(place(&reserved, 7), None);
        reserved.add(&Share { gpus: [(3, 10)].into(), ..Share::default() });
        assert_eq!(place(&reserved, 2), Some([1, 2].into()));
    }

    #[test]
    fn a_node_that_goes_away_is_for_items_that_end_before() {
        let rented = Capacity { until: Some(Moment(7_200_000)), ..node(0) };
        let needs = |stay_s| Demand { stay_s, ..Demand::default() };
        let now = Moment(3_600_000);
        assert!(rented.stays_for(&needs(3_600), now) && !rented.stays_for(&needs(3_601), now));
        assert!(rented.stays_for(&needs(0), Moment::NEVER), "it is drained then");
        assert!(node(0).stays_for(&needs(u32::MAX), now));
    }

    #[test]
    fn free_disk_is_said_again_when_it_moved_by_a_step() {
        let disk = |disk_free_mib| Capacity { disk_free_mib, ..Capacity::default() };
        let news = |said, now| {
            let stated = ReportedCapacity { capacity: disk(said), by: ReportedBy::Agent };
            CapacityChange::between(Some(&disk(now)), Some(&stated)) != CapacityChange::None
        };
        assert!(!news(80_000, 80_000) && !news(80_000, 70_001) && !news(80_000, 89_999));
        assert!(news(80_000, 70_000) && news(80_000, 90_000));
        // An eighth of little is less than what moves all the time.
        assert!(!news(100, 37) && !news(0, 63));
        assert!(news(100, 36) && news(0, 64));
    }

    #[test]
    fn one_and_a_half_devices_cannot_be_placed() {
        assert!(gpu(500).is_placeable() && gpu(3_000).is_placeable() && gpu(0).is_placeable());
        assert!(!gpu(1_500).is_placeable());
    }
}
