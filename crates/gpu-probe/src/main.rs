//! Prints the GPUs that the library of NVIDIA's driver knows, as a line of JSON. Exits with 1 if it cannot load that library.
//! With the argument `watch` it prints their loads each second instead.
//!
//! A static agent can load no library, so each agent carries this program inside itself. It reads the output in
//! `crates/hardware/src/gpus/nvidia.rs`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use nvml_wrapper::enum_wrappers::device::{P2pCapabilitiesIndex, P2pStatus};
use nvml_wrapper::enums::device::SampleValue;
use nvml_wrapper::error::NvmlError;
use nvml_wrapper::structs::device::FieldId;
use nvml_wrapper::{Device, Nvml};
use rustix::process::{Signal, set_parent_process_death_signal};
use serde::Serialize;

/// A device is divided into several (MIG).
const DIVIDED: u32 = 1;
/// The value by which the driver says what a device needs to work again; 0 if it works.
const RECOVERY: FieldId = FieldId(230);
/// Whether the device has run out of spare rows of memory.
const REMAP_FAILED: FieldId = FieldId(145);
/// Errors of its memory that could not be corrected, since its last reset.
const DOUBLE_BIT_ERRORS: FieldId = FieldId(4);

/// The driver averages a load over at most this time.
const LOAD_PERIOD: Duration = Duration::from_secs(1);

/// `crates/hardware/src/gpus/inventory.rs` describes the fields.
#[derive(Default, Serialize)]
struct Inventory {
    cards: Vec<Card>,
    failure: Option<String>,
    absence: Option<String>,
    driver_version: Option<String>,
    busy_percent: BTreeMap<String, u32>,
}

#[derive(Default, Serialize)]
struct Card {
    id: String,
    gpus: Vec<Gpu>,
    fault: Option<String>,
}

#[derive(Clone, Serialize)]
struct Gpu {
    id: String,
    model: String,
    memory_mib: u32,
    group: u16,
}

/// `crates/worker/src/usage/loads.rs` describes the fields.
#[derive(Serialize)]
struct Load {
    percent: Option<u32>,
    memory_mib: Option<u64>,
}

fn main() -> ExitCode {
    // The driver may hang for ever. If a sandbox forbids this call, the process stays until the driver replies.
    let _stays = set_parent_process_death_signal(Some(Signal::KILL));
    if std::env::args_os().nth(1).is_some_and(|word| word == "watch") {
        let Err(error) = watch();
        let _nobody_reads = writeln!(io::stderr(), "cannot watch the GPUs: {error}");
        return ExitCode::FAILURE;
    }
    let found = match Nvml::init().and_then(|nvml| find(&nvml)) {
        Ok(found) => found,
        // Most machines have no such driver or device.
        Err(NvmlError::DriverNotLoaded) => absent("NVIDIA's kernel module is not loaded"),
        Err(NvmlError::NotFound) => absent("NVIDIA's driver lists no GPU"),
        Err(NvmlError::LibloadingError(error)) => {
            let _nobody_reads = write!(io::stderr(), "{error}");
            return ExitCode::FAILURE;
        }
        Err(error) => {
            let failure = Some(format!("the driver of NVIDIA: {error}"));
            Inventory { failure, ..Inventory::default() }
        }
    };
    // The library may print lines of its own.
    let line = serde_json::to_string(&found).map_err(io::Error::other);
    let written = line.and_then(|line| writeln!(io::stdout(), "\n{line}"));
    written.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// Prints until nobody reads.
fn watch() -> io::Result<Infallible> {
    let nvml = Nvml::init().map_err(io::Error::other)?;
    let count = nvml.device_count().map_err(io::Error::other)?;
    let cards = Vec::from_iter((0..count).filter_map(|index| nvml.device_by_index(index).ok()));
    let instances = Vec::from_iter(cards.iter().flat_map(instances));
    let devices = cards.iter().chain(&instances);
    let devices = Vec::from_iter(devices.filter_map(|device| Some((device.uuid().ok()?, device))));
    loop {
        let loads = BTreeMap::from_iter(devices.iter().map(|(id, device)| (id, load(device))));
        writeln!(io::stdout(), "\n{}", serde_json::to_string(&loads)?)?;
        std::thread::sleep(LOAD_PERIOD);
    }
}

/// The driver tells no load of a MIG instance, and no memory of a card that shares that of its machine.
fn load(device: &Device<'_>) -> Load {
    Load {
        percent: device.utilization_rates().ok().map(|rates| rates.gpu.min(100)),
        memory_mib: device.memory_info().ok().map(|memory| memory.used >> 20),
    }
}

/// The MIG instances of a card.
fn instances<'nvml>(card: &Device<'nvml>) -> Vec<Device<'nvml>> {
    // The count is the most that there can be.
    let most = card.mig_device_count().unwrap_or(0);
    (0..most).filter_map(|index| card.mig_device_by_index(index).ok()).collect()
}

fn absent(cause: &str) -> Inventory {
    Inventory { absence: Some(cause.to_owned()), ..Inventory::default() }
}

fn find(nvml: &Nvml) -> Result<Inventory, NvmlError> {
    let mut placed = Vec::new();
    let mut unreachable = Vec::new();
    let count = nvml.device_count()?;
    for index in 0..count {
        match nvml.device_by_index(index).and_then(place) {
            Ok(card) => placed.push(card),
            // It belongs to another container, and CUDA does not count it.
            Err(NvmlError::NoPermission | NvmlError::OperatingSystem) => {}
            Err(error) => unreachable.push((placed.len() + unreachable.len(), error)),
        }
    }
    if placed.is_empty() {
        if let Some(at) = unreachable.iter().position(|(_, error)| !is_of_card(error)) {
            return Err(unreachable.swap_remove(at).1);
        }
        if unreachable.is_empty() {
            return Err(if count == 0 { NvmlError::NotFound } else { NvmlError::NoPermission });
        }
    }
    // The driver may number them in another way after a boot.
    placed.sort_by(|one, other| one.place.cmp(&other.place));
    let driver_version = nvml.sys_driver_version().ok();
    let mut found = Inventory { driver_version, ..Inventory::default() };
    for (at, Placed { device, gpu, .. }) in placed.iter().enumerate() {
        let busy = device.utilization_rates().map(|it| (gpu.id.clone(), it.gpu.min(100)));
        found.busy_percent.extend(busy);
        let (gpus, fault) = match usable(device, Gpu { group: group(&placed, at), ..gpu.clone() }) {
            Ok(gpus) => (gpus, None),
            Err(need) => (Vec::new(), Some(format!("{} ({}): it needs {need}", gpu.id, gpu.model))),
        };
        found.cards.push(Card { id: gpu.id.clone(), gpus, fault });
    }
    // They keep their numbers, so that a list of numbers still means the same cards.
    for (number, error) in unreachable {
        let fault = Some(format!("GPU {number}: {error}"));
        found.cards.insert(number, Card { fault, ..Card::default() });
    }
    Ok(found)
}

/// Whether the card is at fault, and not the driver. One that has fallen off the bus often gives `Unknown`.
const fn is_of_card(error: &NvmlError) -> bool {
    matches!(
        error,
        NvmlError::GpuLost
            | NvmlError::ResetRequired
            | NvmlError::InsufficientPower
            | NvmlError::IrqIssue
            | NvmlError::Unknown
    )
}

/// A card with its PCI address.
struct Placed<'nvml> {
    place: String,
    device: Device<'nvml>,
    gpu: Gpu,
}

fn place(device: Device<'_>) -> Result<Placed<'_>, NvmlError> {
    let place = match device.pci_info() {
        Err(NvmlError::NotSupported) => String::new(),
        info => info?.bus_id,
    };
    Ok(Placed { gpu: gpu(&device)?, place, device })
}

/// The whole card or its MIG instances, or else what it needs to work.
fn usable(device: &Device<'_>, whole: Gpu) -> Result<Vec<Gpu>, &'static str> {
    if let Some(need) = need(device) {
        return Err(need);
    }
    if !device.mig_mode().is_ok_and(|mode| mode.current == DIVIDED) {
        return Ok(vec![whole]);
    }
    let instances = Vec::from_iter(instances(device).iter().filter_map(|part| gpu(part).ok()));
    if instances.is_empty() {
        return Err("MIG instances, or MIG switched off: nvidia-smi -mig 0");
    }
    Ok(instances)
}

fn gpu(device: &Device<'_>) -> Result<Gpu, NvmlError> {
    let bytes = match device.memory_info() {
        Ok(memory) => memory.total,
        // A GB10 or a Jetson shares the memory of its machine.
        Err(NvmlError::NotSupported) => {
            let machine = rustix::system::sysinfo();
            machine.totalram.saturating_mul(machine.mem_unit.into())
        }
        Err(_) => 0,
    };
    let model = device.name()?;
    let bytes = share_of_instance(&model, bytes).unwrap_or(bytes);
    let memory_mib = u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
    Ok(Gpu { id: device.uuid()?, model, memory_mib, group: 0 })
}

/// A `MIG 1c.3g.20gb` is a third of a GPU instance, but reports all the memory that it shares with the other two.
fn share_of_instance(model: &str, bytes: u64) -> Option<u64> {
    let (own, rest) = model.split_once("MIG ")?.1.split_once("c.")?;
    let all = rest.split_once("g.")?.0;
    bytes.checked_mul(own.parse().ok()?)?.checked_div(all.parse().ok()?)
}

/// The number of the first device that is linked with this one by NVLink, or its own, counted from 1. 0 if there is none.
fn group(placed: &[Placed<'_>], at: usize) -> u16 {
    let is_linked = |(other, it): &(usize, &Placed<'_>)| {
        let status = placed[at].device.p2p_status(&it.device, P2pCapabilitiesIndex::NvLink);
        *other != at && matches!(status, Ok(P2pStatus::Ok))
    };
    let first = placed.iter().enumerate().find(is_linked);
    first.map_or(0, |(other, _)| u16::try_from(other.min(at) + 1).unwrap_or(0))
}

/// `None` if the driver or the device does not have this field.
fn field(device: &Device<'_>, id: FieldId) -> Option<u64> {
    match device.field_values_for(&[id]).ok()?.pop()?.ok()?.value.ok()? {
        SampleValue::U32(value) => Some(value.into()),
        SampleValue::U64(value) => Some(value),
        SampleValue::F64(_) | SampleValue::I64(_) => None,
    }
}

/// The step that makes a device work again; `None` if it works. An older driver names no step, and then the errors of the
/// memory decide.
fn need(device: &Device<'_>) -> Option<&'static str> {
    let has = |id| field(device, id).is_some_and(|count| count > 0);
    match field(device, RECOVERY) {
        _ if has(REMAP_FAILED) => Some("to be replaced: its memory has no spare rows left"),
        None => has(DOUBLE_BIT_ERRORS)
            .then_some("a reset after errors of its memory: nvidia-smi --gpu-reset"),
        Some(0) => None,
        Some(1) => Some("a reset: nvidia-smi --gpu-reset"),
        Some(2) => Some("a reboot of the machine"),
        Some(_) => Some("a reset, after all programs on linked GPUs have ended"),
    }
}
