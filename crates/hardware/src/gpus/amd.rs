//! GPUs of AMD, by the files of the driver.

use std::path::{Path, PathBuf};
use std::{fs, io};

use ringrift_core::queue::resources::Gpu;
use ringrift_worker::usage::{GpuLoad, GpuLoads};

use super::inventory::{Inventory, PhysicalGpu};
use crate::mebibytes;

/// The heap types of video memory. The kernel gives them to integrated graphics too.
const VIDEO_MEMORY: [u64; 2] = [1, 2];
/// The `gfx_target_version` of graphics that are part of a CPU. Ryzen AI Max and the MI300A are made for computing, and
/// are not listed.
const INTEGRATED: [u64; 12] = [
    70_000, 80_001, 90_002, 90_009, 90_012, 100_303, 100_305, 100_306, 110_003, 110_500, 110_502,
    110_503,
];
/// Every card that ROCm supports has more. This recognises integrated graphics of other versions.
const INTEGRATED_MIB_MAX: u32 = 2_048;

/// The directories of the cards in the topology of the system below `root`.
fn nodes(root: &Path) -> Option<Vec<PathBuf>> {
    let topology = root.join("sys/class/kfd/kfd/topology/nodes");
    let mut numbers: Vec<u32> = fs::read_dir(&topology)
        .ok()?
        .filter_map(|node| node.ok()?.file_name().to_str()?.parse().ok())
        .collect();
    numbers.sort_unstable();
    // CPUs have the id 0, and the kernel hides the ids of other containers' cards.
    let nodes: Vec<PathBuf> = numbers
        .into_iter()
        .map(|number| topology.join(number.to_string()))
        .filter(|node| text(&node.join("gpu_id")).parse::<u64>().is_ok_and(|id| id != 0))
        .collect();
    Some(nodes)
}

/// Reads the devices of the system below `root`; `None` if it has no card.
pub(super) fn find(root: &Path) -> Option<Inventory> {
    let nodes = nodes(root)?;
    let read = |name| {
        Vec::from_iter(
            nodes.iter().map(|node| property(&text(&node.join("properties")), name).unwrap_or(0)),
        )
    };
    // Devices with the same hive are linked. Those that are linked to none have 0.
    let hives = read("hive_id");
    let ids = read("unique_id");
    let card = |(number, node): (usize, &PathBuf)| {
        let hive = hives[number];
        let id = ids[number];
        let first = hives.iter().position(|other| hive != 0 && *other == hive);
        let group = first.map_or(0, |first| u16::try_from(first + 1).unwrap_or(0));
        // Up to Linux 6.17, all partitions of a card have its id.
        let is_unique = id != 0 && ids.iter().filter(|other| **other == id).count() == 1;
        let name = if is_unique { format!("GPU-{id:016x}") } else { number.to_string() };
        gpu(name, node, group).map(PhysicalGpu::whole).unwrap_or_default()
    };
    let cards: Vec<PhysicalGpu> = nodes.iter().enumerate().map(card).collect();
    if cards.iter().all(|card| card.gpus.is_empty()) {
        return None;
    }
    Some(match fs::File::options().read(true).write(true).open(root.join("dev/kfd")) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            Inventory::failed(format!(
                "cannot open /dev/kfd of AMD's driver: {error}; add this user to the group render"
            ))
        }
        Ok(_) | Err(_) => Inventory { cards, ..Inventory::default() },
    })
}

/// The id of each card, with the directory that has its load.
pub(super) fn devices(root: &Path) -> Vec<(String, PathBuf)> {
    let cards = find(root).unwrap_or_default().cards;
    let with_nodes = cards.into_iter().zip(nodes(root).unwrap_or_default());
    let devices =
        with_nodes.filter(|(card, _)| !card.gpus.is_empty()).filter_map(|(card, node)| {
            let minor = property(&text(&node.join("properties")), "drm_render_minor")?;
            Some((card.id, root.join(format!("sys/class/drm/renderD{minor}/device"))))
        });
    devices.collect()
}

pub(super) fn loads(devices: &[(String, PathBuf)]) -> GpuLoads {
    let load = |device: &Path| GpuLoad {
        percent: text(&device.join("gpu_busy_percent")).parse().ok(),
        memory_mib: text(&device.join("mem_info_vram_used"))
            .parse()
            .ok()
            .map(|bytes: u64| bytes >> 20),
    };
    devices.iter().map(|(id, device)| (id.clone(), load(device))).collect()
}

/// `None` for integrated graphics.
fn gpu(id: String, node: &Path, group: u16) -> Option<Gpu> {
    let memory: u64 = fs::read_dir(node.join("mem_banks"))
        .into_iter()
        .flatten()
        .filter_map(|bank| Some(text(&bank.ok()?.path().join("properties"))))
        .filter(|bank| VIDEO_MEMORY.map(Some).contains(&property(bank, "heap_type")))
        .filter_map(|bank| property(&bank, "size_in_bytes"))
        .sum();
    let memory_mib = mebibytes(memory);
    let properties = text(&node.join("properties"));
    let version = property(&properties, "gfx_target_version").unwrap_or(0);
    // The name of all recent chips is `ip discovery`.
    let model = match version {
        0 => format!("AMD {}", text(&node.join("name"))),
        _ => format!("AMD gfx{}{:x}{:x}", version / 10_000, version / 100 % 100, version % 100),
    };
    let is_card = memory_mib > INTEGRATED_MIB_MAX && !INTEGRATED.contains(&version);
    is_card.then_some(Gpu { id, model, memory_mib, group })
}

fn text(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_default().trim().to_owned()
}

/// The value in a line such as `size_in_bytes 68702699520`.
fn property(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
}

/// The kernel's own driver has the kernel's version.
pub fn driver_version() -> Option<String> {
    let files = ["/sys/module/amdgpu/version", "/proc/sys/kernel/osrelease"];
    files.iter().find_map(|path| Some(std::fs::read_to_string(path).ok()?.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cards_are_found_and_built_in_graphics_are_not() {
        let root = tempfile::tempdir().unwrap();
        let node = |number: u32, version: u32, mib: u64, unique_id: u64, hive: u64| {
            let node = root.path().join(format!("sys/class/kfd/kfd/topology/nodes/{number}"));
            fs::create_dir_all(node.join("mem_banks/0")).unwrap();
            fs::write(node.join("gpu_id"), format!("{}\n", number * 100)).unwrap();
            fs::write(node.join("name"), "ip discovery\n").unwrap();
            let properties = format!(
                "gfx_target_version {version}\nunique_id {unique_id}\nhive_id {hive}\ndrm_render_minor 1{number:02}\n"
            );
            fs::write(node.join("properties"), properties).unwrap();
            let bank = format!("heap_type {}\nsize_in_bytes {}\n", number.min(1), mib << 20);
            fs::write(node.join("mem_banks/0/properties"), bank).unwrap();
        };
        node(0, 0, 65_520, 0, 0);
        node(1, 0, 512, 0, 0);
        node(2, 100_306, 32_000, 0, 0);
        assert!(find(root.path()).is_none());
        node(3, 90_010, 65_520, 0, 0);
        node(10, 90_010, 65_520, 0x8f6d, 7);
        node(11, 90_010, 65_520, 0x8f6e, 7);
        let gpu = |id: &str, group| Gpu {
            id: id.to_owned(),
            model: "AMD gfx90a".to_owned(),
            memory_mib: 65_520,
            group,
        };
        let cards = find(root.path()).unwrap().cards;
        assert_eq!(
            cards.into_iter().flat_map(|card| card.gpus).collect::<Vec<_>>(),
            [gpu("2", 0), gpu("GPU-0000000000008f6d", 4), gpu("GPU-0000000000008f6e", 4)]
        );
        let device = root.path().join("sys/class/drm/renderD110/device");
        fs::create_dir_all(&device).unwrap();
        fs::write(device.join("gpu_busy_percent"), "87\n").unwrap();
        fs::write(device.join("mem_info_vram_used"), "3145728\n").unwrap();
        let loads = loads(&devices(root.path()));
        assert_eq!(
            loads["GPU-0000000000008f6d"],
            GpuLoad { percent: Some(87), memory_mib: Some(3) }
        );
        assert_eq!((loads.len(), loads["2"]), (3, GpuLoad::default()));
        node(12, 90_010, 65_520, 0x8f6e, 7);
        let ids = Vec::from_iter(find(root.path()).unwrap().cards.into_iter().map(|card| card.id));
        assert_eq!(ids[3..], ["GPU-0000000000008f6d", "4", "5"]);
    }
}
