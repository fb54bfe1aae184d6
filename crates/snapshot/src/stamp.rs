//! Tells from metadata alone that a file or directory has not changed since its contents were checked.

use std::fs::{self, File, Metadata};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use ringrift_spec::time::Moment;

/// The coarsest step of file times. Two writes within one step can leave the same metadata.
const TICK_SECONDS: u64 = 2;
/// Python writes it beside each module that it imports, and checks its files against their sources.
pub(crate) const BYTECODE_CACHE: &str = "__pycache__";

/// A hash of the metadata of a file, or of all entries of a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp(u64);

impl Stamp {
    /// Take it before a check, so that an edit during the check shows. `None` if the metadata is so recent that a further write
    /// might leave it as it is.
    #[must_use]
    pub fn of_file(metadata: &Metadata, now: Moment) -> Option<Self> {
        if metadata.mtime().abs_diff(i64::try_from(now.0 / 1_000).ok()?) <= TICK_SECONDS {
            return None;
        }
        let mut hasher = DefaultHasher::new();
        (metadata.dev(), metadata.ino(), metadata.mode(), metadata.len()).hash(&mut hasher);
        (metadata.mtime(), metadata.mtime_nsec()).hash(&mut hasher);
        // Programs can restore the time above, but not this one.
        (metadata.ctime(), metadata.ctime_nsec()).hash(&mut hasher);
        Some(Self(hasher.finish()))
    }

    /// As [`Self::of_file`]. It is also `None` if an entry is unreadable. It follows no link, and leaves Python's bytecode out.
    #[must_use]
    pub fn of_directory(root: &Path, now: Moment) -> Option<Self> {
        let of_root = root.symlink_metadata().ok().filter(Metadata::is_dir)?;
        // A sum does not depend on the order of a listing.
        let mut sum = u64::from(of_root.mode());
        let mut directories = vec![root.to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).ok()? {
                let entry = entry.ok()?;
                if entry.file_name() == BYTECODE_CACHE {
                    continue;
                }
                let path = entry.path();
                let metadata = entry.metadata().ok()?;
                let mut hasher = DefaultHasher::new();
                (path.as_os_str(), metadata.mode()).hash(&mut hasher);
                if metadata.is_dir() {
                    directories.push(path);
                } else if metadata.is_symlink() {
                    path.read_link().ok()?.hash(&mut hasher);
                } else {
                    Self::of_file(&metadata, now)?.0.hash(&mut hasher);
                }
                sum = sum.wrapping_add(hasher.finish());
            }
        }
        Some(Self(sum))
    }
}

/// Dates a new file back, so that it has a [`Stamp`] at once, which even an immediate write changes.
pub fn backdate(file: &File) {
    let written = file.metadata().and_then(|metadata| metadata.modified());
    let _checked_again_instead =
        written.and_then(|time| file.set_modified(time - Duration::from_secs(TICK_SECONDS + 1)));
}
