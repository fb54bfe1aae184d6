//! Tells with one system call whether a task has used its checkpoint directory.
//!
//! The agent gives an empty directory a fixed modification time, which changes with its first entry.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The environment variable that names the directory.
pub const VARIABLE: &str = "RINGRIFT_CHECKPOINT";
/// An arbitrary Unix time. It is even, since some file systems round to two seconds.
const UNUSED_SINCE: Duration = Duration::from_secs(1_000_000_006);

/// Marks an empty directory as unused.
///
/// # Errors
/// Those of the file system.
pub fn mark_unused(directory: &Path) -> io::Result<()> {
    File::open(directory)?.set_modified(SystemTime::UNIX_EPOCH + UNUSED_SINCE)
}

/// Whether a directory is still as it was marked.
#[must_use]
pub fn is_unused(directory: &Path) -> bool {
    let modified = directory.symlink_metadata().and_then(|it| it.modified());
    modified.is_ok_and(|time| time == SystemTime::UNIX_EPOCH + UNUSED_SINCE)
}
