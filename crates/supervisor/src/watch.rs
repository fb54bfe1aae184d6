//! Looks at what a program uses, so that one that runs wild does not take the machine with it.
//!
//! [Control groups](crate::control_group) do this better, but most containers and many machines do not let a program make them. So
//! the supervisor looks four times a second. A program that takes memory faster than that meets the kernel, which ends it before the agent.

use std::fs;
use std::io;
use std::time::Duration;

use ringrift_supervisor::{End, Reservation};
use rustix::process::Pid;

use crate::alarm::since_boot;
use crate::control_group::ControlGroup;
use crate::processes::{self, PROCESSES_MAX};
use crate::tree::ProcessTree;

/// Time between two looks. A look at many processes takes milliseconds, and then the next one comes later.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The next look comes after this many times the duration of the last one: two percent of a processor.
const PAUSES_PER_LOOK: u32 = 50;
/// Beside a fork bomb a look can take seconds, and just then the next one must come soon.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// The peak may be too low by this part. Otherwise a small wrapper around a large program would force the slow, exact sum.
const PEAK_TOLERANCE_PART: u64 = 50;
/// The kernel ends processes with a high value first when the machine has no memory left. Agents have 0.
const OOM_SCORE: i32 = 500;
const OOM_SCORE_FILE: &str = "/proc/self/oom_score_adj";

pub(crate) struct Watch {
    reserved: Reservation,
    has_looked: bool,
    /// The most bytes of memory that were seen during the present task.
    pub(crate) peak: u64,
    /// The next look, as time since boot.
    at: Duration,
}

impl Watch {
    pub(crate) fn new(reserved: Reservation) -> Self {
        Self {
            reserved,
            has_looked: false,
            peak: 0,
            at: since_boot().saturating_add(LOOK_INTERVAL),
        }
    }

    /// The time until the next look.
    pub(crate) fn pause(&self) -> Duration {
        self.at.saturating_sub(since_boot())
    }

    /// Looks at the processes below this one, if it is time for it. Returns what is too much. After the first look, the
    /// processes are in a control group if they can have one. Without an agent no limits are set, since they would block its restart.
    pub(crate) fn look(&mut self, tree: &mut ProcessTree, has_agent: bool) -> Option<End> {
        let begun = since_boot();
        if begun < self.at {
            return None;
        }
        let processes = processes::below(PROCESSES_MAX);
        if has_agent {
            tree.restore_limits();
        }
        if has_agent
            && !std::mem::replace(&mut self.has_looked, true)
            && let Some(control_group) = ControlGroup::new(&self.reserved)
        {
            tree.enter(control_group, &processes);
        }
        let excess = self.excess(&processes);
        let took = since_boot().saturating_sub(begun);
        self.at = since_boot().saturating_add(pause_after(took));
        excess
    }

    fn excess(&mut self, processes: &[Pid]) -> Option<End> {
        if processes.len() > PROCESSES_MAX {
            return Some(End::Processes {
                count: u32::try_from(processes.len()).unwrap_or(u32::MAX),
            });
        }
        // Processes share memory after a fork, so these sums can be too high. The exact one takes the kernel longer.
        let sizes = Vec::from_iter(processes.iter().map(|process| resident(*process)));
        let private: u64 = sizes.iter().map(|(private, _shared)| private).sum();
        let shared: u64 = sizes.iter().map(|(_private, shared)| shared).sum();
        // The largest process is a lower bound, and the exact figure if it is the only one.
        let largest = sizes.iter().map(|(private, _shared)| *private).max().unwrap_or(0);
        self.peak = self.peak.max(largest);
        let limit = self.reserved.memory.unwrap_or(u64::MAX);
        let tolerated = self.peak.saturating_add(self.peak / PEAK_TOLERANCE_PART);
        if private <= tolerated.min(limit) && shared == 0 {
            return None;
        }
        let used = processes.iter().map(|process| proportional(*process)).sum();
        // A process that has ended meanwhile left its share to those that were read after it.
        let is_exact = processes
            .iter()
            .zip(&sizes)
            .all(|(process, (private, _shared))| *private == 0 || resident(*process).0 > 0);
        if is_exact || used > limit {
            self.peak = self.peak.max(used);
        }
        (used > limit).then_some(End::Memory { used })
    }
}

fn pause_after(look: Duration) -> Duration {
    (look * PAUSES_PER_LOOK).clamp(LOOK_INTERVAL, PAUSE_MAX)
}

/// Makes sure that the kernel ends programs, and not the agent, when the machine has no memory left.
pub(crate) fn die_before_agent() -> io::Result<()> {
    let now = fs::read_to_string(OOM_SCORE_FILE)?;
    if now.trim().parse::<i32>().is_ok_and(|now| now >= OOM_SCORE) {
        return Ok(());
    }
    fs::write(OOM_SCORE_FILE, OOM_SCORE.to_string())
}

/// Bytes of a process that belong to no file, and bytes of the shared memory that it has mapped.
fn resident(process: Pid) -> (u64, u64) {
    private_and_shared(&processes::file_of(process, "status"))
}

/// Swapped pages count, or a program could grow beyond its limit on a machine with swap.
fn private_and_shared(status: &str) -> (u64, u64) {
    (field(status, "RssAnon:") + field(status, "VmSwap:"), field(status, "RssShmem:"))
}

/// Bytes that become free when the processes of a task end. Memory that several of them share counts once.
fn proportional(process: Pid) -> u64 {
    let sums = processes::file_of(process, "smaps_rollup");
    let shared = match field(&sums, "Pss_Shmem:") {
        0 => 0,
        all => all.min(without_name(&processes::file_of(process, "smaps"))),
    };
    field(&sums, "Pss_Anon:") + field(&sums, "SwapPss:") + shared
}

/// Bytes in the mappings of files that have no name, such as the shared memory of PyTorch's data loaders. A data set in
/// `/dev/shm` has a name, and does not belong to a task that reads it.
fn without_name(mappings: &str) -> u64 {
    let of_each = mappings.split(" (deleted)\n").skip(1);
    of_each.map(|fields| field(fields, "Pss:")).sum()
}

/// The bytes in the first line such as `RssAnon:  512 kB`; 0 if there is none, as after the end of a process.
fn field(text: &str, name: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let kibibytes =
        line.and_then(|line| line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok());
    kibibytes.unwrap_or(0).saturating_mul(1_024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_measured_in_two_ways() {
        let own = rustix::process::getpid();
        let block = std::hint::black_box(vec![1_u8; 64 << 20]);
        for used in [resident(own).0, proportional(own)] {
            assert!((64 << 20..1 << 30).contains(&used), "{used}");
        }
        drop(block);
    }

    #[test]
    fn swapped_memory_counts() {
        let status = "RssAnon:\t 3 kB\nRssFile:\t 900 kB\nRssShmem:\t 1 kB\nVmSwap:\t 40 kB\n";
        assert_eq!(private_and_shared(status), (43 * 1_024, 1_024));
    }

    #[test]
    fn a_shared_file_counts_only_if_it_has_no_name() {
        let mapping = |(file, kib)| {
            format!(
                "7f00-7f10 rw-s 0 00:01 7 {file}\nRss: 999 kB\nPss: {kib} kB\nPss_Dirty: 999 kB\n"
            )
        };
        let all = [
            ("/dev/zero (deleted)", 1),
            ("/dev/shm/games", 20),
            ("/dev/shm/torch_7 (deleted)", 300),
        ];
        assert_eq!(without_name(&all.map(mapping).concat()), 301 * 1_024);
    }

    #[test]
    fn too_much_is_told_with_its_number() {
        let own = [rustix::process::getpid()];
        let excess = |memory, processes: &[Pid]| {
            Watch::new(Reservation { cpu_milli: 0, memory }).excess(processes)
        };
        assert_eq!((excess(None, &own), excess(Some(1 << 40), &own)), (None, None));
        assert!(matches!(excess(Some(1), &own), Some(End::Memory { used: 2.. })));
        let many = own.repeat(PROCESSES_MAX + 1);
        assert_eq!(excess(None, &many), Some(End::Processes { count: 4_097 }));
    }

    #[test]
    fn a_slow_look_does_not_blind_the_supervisor() {
        let pauses = [1, 20, 2_000].map(|ms| pause_after(Duration::from_millis(ms)).as_millis());
        assert_eq!(pauses, [250, 1_000, 2_000]);
    }
}
