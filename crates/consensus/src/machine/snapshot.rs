//! Snapshots on disk: one file, whole or absent, checksummed.
//!
//! Layout: magic, format of the cluster (u16), length of the meta part (u32), length of the body (u64), CRC-32
//! of both parts (u32), the meta part, the body. Numbers are little-endian, the parts are postcard.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, SeekFrom, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ringrift_core::machine::Machine;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::format::of_another_version;
use crate::machine::{Frozen, Replica};
use crate::room;
use crate::type_config::{LeaderId, LogId, MemberSets, Membership, SnapshotMeta};
use crate::wire::ENTRY_BYTES_MAX;

const MAGIC: [u8; 6] = *b"RRSNAP";
/// Format 0 has these two characters in place of its number.
const MARK_OF_FORMAT_0: u16 = u16::from_le_bytes(*b"01");
const HEAD_BYTES: usize = 6 + 2 + 4 + 8 + 4;
/// Larger snapshots are refused on receipt: several times the state that a leader may hold.
pub(crate) const SNAPSHOT_BYTES_MAX: u64 = 8 * 1024 * 1024 * 1024;
/// Read or written at once.
const BUFFER_BYTES: usize = 256 * 1024;
/// Between two such writes. Together about 40 MB a second: the log, which flushes to the same disk, never
/// waits for more than one of them.
const WRITE_PAUSE: Duration = Duration::from_millis(5);
const CURRENT: &str = "current.snapshot";
const PARTIAL_EXTENSION: &str = "partial";

/// A snapshot as openraft names it.
pub(crate) type Snapshot = openraft::Snapshot<LeaderId, MemberSets, SnapshotFile>;

/// A snapshot in a file. The open file stays readable after a newer one has taken its name. Dropping an
/// unfinished snapshot deletes its file.
#[derive(Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) file: Arc<File>,
    pub(crate) path: PathBuf,
    in_the_making: bool,
    /// The newest format that this agent knows.
    format: u16,
    /// Its content, once it was read.
    content: Option<Box<(SnapshotMeta, Replica)>>,
}

impl Drop for SnapshotFile {
    fn drop(&mut self) {
        if self.in_the_making {
            // If this fails, the next start removes the file.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// The directory of one agent's snapshots: the current one and those in the making.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotDirectory {
    path: PathBuf,
    /// The newest format that this agent knows.
    format: u16,
    /// Numbers the files in the making.
    drafts: Arc<AtomicU64>,
    /// Makes sure that a new snapshot and a received one become current one after the other. Holds the
    /// position that the current one reaches.
    publishing: Arc<Mutex<Option<LogId>>>,
    /// The open directory. So a snapshot that has no file, and the last step of one that has, need no file
    /// descriptor when there is none left.
    itself: Arc<File>,
}

impl SnapshotDirectory {
    /// Opens or creates the directory and removes what a crash left in the making.
    pub(crate) fn open(path: PathBuf, format: u16) -> io::Result<Self> {
        std::fs::create_dir_all(&path)?;
        for file in std::fs::read_dir(&path)? {
            let file = file?.path();
            if file.extension().is_some_and(|extension| extension == PARTIAL_EXTENSION) {
                std::fs::remove_file(&file)?;
            }
        }
        let itself = Arc::new(File::open(&path)?);
        let opened =
            Self { path, format, drafts: Arc::default(), publishing: Arc::default(), itself };
        // An unreadable snapshot is ignored here. Code that needs it reports the problem.
        let current = opened.current().ok().flatten();
        let last = current.and_then(|current| current.meta.last_log_id);
        *opened.publishing.lock().unwrap_or_else(PoisonError::into_inner) = last;
        Ok(opened)
    }

    /// The newest format that this agent knows.
    pub(crate) const fn format(&self) -> u16 {
        self.format
    }

    /// Returns an empty snapshot, for the places where openraft requires one and there is none.
    pub(crate) fn none(&self) -> SnapshotFile {
        let file = Arc::clone(&self.itself);
        let path = self.path.clone();
        SnapshotFile { file, path, in_the_making: false, format: self.format, content: None }
    }

    /// A new empty file for a snapshot in the making.
    pub(crate) fn draft(&self) -> io::Result<SnapshotFile> {
        let number = self.drafts.fetch_add(1, Ordering::Relaxed);
        let path = self.path.join(format!("{number}.{PARTIAL_EXTENSION}"));
        let file =
            File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        Ok(SnapshotFile {
            file: Arc::new(file),
            path,
            in_the_making: true,
            format: self.format,
            content: None,
        })
    }

    /// The current snapshot, if there is one, without reading its body.
    pub(crate) fn current(&self) -> io::Result<Option<Snapshot>> {
        let path = self.path.join(CURRENT);
        let file = match File::open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let head = Head::read(&file, &path, 1..=self.format)?;
        let mut meta = vec![0; head.meta_bytes as usize];
        (&file).read_exact(&mut meta)?;
        let meta =
            postcard::from_bytes(&meta).map_err(|error| damaged(&path, &error.to_string()))?;
        let file = Arc::new(file);
        let snapshot =
            SnapshotFile { file, path, in_the_making: false, format: self.format, content: None };
        Ok(Some(Snapshot { meta, snapshot }))
    }

    /// Bytes of the current snapshot; zero when there is none.
    pub(crate) fn current_bytes(&self) -> u64 {
        std::fs::metadata(self.path.join(CURRENT)).map_or(0, |file| file.len())
    }

    /// The replica of the current snapshot; a fresh one when there is none.
    pub(crate) fn load(&self) -> io::Result<Replica> {
        match self.current()? {
            None => Ok(Replica::default()),
            Some(mut current) => read(&mut current.snapshot).map(|(_, replica)| replica),
        }
    }

    /// Loads the snapshot of an unpacked backup. Only a backup may have format 0, since no log of that format can be read.
    pub(crate) fn load_backup(&self) -> io::Result<Replica> {
        #[derive(Deserialize)]
        struct OldMachine(#[serde(deserialize_with = "Machine::from_format_0")] Machine);

        let path = self.path.join(CURRENT);
        let file = File::open(&path)?;
        let Ok(head) = Head::read(&file, &path, MARK_OF_FORMAT_0..=MARK_OF_FORMAT_0) else {
            return self.load();
        };
        let (_, (applied, membership, OldMachine(machine))) =
            read_parts::<(Option<LogId>, Membership, OldMachine)>(&file, &path, &head)?;
        Ok(Replica { applied, membership, machine })
    }

    /// Bytes that a new snapshot may take, so that the log has room beside it.
    pub(crate) fn room(&self) -> u64 {
        room::for_snapshot(&self.path)
    }

    /// Writes a snapshot of at most `room` bytes, and makes it current unless a newer one is. Returns its
    /// size too. The content is written while it is encoded, so a large state is never in memory twice.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] when it does not fit; the snapshot before it stays.
    pub(crate) fn write(&self, frozen: &Frozen, room: u64) -> io::Result<(Snapshot, u64)> {
        let meta = frozen.meta();
        let (draft, bytes) = self.write_draft(frozen, room)?;
        let snapshot = self.publish(draft, meta.last_log_id)?;
        Ok((Snapshot { meta, snapshot }, bytes))
    }

    /// As [`Self::write`], but the snapshot does not become current.
    pub(crate) fn write_draft(
        &self,
        frozen: &Frozen,
        room: u64,
    ) -> io::Result<(SnapshotFile, u64)> {
        let meta_part = postcard::to_stdvec(&frozen.meta()).map_err(io::Error::other)?;
        let mut draft = self.draft()?;
        draft.file.seek(SeekFrom::Start(HEAD_BYTES as u64))?;
        let buffered = BufWriter::with_capacity(BUFFER_BYTES, Paced::new(&draft.file));
        let mut body = Summed::new(buffered, room);
        let encoded =
            body.write_all(&meta_part).map_err(|_kept| postcard::Error::SerializeBufferFull);
        let encoded = encoded.and_then(|()| postcard::to_io(frozen, &mut body).map(drop));
        let (checksum, bytes) = body.finish(encoded)?;
        let head = Head {
            format: frozen.format,
            meta_bytes: u32::try_from(meta_part.len()).map_err(io::Error::other)?,
            body_bytes: bytes.saturating_sub(meta_part.len() as u64),
            checksum,
        };
        draft.file.seek(SeekFrom::Start(0))?;
        draft.file.write_all(&head.encode())?;
        Ok((draft, bytes.saturating_add(HEAD_BYTES as u64)))
    }

    /// Reads a received snapshot, so that a damaged one is refused before anybody relies on it.
    ///
    /// # Errors
    /// When it is damaged, or is not the one that was announced.
    pub(crate) fn check(
        mut snapshot: SnapshotFile,
        expected: &SnapshotMeta,
    ) -> io::Result<SnapshotFile> {
        let content = read(&mut snapshot)?;
        if content.0 != *expected {
            return Err(damaged(&snapshot.path, "it is not the snapshot that was announced"));
        }
        snapshot.content = Some(Box::new(content));
        Ok(snapshot)
    }

    /// Makes a received snapshot current, or loads the current one at start. Returns its replica.
    pub(crate) fn install(
        &self,
        snapshot: SnapshotFile,
        expected: &SnapshotMeta,
    ) -> io::Result<Replica> {
        let mut snapshot = match &snapshot.content {
            Some(content) if content.0 == *expected => snapshot,
            Some(_) | None => Self::check(snapshot, expected)?,
        };
        let content = snapshot.content.take().ok_or_else(|| io::Error::other("not read"))?;
        if snapshot.path != self.path.join(CURRENT) {
            let published = self.publish(snapshot, expected.last_log_id)?;
            if published.in_the_making {
                return Err(io::Error::other(
                    "a newer snapshot than the one to install is current",
                ));
            }
        }
        Ok(content.1)
    }

    /// Durable first, then visible, then durably visible. One that is older than the current one stays
    /// a draft: the log that would lead on from it may be gone.
    fn publish(&self, mut draft: SnapshotFile, last: Option<LogId>) -> io::Result<SnapshotFile> {
        let path = self.path.join(CURRENT);
        draft.file.sync_all()?;
        let mut current = self.publishing.lock().unwrap_or_else(PoisonError::into_inner);
        if *current > last {
            return Ok(draft);
        }
        std::fs::rename(&draft.path, &path)?;
        draft.in_the_making = false;
        draft.path = path;
        *current = last;
        self.itself.sync_all()?;
        Ok(draft)
    }
}

struct Head {
    /// The format that all members knew when the snapshot was taken.
    format: u16,
    meta_bytes: u32,
    body_bytes: u64,
    checksum: u32,
}

impl Head {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEAD_BYTES);
        bytes.extend_from_slice(&MAGIC);
        bytes.extend_from_slice(&self.format.to_le_bytes());
        bytes.extend_from_slice(&self.meta_bytes.to_le_bytes());
        bytes.extend_from_slice(&self.body_bytes.to_le_bytes());
        bytes.extend_from_slice(&self.checksum.to_le_bytes());
        bytes
    }

    /// Reads the head; its lengths are then known to be those of the file.
    fn read(mut file: &File, path: &Path, known: RangeInclusive<u16>) -> io::Result<Self> {
        let mut magic = [0; 6];
        let mut meta = [0; 4];
        let mut body = [0; 8];
        let mut sum = [0; 4];
        let mut format = [0; 2];
        file.seek(SeekFrom::Start(0))?;
        for part in [&mut magic[..], &mut format, &mut meta, &mut body, &mut sum] {
            file.read_exact(part).map_err(|error| damaged(path, &error.to_string()))?;
        }
        if magic != MAGIC {
            return Err(damaged(path, "it does not begin like a snapshot"));
        }
        let format = u16::from_le_bytes(format);
        if !known.contains(&format) {
            return Err(of_another_version("snapshot", path));
        }
        let head = Self {
            format,
            meta_bytes: u32::from_le_bytes(meta),
            body_bytes: u64::from_le_bytes(body),
            checksum: u32::from_le_bytes(sum),
        };
        let parts = head.body_bytes.saturating_add(u64::from(head.meta_bytes));
        let length = file.metadata()?.len();
        if length != parts.saturating_add(HEAD_BYTES as u64) {
            return Err(damaged(path, &format!("it has {length} bytes, not what it announces")));
        }
        Ok(head)
    }
}

/// Writes to the disk in small parts. Otherwise the kernel writes all of it at once, and every flush
/// meanwhile has to wait.
struct Paced<'a> {
    file: &'a File,
    unflushed: usize,
}

impl<'a> Paced<'a> {
    const fn new(file: &'a File) -> Self {
        Self { file, unflushed: 0 }
    }
}

impl Write for Paced<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unflushed >= BUFFER_BYTES {
            self.file.sync_data()?;
            self.unflushed = 0;
            std::thread::sleep(WRITE_PAUSE);
        }
        let written = self.file.write(bytes)?;
        self.unflushed = self.unflushed.saturating_add(written);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Writes on as long as there is room, and sums up what was written.
struct Summed<W> {
    inner: W,
    room: u64,
    hasher: crc32fast::Hasher,
    bytes: u64,
    /// The write error, which the encoder does not return.
    failure: Option<io::Error>,
}

impl<W: Write> Summed<W> {
    fn new(inner: W, room: u64) -> Self {
        Self { inner, room, hasher: crc32fast::Hasher::new(), bytes: 0, failure: None }
    }

    /// The checksum and the number of bytes.
    fn finish(mut self, encoded: postcard::Result<()>) -> io::Result<(u32, u64)> {
        if let Err(error) = encoded {
            return Err(self.failure.take().unwrap_or_else(|| io::Error::other(error)));
        }
        self.inner.flush()?;
        Ok((self.hasher.finalize(), self.bytes))
    }
}

impl<W: Write> Write for Summed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = if self.bytes.saturating_add(bytes.len() as u64) <= self.room {
            self.inner.write(bytes)
        } else {
            let text = format!("the snapshot needs more than the {} bytes left for it", self.room);
            Err(io::Error::new(io::ErrorKind::StorageFull, text))
        };
        let written = written.inspect_err(|error| {
            self.failure = Some(io::Error::new(error.kind(), error.to_string()));
        })?;
        self.hasher.update(bytes.get(..written).unwrap_or(bytes));
        self.bytes = self.bytes.saturating_add(written as u64);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

fn read(snapshot: &mut SnapshotFile) -> io::Result<(SnapshotMeta, Replica)> {
    let SnapshotFile { file, path, in_the_making: _, format, content: _ } = snapshot;
    read_parts(file, path, &Head::read(file, path, 1..=*format)?)
}

/// Reads a snapshot twice: first to verify it, then to decode it. So no damaged data is decoded, and a
/// large snapshot is never in memory as a whole.
fn read_parts<T: DeserializeOwned>(
    mut file: &File,
    path: &Path,
    head: &Head,
) -> io::Result<(SnapshotMeta, T)> {
    let mut summed = Summed::new(io::sink(), u64::MAX);
    io::copy(&mut BufReader::with_capacity(BUFFER_BYTES, file), &mut summed)?;
    let (checksum, _) = summed.finish(Ok(()))?;
    if checksum != head.checksum {
        return Err(damaged(path, "its checksum does not match"));
    }
    file.seek(SeekFrom::Start(HEAD_BYTES as u64))?;
    let mut meta = vec![0; head.meta_bytes as usize];
    file.read_exact(&mut meta)?;
    let decode = |error: postcard::Error| damaged(path, &error.to_string());
    // Buffer for one text at a time. No text is larger than the entry that contained it.
    let mut text = vec![0; ENTRY_BYTES_MAX];
    let body = BufReader::with_capacity(BUFFER_BYTES, file);
    let (replica, _) = postcard::from_io((body, text.as_mut_slice())).map_err(decode)?;
    Ok((postcard::from_bytes(&meta).map_err(decode)?, replica))
}

fn damaged(path: &Path, problem: &str) -> io::Error {
    let advice = "move it away and let this agent rejoin as a new voter";
    let text = format!("the snapshot {} is damaged: {problem}; {advice}", path.display());
    io::Error::new(io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests;
