//! Trees as tar files, which other programs can read.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use ringrift_spec::data::BlobId;
use tar::{Archive, Builder, EntryType, Header};

use crate::manifest::{Kind, MAGIC, Manifest, malformed};
use crate::part::Joined;

/// The first bytes of a blob that [`may_be_tree`] needs.
pub const HEAD_BYTES: usize = MAGIC.len();
/// Trees have no times, and tar warns of the time 0.
const MODIFIED: u64 = 1_000_000_000;

/// Whether a blob begins like a tree.
#[must_use]
pub fn may_be_tree(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

/// A tree whose manifest was read from a stream.
#[derive(Debug)]
pub struct StreamedTree<R> {
    manifest: Manifest,
    inline: R,
}

impl<R: Read> StreamedTree<R> {
    /// `None` if the blob is a plain file, also one that only begins like a tree.
    ///
    /// # Errors
    /// Those of the stream.
    pub fn open(mut blob: R) -> io::Result<Option<Self>> {
        match Manifest::read(&mut blob) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
            manifest => Ok(manifest?.map(|manifest| Self { manifest, inline: blob })),
        }
    }

    /// Writes its entries. The same tree gives the same bytes. `open` reads a part.
    ///
    /// # Errors
    /// Those of `open` and `out`, and [`io::ErrorKind::InvalidData`] if the parts are too short.
    pub fn write_tar(
        self,
        out: impl Write,
        open: impl FnMut(BlobId) -> io::Result<R>,
    ) -> io::Result<()> {
        let parts = Joined::new(self.manifest.parts.iter().copied().map(BlobId).map(open));
        let mut contents = self.inline.chain(parts);
        let mut tar = Builder::new(out);
        for entry in &self.manifest.entries {
            let (kind, mode) = match entry.kind {
                Kind::Directory => (EntryType::Directory, 0o755),
                Kind::Link { .. } => (EntryType::Symlink, 0o777),
                Kind::File { is_executable: true, .. } => (EntryType::Regular, 0o755),
                Kind::File { is_executable: false, .. } => (EntryType::Regular, 0o644),
            };
            let mut header = Header::new_gnu();
            header.set_entry_type(kind);
            header.set_mode(mode);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(MODIFIED);
            header.set_size(entry.bytes());
            let mut content = contents.by_ref().take(entry.bytes());
            if let Kind::Link { target } = &entry.kind {
                tar.append_link(&mut header, entry.path(), OsStr::from_bytes(target))?;
            } else {
                tar.append_data(&mut header, entry.path(), &mut content)?;
            }
            if content.limit() > 0 {
                return Err(malformed("its parts are too short"));
            }
        }
        // A stream that is checked fails at its end.
        io::copy(&mut contents, &mut io::sink())?;
        tar.into_inner()?.flush()
    }
}

/// Creates the directory `into` from a tar file, once all its files are written. No entry can lead out of it.
///
/// # Errors
/// Those of the disk, and of a malformed file.
pub fn unpack(tar: File, into: &Path) -> io::Result<()> {
    let into = std::path::absolute(into)?;
    let parent = into.parent().unwrap_or(&into);
    let private = tempfile::TempDir::with_prefix_in(".ringrift-partial-", parent)?;
    let root = private.path().join("tree");
    let mut archive = Archive::new(io::BufReader::new(tar));
    archive.set_preserve_mtime(false);
    archive.unpack(&root)?;
    std::fs::rename(root, into)
}
