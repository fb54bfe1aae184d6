//! The record of an accepted pair.

use alloc::string::String;

use ringrift_stats::Score;
use serde::{Deserialize, Serialize};

use crate::id::{NodeId, WorkId};
use crate::time::Moment;

// Each replica holds a million of them for one long test.
const _: () = assert!(size_of::<Pair>() <= 64);

/// One accepted pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    /// The work item that reported it.
    pub work_id: WorkId,
    /// The node that played it.
    pub node: NodeId,
    /// When it was accepted.
    pub at: Moment,
    /// The games, from the first contestant's side.
    pub games: [ScoredGame; 2],
}

impl Pair {
    /// Both scores, in order of play.
    #[must_use]
    pub fn scores(&self) -> [Score; 2] {
        self.games.map(|game| game.score)
    }

    /// Whether a contestant lost a game of it by its own fault.
    #[must_use]
    pub fn has_fault(&self) -> bool {
        use Ending::{Crash, Hang, IllegalMove, TimeLoss};
        self.games.iter().any(|game| matches!(game.ending, Crash | Hang | IllegalMove | TimeLoss))
    }
}

/// A [`GameResult`] that has a score, and so needs no room for an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "GameResult", into = "GameResult")]
pub struct ScoredGame {
    /// The first contestant's score.
    pub score: Score,
    /// How it ended.
    pub ending: Ending,
    /// Plies played after the opening.
    pub plies: u16,
    /// Hash of all moves.
    pub moves_hash: u64,
}

impl TryFrom<GameResult> for ScoredGame {
    type Error = String;

    fn try_from(
        GameResult { score, ending, plies, moves_hash }: GameResult,
    ) -> Result<Self, String> {
        Ok(Self { score: score?, ending, plies, moves_hash })
    }
}

impl From<ScoredGame> for GameResult {
    fn from(ScoredGame { score, ending, plies, moves_hash }: ScoredGame) -> Self {
        Self { score: Ok(score), ending, plies, moves_hash }
    }
}

/// One game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GameResult {
    /// The first contestant's score, or why there is none.
    pub score: Result<Score, String>,
    /// How it ended.
    pub ending: Ending,
    /// Plies played after the opening.
    pub plies: u16,
    /// Hash of all moves: the same pair played twice at fixed nodes must give the same.
    pub moves_hash: u64,
}

/// How a game ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Mate.
    Checkmate,
    /// No legal move, no check.
    Stalemate,
    /// Threefold repetition.
    Repetition,
    /// Fifty moves without progress.
    FiftyMoves,
    /// Neither side can mate.
    InsufficientMaterial,
    /// Adjudicated at the ply limit.
    PlyLimit,
    /// An engine played an illegal move and lost.
    IllegalMove,
    /// An engine exceeded its move time: its loss.
    TimeLoss,
    /// An engine's process ended: its loss.
    Crash,
    /// An engine did not reply within the reply timeout and lost.
    Hang,
    /// The game was not played to an end through no fault of a player: no score.
    Infrastructure,
    /// A rule ended it that has no word here: a resignation, or a rule of another game than chess.
    Rules,
}
