//! The Raft id identifies a data directory in elections. It is chosen at random once and never changes.
//!
//! A voter that lost its disk returns under another Raft id, so that its empty log cannot stand for the
//! votes and entries that the old one had confirmed. If only the log is missing, for example because its
//! disk is not mounted, the agent does not start. The log has the Raft id too, and gets it before the file
//! does.
//!
//! A voter whose disk has gone back gives its raft id up and keeps its log: see [`super::promise`].

use std::fs;
use std::io;
use std::path::Path;

use ringrift_system::data_dir::{sync_directory, write_durably};

use crate::ConsensusError;
use crate::log::{OwnedLog, files};
use crate::runtime;

const FILE_NAME: &str = "raft-id";
/// File with the Raft id that was given up. It tells the leader which member this agent replaces.
const FORMER_FILE_NAME: &str = "former-raft-id";

/// The raft id of `data_dir`: read, or drawn by `entropy` and written durably.
pub(super) fn load_or_create(
    data_dir: &Path,
    entropy: impl FnOnce() -> io::Result<u64>,
) -> Result<u64, ConsensusError> {
    if let Some(raft_id) = read(data_dir, FILE_NAME)? {
        return Ok(raft_id);
    }
    // Zero means that there is none.
    let raft_id = entropy().map_err(disk("draw a raft id for", data_dir))?.max(1);
    write(data_dir, FILE_NAME, raft_id)?;
    Ok(raft_id)
}

/// The Raft id in an agent's data directory, if it has a readable one.
#[must_use]
pub fn stored_raft_id(data_dir: &Path) -> Option<u64> {
    read(&data_dir.join("raft"), FILE_NAME).ok()?
}

/// The Raft id that the agent had before `raft_id`, if it gave one up.
pub(super) fn former(data_dir: &Path, raft_id: u64) -> Result<Option<u64>, ConsensusError> {
    // A crash may come after it was written and before another one was taken.
    Ok(read(data_dir, FORMER_FILE_NAME)?.filter(|former| *former != raft_id))
}

/// Replaces `raft_id` by a new one and keeps the log, which must be closed. A repeat changes nothing.
pub(super) fn renounce(data_dir: &Path, raft_id: u64) -> Result<(), ConsensusError> {
    let mut log = files::open(data_dir).map_err(disk("open the log in", data_dir))?;
    if log.owner() != Some(raft_id) {
        return Ok(());
    }
    write(data_dir, FORMER_FILE_NAME, raft_id)?;
    // A start without this file uses the Raft id of the log. So the two agree after a crash at any point.
    fs::remove_file(data_dir.join(FILE_NAME)).map_err(disk("remove the raft id in", data_dir))?;
    sync_directory(data_dir).map_err(disk("sync", data_dir))?;
    let next = runtime::entropy().map_err(disk("draw a raft id for", data_dir))?.max(1);
    log.belong_to(next).map_err(disk("write the log in", data_dir))?;
    write(data_dir, FILE_NAME, next)
}

/// Takes `next` in the place of `raft_id`, for a log that does not say whose it is.
#[cfg(feature = "simulation")]
pub(super) fn replace(data_dir: &Path, raft_id: u64, next: u64) -> Result<(), ConsensusError> {
    write(data_dir, FORMER_FILE_NAME, raft_id)?;
    write(data_dir, FILE_NAME, next)
}

fn disk(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> ConsensusError {
    let path = path.to_owned();
    move |source| ConsensusError::Disk { what, path, source }
}

/// The raft id in a file; `None` when there is no such file.
fn read(data_dir: &Path, name: &str) -> Result<Option<u64>, ConsensusError> {
    let path = data_dir.join(name);
    match fs::read_to_string(&path) {
        Ok(text) => match u64::from_str_radix(text.trim(), 16) {
            Ok(raft_id) if raft_id != 0 => Ok(Some(raft_id)),
            Ok(_) | Err(_) => Err(ConsensusError::Identity { path, text }),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(disk("read", &path)(error)),
    }
}

fn write(data_dir: &Path, name: &str, raft_id: u64) -> Result<(), ConsensusError> {
    let written = write_durably(data_dir, name, format!("{raft_id:016x}\n").as_bytes());
    written.map_err(disk("write", &data_dir.join(name)))
}

/// The raft id of `data_dir`, which must be that of its log.
pub(super) fn of_log(data_dir: &Path, log: &mut dyn OwnedLog) -> Result<u64, ConsensusError> {
    let raft_id = load_or_create(data_dir, || match log.owner() {
        // The first start ended in between, or the file was lost.
        Some(owner) => Ok(owner),
        None => {
            let raft_id = runtime::entropy()?.max(1);
            log.belong_to(raft_id)?;
            Ok(raft_id)
        }
    })?;
    let problem = match log.owner() {
        Some(owner) if owner == raft_id => return Ok(raft_id),
        Some(owner) => format!("is the log of raft id {owner:016x}, not of {raft_id:016x}"),
        None => format!("is empty, and raft id {raft_id:016x} has had a log there"),
    };
    Err(ConsensusError::Log { path: files::folder(data_dir), problem })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_is_drawn_once() {
        let directory = tempfile::tempdir().unwrap();
        let first = load_or_create(directory.path(), || Ok(42)).unwrap();
        let again = load_or_create(directory.path(), || Ok(43)).unwrap();
        assert_eq!((first, again), (42, 42));
    }

    #[test]
    fn zero_is_never_an_id() {
        let directory = tempfile::tempdir().unwrap();
        assert_ne!(load_or_create(directory.path(), || Ok(0)).unwrap(), 0);
    }

    #[test]
    fn a_damaged_file_is_refused_and_kept() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(FILE_NAME), "not a number").unwrap();
        let refused = load_or_create(directory.path(), || Ok(1));
        assert!(matches!(refused, Err(ConsensusError::Identity { .. })), "{refused:?}");
        let kept = fs::read_to_string(directory.path().join(FILE_NAME)).unwrap();
        assert_eq!(kept, "not a number");
    }

    #[test]
    fn a_raft_id_that_was_given_up_is_remembered_and_does_not_return() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let start = || of_log(path, &mut *files::open(path).unwrap()).unwrap();
        let first = start();
        assert_eq!(former(path, first).unwrap(), None);
        renounce(path, first).unwrap();
        let second = start();
        assert_ne!(second, first);
        assert_eq!(former(path, second).unwrap(), Some(first));
        renounce(path, first).unwrap();
        assert_eq!(start(), second, "it was given up already");

        // The agent crashed before it got a new Raft id.
        write(path, FORMER_FILE_NAME, second).unwrap();
        fs::remove_file(path.join(FILE_NAME)).unwrap();
        assert_eq!(start(), second);
        assert_eq!(former(path, second).unwrap(), None);
    }
}
