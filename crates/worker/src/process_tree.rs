//! Finds the processes of a task, as their directories in `/proc`.

use std::fs;
use std::path::{Path, PathBuf};

use rustix::process::Pid;

/// A supervisor kills a task with more processes.
const PROCESSES_MAX: usize = 4_096;

/// A process and its descendants, up to the limit. Some kernels list no descendants.
pub(crate) fn family(top: u32) -> Vec<PathBuf> {
    let mut waiting = vec![top.to_string()];
    let mut found = Vec::new();
    while found.len() < PROCESSES_MAX
        && let Some(pid) = waiting.pop()
    {
        let process = Path::new("/proc").join(pid);
        for thread in fs::read_dir(process.join("task")).into_iter().flatten().flatten() {
            let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
            waiting.extend(children.split_whitespace().map(str::to_owned));
        }
        found.push(process);
    }
    found
}

/// The process groups in the session of a supervisor. The kernel does not give its number to others while it has a process.
pub(crate) fn groups_in_session(supervisor: u32) -> Vec<Pid> {
    let group_of = |process: PathBuf| {
        let stat = Stat::of(&process).filter(|it| it.session == supervisor)?;
        Pid::from_raw(stat.group)
    };
    candidates(supervisor).into_iter().filter_map(group_of).collect()
}

/// A living supervisor adopts the orphans of its session. Overload makes many supervisors late, and a search of the whole
/// machine for each would keep it overloaded.
fn candidates(supervisor: u32) -> Vec<PathBuf> {
    let found = family(supervisor);
    let is_complete = found.len() < PROCESSES_MAX
        && Path::new("/proc/thread-self/children").exists()
        // A process that ends or forks meanwhile can hide others.
        && family(supervisor) == found
        && found.first().and_then(|it| Stat::of(it)).is_some_and(|it| it.is_alive);
    if is_complete {
        return found;
    }
    fs::read_dir("/proc").into_iter().flatten().flatten().map(|it| it.path()).collect()
}

/// A group or session that began outside this PID namespace is 0, which rustix's `getsid` cannot return.
pub(crate) struct Stat {
    is_alive: bool,
    group: i32,
    session: u32,
    /// Its own CPU time, and that of the children which it has collected.
    pub(crate) ticks: u64,
    pub(crate) ticks_of_children: u64,
}

impl Stat {
    pub(crate) fn of(process: &Path) -> Option<Self> {
        let stat = fs::read(process.join("stat")).ok()?;
        // The name of a program may hold any bytes. After it come its state, its parent, its group and its session.
        let stat = String::from_utf8_lossy(&stat);
        let fields = Vec::from_iter(stat.rsplit_once(')')?.1.split_ascii_whitespace());
        let ticks = |at: usize| fields.get(at)?.parse::<u64>().ok();
        Some(Self {
            is_alive: !matches!(*fields.first()?, "Z" | "X"),
            group: fields.get(2)?.parse().ok()?,
            session: fields.get(3)?.parse().ok()?,
            ticks: ticks(11)? + ticks(12)?,
            ticks_of_children: ticks(13)? + ticks(14)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn the_machine_is_searched_only_for_the_orphans_of_a_dead_supervisor() {
        let mut supervisor = Command::new("setsid")
            .args(["bash", "-c", "set -m; cat & echo; wait"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let pid = supervisor.id();
        let _keeps_cat_alive = supervisor.stdin.take();
        supervisor.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        assert_eq!(candidates(pid).len(), 2);
        let groups = groups_in_session(pid);
        assert_eq!(groups.len(), 2);

        supervisor.kill().unwrap();
        supervisor.wait().unwrap();
        assert_eq!(groups_in_session(pid), groups[1..]);
    }
}
