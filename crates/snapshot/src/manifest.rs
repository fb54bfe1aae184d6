//! The layout of a tree: [`MAGIC`], the manifest's length in 8 bytes, and the manifest in postcard.
//!
//! The manifest of a checkpoint ends with the times of its entries, which readers of format 10 skip.

use std::ffi::OsStr;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// Tells a tree from a file. Another layout needs another number.
pub(crate) const MAGIC: &[u8] = b"\x89ringrift tree 1\n\0";
/// Files, directories and links of one stored directory. Their list is in memory while it is packed or unpacked.
pub(crate) const TREE_ENTRIES_MAX: usize = 200_000;
/// Enough for that many paths of 120 bytes.
const MANIFEST_BYTES_MAX: u64 = 24 << 20;

/// Seconds and nanoseconds since 1970.
pub(crate) type Modified = (i64, i64);

#[derive(Debug)]
pub(crate) struct Manifest {
    /// Sorted by path components, so a directory comes directly before its contents.
    pub(crate) entries: Vec<Entry>,
    pub(crate) parts: Vec<[u8; 32]>,
    /// One for each entry, or none.
    pub(crate) times: Vec<Modified>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Relative to the root. Names need not be UTF-8.
    pub(crate) path: Vec<u8>,
    pub(crate) kind: Kind,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Directory,
    File { bytes: u64, is_executable: bool },
    Link { target: Vec<u8> },
}

impl Entry {
    pub(crate) fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.path))
    }

    pub(crate) const fn bytes(&self) -> u64 {
        match self.kind {
            Kind::File { bytes, is_executable: _ } => bytes,
            Kind::Directory | Kind::Link { .. } => 0,
        }
    }
}

/// The beginning of a tree.
pub(crate) fn write(
    entries: &[Entry],
    parts: &[[u8; 32]],
    times: &[Modified],
) -> io::Result<Vec<u8>> {
    let mut body = postcard::to_allocvec(&(entries, parts)).map_err(io::Error::other)?;
    for time in times {
        body = postcard::to_extend(time, body).map_err(io::Error::other)?;
    }
    let length = body.len() as u64;
    if length > MANIFEST_BYTES_MAX {
        return Err(io::Error::other(format!(
            "the paths take {length} of at most {MANIFEST_BYTES_MAX} bytes"
        )));
    }
    Ok([MAGIC, &length.to_le_bytes(), &body].concat())
}

impl Manifest {
    /// Reads up to the end of the manifest; `None` if the blob is no tree.
    pub(crate) fn read(blob: &mut impl Read) -> io::Result<Option<Self>> {
        let mut next = |count: u64| {
            let mut bytes = Vec::new();
            blob.by_ref().take(count).read_to_end(&mut bytes).map(|_| bytes)
        };
        let head = next(MAGIC.len() as u64 + 8)?;
        let Some(length) = head.strip_prefix(MAGIC).and_then(<[u8]>::first_chunk) else {
            return Ok(None);
        };
        let body = next(u64::from_le_bytes(*length).min(MANIFEST_BYTES_MAX))?;
        // Decoded entries are far larger than their bytes, so their number is checked first.
        if postcard::from_bytes::<usize>(&body).map_err(malformed)? > TREE_ENTRIES_MAX {
            return Err(malformed("it has too many entries"));
        }
        let ((entries, parts), mut rest) = postcard::take_from_bytes(&body).map_err(malformed)?;
        let mut manifest = Self { entries, parts, times: Vec::new() };
        while !rest.is_empty() && manifest.times.len() < manifest.entries.len() {
            let time;
            (time, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
            manifest.times.push(time);
        }
        manifest.check()?;
        Ok(Some(manifest))
    }

    /// Each entry must be new, and lie directly in the root or in a directory of the manifest. So no path passes through a link.
    fn check(&self) -> io::Result<()> {
        let is_name = |name: &[u8]| !matches!(name, b"" | b"." | b"..") && !name.contains(&0);
        let mut previous = Path::new("");
        let mut directories = vec![Path::new("")];
        for entry in &self.entries {
            let path = entry.path();
            while directories.pop_if(|last| Some(*last) != path.parent()).is_some() {}
            if directories.is_empty()
                || path <= previous
                || !entry.path.split(|byte| *byte == b'/').all(is_name)
            {
                return Err(malformed(format!("the path {path:?} is not allowed")));
            }
            directories.extend((entry.kind == Kind::Directory).then_some(path));
            previous = path;
        }
        Ok(())
    }
}

/// Ends the listing of a directory with too many entries.
pub(crate) fn check_count(entries: usize, last: &Path) -> io::Result<()> {
    if entries > TREE_ENTRIES_MAX {
        return Err(io::Error::other(format!(
            "it has more than {TREE_ENTRIES_MAX} files and directories; the count stopped at {}",
            last.display()
        )));
    }
    Ok(())
}

/// The lengths of all files together.
pub(crate) fn total_bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(Entry::bytes).fold(0, u64::saturating_add)
}

pub(crate) fn malformed(problem: impl std::fmt::Display) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the stored directory is malformed: {problem}"),
    )
}
