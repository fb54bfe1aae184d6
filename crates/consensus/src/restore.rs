//! A new cluster, offline: one voter with a fresh raft id, in a cluster of another name. It begins from a backup, or
//! from the copy of an agent that has lost all others.
//!
//! Agents of the old cluster cannot take part, since the new cluster has another name. Terms and indexes
//! continue after those of the backup. The mode epoch is one higher, so every fencing token of the new
//! cluster is greater than every token of the old one, including those that were granted after the backup.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use openraft::vote::RaftLeaderId as _;
use ringrift_core::command::{FORMAT, Refusal};
use ringrift_core::id::{NodeId, Position};
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_system::data_dir::sync_directory;
use ringrift_wire::backup::{BackupError, Head, Reader};

use crate::log::OwnedLog as _;
use crate::log::wal::Wal;
use crate::log::{self, APPEND_BYTES_MAX, Done, Log as _};
use crate::machine::snapshot::{SNAPSHOT_BYTES_MAX, SnapshotDirectory};
use crate::machine::{Replica, position_of};
use crate::type_config::{LeaderId, Membership, Vote};
use crate::{ConsensusError, Member, identity, runtime};

/// Directory of an unfinished restore. It gets its final name when it is complete.
const UNFINISHED: &str = "raft.restoring";
const FINISHED: &str = "raft";
/// The former copy of an agent that goes on alone, while the new one takes its place.
const FORMER: &str = "former";
/// Address of the restored agent in the log, until it is the leader and writes its real one.
const ADDRESS_UNKNOWN: &str = "127.0.0.1:1";

/// Why a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup cannot be used.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The disk refused.
    #[error("cannot {what} {}: {source}", path.display())]
    Disk {
        /// The failed operation.
        what: &'static str,
        /// On which file.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
    /// The raft id cannot be drawn.
    #[error(transparent)]
    Identity(#[from] ConsensusError),
    /// The backup or the copy is of a cluster without any entry.
    #[error("there is nothing to begin from: no cluster ever began there")]
    Empty,
    /// Its content cannot start a new cluster.
    #[error("this state cannot begin a new cluster: {0}")]
    Machine(#[from] Refusal),
    /// The head of the backup does not match its content.
    #[error(
        "the head of the backup names {said}, but its content is from {found}; use another backup"
    )]
    Mislabelled {
        /// The value in its head.
        said: String,
        /// The value in its content.
        found: String,
    },
}

/// The result of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The cluster whose state it has.
    pub former_cluster_id: String,
    /// The new cluster.
    pub cluster_id: String,
    /// The last entry that it begins with.
    pub position: Position,
    /// Work items that have not ended.
    pub unfinished: u64,
}

/// The copy of a cluster that an agent has in its data directory. An interrupted [`go_on_alone`] has it elsewhere.
#[must_use]
pub fn copy_in(data_dir: &Path) -> Option<PathBuf> {
    let places = [data_dir.join(FINISHED), data_dir.join(UNFINISHED).join(FORMER)];
    places.into_iter().find(|place| place.exists())
}

/// An interrupted restore must not look like the empty directory of a new agent.
pub(super) fn refuse_unfinished(raft: &Path) -> Result<(), ConsensusError> {
    let path = raft.with_file_name(UNFINISHED);
    if path.exists() {
        return Err(ConsensusError::Unfinished { path });
    }
    // A finished one may have been interrupted before it had removed this.
    let _missing = fs::remove_dir_all(raft.join(FORMER));
    Ok(())
}

/// Makes the log of a new cluster in `data_dir`, which must have none, from the backup in `from`. Its time begins at
/// `now`.
///
/// # Errors
/// [`RestoreError`]; a refusal leaves the directory as it was.
pub fn restore(
    from: File,
    data_dir: &Path,
    node_id: &NodeId,
    cluster_id: &str,
    now: Moment,
) -> Result<Restored, RestoreError> {
    restore_with(from, data_dir, node_id, cluster_id, now, |_| ())
}

/// Like [`restore`], and lets `adapt` change the state before it is written.
///
/// # Errors
/// As [`restore`].
pub fn restore_with(
    from: File,
    data_dir: &Path,
    node_id: &NodeId,
    cluster_id: &str,
    now: Moment,
    adapt: impl FnOnce(&mut Machine),
) -> Result<Restored, RestoreError> {
    let making = data_dir.join(UNFINISHED);
    let disk = |what| in_directory(&making, what);
    let restored = staged(&making, || {
        let (snapshots, mut replica) = load(from, &making)?;
        adapt(&mut replica.machine);
        begin(&making, &snapshots, replica, node_id, cluster_id, now)
    })?;
    fs::rename(&making, data_dir.join(FINISHED)).map_err(disk("rename"))?;
    sync_directory(data_dir).map_err(disk("sync the directory of"))?;
    Ok(restored)
}

/// Creates `making` for `fill`, and removes it after a failure, since no agent starts beside it.
fn staged(
    making: &Path,
    fill: impl FnOnce() -> Result<Restored, RestoreError>,
) -> Result<Restored, RestoreError> {
    fs::create_dir(making).map_err(in_directory(making, "create"))?;
    // If the removal fails too, the first error is the one to report.
    fill().inspect_err(|_| drop(fs::remove_dir_all(making)))
}

fn load(from: File, making: &Path) -> Result<(SnapshotDirectory, Replica), RestoreError> {
    let disk = |what| in_directory(making, what);
    let snapshots = making.join("snapshots");
    fs::create_dir_all(&snapshots).map_err(disk("create"))?;
    let head = unpack(from, &snapshots.join("current.snapshot"))?;

    // Reading it checks it once more, by the checksum of its own.
    let snapshots =
        SnapshotDirectory::open(snapshots, FORMAT).map_err(disk("open the snapshot in"))?;
    let replica = snapshots.load_backup().map_err(disk("read the snapshot in"))?;
    let position = position_of(replica.applied.ok_or(RestoreError::Empty)?);
    let told = |cluster: &str, at: Position| format!("{cluster:?} at {}.{}", at.term, at.index);
    let said = told(&head.cluster_id, Position { term: head.term, index: head.index });
    let found = told(replica.machine.cluster_id(), position);
    if said != found {
        return Err(RestoreError::Mislabelled { said, found });
    }
    Ok((snapshots, replica))
}

/// Makes the log of a new cluster from the copy in `data_dir`, and puts it in the place of the old log. This is for an
/// agent whose others are gone for good. No agent may run in the directory. Entries count even if no majority had
/// them: nobody is left to say otherwise. After a failure or a crash, a repeat goes on.
///
/// # Errors
/// [`RestoreError`]; the old copy is still there.
pub fn go_on_alone(
    data_dir: &Path,
    node_id: &NodeId,
    cluster_id: &str,
    now: Moment,
) -> Result<Restored, RestoreError> {
    let making = data_dir.join(UNFINISHED);
    let raft = data_dir.join(FINISHED);
    let disk = |what| in_directory(&making, what);
    // An earlier try may have ended while the copies changed places.
    let former = making.join(FORMER);
    if !raft.exists() && former.exists() {
        fs::rename(&former, &raft).map_err(disk("take the old copy out of"))?;
    }
    if !raft.exists() {
        return Err(RestoreError::Empty);
    }
    if making.exists() {
        fs::remove_dir_all(&making).map_err(disk("remove"))?;
    }
    let replica = newest(&raft).map_err(in_directory(&raft, "read the copy in"))?;
    let restored = staged(&making, || {
        let snapshots = SnapshotDirectory::open(making.join("snapshots"), FORMAT);
        let snapshots = snapshots.map_err(disk("create"))?;
        begin(&making, &snapshots, replica, node_id, cluster_id, now)
    })?;
    fs::rename(&raft, &former).map_err(disk("move the old copy into"))?;
    fs::rename(&making, &raft).map_err(disk("rename"))?;
    sync_directory(data_dir).map_err(disk("sync the directory of"))?;
    // The new copy has all of it.
    fs::remove_dir_all(raft.join(FORMER)).map_err(in_directory(&raft, "remove the old copy in"))?;
    Ok(restored)
}

/// The state after the last entry of a stopped agent's log.
fn newest(raft: &Path) -> io::Result<Replica> {
    let mut replica = SnapshotDirectory::open(raft.join("snapshots"), FORMAT)?.load()?;
    let wal = log::files::open(raft)?;
    loop {
        let next = replica.applied.map_or(0, |applied| applied.index.saturating_add(1));
        let entries = wal.read(next, u64::MAX, APPEND_BYTES_MAX)?;
        if entries.is_empty() {
            return Ok(replica);
        }
        for (log_id, bytes) in entries {
            replica.follow(log::decode(log_id, &bytes)?)?;
        }
    }
}

/// Writes the snapshot and the log of a new cluster, whose only voter is `node_id`.
fn begin(
    making: &Path,
    snapshots: &SnapshotDirectory,
    mut replica: Replica,
    node_id: &NodeId,
    cluster_id: &str,
    now: Moment,
) -> Result<Restored, RestoreError> {
    let disk = |what| in_directory(making, what);
    let last = replica.applied.ok_or(RestoreError::Empty)?;
    let position = position_of(last);
    let former_cluster_id = replica.machine.cluster_id().to_owned();
    replica.machine.begin_anew(cluster_id, now)?;
    let raft_id = identity::load_or_create(making, runtime::entropy)?;
    let alone = Member {
        node_id: node_id.clone(),
        raft_address: ADDRESS_UNKNOWN.to_owned(),
        http_address: ADDRESS_UNKNOWN.to_owned(),
        zone: None,
    };
    let voters = vec![BTreeSet::from([raft_id])];
    let membership = openraft::Membership::new(voters, BTreeMap::from([(raft_id, alone)]));
    let membership = membership.map_err(|error| io::Error::other(error.to_string()));
    replica.membership =
        Membership::new(Some(last), membership.map_err(disk("name the voter in"))?);
    snapshots.write(&replica.freeze(), snapshots.room()).map_err(disk("write the snapshot in"))?;
    // The first election uses the next term, so terms keep increasing too.
    let vote = Vote { leader_id: LeaderId::new(position.term, raft_id), committed: false };
    save_vote(&making.join("log"), vote).map_err(disk("write the log in"))?;

    let unfinished = replica.machine.counts().unfinished();
    // Everything must be on the disk before the directory gets its final name.
    for folder in [&making.join("log"), making] {
        sync_directory(folder).map_err(disk("sync the directory of"))?;
    }
    Ok(Restored { former_cluster_id, cluster_id: cluster_id.to_owned(), position, unfinished })
}

fn in_directory(path: &Path, what: &'static str) -> impl FnOnce(io::Error) -> RestoreError + use<> {
    let path = path.to_owned();
    move |source| RestoreError::Disk { what, path, source }
}

/// Writes the snapshot that the backup carries, and checks each block on the way.
fn unpack(from: File, to: &Path) -> Result<Head, RestoreError> {
    let disk = |source| RestoreError::Disk { what: "write", path: to.to_owned(), source };
    let mut backup = Reader::open(io::BufReader::new(from))?;
    let mut file = File::create(to).map_err(disk)?;
    let mut total: u64 = 0;
    while let Some(block) = backup.block()? {
        total = total.saturating_add(block.len() as u64);
        if total > SNAPSHOT_BYTES_MAX {
            let text = format!("a snapshot of more than {SNAPSHOT_BYTES_MAX} bytes");
            return Err(disk(io::Error::other(text)));
        }
        file.write_all(&block).map_err(disk)?;
    }
    file.sync_all().map_err(disk)?;
    Ok(backup.head().clone())
}

fn save_vote(log: &Path, vote: Vote) -> io::Result<()> {
    let mut wal = Wal::open(log)?;
    wal.belong_to(vote.leader_id.node_id)?;
    Done::wait_for(|done| wal.save_vote(vote, done))
}
