//! Removes old output of attempts from the spool directory.
//!
//! The output of running attempts always stays. The newest failures get up to three quarters of the bounds, and the newest of
//! all other logs get the rest. So a run with 5,000 failures leaves room for the output of the next one.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use ringrift_spec::id::WorkId;
use ringrift_supervisor::LONG_LINE_EXTENSION;
use ringrift_system::clock::Clock;
use ringrift_system::disk;
use tokio::task::JoinHandle;

use crate::logs;
use crate::spool::ENTRIES_MAX;
use crate::usage::history;

/// A newer result file may belong to a task that has just begun, or that is about to be adopted.
const RESULT_FILE_AGE_MAX: Duration = Duration::from_secs(3_600);
/// Logs that are kept, and as many files of usage and of samples.
const LOGS_MAX: usize = 2_000;
/// Bytes of logs. A rented machine's disk is small.
const LOGS_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The same while the disk is within [`NEAR_PERCENT`] of its limit: enough for the last errors.
const LOGS_BYTES_TIGHT: u64 = 64 * 1024 * 1024;
/// Bytes of the samples of ended attempts: those of 500 tasks of an hour with one GPU each.
const SAMPLES_BYTES_MAX: u64 = 64 * 1024 * 1024;
const NEAR_PERCENT: u8 = 5;
/// A log is of no use to anybody after a week.
const LOG_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Time between two sweeps while attempts end, and while none does. A sweep of 2,000 files takes some milliseconds.
const PAUSE_BUSY: Duration = Duration::from_secs(2);
const PAUSE_IDLE: Duration = Duration::from_secs(60);

pub(super) struct Sweeper {
    root: PathBuf,
    disk_limit: u8,
    /// The last sweep, and its start as time since boot.
    last: Option<(JoinHandle<()>, Duration)>,
    pause: Duration,
}

impl Sweeper {
    pub(super) fn new(root: &Path, disk_limit: u8) -> Self {
        Self { root: root.to_owned(), disk_limit, last: None, pause: PAUSE_IDLE }
    }

    pub(super) fn note_end_of_attempt(&mut self) {
        self.pause = PAUSE_BUSY;
    }

    /// Sweeps on another thread, and once at a time: a disk that hangs must hold up no heartbeat.
    pub(super) fn sweep_if_due(&mut self, clock: Clock, held: impl Iterator<Item = WorkId>) {
        let begun = clock.since_boot();
        if let Some((last, at)) = &self.last
            && (begun.saturating_sub(*at) < self.pause || !last.is_finished())
        {
            return;
        }
        let root = self.root.clone();
        let limit = self.disk_limit;
        let held = held.collect();
        let now = SystemTime::UNIX_EPOCH + Duration::from_millis(clock.wall().0);
        let sweeping = tokio::task::spawn_blocking(move || {
            sweep_result_files(&root, now, &held);
            match sweep(&root, now, &held, bytes_max(disk::used(&root), limit)) {
                Ok(removed) => tracing::debug!(removed, "removed old logs of attempts"),
                Err(error) => tracing::warn!(%error, "cannot sweep the spool directory"),
            }
        });
        self.last = Some((sweeping, begun));
        self.pause = PAUSE_IDLE;
    }
}

/// Both arguments are percent of the disk.
const fn bytes_max(used: u8, limit: u8) -> u64 {
    if used.saturating_add(NEAR_PERCENT) > limit { LOGS_BYTES_TIGHT } else { LOGS_BYTES_MAX }
}

struct Found {
    path: PathBuf,
    modified: SystemTime,
    bytes: u64,
}

/// The total of the files that stay.
#[derive(Default)]
struct KeptTotal {
    count: usize,
    bytes: u64,
}

impl KeptTotal {
    fn has_room_for(&self, file: &Found, count_max: usize, bytes_max: u64) -> bool {
        self.count < count_max && self.bytes.saturating_add(file.bytes) <= bytes_max
    }

    fn add(&mut self, file: &Found) {
        self.count += 1;
        self.bytes += file.bytes;
    }
}

/// Returns the number of files that were removed.
fn sweep(
    root: &Path,
    now: SystemTime,
    held: &BTreeSet<WorkId>,
    bytes_max: u64,
) -> io::Result<usize> {
    let mut outputs = Vec::new();
    let mut usages = Vec::new();
    let mut samples = Vec::new();
    let mut lines = Vec::new();
    for entry in std::fs::read_dir(root)?.take(ENTRIES_MAX) {
        let entry = entry?;
        let path = entry.path();
        let kind = match path.extension().and_then(|extension| extension.to_str()) {
            Some("log") => &mut outputs,
            Some(logs::USAGE) => &mut usages,
            Some(history::EXTENSION) => &mut samples,
            Some(LONG_LINE_EXTENSION) => &mut lines,
            Some(_) | None => continue,
        };
        // An attempt that fails gives its log another name, so the file may be gone.
        if !is_of_held_item(&path, held)
            && let Ok(facts) = entry.metadata()
        {
            let switches = switches_of(&path).and_then(|path| path.metadata().ok());
            let bytes = facts.len() + switches.map_or(0, |facts| facts.len());
            kind.push(Found { path, modified: facts.modified()?, bytes });
        }
    }
    // The line of an attempt that has failed. A newer one may belong to an item that `held` lacks.
    lines.retain(|file| now.duration_since(file.modified).is_ok_and(|age| age > PAUSE_BUSY));
    let mut unwanted = surplus(outputs, now, bytes_max);
    unwanted.extend(surplus(usages, now, bytes_max));
    unwanted.extend(surplus(samples, now, SAMPLES_BYTES_MAX));
    unwanted.extend(lines);
    let mut removed = 0;
    for file in unwanted {
        let _often_missing = switches_of(&file.path).map(std::fs::remove_file);
        match std::fs::remove_file(file.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => removed += 1,
        }
    }
    Ok(removed)
}

/// Removes the result files of attempts that were never reported, as after a crash of the agent.
fn sweep_result_files(root: &Path, now: SystemTime, held: &BTreeSet<WorkId>) {
    let entries = std::fs::read_dir(root.join(crate::spool::RESULT_FILES)).into_iter().flatten();
    for entry in entries.flatten().take(ENTRIES_MAX) {
        let path = entry.path();
        let modified = entry.metadata().and_then(|facts| facts.modified());
        let is_old = modified
            .is_ok_and(|at| now.duration_since(at).is_ok_and(|age| age > RESULT_FILE_AGE_MAX));
        if is_old && !is_of_held_item(&path, held) {
            let _next_time =
                std::fs::remove_file(&path).or_else(|_| std::fs::remove_dir_all(&path));
        }
    }
}

fn is_of_held_item(path: &Path, held: &BTreeSet<WorkId>) -> bool {
    logs::item_of(path).is_some_and(|item| held.contains(&item))
}

/// The switches of a log count and go with it.
fn switches_of(path: &Path) -> Option<PathBuf> {
    (path.extension()? == "log").then(|| logs::switches(path))
}

/// The files that must go.
fn surplus(mut files: Vec<Found>, now: SystemTime, bytes_max: u64) -> Vec<Found> {
    files.sort_unstable_by_key(|file| Reverse(file.modified));
    let is_young =
        |file: &Found| now.duration_since(file.modified).unwrap_or_default() <= LOG_AGE_MAX;
    let mut kept = KeptTotal::default();

    // The newest failures come first, within their share of the bounds.
    let mut remaining = Vec::new();
    for file in files {
        let has_room = kept.has_room_for(&file, LOGS_MAX / 4 * 3, bytes_max / 4 * 3);
        if logs::is_of_failure(&file.path) && is_young(&file) && has_room {
            kept.add(&file);
        } else {
            remaining.push(file);
        }
    }

    // The rest goes to the newest remaining files, which may be further failures.
    let mut surplus = Vec::new();
    for file in remaining {
        if is_young(&file) && kept.has_room_for(&file, LOGS_MAX, bytes_max) {
            kept.add(&file);
        } else {
            surplus.push(file);
        }
    }
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_surplus_logs_go_and_results_stay() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(2_000_000_000);
        let write = |name: &str, age: Duration| {
            std::fs::write(at(name), "x").unwrap();
            let file = std::fs::File::options().write(true).open(at(name)).unwrap();
            file.set_modified(now - age).unwrap();
        };
        let held = [WorkId(5)].into();
        let swept = || sweep(directory.path(), now, &held, LOGS_BYTES_MAX).unwrap();
        write("w1.log", LOG_AGE_MAX + Duration::from_secs(1));
        write("w2.result", LOG_AGE_MAX * 2);
        (0..LOGS_MAX as u64)
            .for_each(|n| write(&format!("w{}.log", 10 + n), Duration::from_secs(n)));
        write("w3.log", Duration::from_secs(LOGS_MAX as u64));
        write("w1.switches", Duration::ZERO);
        assert_eq!(swept(), 2);
        assert!(!at("w1.switches").exists());
        assert!(!at("w1.log").exists() && !at("w3.log").exists() && at("w2.result").exists());
        assert_eq!(swept(), 0);
        write("w4.failed.log", LOG_AGE_MAX - Duration::from_secs(1));
        assert_eq!(swept(), 1);
        assert!(at("w4.failed.log").exists(), "the log of a failure stays longer");

        write("w5.1.log", LOG_AGE_MAX * 2);
        (0..LOGS_MAX).for_each(|n| write(&format!("w{}.1.failed.log", 9_000 + n), PAUSE_IDLE));
        swept();
        assert!(at("w5.1.log").exists(), "its attempt still runs");
        assert!(at("w10.log").exists(), "failures leave room for newer output");
        assert_eq!(sweep(directory.path(), now, &held, 8).unwrap(), LOGS_MAX - 8);
    }

    #[test]
    fn less_output_is_kept_near_the_limit_of_the_disk() {
        assert_eq!([bytes_max(65, 70), bytes_max(66, 70)], [LOGS_BYTES_MAX, LOGS_BYTES_TIGHT]);
    }
}
