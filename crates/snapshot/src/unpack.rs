//! Writes a tree into a new directory.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, lchown, symlink};
use std::path::Path;

use ringrift_spec::data::BlobId;

use crate::manifest::{Kind, Manifest, malformed, total_bytes};
use crate::part::Joined;
use crate::{at, stamp, times};

/// Contents pass through a buffer of this size.
pub(crate) const BUFFER_BYTES: usize = 256 << 10;

/// A stored directory whose manifest was checked.
#[derive(Debug)]
pub struct StoredSnapshot {
    pub(crate) manifest: Manifest,
    /// The rest of its blob.
    pub(crate) inline: File,
}

/// The permissions of unpacked files. All users may read them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// They cannot be written.
    ReadOnly,
    /// Their owner may write them: this user and group id, or else the caller.
    Writable(Option<(u32, u32)>),
}

impl StoredSnapshot {
    /// Reads the manifest of a blob; `None` if it is a plain file.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] if it is malformed, or has a path that could lead out of its directory.
    pub fn open(mut blob: File) -> io::Result<Option<Self>> {
        Ok(Manifest::read(&mut blob)?.map(|manifest| Self { manifest, inline: blob }))
    }

    /// Its parts in order. A digest can occur several times.
    #[must_use]
    pub fn parts(&self) -> Vec<BlobId> {
        self.manifest.parts.iter().copied().map(BlobId).collect()
    }

    /// The lengths of its files together.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        total_bytes(&self.manifest.entries)
    }

    /// Its files, directories and links.
    #[must_use]
    pub const fn entries(&self) -> usize {
        self.manifest.entries.len()
    }

    /// Gives the files of its new copy the [order of times](crate::Snapshot::times) that is in this blob.
    ///
    /// # Errors
    /// Those of the disk, and [`io::ErrorKind::InvalidData`] if the blob is something else.
    pub fn restore_times(&self, copy: &Path, blob: File) -> io::Result<()> {
        // A number in postcard has at most five bytes.
        let mut order = Vec::new();
        blob.take(5 * (self.entries() as u64 + 1)).read_to_end(&mut order)?;
        times::restore_order(copy, &self.manifest.entries, &order)
    }

    /// Creates the directory `into`, or replaces an empty one, once all files are written. `open` reads a part.
    ///
    /// # Errors
    /// Those of `open` and of the disk, and [`io::ErrorKind::InvalidData`] if the parts are too short.
    pub fn unpack<R: Read>(
        self,
        into: &Path,
        access: Access,
        open: impl FnMut(BlobId) -> io::Result<R>,
    ) -> io::Result<()> {
        let into = std::path::absolute(into)?;
        let parent = into.parent().unwrap_or(&into);
        fs::create_dir_all(parent)?;
        // The future owner cannot enter it, and so cannot swap a directory for a link meanwhile.
        let private = tempfile::Builder::new()
            .prefix(".ringrift-partial-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)?;
        let root = private.path().join("tree");
        let parts = Joined::new(self.parts().into_iter().map(open));
        let mut contents = BufReader::with_capacity(BUFFER_BYTES, self.inline.chain(parts));
        create(&root, &Kind::Directory, access, &mut contents)?;
        for entry in &self.manifest.entries {
            create(&root.join(entry.path()), &entry.kind, access, &mut contents)
                .map_err(at(entry.path()))?;
        }
        times::restore(&root, &self.manifest.entries, &self.manifest.times)?;
        fs::rename(root, &into)
    }
}

/// Fails if the path exists, which it can on a file system that ignores case.
pub(crate) fn create(
    path: &Path,
    kind: &Kind,
    access: Access,
    contents: &mut impl BufRead,
) -> io::Result<()> {
    match kind {
        Kind::Directory => {
            fs::create_dir(path)?;
            fs::set_permissions(path, Permissions::from_mode(0o755))?;
        }
        Kind::Link { target } => symlink(OsStr::from_bytes(target), path)?,
        Kind::File { bytes, is_executable } => {
            let mut file = File::create_new(path)?;
            let mut rest = *bytes;
            while rest > 0 {
                let buffer = contents.fill_buf()?;
                let count = buffer.len().min(usize::try_from(rest).unwrap_or(usize::MAX));
                if count == 0 {
                    return Err(malformed("its parts are too short"));
                }
                file.write_all(&buffer[..count])?;
                contents.consume(count);
                rest -= count as u64;
            }
            if access == Access::ReadOnly {
                stamp::backdate(&file);
            }
            let write = if access == Access::ReadOnly { 0 } else { 0o200 };
            file.set_permissions(Permissions::from_mode(
                write | if *is_executable { 0o555 } else { 0o444 },
            ))?;
        }
    }
    match access {
        Access::Writable(Some((uid, gid))) => lchown(path, Some(uid), Some(gid)),
        Access::Writable(None) | Access::ReadOnly => Ok(()),
    }
}
