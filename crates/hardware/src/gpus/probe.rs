//! `ringrift-agent probe`: asks the drivers, and keeps the cards that this process may use.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Output, Stdio};

use clap::Parser;
use ringrift_core::queue::resources::Gpu;
use ringrift_worker::gpus::{AMD_VARIABLE, GpuAccess, HIP_VARIABLE, NVIDIA_VARIABLE};
use ringrift_worker::usage::LoadCommand;
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use super::inventory::{self, Inventory, PhysicalGpu};
use super::{amd, libraries, load, nvidia};

/// The part of the agent's environment that concerns a probe.
const INHERITED: [&str; 7] = [
    "LD_LIBRARY_PATH",
    "PATH",
    "KUBERNETES_SERVICE_HOST",
    "NVIDIA_VISIBLE_DEVICES",
    NVIDIA_VARIABLE,
    AMD_VARIABLE,
    HIP_VARIABLE,
];

/// The reply of a probe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// Devices that work, in the order of their places in the machine. All are of one maker.
    pub gpus: Vec<Gpu>,
    /// Devices and drivers that do not work, with the reason.
    pub faults: Vec<String>,
    /// Whether a driver could not list its devices. They may still work.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_driver_failed: bool,
    /// The part of the last second in which each device worked. Only the library of NVIDIA tells it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub busy_percent: BTreeMap<String, u8>,
    /// The version of NVIDIA's driver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver_version: Option<String>,
    /// The only devices that `--gpus` may offer although no driver lists them; `None` if it may offer any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unlisted: Option<Vec<String>>,
    /// How tasks reach the devices.
    #[serde(flatten)]
    pub access: GpuAccess,
}

impl Found {
    /// The result of a probe that did not reply.
    #[must_use]
    pub fn failed(cause: String) -> Self {
        Self { faults: vec![cause], has_driver_failed: true, ..Self::default() }
    }
}

/// Print the GPUs that an agent would offer here, and those that do not work, as JSON
#[derive(Debug, Default, Parser)]
#[command(name = "ringrift-agent probe")]
struct ProbeArgs {
    /// Only these GPUs, by number or UUID
    #[arg(long, env = "RINGRIFT_GPU_DEVICES", value_name = "LIST", value_delimiter = ',')]
    gpu_devices: Vec<String>,
    /// Report a fault if there are fewer GPUs than this
    #[arg(long, value_name = "N", default_value_t = 0)]
    expect: u16,
    /// Instead, print the load and the used memory of all GPUs each second
    #[arg(long)]
    watch: bool,
}

/// Starts probes.
#[derive(Debug, Clone)]
pub struct GpuProbe {
    /// The agent's own program.
    pub program: PathBuf,
    /// The entries of `--gpu-devices`.
    pub devices: Vec<String>,
    /// GPUs that Kubernetes has given to this pod.
    pub expected: u16,
}

impl GpuProbe {
    /// Waits however long the drivers take: a process that they hold cannot be ended anyway, and a second one would not
    /// come further.
    pub async fn run(self) -> Found {
        self.ask()
            .await
            .unwrap_or_else(|error| Found::failed(format!("cannot query GPUs: {error}")))
    }

    /// The command by which a worker follows the load of the GPUs.
    #[must_use]
    pub fn load_command(&self) -> LoadCommand {
        let arguments = vec!["probe".to_owned(), "--watch".to_owned()];
        LoadCommand { program: self.program.clone(), arguments, environment: inherited() }
    }

    async fn ask(&self) -> io::Result<Found> {
        let mut command = Command::new(&self.program);
        command.arg("probe").arg(format!("--expect={}", self.expected));
        command.args(self.devices.iter().map(|name| format!("--gpu-devices={name}")));
        command.env_clear().envs(inherited()).kill_on_drop(true);
        let Output { status, stdout, stderr } = command.stdin(Stdio::null()).output().await?;
        if !stderr.is_empty() {
            tracing::warn!(said = %String::from_utf8_lossy(&stderr).trim(), "the GPU probe wrote to stderr");
        }
        serde_json::from_slice(&stdout)
            .map_err(|error| io::Error::other(format!("the probe ended with {status}: {error}")))
    }
}

fn inherited() -> Vec<(String, OsString)> {
    let variables = INHERITED.map(|name| Some((name.to_owned(), std::env::var_os(name)?)));
    variables.into_iter().flatten().collect()
}

/// Carries out `ringrift-agent probe`. `words` begin with `probe`.
pub fn main(words: impl Iterator<Item = OsString>) -> ExitCode {
    let mut args = ProbeArgs::parse_from(words);
    if args.watch {
        let _nobody_reads = writeln!(io::stderr(), "cannot watch the GPUs: {}", load::watch());
        return ExitCode::FAILURE;
    }
    args.gpu_devices.retain(|name| !name.is_empty());
    let written = serde_json::to_string_pretty(&find(&args))
        .map_err(io::Error::other)
        .and_then(|text| writeln!(io::stdout(), "{text}"));
    if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn find(args: &ProbeArgs) -> Found {
    let variable = |name: &str| Some(std::env::var_os(name)?.to_string_lossy().into_owned());
    let root = Path::new("/");
    let of_nvidia = nvidia::find();
    // A failure of NVIDIA's driver must not replace its cards by others.
    let of_amd = if of_nvidia.absence.is_some() { amd::find(root) } else { None };
    let is_amd = of_amd.is_some();
    let absence = if is_amd { None } else { of_nvidia.absence.clone() };
    let mut found = usable(of_amd.unwrap_or(of_nvidia), is_amd, &args.gpu_devices, variable);
    found.access.library_path = libraries::path();
    let count = found.gpus.len();
    let expected = usize::from(args.expect);
    if count < expected && found.faults.is_empty() {
        let cause = absence.unwrap_or_else(|| {
            format!("check {NVIDIA_VARIABLE} in its image, and whether cards are time-sliced")
        });
        found.faults.push(format!("this pod finds {count} of its {expected} GPUs: {cause}"));
    } else if let Some(cause) = absence
        && nvidia::is_expected(root, variable)
    {
        found.faults.push(format!("there should be an NVIDIA GPU here, but {cause}"));
    }
    found
}

/// The variables that restrict this process, with their entries. Each counts the cards that the one before it leaves.
fn restrictions(
    is_amd: bool,
    variable: impl Fn(&str) -> Option<String>,
) -> Vec<(&'static str, Vec<String>)> {
    let read = |name: &'static str| Some((name, inventory::entries(&variable(name)?)));
    if !is_amd {
        return read(NVIDIA_VARIABLE).into_iter().collect();
    }
    let of_hip = read(HIP_VARIABLE).or_else(|| read(NVIDIA_VARIABLE));
    let mut both: Vec<_> = read(AMD_VARIABLE).into_iter().chain(of_hip).collect();
    // Slurm writes the same list into the variables of all makers.
    both.dedup_by(|one, other| one.1 == other.1);
    both
}

/// Keeps the cards that are both inherited and `chosen` by the flag. Faults of other people's cards are left out.
fn usable(
    inventory: Inventory,
    is_amd: bool,
    chosen: &[String],
    variable: impl Fn(&str) -> Option<String>,
) -> Found {
    let access = GpuAccess { is_amd, numbers: inventory.numbers(), ..GpuAccess::default() };
    let Inventory { cards, failure, absence: _, driver_version, mut busy_percent } = inventory;
    let mut found =
        Found { access, driver_version, ..failure.map(Found::failed).unwrap_or_default() };
    let mut restrictions = restrictions(is_amd, variable);
    if cards.is_empty() && (found.has_driver_failed || chosen.is_empty()) {
        found.unlisted = restrictions.pop().map(|(_, entries)| entries).filter(|it| !it.is_empty());
        return found;
    }
    found.unlisted = (!restrictions.is_empty() || !chosen.is_empty()).then(Vec::new);
    let inherited = restrictions.iter().fold(cards.clone(), |left, (name, entries)| {
        inventory::select(&left, name, entries, &mut found.faults)
    });
    let wanted = match chosen {
        [] => inherited.clone(),
        _ => inventory::select(&cards, "--gpu-devices", chosen, &mut found.faults),
    };
    let has = |cards: &[PhysicalGpu], gpu: &Gpu| cards.iter().any(|card| card.gpus.contains(gpu));
    for gpu in cards.into_iter().flat_map(|card| card.gpus).filter(|gpu| has(&wanted, gpu)) {
        if has(&inherited, &gpu) {
            found.gpus.push(gpu);
        } else if let Some((name, _)) = restrictions.last() {
            found.faults.push(format!("--gpu-devices names {}, which {name} excludes", gpu.id));
        }
    }
    found.faults.extend(wanted.into_iter().filter_map(|card| card.fault));
    busy_percent.retain(|id, _| found.gpus.iter().any(|gpu| gpu.id == *id));
    Found { busy_percent, ..found }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ids that are offered, and the number of faults.
    fn offered(is_amd: bool, chosen: &str, variables: &[(&str, &str)]) -> (String, usize) {
        let gpu = |id: &str| Gpu { id: id.into(), model: String::new(), memory_mib: 1, group: 0 };
        let cards = vec![
            PhysicalGpu::whole(gpu("GPU-a1")),
            PhysicalGpu { fault: Some("lost".into()), ..PhysicalGpu::default() },
            PhysicalGpu::whole(gpu("GPU-a2f")),
            PhysicalGpu { id: "GPU-d".into(), gpus: vec![gpu("MIG-x"), gpu("MIG-y")], fault: None },
        ];
        let variable = |name: &str| Some(variables.iter().find(|it| it.0 == name)?.1.to_owned());
        let inventory = Inventory { cards, ..Inventory::default() };
        let found = usable(inventory, is_amd, &inventory::entries(chosen), variable);
        assert!(found.access.numbers.is_empty(), "CUDA's numbers are uncertain here");
        let ids: Vec<_> = found.gpus.into_iter().map(|gpu| gpu.id).collect();
        (ids.join(","), found.faults.len())
    }

    #[test]
    fn only_inherited_and_chosen_cards_are_offered() {
        for (visible, chosen, ids, faults) in [
            ("2, 0,2", "", "GPU-a1,GPU-a2f", 0),
            ("", "", "", 0),
            ("NoDevFiles", "", "", 0),
            ("0,-1,2", "", "GPU-a1", 0),
            ("1,3", "", "MIG-x,MIG-y", 1),
            ("GPU-A2,MIG-y", "", "GPU-a2f,MIG-y", 0),
            ("GPU-a,7", "", "", 2),
            ("2,3", "2", "GPU-a2f", 0),
            ("2,3", "0,MIG-x", "MIG-x", 1),
        ] {
            let got = offered(false, chosen, &[(NVIDIA_VARIABLE, visible), (AMD_VARIABLE, "")]);
            assert_eq!(got, (ids.to_owned(), faults), "{visible} and {chosen}");
        }
    }

    #[test]
    fn hip_counts_the_cards_that_rocr_leaves() {
        let ids = |variables| offered(true, "", variables).0;
        assert_eq!(ids(&[(AMD_VARIABLE, "2,0"), (HIP_VARIABLE, "0")]), "GPU-a2f");
        assert_eq!(ids(&[(AMD_VARIABLE, "2"), (NVIDIA_VARIABLE, "2")]), "GPU-a2f");
    }
}
