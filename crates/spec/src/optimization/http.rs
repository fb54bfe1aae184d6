//! The spec of an Optimization.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::engine_options::EngineOptions;
use crate::gauntlet::http::{Stop, stop_of};
use crate::id::RunId;
use crate::optimization::stored;
use crate::optimization::stored::{Method, Parameter};
use crate::parsers::Parsers;
use crate::play::http::{Limit, Play, play_of};
use crate::program::placeholder::Braces;
use crate::resources::http::{Resources, demand};
use crate::words;
use crate::{play, texts};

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
    #[serde(default)]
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
    /// Its largest value. If it equals `min`, the parameter is fixed.
    pub max: f64,
    /// A change that is worth a few Elo. The default is a twentieth of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<f64>,
    /// The digits after the point that the engine gets, at most 6. By default it gets whole numbers.
    #[serde(default)]
    pub decimals: u8,
    /// For SPSA: its own rate, instead of that of the spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
}

/// fishtest's default for the last rate of SPSA.
pub const RATE_DEFAULT: f64 = 0.002;
/// Its default for the steps in a parameter's range.
const STEPS_OF_RANGE: f64 = 20.0;
/// Duels of a generation, and pairs of a duel. CMA-ES needs many duels, since noise decides most ranks.
const SPSA_SIZES: (u32, u32) = (32, 1);
const CMA_SIZES: (u32, u32) = (128, 2);

/// A spec that can be run.
pub fn spec(
    parsers: Parsers,
    id: &RunId,
    spec: OptimizationSpec,
) -> Result<stored::OptimizationSpec, SpecError> {
    let OptimizationSpec {
        method,
        engine,
        parameters,
        pairs,
        duels,
        pairs_per_duel,
        rate,
        play,
        confirm,
        resources,
    } = spec;
    let (method, usual) = match (method.unwrap_or(SearchMethod::Spsa), rate) {
        (SearchMethod::Spsa, rate) => {
            (Method::Spsa { rate: rate.unwrap_or(RATE_DEFAULT).into() }, SPSA_SIZES)
        }
        (SearchMethod::Cmaes, None) => (Method::Cma, CMA_SIZES),
        (SearchMethod::Cmaes, Some(_)) => {
            return Err(SpecError::new("rate", "needs method: spsa"));
        }
        (SearchMethod::Unknown(word), _) => {
            return Err(SpecError::new(
                "method",
                format!("must be spsa or cmaes, but is {word:.40}"),
            ));
        }
    };
    let duels = duels.unwrap_or(usual.0);
    let pairs_per_duel = pairs_per_duel.unwrap_or(usual.1);
    let TunedEngine { argv, options, limit } = engine;
    let mut spec = stored::OptimizationSpec {
        method,
        engine: play::http::Contestant { name: "engine".to_owned(), argv, options, limit }.into(),
        parameters: parameters.into_iter().map(parameter).collect(),
        generations: pairs.div_ceil(duels.saturating_mul(pairs_per_duel).max(1)),
        duels,
        pairs_per_duel,
        confirm: stop_of(confirm, &play),
        play: play_of(parsers, play, id, demand(resources)?)?,
        braces: Braces::Plain,
    };
    spec.validate()?;
    spec.play.reserve_threads(spec.engine.options.threads());
    spec.bind();
    Ok(spec)
}

fn parameter(parameter: TunedParameter) -> Parameter {
    let TunedParameter { name, start, min, max, step, decimals, rate } = parameter;
    let step =
        step.unwrap_or_else(|| ((max - min) / STEPS_OF_RANGE).max(Parameter::step_min(decimals)));
    Parameter {
        name,
        start: start.into(),
        min: min.into(),
        max: max.into(),
        step: step.into(),
        decimals,
        rate: rate.map(Into::into),
    }
}
