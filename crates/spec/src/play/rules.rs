//! The variant, adjudication and clock scaling of a run.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::format::{FORMAT_10, FORMAT_11, newest, since};

/// The optional rules of a run's games. All but `log_dialogue` are for chess.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Rules {
    /// The kind of chess.
    pub variant: Variant,
    /// Adjudicates a draw by the engines' scores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draw: Option<DrawRule>,
    /// Adjudicates a loss by the engines' scores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resign: Option<ResignRule>,
    /// Nodes per second of the run's second engine on the machine that the time limits are meant for. A node on which it
    /// is half as fast doubles them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale_nps: Option<u64>,
    /// Whether each line to and from the engines goes to the pair's log.
    pub log_dialogue: bool,
    /// Pairs that one process of a UCI engine may play, 1 to 20. By default 1 under a time limit, and 20 otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_engines: Option<u32>,
    /// Whether the comment on each move has the engine's node count.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pgn_nodes: bool,
}

/// A kind of chess.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Variant {
    /// Standard chess.
    #[default]
    Standard,
    /// Chess960, also with different back ranks for the two sides.
    Chess960,
}

/// A game is drawn when both engines have scored it near zero for some moves without a capture or pawn move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DrawRule {
    /// Full moves that must have been played, including those of the opening.
    #[serde(default)]
    pub move_number: u16,
    /// Consecutive moves of each engine.
    pub move_count: u16,
    /// Largest distance from zero, in centipawns.
    pub score: u32,
}

/// An engine loses when it has scored the game as lost for some moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResignRule {
    /// Consecutive moves of the engine.
    pub move_count: u16,
    /// Smallest disadvantage, in centipawns.
    pub score: u32,
    /// Whether its opponent must score it as decided too.
    #[serde(default)]
    pub two_sided: bool,
}

impl Rules {
    /// Whether none is set.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn format(&self) -> u16 {
        let Self { variant, draw, resign, scale_nps, log_dialogue, keep_engines, pgn_nodes } =
            *self;
        newest([
            match variant {
                Variant::Standard => 1,
                Variant::Chess960 => FORMAT_10,
            },
            draw.map_or(1, |DrawRule { move_number: _, move_count: _, score: _ }| FORMAT_10),
            resign.map_or(1, |ResignRule { move_count: _, score: _, two_sided: _ }| FORMAT_10),
            since(FORMAT_10, scale_nps.is_some() || log_dialogue),
            since(FORMAT_11, keep_engines.is_some() || pgn_nodes),
        ])
    }
}
