//! Checks the clock, disk and cgroups of this machine, without changing anything.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_system::disk;
use ringrift_wire::doctor::{Finding, Topic};
use rustix::fs::{Access, access};

/// The kernel cuts the name of a process to 15 bytes.
const TIME_SERVICES: [&str; 5] = ["chronyd", "ntpd", "ntp-daemon", "phc2sys", "systemd-timesyn"];
/// The room that the log and the snapshots need.
const FREE_MIB_MIN: u64 = 300;
/// A task enters its cgroup after 250 ms, and later on a busy machine.
const CGROUP_WAIT: Duration = Duration::from_millis(1_500);

/// The directory in `/proc` and the name of each process.
pub fn processes() -> impl Iterator<Item = (PathBuf, String)> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|process| {
        let name = fs::read_to_string(process.path().join("comm")).ok()?;
        Some((process.path(), name.trim().to_owned()))
    })
}

pub fn clock() -> Finding {
    match processes().find(|(_, name)| TIME_SERVICES.contains(&name.as_str())) {
        Some((_, name)) => Topic::Clock.ok(format!("a time service is running ({name})")),
        None => Topic::Clock.warning(
            "no time service is visible",
            "run `timedatectl set-ntp true`; in a container, check the host instead",
        ),
    }
}

pub fn disk(data_dir: &Path, limit: u8) -> Finding {
    let existing = data_dir.ancestors().find(|it| it.exists()).unwrap_or(Path::new("."));
    // The dot makes this fail for a file.
    if let Err(error) = access(existing.join("."), Access::WRITE_OK) {
        let message = format!("cannot write in {}: {error}", existing.display());
        return Topic::Disk.failed(message, "change its owner, or choose another --data-dir");
    }
    let used = disk::used(existing);
    let free_mib = disk::free(existing) >> 20;
    let state = format!("{}: {used} % used, {free_mib} MiB free", data_dir.display());
    if free_mib < FREE_MIB_MIN {
        let message = format!("{state}; an agent needs {FREE_MIB_MIN} MiB");
        Topic::Disk.failed(message, "free some space, or choose another --data-dir")
    } else if used > limit {
        let message = format!("{state}; above {limit} % an agent takes no tasks");
        Topic::Disk.failed(message, "free some space, or raise --disk-limit")
    } else {
        Topic::Disk.ok(state)
    }
}

/// Whether the kernel could limit tasks. Only a task shows whether its agent may ask for that.
pub fn cgroups() -> Finding {
    let controllers = fs::read_to_string("/sys/fs/cgroup/cgroup.controllers").unwrap_or_default();
    if ["cpu", "memory", "pids"]
        .iter()
        .all(|it| controllers.split_whitespace().any(|has| has == *it))
    {
        return Topic::Cgroups.ok("cgroup v2 has the cpu, memory and pids controllers");
    }
    Topic::Cgroups.warning(
        "no cgroup v2 with cpu, memory and pids, so the memory of tasks is limited by sampling only",
        "boot with systemd.unified_cgroup_hierarchy=1",
    )
}

pub async fn cgroup_of_task() -> Finding {
    tokio::time::sleep(CGROUP_WAIT).await;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let own = groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let has_limits = Path::new("/sys/fs/cgroup").join(own).join("memory.max").exists();
    if own.contains("ringrift-task-") && has_limits {
        Topic::Cgroups.ok("each task gets a cgroup with limits")
    } else if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
        Topic::Cgroups.ok("tasks share the cgroup of their pod")
    } else {
        Topic::Cgroups.warning(
            "tasks get no cgroup with limits, so their memory is limited by sampling only",
            "outside containers, run the agent from RingRift's systemd unit, with cgroup v2",
        )
    }
}
