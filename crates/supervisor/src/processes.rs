//! Finds the processes below this one.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use rustix::process::Pid;

/// Processes of one program. A machine has numbers for 32,768 by default, and a fork bomb would take them all.
pub(crate) const PROCESSES_MAX: usize = 4_096;
/// The children of this process, which has one thread. Some kernels do not have this file; there, all processes of the
/// machine are searched.
const CHILDREN: &str = "/proc/thread-self/children";

/// Room for the `status` of a process.
const FILE_BYTES_USUAL: usize = 4_096;
/// The unit of times in `/proc`.
const TICK_MS: u64 = 10;
/// Fields of `/proc/PID/stat`, counted from the state: the times of a process with those of its collected children, and the
/// latter alone.
const ALL_TIMES: Range<usize> = 11..15;
const TIMES_OF_CHILDREN: Range<usize> = 13..15;

/// The processor time of all processes that are or were below this one.
pub(crate) fn processor_time() -> Duration {
    let alive: Duration = below(PROCESSES_MAX).into_iter().map(|it| times(it, ALL_TIMES)).sum();
    alive + time_of_ended()
}

/// The processor time of the processes that this one has collected.
pub(crate) fn time_of_ended() -> Duration {
    times(rustix::process::getpid(), TIMES_OF_CHILDREN)
}

fn times(process: Pid, fields: Range<usize>) -> Duration {
    let stat = file_of(process, "stat");
    let ticks: u64 = fields.filter_map(|at| field_in(&stat, at)?.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * TICK_MS)
}

/// The children of this process.
pub(crate) fn children() -> Vec<Pid> {
    let own = rustix::process::getpid();
    read(CHILDREN).map_or_else(|_no_file| of(own, &parents()), numbers)
}

/// The processes below this one. The search ends when it has found more than `most`.
pub(crate) fn below(most: usize) -> Vec<Pid> {
    match read(CHILDREN) {
        Ok(own) => search(numbers(own), most, None),
        Err(_no_file) => {
            let parents = parents();
            search(of(rustix::process::getpid(), &parents), most, Some(&parents))
        }
    }
}

/// Adds their descendants to some processes. `parents` are all processes with their parents, where the kernel does not list children.
fn search(mut found: Vec<Pid>, most: usize, parents: Option<&[(Pid, Pid)]>) -> Vec<Pid> {
    let children = |process| match parents {
        Some(parents) => of(process, parents),
        None => listed(process),
    };
    let mut next = 0;
    while let Some(process) = found.get(next)
        && found.len() <= most
    {
        let more = children(*process);
        found.extend(more);
        next += 1;
    }
    found
}

/// The children of all threads of a process. None if it has gone.
fn listed(process: Pid) -> Vec<Pid> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let children = threads.map(|thread| read(thread.path().join("children")));
    children.flat_map(|text| text.map(numbers).unwrap_or_default()).collect()
}

/// The numbers of processes in a text with blanks between them.
fn numbers(text: String) -> Vec<Pid> {
    text.split_ascii_whitespace().filter_map(|word| Pid::from_raw(word.parse().ok()?)).collect()
}

fn of(process: Pid, parents: &[(Pid, Pid)]) -> Vec<Pid> {
    let children = parents.iter().filter(|(_, parent)| *parent == process);
    children.map(|(child, _)| *child).collect()
}

/// All processes of the machine, each with its parent.
fn parents() -> Vec<(Pid, Pid)> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes
        .filter_map(|entry| {
            let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
            Some((pid, Pid::from_raw(parent_in(&file_of(pid, "stat"))?)?))
        })
        .collect()
}

/// The text of a file in `/proc/PID`, which is empty if the process has gone. The program's name in it need not be UTF-8.
pub(crate) fn file_of(process: Pid, file: &str) -> String {
    read(format!("/proc/{process}/{file}")).unwrap_or_default()
}

/// These files have no size, so `fs::read` would ask for it in vain and then read them in many small steps.
fn read(path: impl AsRef<Path>) -> io::Result<String> {
    let mut bytes = Vec::with_capacity(FILE_BYTES_USUAL);
    File::open(path)?.take(u64::MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8(bytes)
        .unwrap_or_else(|it| String::from_utf8_lossy(it.as_bytes()).into_owned()))
}

fn parent_in(stat: &str) -> Option<i32> {
    field_in(stat, 1)?.parse().ok()
}

/// A field of `/proc/PID/stat`. The program's name there may hold anything, also brackets and spaces, so fields are counted
/// from the last bracket.
fn field_in(stat: &str, at: usize) -> Option<&str> {
    stat.rsplit_once(')')?.1.split_ascii_whitespace().nth(at)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn the_parent_is_found_behind_any_name() {
        assert_eq!(parent_in("17 (sh) S 5 17 17 0 -1"), Some(5));
        assert_eq!(parent_in("17 (a) R 9 (b) S 5 17 17 0 -1"), Some(5));
        assert_eq!(parent_in(""), None);
        assert_eq!(parent_in("17 (sh) S"), None);
    }

    #[test]
    fn a_process_whose_name_is_not_utf_8_is_found() {
        let mut shell = Command::new("sh")
            .args(["-c", r"printf '\377' >/proc/$$/comm && echo && read -r line"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        shell.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        assert!(of(rustix::process::getpid(), &parents()).contains(&Pid::from_child(&shell)));
        assert!(file_of(Pid::from_child(&shell), "status").contains("RssAnon:"));
        shell.wait().unwrap();
    }

    #[test]
    fn both_ways_find_the_children_of_children() {
        let mut shell = Command::new("sh")
            .args(["-c", "sleep 60 & echo; wait"])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        shell.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let top = Pid::from_child(&shell);
        let listed = search(listed(top), 9, None);
        assert_eq!(listed.len(), 1, "the sleep");
        assert_eq!(search(of(top, &parents()), 9, Some(&parents())), listed);
        let all = search(vec![rustix::process::getpid()], 99, Some(&parents()));
        assert!(all.contains(&top) && all.contains(&listed[0]));
        rustix::process::kill_process(listed[0], rustix::process::Signal::KILL).unwrap();
        shell.wait().unwrap();
    }
}
