//! The spec of an Optimization.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Play, Stop};
use crate::pair::{EngineOptions, Limit};
use crate::texts;
use crate::word::words;
use crate::work::Resources;

/// The search for the strongest values of an engine's parameters.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OptimizationSpec {
    /// The search. The default is `spsa`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub method: Option<SearchMethod>,
    /// The engine.
    pub engine: TunedEngine,
    /// Its parameters: at most 1,024 for SPSA, and 64 for CMA-ES.
    pub parameters: Vec<TunedParameter>,
    /// The pairs of the whole search. They are rounded up to whole generations.
    pub pairs: u32,
    /// Duels of one generation, at most 256. The default is 32 for SPSA, and 128 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duels: Option<u32>,
    /// Pairs of one duel. The default is 1 for SPSA, and 2 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pairs_per_duel: Option<u32>,
    /// For SPSA: the move of a value for each net win in the last pair, as a part of its step. The default is 0.002.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    /// How games are played. All randomness derives from its seed.
    #[serde(default)]
    pub play: Play,
    /// When the gauntlet of the last values against those of the start ends.
    #[serde(default)]
    pub confirm: Stop,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
}

words! {
    /// A search.
    pub enum SearchMethod {
        /// SPSA with the schedule of fishtest.
        Spsa = "spsa",
        /// CMA-ES.
        Cmaes = "cmaes",
    }
}

/// The engine whose parameters are tuned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TunedEngine {
    /// Program and arguments. `{name}` becomes the value of that parameter.
    pub argv: Vec<String>,
    /// Its fixed options. Each parameter that is not in `argv` becomes a further one.
    #[serde(default, deserialize_with = "texts::options")]
    #[schema(schema_with = texts::options_schema)]
    pub options: EngineOptions,
    /// Limit of each search.
    pub limit: Limit,
}

/// A parameter of the engine.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TunedParameter {
    /// Its name.
    pub name: String,
    /// Its first value.
    pub start: f64,
    /// Its smallest value.
    pub min: f64,
    /// Its largest value.
    pub max: f64,
    /// A change that is worth a few Elo. The default is a twentieth of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<f64>,
    /// The digits after the point that the engine gets, at most 6. By default it gets whole numbers.
    #[serde(default)]
    pub decimals: u8,
}
