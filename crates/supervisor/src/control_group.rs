//! A control group for a program, where the system lets the supervisor make one.
//!
//! The kernel then kills all processes of the program at once, also while they start new ones. Where it has the
//! controllers for it, programs share busy processors by what they reserve, and a sudden need of memory ends the program
//! and not the machine. [`crate::watch`] and [`crate::tree`] do their part in any case.
//!
//! ```text
//! ringrift-agent@anna.service/        made by systemd, which lets anna make groups in it
//!   ringrift-agent/                   the agent and its supervisors
//!   ringrift-task-4711/               the program of supervisor 4711
//! ```
//!
//! Entering a group takes the kernel ten milliseconds. So a program enters when it has run for a moment, and a short one
//! never does.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use ringrift_supervisor::Reservation;
use rustix::process::Pid;

use crate::processes::PROCESSES_MAX;

/// The group of an agent whose service manager made one for it alone. Groups of programs are beside it.
const OF_AGENT: &str = "ringrift-agent";
/// Where control groups are. The second place is for systems that use their first version too.
const MOUNTS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];
/// Share of the processors that an agent gets while all are busy. A program gets [`PROGRAM_WEIGHT`] for each processor that
/// it reserves.
const AGENT_WEIGHT: &str = "1000";
const PROGRAM_WEIGHT: u64 = 100;
/// The largest weight that the kernel accepts.
const WEIGHT_MAX: u64 = 10_000;
/// The kernel's limit counts threads. This is half of the numbers that a machine has by default, and far enough beyond
/// [`PROCESSES_MAX`] that [`crate::watch`] sees a fork bomb, and tells it.
const THREADS_MAX: usize = 4 * PROCESSES_MAX;
/// The name of a group, before the number of its supervisor.
const OF_TASK: &str = "ringrift-task-";
/// Among more groups, only some supervisors look for abandoned ones. Otherwise filling all slots would take quadratic time.
const GROUPS_CHECKED_PER_TASK: u64 = 32;

/// The group of one program. It is removed when this is dropped.
#[derive(Debug)]
pub(crate) struct ControlGroup {
    path: PathBuf,
    /// The group of the supervisor.
    own: PathBuf,
    reserved: Reservation,
    /// The limit of its memory in bytes; `None` if the kernel holds none.
    memory: Option<u64>,
}

impl ControlGroup {
    /// `None` where the system does not allow it.
    pub(crate) fn new(reserved: &Reservation) -> Option<Self> {
        let supervisor = rustix::process::getpid().as_raw_nonzero().get();
        let group = Self::beside(&own_group()?, supervisor, reserved)?;
        // Linux has this file since 5.14.
        group.path.join("cgroup.kill").exists().then_some(group)
    }

    fn beside(own: &Path, supervisor: i32, reserved: &Reservation) -> Option<Self> {
        let base = service_of(own).unwrap_or(own);
        let path = base.join(format!("{OF_TASK}{supervisor}"));
        let _of_an_earlier_process = fs::remove_dir(&path);
        let groups = fs::metadata(base).map_or(0, |it| it.nlink());
        if u64::from(supervisor.unsigned_abs()).is_multiple_of(groups / GROUPS_CHECKED_PER_TASK + 1)
        {
            remove_abandoned(base);
        }
        fs::create_dir(&path).ok()?;
        let mut group = Self { path, own: own.to_owned(), reserved: *reserved, memory: None };
        group.set_limits();
        Some(group)
    }

    fn set_limits(&mut self) {
        // This fails where the parent has processes itself. Groups in it have no limits then.
        self.set("../cgroup.subtree_control", "+cpu +memory +pids");
        if service_of(&self.own).is_some() {
            let _equal_weight = fs::write(self.own.join("cpu.weight"), AGENT_WEIGHT);
        }
        // It comes first, so that `restore_limits` also notices a removal between these writes.
        self.set("pids.max", &THREADS_MAX.to_string());
        if self.reserved.cpu_milli > 0 {
            let weight = u64::from(self.reserved.cpu_milli) * PROGRAM_WEIGHT / 1_000;
            self.set("cpu.weight", &weight.clamp(1, WEIGHT_MAX).to_string());
        }
        // All processes of a program end together, so that its end has one cause.
        self.set("memory.oom.group", "1");
        self.memory =
            self.reserved.memory.filter(|bytes| self.set("memory.max", &bytes.to_string()));
        if self.memory.is_some() {
            // Otherwise a program beyond its limit is swapped out and not ended.
            self.set("memory.swap.max", "0");
        }
    }

    /// Sets the limits again if a restart of the service has removed them: see [`allow_restart`].
    pub(crate) fn restore_limits(&mut self) {
        let is_limited =
            || fs::read_to_string(self.path.join("pids.max")).is_ok_and(|it| it.trim() != "max");
        if service_of(&self.own).is_some() && !is_limited() {
            self.set_limits();
        }
    }

    /// Returns false where the kernel has no such limit.
    fn set(&self, file: &str, value: &str) -> bool {
        fs::write(self.path.join(file), value).is_ok()
    }

    /// Takes a process in. What it starts from now on belongs to the group too.
    pub(crate) fn add(&self, process: Pid) {
        let _has_ended = fs::write(self.path.join("cgroup.procs"), process.to_string());
    }

    /// Kills all processes in it.
    pub(crate) fn kill(&self) {
        let _gone = fs::write(self.path.join("cgroup.kill"), "1");
    }

    /// The limit of its memory, if the kernel has killed its processes because they wanted more.
    pub(crate) fn memory_exceeded(&self) -> Option<u64> {
        let memory = self.memory?;
        let events = fs::read_to_string(self.path.join("memory.events")).ok()?;
        let has = |name: &str| {
            events.lines().any(|line| line.strip_prefix(name).is_some_and(|count| count != "0"))
        };
        // Without the first, the whole machine had no memory left.
        (has("oom ") && has("oom_kill ")).then_some(memory)
    }
}

/// The group of this process.
pub(crate) fn own_group() -> Option<PathBuf> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    let name = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let mut places = MOUNTS.iter().map(|mount| Path::new(mount).join(name));
    places.find(|own| own.join("cgroup.procs").exists())
}

/// The group of the service, if `own` is the one that a service manager made for the agent.
fn service_of(own: &Path) -> Option<&Path> {
    if own.ends_with(OF_AGENT) { own.parent() } else { None }
}

/// Disables the controllers of the service, which removes all limits below it. systemd 258 and later start the next agent
/// in the service's own group, and the kernel refuses that while controllers are enabled there.
pub(crate) fn allow_restart(own: &Path) {
    if let Some(service) = service_of(own) {
        let _not_delegated =
            fs::write(service.join("cgroup.subtree_control"), "-cpu -memory -pids");
    }
}

/// Removes the empty groups of supervisors that were killed.
fn remove_abandoned(base: &Path) {
    for group in fs::read_dir(base).into_iter().flatten().flatten() {
        if let Some(supervisor) = group.file_name().to_string_lossy().strip_prefix(OF_TASK)
            && !Path::new("/proc").join(supervisor).exists()
        {
            let _not_empty = fs::remove_dir(group.path());
        }
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let _not_empty = fs::remove_dir(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plain folders take the place of control groups, whose limits most machines for tests do not have.
    #[test]
    fn a_program_gets_the_limits_that_it_reserves() {
        let unit = std::env::temp_dir().join(format!("ringrift-group-{}", std::process::id()));
        let own = unit.join(OF_AGENT);
        fs::create_dir_all(&own).unwrap();
        let read = |file: &Path| fs::read_to_string(file).unwrap();
        let reserved = Reservation { cpu_milli: 2_500, memory: Some(1 << 30) };
        let abandoned = unit.join("ringrift-task-99999999");
        fs::create_dir(&abandoned).unwrap();
        let group = ControlGroup::beside(&own, 7, &reserved).unwrap();
        assert!(!abandoned.exists());
        assert_eq!(group.path, unit.join("ringrift-task-7"));
        assert_eq!(read(&unit.join("cgroup.subtree_control")), "+cpu +memory +pids");
        assert_eq!(read(&own.join("cpu.weight")), "1000");
        let limits =
            ["cpu.weight", "pids.max", "memory.max", "memory.swap.max", "memory.oom.group"];
        let limits = limits.map(|file| read(&group.path.join(file)));
        assert_eq!(limits, ["250", "16384", "1073741824", "0", "1"]);
        group.add(rustix::process::getpid());
        assert_eq!(read(&group.path.join("cgroup.procs")), std::process::id().to_string());
        let events = |oom, kills| {
            let text = format!("max 9\noom {oom}\noom_kill {kills}\n");
            fs::write(group.path.join("memory.events"), text).unwrap();
            group.memory_exceeded()
        };
        assert_eq!([events(0, 2), events(3, 0), events(3, 2)], [None, None, Some(1 << 30)]);
        fs::remove_dir_all(unit).unwrap();
    }

    #[test]
    fn limits_make_way_for_a_restart_and_return_after_it() {
        let unit = std::env::temp_dir().join(format!("ringrift-restart-{}", std::process::id()));
        let own = unit.join(OF_AGENT);
        fs::create_dir_all(&own).unwrap();
        let read = |file: &str| fs::read_to_string(unit.join(file)).unwrap();
        let reserved = Reservation { cpu_milli: 0, memory: Some(4_096) };
        let mut group = ControlGroup::beside(&own, 7, &reserved).unwrap();
        allow_restart(&unit.join("session.scope"));
        assert_eq!(read("cgroup.subtree_control"), "+cpu +memory +pids", "not the agent's service");
        // The kernel removes the files of a disabled controller. They return with defaults when any supervisor enables it.
        for is_enabled_by_another in [false, true] {
            allow_restart(&own);
            assert_eq!(read("cgroup.subtree_control"), "-cpu -memory -pids");
            for file in ["pids.max", "memory.max"] {
                fs::remove_file(group.path.join(file)).unwrap();
                if is_enabled_by_another {
                    group.set(file, "max\n");
                }
            }
            group.restore_limits();
            assert_eq!(read("cgroup.subtree_control"), "+cpu +memory +pids");
            assert_eq!(read("ringrift-task-7/memory.max"), "4096");
        }
        fs::remove_dir_all(unit).unwrap();
    }
}
