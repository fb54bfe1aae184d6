//! The files of the two protocols, and the move of a log from one kind to the other.
//!
//! Raft keeps the log in the folder `log`, and Bully in the folder `journal`. The file `protocol` says which folder counts.
//! A move fills the other folder, then replaces that file. So a crash at any point leaves one whole log.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ringrift_core::mode::Protocol;
use ringrift_system::data_dir::{sync_directory, write_durably};

use crate::log::journal::Journal;
use crate::log::wal::Wal;
use crate::log::{APPEND_BYTES_MAX, Done, Log, LogStore, OwnedLog, closed};

/// Without this file, the log is that of Raft.
const MARKER: &str = "protocol";

/// The protocol whose files hold the log in the Raft directory `raft`.
pub(crate) fn protocol(raft: &Path) -> io::Result<Protocol> {
    let path = raft.join(MARKER);
    match fs::read_to_string(&path).as_deref().map(str::trim) {
        Ok("bully") => Ok(Protocol::Bully),
        Ok("raft") => Ok(Protocol::Raft),
        Ok(other) => {
            let text = format!("{} contains {other:?}, not raft or bully", path.display());
            Err(io::Error::new(io::ErrorKind::InvalidData, text))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Protocol::Raft),
        Err(error) => Err(io::Error::new(error.kind(), format!("{}: {error}", path.display()))),
    }
}

/// The folder of the log that counts, for messages.
pub(crate) fn folder(raft: &Path) -> PathBuf {
    folder_of(raft, protocol(raft).unwrap_or(Protocol::Raft))
}

pub(super) fn folder_of(raft: &Path, protocol: Protocol) -> PathBuf {
    raft.join(match protocol {
        Protocol::Raft => "log",
        Protocol::Bully => "journal",
    })
}

/// Opens the log that counts, or creates it.
pub(crate) fn open(raft: &Path) -> io::Result<Box<dyn OwnedLog>> {
    open_as(raft, protocol(raft)?)
}

pub(super) fn open_as(raft: &Path, protocol: Protocol) -> io::Result<Box<dyn OwnedLog>> {
    Ok(match protocol {
        Protocol::Raft => Box::new(Wal::open(&folder_of(raft, protocol))?),
        Protocol::Bully => Box::new(Journal::open(&folder_of(raft, protocol))?),
    })
}

impl LogStore {
    /// Moves the log of `raft_id` into the files of another protocol. Readers and writers wait while it is copied, so a
    /// snapshot should have made it short.
    ///
    /// # Errors
    /// When the disk refuses. The old log stays in use, unless it is unknown which of the two counts: then the store closes.
    pub(crate) fn move_to(&self, raft: &Path, to: Protocol, raft_id: u64) -> io::Result<()> {
        let _turn = self.moving();
        self.ends().ok_or_else(closed)?;
        let from = protocol(raft)?;
        if from == to {
            return Ok(());
        }
        // A move that was interrupted has left this folder.
        remove(&folder_of(raft, to))?;
        let moved = self.replace_by(raft, to, raft_id);
        match protocol(raft) {
            Ok(now) if now == from => remove(&folder_of(raft, to)).and(moved),
            Ok(_) if moved.is_ok() => remove(&folder_of(raft, from)),
            Ok(_) | Err(_) => moved,
        }
    }

    fn replace_by(&self, raft: &Path, to: Protocol, raft_id: u64) -> io::Result<()> {
        let mut next = open_as(raft, to)?;
        next.belong_to(raft_id)?;
        sync_directory(raft)?;
        let mut held = self.frozen();
        copy(held.as_deref().ok_or_else(closed)?, &mut *next)?;
        let word = if to == Protocol::Bully { "bully\n" } else { "raft\n" };
        if let Err(error) = write_durably(raft, MARKER, word.as_bytes()) {
            // A full disk refuses the new file before it gets its name.
            if protocol(raft).ok().is_none_or(|now| now == to) {
                *held = None;
            }
            return Err(error);
        }
        // The old log ends its pending writes here, before the new one gets any.
        *held = Some(next);
        Ok(())
    }
}

/// Copies the vote, the ends and the entries into an empty log, and returns when they are on the disk.
fn copy(from: &dyn Log, to: &mut dyn Log) -> io::Result<()> {
    let ends = from.ends();
    ends.purged.map_or(Ok(()), |purged| to.purge(purged))?;
    ends.vote.map_or(Ok(()), |vote| to.save_vote(vote, Done::new(drop)))?;
    let mut next = 0;
    loop {
        let entries = from.read(next, u64::MAX, APPEND_BYTES_MAX)?;
        let Some((last, _)) = entries.last() else { break };
        next = last.index.saturating_add(1);
        to.append(entries, Done::new(drop))?;
    }
    ends.committed.map_or(Ok(()), |committed| to.save_committed(committed))?;
    // A log writes in order, and fails all writes after a failed one.
    Done::wait_for(|done| to.append(Vec::new(), done))
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}
