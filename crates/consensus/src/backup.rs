//! A consistent copy of everything, from any agent that follows the log: a snapshot that is written
//! for the occasion.

use std::fs::File;
use std::sync::Arc;

use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver as _;
use ringrift_core::id::Position;
use ringrift_core::machine::Frozen;
use tokio::sync::OwnedSemaphorePermit;

use crate::machine::snapshot::SNAPSHOT_BYTES_MAX;
use crate::machine::{Replica, position_of};
use crate::{Consensus, Role, SnapshotError, runtime};

/// Committed entries that an agent may not have applied yet: what a busy one has on its way.
const LAG_ENTRIES_MAX: u64 = 1_000;

/// Why there is no backup.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    /// This agent is not in step with the leader, so its copy may be old.
    #[error("this agent is not in step: {reason}; ask another one")]
    OutOfStep {
        /// The problem.
        reason: String,
    },
    /// Another backup is being taken here.
    #[error("another backup is being taken here; ask again when it is done")]
    Busy,
    /// The snapshot was not written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The snapshot could not be opened.
    #[error("the snapshot could not be opened: {cause}")]
    Failed {
        /// Why.
        cause: String,
    },
}

/// A snapshot in an open file without a name.
#[derive(Debug)]
pub struct Backup {
    /// The cluster.
    pub cluster_id: String,
    /// The last entry that it reflects.
    pub position: Position,
    /// The snapshot's file, from its beginning.
    pub file: File,
    /// Its bytes.
    pub bytes: u64,
    /// Kept until the backup has been read: one at a time.
    _turn: OwnedSemaphorePermit,
}

impl Consensus {
    /// Takes a backup of everything that this agent has applied. It also returns exactly those facts, which tell the
    /// blobs that the backup needs.
    ///
    /// # Errors
    /// [`BackupError`] describes the problem, and whether another agent may succeed.
    pub fn backup(&self) -> BoxFuture<'_, Result<(Backup, Frozen), BackupError>> {
        Box::pin(async move {
            let turn = Arc::clone(&self.inner.backup_turn).try_acquire_owned();
            let turn = turn.map_err(|_busy| BackupError::Busy)?;
            self.must_be_in_step()?;
            let failed =
                |cause: &dyn std::fmt::Display| BackupError::Failed { cause: cause.to_string() };
            let snapshots = self.inner.snapshots.clone();
            let frozen = self.inner.shared.read(Replica::freeze);
            let position = frozen.applied.map(position_of).unwrap_or_default();
            let write = move || {
                let (draft, bytes) = snapshots.write_draft(&frozen, snapshots.room())?;
                Ok((draft.file.try_clone()?, bytes, frozen.machine))
            };
            let written = runtime::after_others("backup", write).await.flatten();
            let (mut file, bytes, facts) =
                written.map_err(|error| SnapshotError::Unwritten { cause: error.to_string() })?;
            std::io::Seek::rewind(&mut file).map_err(|error| failed(&error))?;
            debug_assert!(bytes <= SNAPSHOT_BYTES_MAX);
            let cluster_id = self.read(|machine| machine.cluster_id().to_owned());
            tracing::info!(index = position.index, bytes, "backup taken");
            Ok((Backup { cluster_id, position, file, bytes, _turn: turn }, facts))
        })
    }

    fn must_be_in_step(&self) -> Result<(), BackupError> {
        let refuse = |reason: String| Err(BackupError::OutOfStep { reason });
        let leadership = self.inner.leadership.borrow().clone();
        if !leadership.initialized {
            return refuse("it is not part of a cluster yet".to_owned());
        }
        match leadership.role {
            Role::Leader | Role::Follower | Role::Learner => {}
            Role::Candidate | Role::Stopped => {
                return refuse(format!("it is {}", leadership.role.as_str()));
            }
        }
        if leadership.leader.is_none() {
            return refuse("it knows no leader".to_owned());
        }
        if let Some(age) = self.out_of_touch() {
            return refuse(format!(
                "it has had no contact with its cluster for {} s",
                age.as_secs()
            ));
        }
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let index =
            |log_id: Option<crate::type_config::LogId>| log_id.map_or(0, |log_id| log_id.index);
        let behind = index(metrics.cluster_committed).saturating_sub(index(metrics.last_applied));
        if behind > LAG_ENTRIES_MAX {
            return refuse(format!("it lacks {behind} entries"));
        }
        Ok(())
    }
}
