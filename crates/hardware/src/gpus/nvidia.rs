//! GPUs of NVIDIA, by the library of the driver, or else by `nvidia-smi`.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Command, Output};

use ringrift_core::queue::resources::Gpu;
use ringrift_embedded::Embedded;
use ringrift_system::exhaustion;

use super::inventory::{Inventory, PhysicalGpu};
use super::libraries;
use crate::mebibytes;

/// `nvidia-smi` prints a line such as `00000000:3B:00.0, GPU-8f6d1e2a-..., 143771, NVIDIA H200` for each card.
const QUERY: [&str; 2] =
    ["--query-gpu=pci.bus_id,uuid,memory.total,name", "--format=csv,noheader,nounits"];
/// Its exit statuses if there is no card, and if the kernel module is not loaded.
const NO_CARD: [i32; 2] = [6, 9];
const PCI_VENDOR: &str = "0x10de";
const PCI_DISPLAY_CLASS: &str = "0x03";

pub(super) fn find() -> Inventory {
    let error = match ask_library() {
        Ok(inventory) => return inventory,
        Err(error) => error,
    };
    let cause = format!("cannot use NVIDIA's library ({error})");
    if exhaustion::shows(&error) {
        return Inventory::failed(cause);
    }
    // `nvidia-smi` may work where `ringrift-gpu-probe` cannot load the driver's library.
    match ask_program() {
        Ok(inventory) => {
            let loss = "nvidia-smi knows no links and faults of GPUs";
            let _nobody_reads = writeln!(io::stderr(), "{cause}; {loss}");
            inventory
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound && !libraries::has_nvml() => {
            Inventory::absent(format!("neither {} nor nvidia-smi is installed", libraries::NVML))
        }
        Err(error) => Inventory::failed(format!("{cause}, nor start nvidia-smi ({error})")),
    }
}

/// Whether the system below `root` should have a card, whatever the driver says.
pub(super) fn is_expected(root: &Path, variable: impl Fn(&str) -> Option<String>) -> bool {
    // The device plugin sets this. CUDA images set it to `all` even where they get no card.
    let is_assigned = variable("NVIDIA_VISIBLE_DEVICES")
        .is_some_and(|cards| !["", "all", "none", "void"].contains(&cards.as_str()));
    // A container sees the whole PCI bus of its host.
    let is_container = variable("KUBERNETES_SERVICE_HOST").is_some()
        || [".dockerenv", "run/.containerenv"].iter().any(|file| root.join(file).exists());
    let mut devices =
        fs::read_dir(root.join("sys/bus/pci/devices")).into_iter().flatten().flatten();
    let is_card = |device: fs::DirEntry| {
        [("vendor", PCI_VENDOR), ("class", PCI_DISPLAY_CLASS)].iter().all(|(file, start)| {
            fs::read_to_string(device.path().join(file)).is_ok_and(|text| text.starts_with(start))
        })
    };
    is_assigned || root.join("dev/nvidiactl").exists() || (!is_container && devices.any(is_card))
}

fn command(program: &Path, arguments: &[&str]) -> Command {
    let inherited = std::env::var_os("LD_LIBRARY_PATH").and_then(|path| path.into_string().ok());
    let path: Vec<_> = libraries::path().into_iter().chain(inherited).collect();
    let mut command = Command::new(program);
    command.args(arguments).env("LD_LIBRARY_PATH", path.join(":"));
    command
}

fn run(program: &Path, arguments: &[&str]) -> io::Result<Output> {
    command(program, arguments).output()
}

/// Becomes `crates/gpu-probe`, which prints the loads. Returns only with an error.
pub(super) fn watch() -> io::Error {
    match Embedded::nvml() {
        Ok(program) => Embedded::explain_start(command(&program.path(), &["watch"]).exec()),
        Err(error) => error,
    }
}

/// Asks by `crates/gpu-probe`. That fails without the library, and if the C library of this machine is too old for it.
fn ask_library() -> io::Result<Inventory> {
    let program = Embedded::nvml()?;
    let Output { status, stdout, stderr } =
        run(&program.path(), &[]).map_err(Embedded::explain_start)?;
    let failed = |how: &str| Inventory::failed(format!("the library of NVIDIA's driver {how}"));
    if let Some(signal) = status.signal() {
        return Ok(failed(&format!("crashed with signal {signal}")));
    }
    if !status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&stderr).trim()));
    }
    // The library may print lines of its own.
    let found = stdout.split(|byte| *byte == b'\n').find_map(|it| serde_json::from_slice(it).ok());
    Ok(found.unwrap_or_else(|| failed("ended without a reply")))
}

fn ask_program() -> io::Result<Inventory> {
    let program = Path::new("nvidia-smi");
    let Output { status, stdout, stderr } = run(program, &QUERY)?;
    let text = String::from_utf8_lossy(&stdout);
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    let gpus: Vec<Gpu> = lines.into_iter().filter_map(queried).collect();
    if !status.success() || gpus.is_empty() {
        let said = format!("{text} {}", String::from_utf8_lossy(&stderr));
        let cause = format!("nvidia-smi ended with {status}: {}", said.trim());
        let has_none = status.code().is_some_and(|code| NO_CARD.contains(&code))
            || (status.success() && said.trim().is_empty());
        return Ok(if has_none { Inventory::absent(cause) } else { Inventory::failed(cause) });
    }
    let listing = run(program, &["-L"])?.stdout;
    let listing = String::from_utf8_lossy(&listing);
    let cards = gpus.into_iter().map(|gpu| with_instances(gpu, &listing)).collect();
    Ok(Inventory { cards, ..Inventory::default() })
}

fn queried(line: &str) -> Option<Gpu> {
    let mut fields = line.splitn(4, ", ").skip(1).map(str::to_owned);
    let id = fields.next()?;
    let memory = fields.next()?;
    let model = fields.next()?;
    let memory_mib = match memory.as_str() {
        // The card shares the memory of its machine.
        "[N/A]" | "[Not Supported]" => {
            let machine = rustix::system::sysinfo();
            mebibytes(machine.totalram.saturating_mul(machine.mem_unit.into()))
        }
        number => number.parse().unwrap_or(0),
    };
    Some(Gpu { id, model, memory_mib, group: 0 })
}

/// `nvidia-smi -L` lists MIG instances below their card: `  MIG 3g.20gb     Device  0: (UUID: MIG-c6d4...)`.
fn with_instances(card: Gpu, listing: &str) -> PhysicalGpu {
    let instance = |line: &str| {
        let profile = line.trim().strip_prefix("MIG ")?.split(' ').next()?;
        let id = line.split_once("(UUID: ")?.1.split_once(')')?.0.to_owned();
        let gigabytes: u64 = profile.split_once("gb")?.0.rsplit('.').next()?.parse().ok()?;
        let memory_mib = mebibytes(gigabytes.saturating_mul(1_000_000_000));
        Some(Gpu { id, model: format!("{} MIG {profile}", card.model), memory_mib, group: 0 })
    };
    let below = listing.lines().skip_while(|line| !line.contains(&card.id)).skip(1);
    let gpus: Vec<Gpu> = below.map_while(instance).collect();
    if gpus.is_empty() {
        PhysicalGpu::whole(card)
    } else {
        PhysicalGpu { id: card.id, gpus, fault: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_card_on_the_bus_is_expected_except_in_a_container_that_was_given_none() {
        let root = tempfile::tempdir().unwrap();
        let expects = |name: &str, value: &str| {
            is_expected(root.path(), |asked| (asked == name).then(|| value.to_owned()))
        };
        assert!(!expects("NVIDIA_VISIBLE_DEVICES", "all"));
        assert!(expects("NVIDIA_VISIBLE_DEVICES", "GPU-a"));
        let device = root.path().join("sys/bus/pci/devices/0000:3b:00.0");
        fs::create_dir_all(&device).unwrap();
        fs::write(device.join("vendor"), "0x10de\n").unwrap();
        fs::write(device.join("class"), "0x030200\n").unwrap();
        assert!(expects("", "") && !expects("KUBERNETES_SERVICE_HOST", "set"));
    }

    #[test]
    fn nvidia_smi_shows_mig_instances_and_unified_memory() {
        let listing = "GPU 0: GB10 (UUID: GPU-a)\nGPU 1: A100 (UUID: GPU-b)\n  \
                       MIG 3g.20gb     Device  0: (UUID: MIG-c)\n";
        let gpus = |line| with_instances(queried(line).unwrap(), listing).gpus;
        let unified = gpus("0:1, GPU-a, [N/A], GB10");
        let divided = gpus("0:2, GPU-b, 40960, A100");
        assert!(unified[0].id == "GPU-a" && unified[0].memory_mib > 0, "{unified:?}");
        assert_eq!((divided[0].id.as_str(), divided[0].memory_mib), ("MIG-c", 19_073));
    }
}
