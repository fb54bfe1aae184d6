//! Reads the CPU time of a supervisor's processes, and that of the machine.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::process_tree::{Stat, family};

/// The unit of times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time of all processes that are or were below a supervisor. Parents are read first, so a process that ends meanwhile
/// is missed until the next reading, and never counts twice.
pub(super) fn cpu_below(supervisor: u32) -> Duration {
    let mut stats = family(supervisor).into_iter().map(|process| Stat::of(&process));
    let of_ended = stats.next().flatten().map_or(0, |own| own.ticks_of_children);
    let of_living: u64 = stats.flatten().map(|stat| stat.ticks + stat.ticks_of_children).sum();
    of_ticks(of_ended + of_living)
}

fn of_ticks(ticks: u64) -> Duration {
    Duration::from_secs_f64(TICK.as_secs_f64() * ticks as f64)
}

/// The CPU time of the system below `root`. In a container, `/proc/stat` is that of the host, so its cgroup goes first.
pub(crate) fn cpu_of_machine(root: &Path) -> Option<Duration> {
    let text = |file: &str| fs::read_to_string(root.join(file)).ok();
    let of_version_2 = || {
        let stat = text("sys/fs/cgroup/cpu.stat")?;
        let usage = stat.lines().find_map(|line| line.strip_prefix("usage_usec "))?;
        usage.parse().ok().map(Duration::from_micros)
    };
    let of_version_1 = || {
        text("sys/fs/cgroup/cpuacct/cpuacct.usage")?.trim().parse().ok().map(Duration::from_nanos)
    };
    let of_kernel = || {
        let stat = text("proc/stat")?;
        let fields = Vec::from_iter(stat.lines().next()?.split_whitespace().skip(1));
        // User, nice and system time, and that of hard and soft interrupts.
        let busy = [0, 1, 2, 5, 6].into_iter().map(|at| fields.get(at)?.parse::<u64>().ok());
        busy.sum::<Option<u64>>().map(of_ticks)
    };
    of_version_2().or_else(of_version_1).or_else(of_kernel)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_counts_its_own_cgroup() {
        let root = tempfile::tempdir().unwrap();
        let with = |file: &str, text: &str| {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            cpu_of_machine(root.path()).unwrap().as_secs()
        };
        assert_eq!(cpu_of_machine(root.path()), None);
        assert_eq!(with("proc/stat", "cpu  100 200 300 9000 9000 400 500 9000 0 0\ncpu0 1\n"), 15);
        assert_eq!(with("sys/fs/cgroup/cpuacct/cpuacct.usage", "7000000000\n"), 7);
        assert_eq!(with("sys/fs/cgroup/cpu.stat", "usage_usec 3000000\nuser_usec 1\n"), 3);
    }
}
