//! The checks of `ringrift doctor` that run on a node. Both commands print a [`MachineReport`] as one line.

mod ports;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::time::Duration;

use clap::Parser;
use futures::future::join_all;
use ringrift_hardware::checks::{compute, machine};
use ringrift_hardware::gpus::{Found, GpuProbe};
use ringrift_node::requests::convert::unix_seconds;
use ringrift_node::settings::cluster_file;
use ringrift_node::settings::config::Config;
use ringrift_system::clock::Clock;
use ringrift_wire::doctor::{Finding, MachineReport, Topic};
use ringrift_wire::version::ProgramBuild;
use ringrift_wire::work::Device;
use ringrift_worker::gpus::{GpuAccess, IDS_VARIABLE};
use ringrift_worker::process::inherited_environment;

/// The first call of a driver after a boot takes some seconds for each card.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// The part of `ringrift doctor` that runs on a node
#[derive(Debug, Parser)]
enum DoctorCommand {
    /// Check this machine for an agent with these flags
    Doctor {
        /// Compute on no GPU
        #[arg(long)]
        no_tasks: bool,
        #[arg(last = true)]
        flags: Vec<OsString>,
    },
    /// As a task, check its cgroup, its GPUs, and these further ones
    DoctorTask { others: Vec<String> },
}

/// Carries out `ringrift-agent doctor` and `ringrift-agent doctor-task`.
///
/// # Errors
/// If the report cannot be written. Failed checks are part of the report.
pub fn main() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let findings = match DoctorCommand::parse() {
        DoctorCommand::Doctor { no_tasks, flags } => runtime.block_on(of_machine(flags, !no_tasks)),
        DoctorCommand::DoctorTask { others } => runtime.block_on(of_task(others)),
    };
    let build = ProgramBuild::current();
    let now = unix_seconds(Clock::start().wall());
    let report =
        MachineReport { version: build.version.clone(), build: Some(build), now, findings };
    writeln!(io::stdout(), "{}", serde_json::to_string(&report)?)
}

fn config(flags: Vec<OsString>) -> anyhow::Result<Config> {
    let parsed = cluster_file::parse(&[vec!["ringrift-agent".into()], flags].concat())?;
    Ok(Config::from_args(parsed.into_args())?)
}

async fn of_machine(flags: Vec<OsString>, computes: bool) -> Vec<Finding> {
    let mut findings = vec![machine::clock(), machine::cgroups()];
    match config(flags) {
        Ok(config) => {
            findings.push(machine::disk(&config.data_dir, config.disk_limit));
            findings.extend(ports::check(&config));
            findings.extend(store(&config).await);
            findings.extend(gpus(&config, computes).await);
        }
        Err(error) => findings.push(Topic::Settings.failed(
            error.to_string().lines().next().unwrap_or_default(),
            "correct it to have ports, disk and GPUs checked; see `ringrift-agent --help`",
        )),
    }
    findings
}

async fn store(config: &Config) -> Option<Finding> {
    let bucket = config.store.bucket.as_ref()?;
    let location = bucket.location();
    if let Err(error) = bucket.clusters().await {
        return Some(Topic::Store.failed(
            format!("cannot list {location}: {error}"),
            "check that the bucket exists, and the credentials, region and endpoint in the environment",
        ));
    }
    let name = format!("{}-{}", Clock::start().wall().0, std::process::id());
    Some(match bucket.check_prefix(&name).await {
        Ok(()) => Topic::Store.ok(format!("can list, write, read and delete in {location}")),
        Err(failure) => Topic::Store.failed(
            format!("cannot {} a test object in {location}: {}", failure.access, failure.error),
            "allow these credentials to list, write, read and delete below that prefix",
        ),
    })
}

async fn gpus(config: &Config, computes: bool) -> Vec<Finding> {
    let devices = config.gpu_devices.clone();
    let probe = GpuProbe { program: "/proc/self/exe".into(), devices, expected: 0 };
    let Found { mut gpus, faults, driver_version, access, .. } =
        tokio::time::timeout(PROBE_TIMEOUT, probe.run()).await.unwrap_or_else(|_late| {
            Found::failed(format!("the GPU driver has not replied for {PROBE_TIMEOUT:?}"))
        });
    gpus.truncate(config.given.gpu_devices.map_or(usize::MAX, usize::from));
    let driver = driver_version.map(|version| Topic::Gpus.ok(format!("NVIDIA driver {version}")));
    let mut findings = Vec::from_iter(driver);
    findings.extend(faults.iter().map(|fault| Finding::of_gpu_fault(Topic::Gpus, fault)));
    for gpu in &gpus {
        findings
            .push(Topic::Gpus.ok(format!("{} ({}, {} MiB)", gpu.id, gpu.model, gpu.memory_mib)));
    }
    if gpus.is_empty() && faults.is_empty() {
        findings.push(Topic::Gpus.ok("no GPU"));
    }
    if computes {
        let tests = gpus.iter().map(|gpu| test_alone(&gpu.id, &access, inherited_environment()));
        findings.extend(join_all(tests).await);
    }
    findings
}

/// Tests a device with the environment of a task that has reserved it.
async fn test_alone(id: &str, access: &GpuAccess, mut env: BTreeMap<String, String>) -> Finding {
    access.grant(&[Device { device: 0, id: Some(id.to_owned()), part: 1.0 }], &mut env);
    compute::test(id, 0, &env).await
}

async fn of_task(mut others: Vec<String>) -> Vec<Finding> {
    let env: BTreeMap<String, String> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let reserved: Vec<&str> =
        env.get(IDS_VARIABLE).into_iter().flat_map(|it| it.split(',')).collect();
    others.retain(|id| !reserved.contains(&id.as_str()));
    let by_uuid = GpuAccess::default();
    let (cgroup, of_reserved, of_others) = tokio::join!(
        machine::cgroup_of_task(),
        join_all(reserved.iter().enumerate().map(|(number, id)| compute::test(id, number, &env))),
        join_all(others.iter().map(|id| test_alone(id, &by_uuid, env.clone()))),
    );
    [vec![cgroup], of_reserved, of_others].concat()
}
