//! Modification times, by which programs find their newest checkpoint file.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps};

use crate::at;
use crate::manifest::{Entry, Modified};
use crate::select::Selection;

/// The time of each entry, or none if the selection keeps none.
pub(crate) fn read(
    root: &Path,
    entries: &[Entry],
    selection: &Selection,
) -> io::Result<Vec<Modified>> {
    let Selection::Checkpoint { .. } = selection else { return Ok(Vec::new()) };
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
