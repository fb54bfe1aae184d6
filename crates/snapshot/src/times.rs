//! Modification times, by which programs find their newest checkpoint file, and `make` its work.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps};

use crate::at;
use crate::manifest::{Entry, Kind, Modified, malformed};
use crate::select::Selection;

/// The files of a project get times within so many nanoseconds before they are unpacked. Their real times could lie in the
/// node's future, or before a build cache on the node that other sources have filled.
const SPREAD_NANOS: i64 = 5 * SECOND_NANOS;
const SECOND_NANOS: i64 = 1_000_000_000;

/// The time of each entry, or none if the selection keeps none.
pub(crate) fn read(
    root: &Path,
    entries: &[Entry],
    selection: &Selection,
) -> io::Result<Vec<Modified>> {
    let (Selection::Checkpoint { .. } | Selection::Project(_)) = selection else {
        return Ok(Vec::new());
    };
    let of_entry = |entry: &Entry| {
        let metadata = root.join(entry.path()).symlink_metadata().map_err(at(entry.path()))?;
        Ok((metadata.mtime(), metadata.mtime_nsec()))
    };
    entries.iter().map(of_entry).collect()
}

/// All entries must exist, since a new one changes the time of its directory.
pub(crate) fn restore(root: &Path, entries: &[Entry], times: &[Modified]) -> io::Result<()> {
    entries.iter().zip(times).try_for_each(|(entry, &(tv_sec, tv_nsec))| {
        let time = Timespec { tv_sec, tv_nsec };
        let times = Timestamps { last_access: time, last_modification: time };
        rustix::fs::utimensat(CWD, root.join(entry.path()), &times, AtFlags::SYMLINK_NOFOLLOW)
            .map_err(|error| at(entry.path())(error.into()))
    })
}

/// For each entry, the rank of its time among those of the files, in postcard. Other entries have the lowest.
pub(crate) fn order(entries: &[Entry], times: &[Modified]) -> io::Result<Vec<u8>> {
    let of_files = entries
        .iter()
        .zip(times)
        .map(|(entry, time)| matches!(entry.kind, Kind::File { .. }).then_some(time));
    let mut distinct = Vec::from_iter(of_files.clone().flatten());
    distinct.sort_unstable();
    distinct.dedup();
    let ranks = of_files.map(|time| distinct.partition_point(|it| Some(*it) < time));
    postcard::to_allocvec(&Vec::from_iter(ranks)).map_err(io::Error::other)
}

/// Gives the entries of a directory that has just been unpacked times in this order.
pub(crate) fn restore_order(root: &Path, entries: &[Entry], order: &[u8]) -> io::Result<()> {
    let ranks: Vec<u32> = postcard::from_bytes(order).map_err(malformed)?;
    let metadata = root.metadata()?;
    let count = ranks.iter().max().map_or(1, |last| i64::from(*last) + 1);
    let time = |rank: u32| {
        let nanos = metadata.mtime_nsec() - (count - 1 - i64::from(rank)) * (SPREAD_NANOS / count);
        (metadata.mtime() + nanos.div_euclid(SECOND_NANOS), nanos.rem_euclid(SECOND_NANOS))
    };
    restore(root, entries, &Vec::from_iter(ranks.into_iter().map(time)))
}
