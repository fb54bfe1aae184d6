//! Results as they are stored and sent.

use serde::{Deserialize, Serialize};

use crate::rating::Results;

/// Results from the side of the first of two players.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counted {
    /// Single games in which it had the first move: lost, drawn, won.
    Games([u32; 3]),
    /// Pairs: lost twice, lost and drawn, level, won and drawn, won twice.
    Pairs([u32; 5]),
}

impl From<Counted> for Results {
    fn from(counted: Counted) -> Self {
        match counted {
            Counted::Games(counts) => Self::Games(counts.into()),
            Counted::Pairs(counts) => Self::Pairs(counts.into()),
        }
    }
}
