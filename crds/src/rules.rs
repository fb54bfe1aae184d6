//! Variants, adjudication, and engine options in order.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One option of an engine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct EngineOption {
    /// Its name.
    #[schemars(length(min = 1, max = 128))]
    pub name: String,
    /// Its value; empty for a button.
    #[schemars(length(max = 1_024))]
    pub value: String,
}

/// A kind of chess.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Variant {
    /// Standard chess.
    Standard,
    /// Chess960.
    Chess960,
}

/// Adjudication of draws.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct DrawRule {
    /// Full moves that must have been played, including those of the opening.
    #[serde(default)]
    #[schemars(range(min = 0, max = 65_535))]
    pub move_number: i32,
    /// Consecutive moves of each engine, without a capture or pawn move.
    #[schemars(range(min = 1, max = 65_535))]
    pub move_count: i32,
    /// Largest distance from zero, in centipawns.
    #[schemars(range(min = 0))]
    pub score: i32,
}

/// Adjudication of losses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct ResignRule {
    /// Consecutive moves of the losing engine.
    #[schemars(range(min = 1, max = 65_535))]
    pub move_count: i32,
    /// Smallest disadvantage, in centipawns.
    #[schemars(range(min = 0))]
    pub score: i32,
    /// Whether its opponent must score it as decided too.
    #[serde(default)]
    pub two_sided: bool,
}
