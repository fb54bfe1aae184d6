//! Measures the memory of a pod that the kernel cannot reclaim.

use std::fs;
use std::path::{Path, PathBuf};

use crate::process_tree::family;

/// The directory, the limit and the count of kills in a container's cgroup, for versions 2 and 1.
const LAYOUTS: [[&str; 3]; 2] = [
    ["", "memory.max", "memory.events"],
    ["memory", "memory.limit_in_bytes", "memory.oom_control"],
];
/// Fields of `memory.stat`. They include shared memory, and exclude cached files and lazily freed pages.
const UNRECLAIMABLE: [&str; 4] = ["active_anon", "inactive_anon", "unevictable", "pagetables"];

/// The source of the figures.
#[derive(Debug)]
pub(super) enum MemoryGauge {
    /// Files of the container's cgroup.
    Cgroup { stat: PathBuf, limit: PathBuf, kills: PathBuf },
    /// This process and its descendants, since sandboxes and privileged pods do not show that cgroup.
    Processes { limit: u64 },
}

/// Bytes of a pod or a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemoryLevel {
    pub(crate) used: u64,
    pub(crate) limit: u64,
}

impl MemoryLevel {
    pub(crate) fn of_machine() -> Self {
        let meminfo = Path::new("/proc/meminfo");
        let limit = sum(meminfo, &["MemTotal:"]) << 10;
        let free = sum(meminfo, &["MemAvailable:"]) << 10;
        Self { used: limit.saturating_sub(free), limit }
    }
}

impl MemoryGauge {
    /// The cgroup at `mounted` is that of the container if it has the container's limit.
    pub(super) fn find(mounted: &Path, limit_mib: u32) -> Self {
        let expected = u64::from(limit_mib) << 20;
        let own = LAYOUTS.into_iter().find_map(|[directory, limit, kills]| {
            let directory = mounted.join(directory);
            let stat = directory.join("memory.stat");
            let limit = directory.join(limit);
            let kills = directory.join(kills);
            let is_own = number(&limit)?.abs_diff(expected) <= 1 << 20 && stat.exists();
            is_own.then_some(Self::Cgroup { stat, limit, kills })
        });
        own.unwrap_or(Self::Processes { limit: expected })
    }

    pub(super) fn level(&self) -> MemoryLevel {
        match self {
            // A pod can be resized while it runs.
            Self::Cgroup { stat, limit, kills: _ } => MemoryLevel {
                used: sum(stat, &UNRECLAIMABLE),
                limit: number(limit).unwrap_or(u64::MAX),
            },
            &Self::Processes { limit } => {
                let own = std::process::id();
                let mut used = resident(own);
                if used > limit / 2 {
                    // This is slower, but counts the pages of forked processes once.
                    used = of_tree(own, "smaps_rollup", &["Pss_Anon:", "Pss_Shmem:"]);
                }
                MemoryLevel { used, limit }
            }
        }
    }

    /// The processes that the kernel has killed for lack of memory.
    pub(super) fn kills(&self) -> u64 {
        match self {
            Self::Cgroup { kills, .. } => sum(kills, &["oom_kill"]),
            Self::Processes { .. } => 0,
        }
    }
}

/// Bytes of a process and its descendants. Shared pages count for each.
pub(crate) fn resident(top: u32) -> u64 {
    of_tree(top, "status", &["RssAnon:", "RssShmem:"])
}

fn of_tree(top: u32, file: &str, fields: &[&str]) -> u64 {
    family(top).iter().map(|process| sum(&process.join(file), fields)).sum::<u64>() << 10
}

/// Adds up the lines of a file that begin with one of these names.
fn sum(file: &Path, names: &[&str]) -> u64 {
    let value = |line: &str| {
        let mut words = line.split_whitespace();
        words.next().filter(|name| names.contains(name)).and(words.next())?.parse::<u64>().ok()
    };
    text(file).lines().filter_map(value).sum()
}

fn number(file: &Path) -> Option<u64> {
    text(file).trim().parse().ok()
}

/// A process may have ended, and its name need not be UTF-8.
fn text(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_of_cgroups_are_read_without_cached_files() {
        let first = [
            ("memory/memory.limit_in_bytes", "67108864\n"),
            (
                "memory/memory.stat",
                "cache 900\ninactive_anon 30\nactive_anon 4\ntotal_active_anon 4\n",
            ),
            ("memory/memory.oom_control", "oom_kill_disable 0\nunder_oom 1\noom_kill 2\n"),
        ];
        let second = [
            ("memory.max", "67108864\n"),
            ("memory.stat", "anon 20\nfile 900\npagetables 1\ninactive_anon 30\nactive_anon 3\n"),
            ("memory.events", "max 9\noom 3\noom_kill 2\noom_group_kill 1\n"),
        ];
        for files in [first, second] {
            let mounted = tempfile::tempdir().unwrap();
            fs::create_dir(mounted.path().join("memory")).unwrap();
            for (name, content) in files {
                fs::write(mounted.path().join(name), content).unwrap();
            }
            let gauge = MemoryGauge::find(mounted.path(), 64);
            assert_eq!(
                (gauge.level(), gauge.kills()),
                (MemoryLevel { used: 34, limit: 64 << 20 }, 2)
            );
            assert!(matches!(MemoryGauge::find(mounted.path(), 32), MemoryGauge::Processes { .. }));
        }
    }
}
