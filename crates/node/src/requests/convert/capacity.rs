//! The capacity of nodes, between the wire and the core.

use ringrift_core::limits::RESTARTS_WITHIN_MAX;
use ringrift_core::queue::drain::{Drain, DrainRequest};
use ringrift_core::queue::resources as core;
use ringrift_core::time::{Moment, Span};
use ringrift_wire::tenancy as wire;

use crate::requests::failure::Failure;

/// A capacity as the core has it.
pub fn capacity(given: &wire::Capacity, restarts_within: Option<Span>) -> core::Capacity {
    let wire::Capacity {
        cpu_milli,
        memory_mib,
        gpu_devices,
        disk_free_mib,
        gpus,
        until,
        gpu_faults,
    } = given.clone();
    let gpu = |wire::Gpu { device, id, model, memory_mib, group }| {
        (device, core::Gpu { id, model, memory_mib, group })
    };
    let gpus = gpus.into_iter().map(gpu).collect();
    let until = until.map(moment);
    core::Capacity {
        cpu_milli,
        memory_mib,
        gpu_devices,
        disk_free_mib,
        gpus,
        until,
        gpu_faults,
        restarts_within,
    }
}

/// Checks the time for which tasks outlive their agent.
pub fn restarts_within(seconds: f64) -> Result<Span, Failure> {
    let field = "restarts_within_seconds";
    let most = super::seconds(RESTARTS_WITHIN_MAX);
    if seconds > most {
        return Err(Failure::invalid(field, format!("must be at most {most}, but is {seconds}")));
    }
    super::span(field, seconds)
}

/// Unix seconds as a moment. Times before 1970 are long over.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a time beyond both ends becomes the end"
)]
fn moment(unix: f64) -> Moment {
    Moment((unix * 1_000.0).round() as u64)
}

/// A capacity as callers see it.
pub fn told(capacity: &core::Capacity) -> wire::Capacity {
    let core::Capacity {
        cpu_milli,
        memory_mib,
        gpu_devices,
        disk_free_mib,
        gpus,
        until,
        gpu_faults,
        restarts_within: _,
    } = capacity.clone();
    let gpu = |(device, core::Gpu { id, model, memory_mib, group })| wire::Gpu {
        device,
        id,
        model,
        memory_mib,
        group,
    };
    let gpus = gpus.into_iter().map(gpu).collect();
    let until = until.map(super::unix_seconds);
    wire::Capacity { cpu_milli, memory_mib, gpu_devices, disk_free_mib, gpus, until, gpu_faults }
}

/// The ledger's record of a node, as the core has it.
pub fn stated(node: &wire::NodeCapacity) -> core::ReportedCapacity {
    let restarts_within = node.restarts_within_seconds.and_then(|it| restarts_within(it).ok());
    core::ReportedCapacity {
        capacity: capacity(&node.capacity, restarts_within),
        by: said_by(node.said_by),
    }
}

/// The drain of a node, as the core has it.
pub fn drain(node: &wire::DrainedNode) -> Drain {
    let since = moment(node.since);
    let deadline = node.deadline.map(|deadline| moment(deadline).since(since));
    let request = DrainRequest { reason: node.reason.clone(), deadline, leave: node.leave };
    Drain { request, since, by: said_by(node.said_by) }
}

/// The source of a report, as the core has it.
pub const fn said_by(by: wire::ReportedBy) -> core::ReportedBy {
    match by {
        wire::ReportedBy::Operator => core::ReportedBy::Operator,
        wire::ReportedBy::Agent => core::ReportedBy::Agent,
    }
}

/// The source of a report, as callers see it.
pub const fn teller(by: core::ReportedBy) -> wire::ReportedBy {
    match by {
        core::ReportedBy::Operator => wire::ReportedBy::Operator,
        core::ReportedBy::Agent => wire::ReportedBy::Agent,
    }
}
