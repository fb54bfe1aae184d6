//! Cuts the contents of files into parts, and reads them.
//!
//! A file's own path and rough size decide whether a part ends after it. So an edit changes one part, rarely two.

use std::fs::{File, Metadata};
use std::io::{self, Read, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringrift_spec::data::BlobId;
use rustix::fs::OFlags;

use crate::at;
use crate::manifest::Entry;
use crate::select::check_owner;

/// Smaller files share parts of roughly this size. It weighs the bytes that an edit sends against a commit for each part.
const PACK_BYTES: u64 = 2 << 20;
/// A part of small files ends at this size in any case, and larger files are cut into pieces of at least this size.
const PIECE_BYTES: u64 = 8 << 20;
/// Pieces of one file, so that a huge one does not fill the catalog.
const PIECES_MAX: u64 = 64;

/// Bytes of the file with this index among the entries.
pub(crate) type Slice = (usize, Range<u64>);

/// The files of a snapshot on the disk.
#[derive(Debug)]
pub(crate) struct Files {
    pub(crate) root: PathBuf,
    pub(crate) owner: Option<u32>,
    pub(crate) entries: Vec<Entry>,
}

impl Files {
    /// The slices of each part.
    pub(crate) fn cut(&self) -> Vec<Vec<Slice>> {
        let mut parts = Vec::new();
        let mut pack = Vec::new();
        let mut packed = 0;
        for (index, entry) in self.entries.iter().enumerate().filter(|(_, it)| it.bytes() > 0) {
            let bytes = entry.bytes();
            let is_small = entry.bytes() < PACK_BYTES;
            pack.extend(is_small.then_some((index, 0..bytes)));
            packed += bytes;
            let [a, b, c, d, ..] = *blake3::hash(&entry.path).as_bytes();
            let draw = u64::from(u32::from_le_bytes([a, b, c, d])) % PACK_BYTES;
            if draw < bytes.next_power_of_two() || packed >= PIECE_BYTES {
                parts.push(std::mem::take(&mut pack));
                packed = 0;
            }
            if !is_small {
                let piece = PIECE_BYTES.max(bytes.next_power_of_two() / PIECES_MAX);
                let starts = (0..bytes.div_ceil(piece)).map(|number| number * piece);
                parts.extend(starts.map(|start| vec![(index, start..bytes.min(start + piece))]));
            }
        }
        parts.push(pack);
        parts.retain(|slices| !slices.is_empty());
        parts
    }

    pub(crate) fn read(self: &Arc<Self>, slices: Vec<Slice>) -> impl Read + Send + use<> {
        let files = Arc::clone(self);
        Joined::new(slices.into_iter().map(move |(index, range)| {
            let entry = &files.entries[index];
            files.open(entry, range).map_err(at(entry.path()))
        }))
    }

    pub(crate) fn open(&self, entry: &Entry, range: Range<u64>) -> io::Result<io::Take<File>> {
        let (mut file, metadata) = open_owned(&self.root.join(entry.path()), self.owner)?;
        if metadata.len() < range.end {
            return Err(changed());
        }
        file.seek(SeekFrom::Start(range.start))?;
        Ok(file.take(range.end - range.start))
    }
}

/// Opens a file that a walk has found. It checks the open file, since the path may lead elsewhere by now.
///
/// # Errors
/// It is no regular file, or does not belong to the user id `owner`.
pub fn open_owned(path: &Path, owner: Option<u32>) -> io::Result<(File, Metadata)> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
    let file = File::options().read(true).custom_flags(flags).open(path)?;
    let metadata = file.metadata()?;
    check_owner(&metadata, owner)?;
    if metadata.is_file() { Ok((file, metadata)) } else { Err(changed()) }
}

pub(crate) fn changed() -> io::Error {
    io::Error::other("a file changed while the directory was being read; try again")
}

/// A blob of a snapshot.
#[derive(Debug, Clone)]
pub struct Part {
    /// Its digest.
    pub id: BlobId,
    /// Its length.
    pub bytes: u64,
    content: Content,
}

#[derive(Debug, Clone)]
enum Content {
    Memory(Arc<[u8]>),
    Disk(Arc<Files>, Vec<Slice>),
}

impl Part {
    pub(crate) fn of_bytes(bytes: Vec<u8>) -> Self {
        Self {
            id: BlobId(blake3::hash(&bytes).into()),
            bytes: bytes.len() as u64,
            content: Content::Memory(bytes.into()),
        }
    }

    pub(crate) fn of_slices(files: &Arc<Files>, slices: Vec<Slice>) -> io::Result<Self> {
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(files.read(slices.clone()))?;
        let content = Content::Disk(Arc::clone(files), slices);
        Ok(Self { id: BlobId(hasher.finalize().into()), bytes: hasher.count(), content })
    }

    /// Reads it from its beginning.
    #[must_use]
    pub fn reader(&self) -> PartReader {
        PartReader(match &self.content {
            Content::Memory(bytes) => Box::new(io::Cursor::new(Arc::clone(bytes))),
            Content::Disk(files, slices) => Box::new(files.read(slices.clone())),
        })
    }
}

/// The bytes of a [`Part`].
pub struct PartReader(Box<dyn Read + Send>);

impl Read for PartReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// Reads one source after the other, and has one of them open at a time.
pub(crate) struct Joined<I, R> {
    sources: I,
    current: Option<R>,
}

impl<I: Iterator<Item = io::Result<R>>, R: Read> Joined<I, R> {
    pub(crate) const fn new(sources: I) -> Self {
        Self { sources, current: None }
    }
}

impl<I: Iterator<Item = io::Result<R>>, R: Read> Read for Joined<I, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.current.as_mut().map_or(Ok(0), |source| source.read(buffer))?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            self.current = self.sources.next().transpose()?;
            if self.current.is_none() {
                return Ok(0);
            }
        }
    }
}
