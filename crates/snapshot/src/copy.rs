//! Copies a directory that its task goes on using.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::Path;

use crate::manifest::{Entry, Kind};
use crate::part::{Files, changed};
use crate::select::{Selection, check_owner};
use crate::{at, times};

/// Creates `into` as a private copy of the selected entries. With an `owner`, all entries must belong to that user id.
///
/// # Errors
/// An entry cannot be copied or has another owner, or the directory changed meanwhile.
pub fn copy(
    directory: &Path,
    selection: &Selection,
    into: &Path,
    owner: Option<u32>,
) -> io::Result<()> {
    let root = directory.canonicalize().map_err(at(directory))?;
    let metadata = root.metadata()?;
    check_owner(&metadata, owner)?;
    if !metadata.is_dir() {
        return Err(at(directory)(io::ErrorKind::NotADirectory.into()));
    }
    let files = Files { entries: selection.entries(&root, owner)?, root, owner };
    let before = versions(&files);
    DirBuilder::new().mode(0o700).create(into)?;
    for entry in &files.entries {
        copy_entry(&files, entry, &into.join(entry.path())).map_err(at(entry.path()))?;
    }
    times::restore(into, &files.entries, &times::read(&files.root, &files.entries, selection)?)?;
    let is_same =
        selection.entries(&files.root, owner)? == files.entries && versions(&files) == before;
    if is_same { Ok(()) } else { Err(changed()) }
}

/// The inode and the time of the last change of each entry.
fn versions(files: &Files) -> Vec<Option<(u64, i64, i64)>> {
    let metadata =
        files.entries.iter().map(|it| files.root.join(it.path()).symlink_metadata().ok());
    metadata.map(|found| found.map(|it| (it.ino(), it.ctime(), it.ctime_nsec()))).collect()
}

fn copy_entry(files: &Files, entry: &Entry, path: &Path) -> io::Result<()> {
    match &entry.kind {
        Kind::Directory => fs::create_dir(path),
        Kind::Link { target } => symlink(OsStr::from_bytes(target), path),
        Kind::File { bytes, is_executable } => {
            let mode = if *is_executable { 0o700 } else { 0o600 };
            let mut copy = File::options().write(true).create_new(true).mode(mode).open(path)?;
            io::copy(&mut files.open(entry, 0..*bytes)?, &mut copy).map(drop)
        }
    }
}
