//! The log of the mode `bully`: a journal in SQLite. One thread writes, and one transaction takes everything that came
//! while the disk was busy.
//!
//! `sqlite3 raft/journal/journal.sqlite 'select term, count(*) from entries group by term'` shows its content.

mod tables;

use std::fs;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use ringrift_system::lock::FileLock;

use self::tables::Tables;
use crate::log::index::{Index, LogEntry, LogSummary, PayloadPlace, Record};
use crate::log::{Done, Log, LogEnds, OwnedLog, lock_directory};
use crate::type_config::{LogId, Vote};

const FILE_NAME: &str = "journal.sqlite";
/// Writes that wait for the disk, and that one transaction takes. The log store lets at most 256 appends wait.
const WRITES_MAX: usize = 1_024;

/// The journal in one directory, which it locks.
pub(crate) struct Journal {
    index: Index,
    /// Reads entries that are no longer in memory.
    reader: Mutex<Tables>,
    /// `None` while the journal closes.
    writes: Option<SyncSender<JournalWrite>>,
    writer: Option<JoinHandle<()>>,
    /// The number of the last write.
    written: u64,
    /// The number of the last write that is on the disk.
    durable: Arc<AtomicU64>,
    /// How far entries are committed, to be written with the next append.
    committed: Option<LogId>,
    _lock: FileLock,
}

/// Changes that go to the disk together.
struct JournalWrite {
    number: u64,
    records: Vec<Record>,
    /// The state after them.
    summary: LogSummary,
    done: Option<Done>,
}

impl Journal {
    /// Opens or creates the journal in `directory`. A damaged one is an error and stays as it is.
    pub(crate) fn open(directory: &Path) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let lock = lock_directory(directory)?;
        let path = directory.join(FILE_NAME);
        let tables = Tables::open(&path)?;
        let index = tables.load()?;
        let reader = Mutex::new(Tables::open(&path)?);
        let (writes, waiting) = mpsc::sync_channel(WRITES_MAX);
        let durable = Arc::<AtomicU64>::default();
        let writer = {
            let durable = Arc::clone(&durable);
            let run = move || write_all(tables, &waiting, &durable);
            std::thread::Builder::new().name("journal".to_owned()).spawn(run)?
        };
        let writes = Some(writes);
        let writer = Some(writer);
        Ok(Self {
            index,
            reader,
            writes,
            writer,
            written: 0,
            durable,
            committed: None,
            _lock: lock,
        })
    }

    /// Adds records to the index and to the next transaction.
    fn put(&mut self, records: Vec<Record>, done: Option<Done>) -> io::Result<()> {
        self.written = self.written.saturating_add(1);
        for record in &records {
            if let Record::Entry(log_id, payload) = record {
                self.index.append(*log_id, payload.clone(), PayloadPlace::of_flush(self.written));
            }
            self.index.note(record);
        }
        self.index.shrink(self.durable.load(Ordering::Acquire));
        let write =
            JournalWrite { number: self.written, records, summary: self.index.summary(), done };
        let sent = self.writes.as_ref().and_then(|writes| writes.send(write).ok());
        sent.ok_or_else(|| io::Error::other("the thread that writes the journal has ended"))
    }

    fn payload(&self, entry: &LogEntry) -> io::Result<Bytes> {
        let reader = || self.reader.lock().unwrap_or_else(PoisonError::into_inner);
        entry.cached.clone().map_or_else(|| reader().payload(entry), Ok)
    }
}

/// Writes until the journal closes. After a failure the content of the disk is unknown, so all later writes fail too.
fn write_all(mut tables: Tables, waiting: &Receiver<JournalWrite>, durable: &AtomicU64) {
    let mut outcome = Ok(());
    while let Ok(first) = waiting.recv() {
        let more = waiting.try_iter().take(WRITES_MAX);
        let writes: Vec<JournalWrite> = std::iter::once(first).chain(more).collect();
        if let (Ok(()), Some(last)) = (&outcome, writes.last()) {
            outcome = tables.write(writes.iter().flat_map(|write| &write.records), last.summary);
            if outcome.is_ok() {
                durable.store(last.number, Ordering::Release);
            }
        }
        for done in writes.into_iter().filter_map(|write| write.done) {
            let copy = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
            done.call(outcome.as_ref().copied().map_err(copy));
        }
    }
}

impl Log for Journal {
    fn ends(&self) -> LogEnds {
        self.index.summary().ends
    }

    fn read(&self, from: u64, to: u64, bytes_max: usize) -> io::Result<Vec<(LogId, Bytes)>> {
        self.index.read(from, to, bytes_max, |entry| self.payload(entry))
    }

    fn bytes_from(&self, from: u64) -> u64 {
        self.index.bytes_from(from)
    }

    fn save_vote(&mut self, vote: Vote, done: Done) -> io::Result<()> {
        self.put(vec![Record::Vote(vote)], Some(done))
    }

    fn append(&mut self, entries: Vec<(LogId, Bytes)>, done: Done) -> io::Result<()> {
        self.index.check_follows(&entries)?;
        let committed = self.index.mark(self.committed.take());
        let entries = entries.into_iter().map(|(log_id, payload)| Record::Entry(log_id, payload));
        self.put(committed.into_iter().chain(entries).collect(), Some(done))
    }

    fn truncate_after(&mut self, keep: Option<LogId>, done: Done) -> io::Result<()> {
        self.put(vec![Record::Truncate(keep)], Some(done))
    }

    fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.put(vec![Record::Purge(upto)], None)
    }

    fn save_committed(&mut self, committed: LogId) -> io::Result<()> {
        self.committed = Some(committed);
        Ok(())
    }
}

impl OwnedLog for Journal {
    fn owner(&self) -> Option<u64> {
        self.index.owner()
    }

    fn belong_to(&mut self, raft_id: u64) -> io::Result<()> {
        Done::wait_for(|done| self.put(vec![Record::Owner(raft_id)], Some(done)))
    }
}

impl Drop for Journal {
    /// Waits for pending writes, and releases the directory.
    fn drop(&mut self) {
        self.writes = None;
        let _ = self.writer.take().map(JoinHandle::join);
    }
}
