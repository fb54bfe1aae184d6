//! The HTTP form of resources.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::resources::stored::Demand;

/// Resources that a claim reserves on its node. `GET /nodes` shows the capacity of each node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Resources {
    /// CPUs, with up to three decimals.
    pub cpu: f64,
    /// Mebibytes of memory.
    pub memory_mib: u32,
    /// GPU devices: less than 1 for a share of one device, or a whole number.
    pub gpus: f64,
    /// Mebibytes of disk that must be free when the item is claimed.
    pub disk_free_mib: u32,
    /// Mebibytes of memory on each GPU device. Of a shared device at least that part is reserved.
    #[serde(skip_serializing_if = "is_zero")]
    pub gpu_memory_mib: u32,
    /// Seconds for which the node must still be there. Rented machines go away at a known time.
    #[serde(skip_serializing_if = "is_zero")]
    pub stay_seconds: u32,
}

/// Agents of an earlier version refuse unknown fields.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(amount: &u32) -> bool {
    *amount == 0
}

/// Agents of an earlier version refuse unknown fields, so `resources` is left out when it asks for none.
pub(crate) fn asks_for_nothing(resources: &Resources) -> bool {
    *resources == Resources::default()
}

/// The resources that an item asks for.
pub fn demand(resources: Resources) -> Result<Demand, SpecError> {
    let Resources { cpu, memory_mib, gpus, disk_free_mib, gpu_memory_mib, stay_seconds } =
        resources;
    Ok(Demand {
        cpu_milli: milli("resources.cpu", cpu)?,
        memory_mib,
        gpu_milli: milli("resources.gpus", gpus)?,
        disk_floor_mib: disk_free_mib,
        gpu_memory_mib,
        stay_s: stay_seconds,
    })
}

/// The same the other way round.
pub fn resources(demand: &Demand) -> Resources {
    let Demand { cpu_milli, memory_mib, gpu_milli, disk_floor_mib, gpu_memory_mib, stay_s } =
        *demand;
    Resources {
        cpu: f64::from(cpu_milli) / 1_000.0,
        memory_mib,
        gpus: f64::from(gpu_milli) / 1_000.0,
        disk_free_mib: disk_floor_mib,
        gpu_memory_mib,
        stay_seconds: stay_s,
    }
}

/// Thousandths of a number that is not negative.
fn milli(field: &str, number: f64) -> Result<u32, SpecError> {
    let milli = (number * 1_000.0).round();
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the range was looked at"
    )]
    if (0.0..=f64::from(u32::MAX)).contains(&milli) {
        Ok(milli as u32)
    } else {
        Err(SpecError::new(field, format!("is {number}, not a number from 0 to 4294967")))
    }
}
