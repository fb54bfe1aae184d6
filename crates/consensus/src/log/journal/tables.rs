//! The SQL of the journal: one table of entries, and one row with the vote and the ends.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use openraft::vote::RaftLeaderId as _;
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, Row, params};

use crate::format::of_another_version;
use crate::log::LogEnds;
use crate::log::index::{Index, LogEntry, LogSummary, PayloadPlace, Record};
use crate::type_config::{LeaderId, LogId};
use crate::wire;

/// The layout of the tables, which SQLite keeps as `user_version`. A new file has 0.
const VERSION: u32 = 1;
/// SQLite has signed numbers only, so a Raft id is stored with the same bits as a signed one.
const CREATE: &str = "
    BEGIN;
    CREATE TABLE entries (
        position INTEGER PRIMARY KEY, term INTEGER NOT NULL, leader INTEGER NOT NULL,
        checksum INTEGER NOT NULL, payload BLOB NOT NULL
    ) STRICT;
    CREATE TABLE summary (id INTEGER PRIMARY KEY CHECK (id = 1), checksum INTEGER NOT NULL, payload BLOB NOT NULL) STRICT;
    PRAGMA user_version = 1;
    COMMIT;";
/// With these settings a commit returns when it is on the disk. The file of SQLite's own log shrinks to 16 MiB again.
const SETTINGS: &str =
    "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216;";

/// A connection to the journal's file.
pub(super) struct Tables {
    connection: Connection,
    path: PathBuf,
}

impl Tables {
    /// Opens the file, and creates the tables in a new one.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let failed = |error| failure(path, &error);
        let connection = Connection::open(path).map_err(failed)?;
        let version = connection.pragma_query_value(None, "user_version", |row| row.get(0));
        match version.map_err(failed)? {
            0 => connection.execute_batch(CREATE).map_err(failed)?,
            VERSION => {}
            _ => return Err(of_another_version("journal", path)),
        }
        connection.execute_batch(SETTINGS).map_err(failed)?;
        Ok(Self { connection, path: path.to_owned() })
    }

    /// Reads and checks everything.
    pub(super) fn load(&self) -> io::Result<Index> {
        let failed = |error| failure(&self.path, &error);
        let summary = self.summary()?;
        // The index learns the last entry from the entries themselves.
        let ends = LogEnds { last: summary.ends.purged, ..summary.ends };
        let mut index = Index::from(LogSummary { ends, ..summary });
        let query =
            "SELECT checksum, payload, position, term, leader FROM entries ORDER BY position";
        let mut query = self.connection.prepare(query).map_err(failed)?;
        for row in query.query_map([], |row| Ok((log_id(row)?, checked(row)?))).map_err(failed)? {
            let (log_id, payload) = row.map_err(failed)?;
            let payload = payload.ok_or_else(|| self.changed(log_id))?;
            let follows = index.check_follows(&[(log_id, Bytes::new())]);
            follows.map_err(|gap| damaged(&self.path, &gap))?;
            index.append(log_id, payload, PayloadPlace::of_flush(0));
            index.shrink(0);
        }
        if index.summary() != summary || !index.is_whole() {
            return Err(damaged(&self.path, &"entries are missing"));
        }
        Ok(index)
    }

    fn summary(&self) -> io::Result<LogSummary> {
        let row = self.connection.query_row("SELECT checksum, payload FROM summary", [], checked);
        match row.optional().map_err(|error| failure(&self.path, &error))? {
            None => Ok(LogSummary::default()),
            Some(None) => Err(damaged(&self.path, &"the vote has changed since it was written")),
            Some(Some(bytes)) => {
                let (owner, vote, last, purged, committed) = wire::decode(&bytes)?;
                Ok(LogSummary { owner, ends: LogEnds { vote, last, purged, committed } })
            }
        }
    }

    /// The payload of an entry that is on the disk.
    pub(super) fn payload(&self, entry: &LogEntry) -> io::Result<Bytes> {
        let query = "SELECT checksum, payload FROM entries WHERE position = ?1";
        let position = entry.log_id.index.cast_signed();
        let query = self.connection.prepare_cached(query);
        let read = query.and_then(|mut query| query.query_row([position], checked));
        read.map_err(|error| failure(&self.path, &error))?.ok_or_else(|| self.changed(entry.log_id))
    }

    /// Carries out the records and stores the state after them, in one transaction.
    pub(super) fn write<'a>(
        &mut self,
        records: impl Iterator<Item = &'a Record>,
        summary: LogSummary,
    ) -> io::Result<()> {
        let LogSummary { owner, ends: LogEnds { vote, last, purged, committed } } = summary;
        let summary = wire::encode(&(owner, vote, last, purged, committed))?;
        let write = || {
            let transaction = self.connection.transaction()?;
            for record in records {
                carry_out(&transaction, record)?;
            }
            let store = "REPLACE INTO summary VALUES (1, ?1, ?2)";
            let values = params![crc32fast::hash(&summary), &summary[..]];
            transaction.prepare_cached(store)?.execute(values)?;
            transaction.commit()
        };
        write().map_err(|error| failure(&self.path, &error))
    }

    fn changed(&self, log_id: LogId) -> io::Error {
        damaged(&self.path, &format!("entry {} has changed since it was written", log_id.index))
    }
}

fn carry_out(connection: &Connection, record: &Record) -> rusqlite::Result<usize> {
    match record {
        Record::Entry(LogId { leader_id, index }, payload) => {
            let index = u64::cast_signed(*index);
            let term = u64::cast_signed(leader_id.term);
            let leader = u64::cast_signed(leader_id.node_id);
            let values = params![index, term, leader, crc32fast::hash(payload), &payload[..]];
            connection
                .prepare_cached("INSERT INTO entries VALUES (?1, ?2, ?3, ?4, ?5)")?
                .execute(values)
        }
        Record::Truncate(keep) => {
            let keep = keep.map_or(-1, |keep| keep.index.cast_signed());
            connection.execute("DELETE FROM entries WHERE position > ?1", [keep])
        }
        Record::Purge(upto) => connection
            .execute("DELETE FROM entries WHERE position <= ?1", [upto.index.cast_signed()]),
        // The summary holds these.
        Record::Vote(_) | Record::Committed(_) | Record::Owner(_) => Ok(0),
    }
}

/// The payload of a row that begins with a checksum and a payload; `None` if they do not match.
fn checked(row: &Row<'_>) -> rusqlite::Result<Option<Bytes>> {
    let checksum: u32 = row.get(0)?;
    let payload: Vec<u8> = row.get(1)?;
    Ok((crc32fast::hash(&payload) == checksum).then(|| payload.into()))
}

fn log_id(row: &Row<'_>) -> rusqlite::Result<LogId> {
    let number = |name| row.get(name).map(i64::cast_unsigned);
    Ok(LogId::new(LeaderId::new(number("term")?, number("leader")?), number("position")?))
}

fn failure(path: &Path, error: &rusqlite::Error) -> io::Error {
    let kind = match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => return damaged(path, error),
        Some(ErrorCode::DiskFull) => io::ErrorKind::StorageFull,
        Some(_) | None => io::ErrorKind::Other,
    };
    io::Error::new(kind, format!("SQLite cannot use the journal {}: {error}", path.display()))
}

fn damaged(path: &Path, problem: &dyn std::fmt::Display) -> io::Error {
    let text = format!(
        "the journal {} is damaged: {problem}; nothing was changed. Remove this voter from its cluster and let it \
         join again with an empty data directory",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}
