//! The checkpoints and logs that outlive the node of an attempt.

use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::id::Token;

/// Stored files of an attempt that the cluster is asked to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Artifact {
    /// The directory that later attempts start with.
    Checkpoint {
        /// The token of the claim.
        token: Token,
        /// `None` only checks the claim.
        checkpoint: Option<Checkpoint>,
    },
    /// The output of a failed or evicted attempt. It needs no token, since it may come after the claim has ended.
    Log(LogCopy),
    /// The directory of an evicted attempt that exited with an error. A launcher does that after its ranks have saved, and also
    /// after they have died in the middle of it.
    CheckpointAfterError {
        /// The token of the claim.
        token: Token,
        /// The directory.
        checkpoint: Checkpoint,
    },
}

/// A stored checkpoint directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// Its digest.
    pub tree: BlobId,
    /// Orders the checkpoints of one claim, whose requests may overtake each other.
    pub sequence: u64,
    /// False if a signal ended the task, which may then have been writing.
    pub is_whole: bool,
}

/// The stored output of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogCopy {
    /// The number of its start, from 1.
    pub attempt: u32,
    /// Both streams.
    pub log: BlobId,
    /// The offsets at which the log switches between the streams; `None` if all is standard output.
    pub switches: Option<BlobId>,
}

impl LogCopy {
    /// Its one or two blobs.
    pub fn blobs(self) -> impl Iterator<Item = BlobId> {
        core::iter::once(self.log).chain(self.switches)
    }
}
