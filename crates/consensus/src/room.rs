//! Disk space: the agent refuses new work before the disk is full, so that running work can still be
//! completed.
//!
//! Example: on a disk of 100 GB the agent reserves 256 MiB in a file. New work is refused when less than
//! 256 MiB are free beside that file, and accepted again from 512 MiB. If less than 128 MiB are free, the
//! agent deletes the file, and completions use its space. It creates the file again when 1 GiB is free.
//!
//! The reserve is needed because every completion is a log entry. A full disk would stop exactly the
//! requests that free space.
//!
//! This module handles the agent's own disk. [`voters`] combines the disks of all voters on the leader.

pub(super) mod voters;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate, statvfs};

use crate::{DiskFull, Inner};

/// Largest reserve. It lasts for hours of completions and votes.
pub const RESERVE_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// On a small disk, the reserve is one part of this many.
const RESERVE_PART: u64 = 20;
/// Pause between two looks at a disk that is nearly full.
const LOOK_INTERVAL_MIN: Duration = Duration::from_millis(50);
/// Pause between two looks at a disk with much free space.
const LOOK_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// Largest number of bytes by which a disk fills up in a millisecond: 4 GiB in a second, as the fastest
/// drives do.
const FILLED_IN_MS_MAX: u64 = 4 * 1024 * 1024;
/// Retries of a write to a full disk. They last for three of the longest pauses between two looks.
const WRITE_RETRIES: u32 = 60;
const RESERVE: &str = "reserve";

/// The next action for the reserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReserveAction {
    Nothing,
    Keep,
    GiveUp,
}

/// The thresholds, as multiples of the reserve.
#[derive(Debug, Clone, Copy)]
struct Rules {
    reserve: u64,
}

impl Rules {
    fn of(disk_bytes: u64) -> Self {
        Self { reserve: (disk_bytes / RESERVE_PART).min(RESERVE_BYTES_MAX) }
    }

    /// New work is refused below this number of free bytes. While it is refused, the number is twice as
    /// large, so that a disk near the limit does not switch back and forth.
    const fn floor(self, refuses: bool) -> u64 {
        if refuses { self.reserve.saturating_mul(2) } else { self.reserve }
    }

    /// Largest size of a snapshot. It leaves the reserve free for the log, or half of the free space if
    /// that is less. So a small snapshot, after which the log can be shortened, fits on any disk that is
    /// not full.
    fn for_snapshot(self, free: u64) -> u64 {
        free - self.reserve.min(free / 2)
    }

    /// Pause until the next look at the disk. New work must be refused from the reserve on, so the disk is
    /// looked at again before it can be that full.
    fn pause(self, free: u64) -> Duration {
        let pause = Duration::from_millis(free.saturating_sub(self.reserve) / FILLED_IN_MS_MAX);
        pause.clamp(LOOK_INTERVAL_MIN, LOOK_INTERVAL_MAX)
    }

    const fn act(self, free: u64, held: bool) -> ReserveAction {
        if held && free < self.reserve / 2 {
            ReserveAction::GiveUp
        } else if !held && free >= self.reserve.saturating_mul(4) {
            ReserveAction::Keep
        } else {
            ReserveAction::Nothing
        }
    }
}

/// Whether the disk has enough space for new work.
#[derive(Debug, Default)]
pub(super) struct Room {
    /// Zero while new work is accepted; otherwise the free bytes plus one.
    short: AtomicU64,
}

impl Room {
    /// # Errors
    /// While new work is refused.
    pub(super) fn admit(&self) -> Result<(), DiskFull> {
        self.low().map_or(Ok(()), |free_bytes| Err(DiskFull::OfLeader { free_bytes }))
    }

    /// Returns the free bytes if the disk is nearly full, else `None`.
    pub(super) fn low(&self) -> Option<u64> {
        self.short.load(Ordering::Relaxed).checked_sub(1)
    }
}

/// The disk of a directory.
#[derive(Debug, Clone)]
struct DiskSpace {
    directory: PathBuf,
    /// True if the file system cannot reserve blocks, so that it is not asked again.
    keeps_none: Arc<AtomicBool>,
}

impl DiskSpace {
    fn under(directory: PathBuf) -> Self {
        Self { directory, keeps_none: Arc::default() }
    }

    fn reserve(&self) -> PathBuf {
        self.directory.join(RESERVE)
    }

    /// An empty file is left by a crash and reserves no space.
    fn is_reserved(&self) -> bool {
        std::fs::metadata(self.reserve()).is_ok_and(|file| file.len() > 0)
    }

    /// Returns the size of the disk and the bytes that are free for this process.
    fn bytes(&self) -> io::Result<(u64, u64)> {
        let disk = statvfs(&self.directory)?;
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        Ok((bytes(disk.f_blocks), bytes(disk.f_bavail)))
    }

    /// Checks the disk once, and creates or deletes the reserve. Returns the free bytes and the thresholds.
    fn look(&self) -> io::Result<(u64, Rules)> {
        let (all, free) = self.bytes()?;
        let rules = Rules::of(all);
        match rules.act(free, self.is_reserved()) {
            ReserveAction::Nothing => return Ok((free, rules)),
            ReserveAction::Keep if self.keeps_none.load(Ordering::Relaxed) => {
                return Ok((free, rules));
            }
            ReserveAction::Keep => self.keep(rules.reserve)?,
            ReserveAction::GiveUp => {
                std::fs::remove_file(self.reserve())?;
                tracing::error!(
                    free,
                    "the disk is full; using the reserved space so that work can still be completed"
                );
            }
        }
        Ok((self.bytes()?.1, rules))
    }

    fn say_reserved(&self, bytes: u64) {
        let mib = bytes / (1024 * 1024);
        let file = self.reserve();
        tracing::info!(
            mib, file = %file.display(),
            "keeps disk space in reserve, so that running work can end on a full disk"
        );
    }

    fn keep(&self, bytes: u64) -> io::Result<()> {
        let reserve = self.reserve();
        let kept = File::create(&reserve)
            .and_then(|file| Ok(fallocate(&file, FallocateFlags::empty(), 0, bytes)?));
        match kept {
            Ok(()) => {
                self.say_reserved(bytes);
                Ok(())
            }
            Err(error) => {
                // If the file system cannot reserve blocks, there is no reserve: a sparse file would not
                // help.
                tracing::debug!(%error, "cannot reserve disk space");
                self.keeps_none.store(!is_full(&error), Ordering::Relaxed);
                std::fs::remove_file(reserve)
            }
        }
    }
}

/// Largest size of a snapshot in `directory`; unlimited if the disk's size cannot be read.
pub(super) fn for_snapshot(directory: &Path) -> u64 {
    let disk = DiskSpace::under(directory.to_owned());
    disk.bytes().map_or(u64::MAX, |(all, free)| Rules::of(all).for_snapshot(free))
}

/// Whether an error means that the disk or this agent's quota is full.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Repeats a write while the disk is full. A task can fill it between two looks, and the next one gives up the reserve. This
/// blocks. It must not repeat an `fsync`, whose failure may have discarded the data.
pub(super) fn despite_full_disk<T>(mut write: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 0..WRITE_RETRIES {
        match write() {
            Err(error) if is_full(&error) => std::thread::sleep(LOOK_INTERVAL_MIN),
            written => return written,
        }
    }
    write()
}

/// Deletes the reserve if the disk is full, before anything is written at start.
pub(super) fn prepare(directory: &Path) -> io::Result<()> {
    let disk = DiskSpace::under(directory.to_owned());
    let (all, free) = disk.bytes()?;
    let rules = Rules::of(all);
    let is_reserved = disk.is_reserved();
    if rules.act(free, is_reserved) == ReserveAction::GiveUp {
        std::fs::remove_file(disk.reserve())?;
    } else if is_reserved {
        disk.say_reserved(rules.reserve);
    }
    Ok(())
}

/// Checks the disk of `directory` until consensus has stopped.
pub(super) async fn watch(inner: Weak<Inner>, directory: PathBuf) {
    let disk = DiskSpace::under(directory);
    loop {
        let looking = disk.clone();
        // Runs outside of the runtime's threads, because a hanging disk blocks this call too.
        let looked = tokio::task::spawn_blocking(move || looking.look()).await;
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let pause = match looked.map_err(io::Error::other).flatten() {
            Ok((free, rules)) => {
                if tell(&inner.room, free, rules) {
                    inner.words.changed.notify_one();
                }
                rules.pause(free)
            }
            Err(error) => {
                tracing::debug!(%error, "the disk does not say how full it is");
                LOOK_INTERVAL_MAX
            }
        };
        drop(inner);
        tokio::time::sleep(pause).await;
    }
}

/// Stores whether new work is refused. Returns whether that has changed.
fn tell(room: &Room, free: u64, rules: Rules) -> bool {
    let refused = room.low().is_some();
    let refuses = free < rules.floor(refused);
    room.short.store(if refuses { free.saturating_add(1) } else { 0 }, Ordering::Relaxed);
    match (refused, refuses) {
        (false, true) => tracing::error!(free, "the disk is nearly full"),
        (true, false) => tracing::info!(free, "the disk has free space again"),
        (true, true) | (false, false) => {}
    }
    refused != refuses
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn new_work_stops_before_the_reserve_is_touched_and_begins_well_above() {
        let rules = Rules::of(100 * MIB);
        assert_eq!(rules.reserve, 5 * MIB);
        assert_eq!(Rules::of(u64::MAX).reserve, RESERVE_BYTES_MAX);
        let room = Room::default();
        for (free, refuses) in [
            (50 * MIB, false),
            (5 * MIB, false),
            (5 * MIB - 1, true),
            (9 * MIB, true),
            (0, true),
            (10 * MIB, false),
        ] {
            let refused = room.low().is_some();
            assert_eq!(tell(&room, free, rules), refused != refuses, "{free} bytes free");
            let full = DiskFull::OfLeader { free_bytes: free };
            let expected = if refuses { Err(full) } else { Ok(()) };
            assert_eq!(room.admit(), expected, "{free} bytes free");
        }
    }

    #[test]
    fn the_reserve_is_given_up_when_all_else_is_gone_and_comes_back_with_plenty() {
        let rules = Rules { reserve: 8 };
        assert_eq!(rules.act(4, true), ReserveAction::Nothing);
        assert_eq!(rules.act(3, true), ReserveAction::GiveUp);
        assert_eq!(rules.act(3, false), ReserveAction::Nothing);
        // The space that it frees is not enough to create it again at once.
        assert_eq!(rules.act(3 + 8, false), ReserveAction::Nothing);
        assert_eq!(rules.act(32, false), ReserveAction::Keep);
    }

    #[test]
    fn a_disk_is_looked_at_again_before_it_can_be_nearly_full() {
        let rules = Rules::of(100_000 * MIB);
        for (free_mib, pause_ms) in [(0, 50), (656, 100), (2_256, 500), (90_000, 1_000)] {
            let pause = rules.pause(free_mib * MIB);
            assert_eq!(pause, Duration::from_millis(pause_ms), "{free_mib} MiB free");
        }
    }

    #[test]
    fn a_snapshot_leaves_the_log_its_room_and_a_small_one_fits_on_any_disk() {
        let rules = Rules { reserve: 8 };
        for (free, room) in [(100, 92), (16, 8), (15, 8), (4, 2), (1, 1), (0, 0)] {
            assert_eq!(rules.for_snapshot(free), room, "{free} free");
        }
    }

    #[test]
    fn a_reserve_takes_its_room_and_gives_it_back() {
        let directory = tempfile::tempdir().unwrap();
        let disk = DiskSpace::under(directory.path().to_owned());
        assert!(!disk.is_reserved());
        File::create(disk.reserve()).unwrap();
        assert!(!disk.is_reserved(), "a crash left an empty one");
        disk.keep(MIB).unwrap();
        assert!(disk.is_reserved());
        assert_eq!(std::fs::metadata(disk.reserve()).unwrap().len(), MIB);
        let (all, free) = disk.bytes().unwrap();
        assert!(free <= all && all > 0);
    }
}
