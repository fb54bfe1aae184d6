//! Checkpoints and copies of logs: a task's call to its agent, and the agent's requests to the leader.

use std::fmt;

use ringrift_spec::data::BlobId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The Unix socket beside a task's checkpoint directory. Connecting to it asks for a checkpoint. The agent sends a space each second,
/// and then a [`CheckpointOutcome`] as JSON.
pub const CHECKPOINT_SOCKET: &str = "agent.sock";

/// The result of a task's request for a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "status", rename_all = "snake_case")]
pub enum CheckpointOutcome {
    /// The next attempt will get it.
    Stored {
        /// Its copies on nodes and in the object store; absent if the leader did not tell.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        copies: Option<usize>,
        /// Why it may not outlive this node.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    },
    /// The agent has a copy, and stores it when it reaches a leader.
    Deferred,
    /// The agent did not reply.
    Skipped,
    /// The caller is a rank other than 0, which cannot know whether that one has finished writing.
    Ignored,
    /// It was not stored.
    Failed {
        /// The cause.
        error: String,
    },
}

impl fmt::Display for CheckpointOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stored { warning: None, .. } => f.write_str("the checkpoint is stored"),
            Self::Stored { warning: Some(warning), .. } => write!(f, "warning: {warning}"),
            Self::Deferred => {
                f.write_str("the checkpoint waits on this node until it reaches a leader")
            }
            Self::Skipped => {
                f.write_str("the checkpoint was skipped, since this node's agent does not reply")
            }
            Self::Ignored => f.write_str("only rank 0 stores checkpoints"),
            Self::Failed { error } => write!(f, "cannot store the checkpoint: {error}"),
        }
    }
}

/// A checkpoint that a task keeps.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CheckpointStatus {
    /// Its digest.
    #[schema(value_type = String)]
    pub digest: BlobId,
    /// Unix time at which it was stored.
    pub stored_at: f64,
    /// Whether a part of it is neither on a node nor in the object store.
    pub lost: bool,
}

/// A start of a task without its newest checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckpointFallback {
    /// That checkpoint.
    #[schema(value_type = String)]
    pub lost: BlobId,
    /// The one that it got instead; null for an empty directory.
    #[schema(value_type = Option<String>)]
    pub checkpoint: Option<BlobId>,
    /// Whether an attempt has failed with that checkpoint, which an eviction may have left half-written.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub torn: bool,
}

impl fmt::Display for CheckpointFallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lost = self.lost;
        if self.torn {
            write!(f, "failed with its checkpoint {lost}, which may be half-written, and ")?;
        } else {
            write!(f, "lost its checkpoint {lost}, and ")?;
        }
        match self.checkpoint {
            Some(older) => write!(f, "fell back to {older}"),
            None => f.write_str("started with an empty directory"),
        }
    }
}

/// Body of `POST /work/checkpoint`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KeepCheckpoint {
    /// The item.
    pub work_id: String,
    /// Token of the claim.
    pub token: String,
    /// The stored directory. Without it the request only checks the claim.
    #[schema(value_type = Option<String>)]
    pub digest: Option<BlobId>,
    /// Within one claim, a checkpoint does not replace one with a higher number.
    pub sequence: u64,
    /// False if the task may have been writing. Such a checkpoint does not replace a whole one.
    pub whole: bool,
    /// Whether the task has exited with an error. If the next attempt fails, the one after gets an older checkpoint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_error: bool,
}

/// Body of `POST /work/log_copy`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KeepLog {
    /// The item.
    pub work_id: String,
    /// The number of the start, from 1.
    pub attempt: u32,
    /// The blob with both streams.
    #[schema(value_type = String)]
    pub log: BlobId,
    /// The blob with the offsets at which the log switches between the streams.
    #[schema(value_type = Option<String>)]
    pub switches: Option<BlobId>,
}
