//! The format that all members know.
//!
//! Log entries, snapshots and messages between agents share one number. Example: agents of the old version know
//! format 1, those of the new version formats 1 and 2. While one of three members is old, all write format 1. When
//! the last one is upgraded, the leader raises the cluster's format to 2. From then on the old version cannot take
//! part any more: it would misread what the others write.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use futures::future::BoxFuture;
use ringrift_core::command::Command;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;

use crate::{Consensus, ProposeError};

/// Whether the cluster can use a newer format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextFormat {
    /// The leader knows no newer format.
    None,
    /// All members know this newer one.
    Known(u16),
    /// This member knows no newer format.
    Old(NodeId),
    /// This member does not reply, and may be an old one.
    Silent(NodeId),
}

/// A file that is whole, in a format that this version does not read.
pub(crate) fn of_another_version(kind: &str, path: &Path) -> io::Error {
    let text = format!(
        "the {kind} {} was written by another version of RingRift; nothing was changed. Start that version \
         again, or give this one an empty --data-dir",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// A data directory of format 0, whose state can be upgraded only through a backup.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} has storage format 0 (release 379de6e), which cannot be upgraded in place; nothing was changed. To keep its data:\n  \
     1. Start the cluster with that release, and run its `ringrift cluster backup FILE`.\n  \
     2. Stop all agents, and run this version's `ringrift-agent restore --from FILE --data-dir NEW_DIRECTORY`.\n  \
     3. Start this version in the new directory, and join the other agents with empty data directories.",
    .0.display()
)]
pub struct Format0Directory(PathBuf);

/// Checks a data directory without changing it. Unreadable files are reported later, when the log is opened.
///
/// # Errors
/// When it holds a log of format 0.
pub fn refuse_format_0(data_dir: &Path) -> Result<(), Format0Directory> {
    for segment in fs::read_dir(data_dir.join("raft/log")).into_iter().flatten().flatten() {
        let mut magic = [0; 8];
        let read = File::open(segment.path()).and_then(|mut file| file.read_exact(&mut magic));
        if read.is_ok() && magic == *b"RRWAL001" {
            return Err(Format0Directory(data_dir.to_owned()));
        }
    }
    Ok(())
}

impl Consensus {
    /// Asks all members for the formats that they know. Call this on the leader only.
    pub fn next_format(&self) -> BoxFuture<'_, NextFormat> {
        Box::pin(async move {
            let present = self.read(Machine::format);
            let mut common = self.inner.caller.format();
            if common <= present {
                return NextFormat::None;
            }
            let membership = self.membership();
            let others = membership.nodes().filter(|(raft_id, _)| **raft_id != self.inner.raft_id);
            for (_, member) in others {
                match self.inner.caller.identify(member).await {
                    Ok(identity) if identity.format <= present => {
                        return NextFormat::Old(member.node_id.clone());
                    }
                    Ok(identity) => common = common.min(identity.format),
                    Err(_unreachable) => return NextFormat::Silent(member.node_id.clone()),
                }
            }
            NextFormat::Known(common)
        })
    }

    /// Raises the cluster's format to the newest that all members know. Returns the result of its last look at them.
    ///
    /// # Errors
    /// When this agent does not lead, or the proposal fails.
    pub async fn raise_format(&self) -> Result<NextFormat, ProposeError> {
        // No agent of an old version is added meanwhile.
        let _turn = self.inner.membership_turn.lock().await;
        let next = self.next_format().await;
        if let NextFormat::Known(format) = next {
            self.propose(vec![Command::RaiseFormat { format }]).await?;
        }
        Ok(next)
    }
}
