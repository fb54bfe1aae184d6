//! The format of a backup, as a file and during transfer. Each block has a checksum, and the end holds the
//! total length, so a truncated or damaged backup is always detected.
//!
//! Layout: eight bytes of magic, then blocks. A block is its length (u32), the CRC-32 of its bytes
//! (u32) and its bytes. The first block is a [`Head`] as JSON. The last one has length zero; after it
//! comes the number of bytes between head and end (u64), to which its checksum belongs. Numbers are
//! little-endian.
//!
//! A backup with blobs has another magic and continues. Each blob is a [`Section`] as JSON in one block, its
//! bytes in blocks, and an end as above. [`Section::End`] comes last.

use std::io::{self, Read};

use ringrift_spec::data::BlobId;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// First bytes of a backup without blobs. The number changes with the layout.
pub const MAGIC: [u8; 8] = *b"RRBACK01";
const MAGIC_WITH_BLOBS: [u8; 8] = *b"RRBACK02";
/// The largest block: a reader holds one in memory.
pub const BLOCK_BYTES_MAX: usize = 1024 * 1024;

/// Origin of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The cluster.
    pub cluster_id: String,
    /// The agent that wrote it.
    pub node_id: String,
    /// Term of the last log entry that the backup includes.
    pub term: u64,
    /// Index of that entry.
    pub index: u64,
    /// Wall clock of the agent, in milliseconds since 1970.
    pub created_ms: u64,
    /// Version of the agent.
    pub version: String,
}

/// The blobs that a backup contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BlobChoice {
    /// Only the replicated state.
    None,
    /// Named blobs, champions, recent models, checkpoints, the games of pairs, and the blobs of unfinished runs.
    Essential,
    /// Also the games of Trainings and the blobs of ended runs.
    All,
}

/// Query of `GET /cluster/backup`.
#[derive(Debug, Clone, Copy, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BackupQuery {
    /// The blobs to include; by default `none`, the layout that all versions read.
    #[param(inline)]
    pub blobs: Option<BlobChoice>,
}

/// The numbers of blobs that a backup lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Omissions {
    /// They were not asked for.
    pub left_out: usize,
    /// They were asked for, and could not be fetched.
    pub missing: usize,
}

/// Announces the next part after the state.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Section {
    /// The bytes of this blob follow.
    Blob(BlobId),
    /// The backup is complete.
    End(Omissions),
}

impl Section {
    /// Its block.
    pub fn encode(&self) -> io::Result<Vec<u8>> {
        Ok(block(&serde_json::to_vec(self)?))
    }
}

/// Why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It cannot be read.
    #[error("cannot read the backup: {0}")]
    Io(#[from] io::Error),
    /// The file is not a backup, or it is damaged or truncated.
    #[error("the backup is not whole: {0}; take another one")]
    Damaged(String),
}

fn damaged(problem: impl Into<String>) -> BackupError {
    BackupError::Damaged(problem.into())
}

/// The beginning: magic and head.
///
/// # Errors
/// When the head cannot be written as JSON, which only happens for want of memory.
pub fn begin(head: &Head) -> io::Result<Vec<u8>> {
    let mut bytes = MAGIC.to_vec();
    bytes.extend(block(&serde_json::to_vec(head).map_err(io::Error::other)?));
    Ok(bytes)
}

/// The beginning of a backup with blobs.
pub fn begin_with_blobs(head: &Head) -> io::Result<Vec<u8>> {
    Ok([MAGIC_WITH_BLOBS.to_vec(), block(&serde_json::to_vec(head)?)].concat())
}

/// One block of at most [`BLOCK_BYTES_MAX`] bytes; not empty, since an empty one is the end.
#[must_use]
pub fn block(content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(8 + content.len());
    let length = u32::try_from(content.len()).unwrap_or(u32::MAX);
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&crc32fast::hash(content).to_le_bytes());
    bytes.extend_from_slice(content);
    bytes
}

/// The end of a backup with `total` bytes in its blocks.
#[must_use]
pub fn end(total: u64) -> Vec<u8> {
    let total = total.to_le_bytes();
    let mut bytes = vec![0; 4];
    bytes.extend_from_slice(&crc32fast::hash(&total).to_le_bytes());
    bytes.extend_from_slice(&total);
    bytes
}

/// Reads a backup and checks it on the way.
#[derive(Debug)]
pub struct Reader<R> {
    source: R,
    head: Head,
    read: u64,
    /// The value of `read` at the beginning of the current part.
    start: u64,
    ended: bool,
    expects_section: bool,
    omissions: Option<Omissions>,
}

impl<R: Read> Reader<R> {
    /// Reads magic and head.
    ///
    /// # Errors
    /// [`BackupError`] when it is no backup, or a damaged one.
    pub fn open(mut source: R) -> Result<Self, BackupError> {
        let mut magic = [0; 8];
        fill(&mut source, &mut magic)?;
        let expects_section = magic == MAGIC_WITH_BLOBS;
        if magic != MAGIC && !expects_section {
            return Err(damaged("it does not begin like one of this version"));
        }
        let BackupPart::Block(head) = next(&mut source)? else {
            return Err(damaged("it has no head"));
        };
        let head = serde_json::from_slice(&head).map_err(|error| damaged(error.to_string()))?;
        Ok(Self { source, head, read: 0, start: 0, ended: false, expects_section, omissions: None })
    }

    /// The origin of the backup.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// The next block of the state or the current blob. `None` after the last one, if that part is complete.
    ///
    /// # Errors
    /// [`BackupError`] when it is damaged or truncated, or has data after its end.
    pub fn block(&mut self) -> Result<Option<Vec<u8>>, BackupError> {
        if self.ended {
            return Ok(None);
        }
        let total = match next(&mut self.source)? {
            BackupPart::Block(block) => {
                self.read = self.read.saturating_add(block.len() as u64);
                return Ok(Some(block));
            }
            BackupPart::End(total) => total,
        };
        if total != self.read - self.start {
            return Err(damaged(format!("it has {} bytes of {total}", self.read - self.start)));
        }
        self.ended = true;
        self.refuse_trailing_data().map(|()| None)
    }

    fn refuse_trailing_data(&mut self) -> Result<(), BackupError> {
        if !self.expects_section && self.source.read(&mut [0])? != 0 {
            return Err(damaged("it has trailing data"));
        }
        Ok(())
    }

    /// Checks the rest of the current part, and moves to the next blob. `None` at the end of the backup.
    ///
    /// # Errors
    /// As [`Reader::block`].
    pub fn next_blob(&mut self) -> Result<Option<BlobId>, BackupError> {
        while self.block()?.is_some() {}
        if !self.expects_section {
            return Ok(None);
        }
        let BackupPart::Block(section) = next(&mut self.source)? else {
            return Err(damaged("a blob has no head"));
        };
        match serde_json::from_slice(&section).map_err(|error| damaged(error.to_string()))? {
            Section::Blob(id) => {
                self.start = self.read;
                self.ended = false;
                Ok(Some(id))
            }
            Section::End(omissions) => {
                self.expects_section = false;
                self.omissions = Some(omissions);
                self.refuse_trailing_data().map(|()| None)
            }
        }
    }

    /// Known at the end of a backup with blobs.
    pub fn omissions(&self) -> Option<Omissions> {
        self.omissions
    }

    /// Reads to the end. Returns the number of bytes.
    ///
    /// # Errors
    /// As [`Reader::block`].
    pub fn verify(mut self) -> Result<(Head, u64), BackupError> {
        while self.next_blob()?.is_some() {}
        Ok((self.head, self.read))
    }
}

enum BackupPart {
    Block(Vec<u8>),
    /// With the number of bytes before it.
    End(u64),
}

fn next(source: &mut impl Read) -> Result<BackupPart, BackupError> {
    let mut length = [0; 4];
    let mut checksum = [0; 4];
    fill(source, &mut length)?;
    fill(source, &mut checksum)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > BLOCK_BYTES_MAX {
        return Err(damaged(format!("a block of {length} bytes exceeds {BLOCK_BYTES_MAX}")));
    }
    let fits = |content: &[u8]| crc32fast::hash(content) == u32::from_le_bytes(checksum);
    let mismatch = || damaged("a checksum does not match");
    if length == 0 {
        let mut total = [0; 8];
        fill(source, &mut total)?;
        return fits(&total)
            .then(|| BackupPart::End(u64::from_le_bytes(total)))
            .ok_or_else(mismatch);
    }
    let mut content = vec![0; length];
    fill(source, &mut content)?;
    if !fits(&content) {
        return Err(mismatch());
    }
    Ok(BackupPart::Block(content))
}

fn fill(source: &mut impl Read, bytes: &mut [u8]) -> Result<(), BackupError> {
    source.read_exact(bytes).map_err(|error| {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            damaged("it is cut off")
        } else {
            BackupError::Io(error)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head() -> Head {
        Head {
            cluster_id: "c".to_owned(),
            node_id: "n".to_owned(),
            term: 3,
            index: 42,
            created_ms: 1,
            version: "0.1.0".to_owned(),
        }
    }

    fn whole() -> Vec<u8> {
        let mut bytes = begin(&head()).unwrap();
        bytes.extend(block(b"hello"));
        bytes.extend(block(b"world"));
        bytes.extend(end(10));
        bytes
    }

    fn read(bytes: &[u8]) -> Result<(Head, u64), BackupError> {
        Reader::open(bytes)?.verify()
    }

    #[test]
    fn what_was_written_is_read_back() {
        let bytes = whole();
        let mut reader = Reader::open(&bytes[..]).unwrap();
        assert_eq!(reader.head(), &head());
        assert_eq!(reader.block().unwrap().as_deref(), Some(&b"hello"[..]));
        assert_eq!(reader.block().unwrap().as_deref(), Some(&b"world"[..]));
        assert!(reader.block().unwrap().is_none() && reader.block().unwrap().is_none());
        assert_eq!(read(&bytes).unwrap(), (head(), 10));
    }

    #[test]
    fn every_cut_and_every_changed_byte_is_found() {
        let blob = Section::Blob(BlobId([1; 32])).encode().unwrap();
        let last = Section::End(Omissions::default()).encode().unwrap();
        let begin = begin_with_blobs(&head()).unwrap();
        let with_blob =
            [begin, block(b"state"), end(5), blob, block(b"net"), end(3), last].concat();
        assert_eq!(read(&with_blob).unwrap(), (head(), 8));
        [whole(), with_blob].into_iter().for_each(finds_all_damage);
    }

    fn finds_all_damage(bytes: Vec<u8>) {
        for cut in 0..bytes.len() {
            assert!(read(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(read(&changed).is_err(), "changed at {at}");
        }
        let longer = [bytes, vec![0]].concat();
        assert!(read(&longer).is_err(), "something follows");
    }
}
