//! Variants, adjudication, and engine options in order.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::engine_options::EngineOptions;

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
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum Variant {
    Standard,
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
    pub move_number: u16,
    /// Consecutive moves of each engine, without a capture or pawn move.
    #[schemars(range(min = 1, max = 65_535))]
    pub move_count: u16,
    /// Largest distance from zero, in centipawns.
    #[schemars(range(min = 0))]
    pub score: u32,
}

/// Adjudication of losses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct ResignRule {
    /// Consecutive moves of the losing engine.
    #[schemars(range(min = 1, max = 65_535))]
    pub move_count: u16,
    /// Smallest disadvantage, in centipawns.
    #[schemars(range(min = 0))]
    pub score: u32,
    /// Whether its opponent must score it as decided too.
    #[serde(default)]
    pub two_sided: bool,
}

/// A field of a resource cannot be either a map or a list, so `orderedOptions` is a field of its own.
pub(crate) fn join_options(
    options: BTreeMap<String, String>,
    ordered: Vec<EngineOption>,
) -> EngineOptions {
    let ordered = ordered.into_iter().map(|EngineOption { name, value }| (name, value));
    options.into_iter().chain(ordered).collect()
}

pub(crate) fn split_options(
    options: &EngineOptions,
) -> (BTreeMap<String, String>, Vec<EngineOption>) {
    let pairs = options.iter().map(|(name, value)| (name.clone(), value.clone()));
    if options.is_map() {
        (pairs.collect(), Vec::new())
    } else {
        (BTreeMap::new(), pairs.map(|(name, value)| EngineOption { name, value }).collect())
    }
}
