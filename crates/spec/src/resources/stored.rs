//! The stored form of resources.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::format::{FORMAT_WITH_POOLS, FORMAT_WITH_TASKS, since};
use crate::resources::pool;

/// A device that is wholly taken, in thousandths.
pub const DEVICE_MILLI: u16 = 1_000;

/// Resources that an item needs while it is held. None by default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Demand {
    /// Thousandths of a processor.
    #[serde(skip_serializing_if = "is_zero")]
    pub cpu_milli: u32,
    /// Mebibytes of memory.
    #[serde(skip_serializing_if = "is_zero")]
    pub memory_mib: u32,
    /// Thousandths of GPU devices: whole devices as multiples of 1,000, or a part of one below
    /// that.
    #[serde(skip_serializing_if = "is_zero")]
    pub gpu_milli: u32,
    /// Mebibytes of disk that must be free at the claim. A floor: it is not reserved.
    #[serde(skip_serializing_if = "is_zero")]
    pub disk_floor_mib: u32,
    /// Mebibytes of memory on each GPU device. Of a shared device at least that part is reserved.
    #[serde(skip_serializing_if = "is_zero")]
    pub gpu_memory_mib: u32,
    /// Seconds that the node must still be there at the claim.
    #[serde(skip_serializing_if = "is_zero")]
    pub stay_s: u32,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(amount: &u32) -> bool {
    *amount == 0
}

impl Demand {
    /// Whether it needs no resources, so that a node without known capacity can run it.
    #[must_use]
    pub const fn is_nothing(&self) -> bool {
        let Self { cpu_milli, memory_mib, gpu_milli, disk_floor_mib, gpu_memory_mib, stay_s } =
            self;
        *cpu_milli == 0
            && *memory_mib == 0
            && *gpu_milli == 0
            && *disk_floor_mib == 0
            && *gpu_memory_mib == 0
            && *stay_s == 0
    }

    /// Thousandths of GPU devices for which it needs room. A part that is given by its memory counts as a whole device,
    /// since there may be no node with one yet.
    #[must_use]
    pub const fn gpus_wanted_milli(&self) -> u32 {
        if self.gpu_milli == 0 && self.gpu_memory_mib > 0 {
            DEVICE_MILLI as u32
        } else {
            self.gpu_milli
        }
    }

    /// Whether the GPU part is zero, a part of one device, or whole devices.
    #[must_use]
    pub const fn is_placeable(&self) -> bool {
        let device = DEVICE_MILLI as u32;
        self.gpu_milli < device || self.gpu_milli.is_multiple_of(device)
    }

    /// The first format of the log that can hold it.
    #[must_use]
    pub const fn format(&self) -> u16 {
        let Self {
            cpu_milli: _,
            memory_mib: _,
            gpu_milli: _,
            disk_floor_mib: _,
            gpu_memory_mib,
            stay_s,
        } = *self;
        since(FORMAT_WITH_TASKS, gpu_memory_mib > 0 || stay_s > 0)
    }
}

/// Requirements on the claimer of an item.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Needs {
    /// Each of them must be among the claimer's capabilities.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub capabilities: BTreeSet<String>,
    /// Each of them must be among the claimer's labels, with this value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Resources that the claim reserves on its node.
    #[serde(skip_serializing_if = "Demand::is_nothing")]
    pub demand: Demand,
}

impl Needs {
    /// The first format of the log that can hold it.
    #[must_use]
    pub fn format(&self) -> u16 {
        let Self { capabilities, labels: _, demand } = self;
        since(FORMAT_WITH_POOLS, pool::among(capabilities).is_some()).max(demand.format())
    }
}
