//! The result of a task that has played several pairs. The worker writes it, and the state machine reads it.

use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::play::seats::Score;

/// A fault of a contestant, which is its loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GameFault {
    /// It played a move that is not legal.
    IllegalMove,
    /// It exceeded its time.
    TimeLoss,
    /// Its process ended.
    Crash,
    /// It did not reply.
    Hang,
}

/// The score, the fault, the plies and the hash of the moves. Names would not fit into a result.
pub type BatchGame = (Score, Option<GameFault>, u16, u64);

/// The pairs of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchSummary {
    /// The runner's reports, one after the other.
    pub blob: BlobId,
    /// The length of each report, and its games.
    pub pairs: Vec<(u32, [BatchGame; 2])>,
}

impl BatchSummary {
    /// Its field in the runner's part of a result.
    pub const FIELD: &str = "ringrift-batch";

    /// Finds it in the JSON of a result.
    #[must_use]
    pub fn in_result(text: &str) -> Option<Self> {
        let result: serde_json::Value = serde_json::from_str(text).ok()?;
        Self::deserialize(&result["of_runner"][Self::FIELD]).ok()
    }
}
