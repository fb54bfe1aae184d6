//! The manifest form of an Optimization.

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::control::Control;
use crate::gauntlet::manifest::Test;
use crate::manifest::number::Amount;
use crate::manifest::schema::{IMAGE, Rule, amount};
use crate::manifest::{Converted, Target, convert_list, inside};
use crate::optimization::http;
use crate::play::manifest::rules::{EngineOption, join_options};
use crate::play::manifest::{
    GAME_GOES_ON, Limit, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, command, options, parallelism,
};
use crate::program::manifest::{ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE};

/// The search for the strongest values of an engine's parameters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
pub struct OptimizationSpec {
    /// The search.
    #[serde(default)]
    pub method: Method,
    /// The engine.
    pub engine: Tuned,
    /// Its parameters. CMA-ES takes at most 64.
    #[schemars(length(min = 1, max = 1_024))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub parameters: Vec<Parameter>,
    /// The pairs of the whole search. They are rounded up to whole generations.
    #[schemars(range(min = 1))]
    pub pairs: u32,
    /// Duels of one generation. The default is 32 for SPSA, and 128 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 256))]
    pub duels: Option<u32>,
    /// Pairs of one duel. The default is 1 for SPSA, and 2 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub pairs_per_duel: Option<u32>,
    /// For SPSA: how far a value moves for each net win in the last pair, as a fraction of its step. The
    /// default is "0.002".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub rate: Option<Amount>,
    /// How games are played. All randomness derives from its seed.
    #[serde(default)]
    #[schemars(transform = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[schemars(transform = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// The stopping rule (SPRT) of the gauntlet between the final and the initial values.
    #[serde(default)]
    #[schemars(transform = Rule::new("double(self.elo0) < double(self.elo1)").message("elo0 must be less than elo1"))]
    pub confirm: Test,
    /// The image that has all programs. They run in long-lived pods of it, in this namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: Option<String>,
    /// The fields of every run. `priority` must not change here.
    #[serde(flatten)]
    pub control: Control,
}

/// A search: SPSA with the schedule of fishtest, or CMA-ES.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum Method {
    #[default]
    #[serde(rename = "SPSA")]
    Spsa,
    #[serde(rename = "CMAES")]
    Cmaes,
}

/// The engine whose parameters are tuned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Tuned {
    /// Program and arguments; no shell. `{name}` becomes the value of that parameter.
    #[schemars(schema_with = "command")]
    pub command: Vec<String>,
    /// Its fixed options. Each parameter that is not in `command` becomes a further one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "options")]
    pub options: BTreeMap<String, String>,
    /// Options that are sent after `options`, in this order. A name may repeat.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    pub ordered_options: Vec<EngineOption>,
    /// Search limit for each move.
    pub limit: Limit,
}

/// A parameter of the engine. Its values are whole numbers, or strings such as "0.5".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("double(self.min) <= double(self.start) && double(self.start) <= double(self.max)").message("start must be between min and max"))]
pub struct Parameter {
    /// Its name.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// Its initial value.
    #[schemars(schema_with = "decimal")]
    pub start: Amount,
    /// Its smallest value. Mutable.
    #[schemars(schema_with = "decimal")]
    pub min: Amount,
    /// Its largest value. If it equals `min`, the parameter is fixed. Mutable.
    #[schemars(schema_with = "decimal")]
    pub max: Amount,
    /// A change that is worth a few Elo. The default is a twentieth of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub step: Option<Amount>,
    /// Decimal places of the value passed to the engine. By default it gets integers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 6))]
    pub decimals: Option<u8>,
    /// For SPSA: its own rate, instead of that of the spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub rate: Option<Amount>,
}

fn decimal(_: &mut SchemaGenerator) -> Schema {
    amount(-999_999_999, 999_999_999, r"^-?[0-9]{1,9}(\.[0-9]{1,9})?$")
}

impl OptimizationSpec {
    pub(crate) fn into_http(self, target: Target) -> Converted<http::OptimizationSpec> {
        let Self {
            method,
            engine: Tuned { command, options, ordered_options, limit },
            parameters,
            pairs,
            duels,
            pairs_per_duel,
            rate,
            play,
            confirm,
            image,
            control,
        } = self;
        target.needs_controller("image", image.is_some())?;
        let (priority, resources) = control.into_http(target)?;
        Ok(http::OptimizationSpec {
            method: Some(match method {
                Method::Spsa => http::SearchMethod::Spsa,
                Method::Cmaes => http::SearchMethod::Cmaes,
            }),
            engine: http::TunedEngine {
                argv: command,
                options: join_options(options, ordered_options),
                limit: limit.into_http().map_err(inside("engine"))?,
            },
            parameters: convert_list("parameters", parameters, Parameter::into_http)?,
            pairs,
            duels,
            pairs_per_duel,
            rate: rate.map(|it| it.decimal("rate")).transpose()?,
            play: play.into_http(parallelism(), priority).map_err(inside("play"))?,
            confirm: confirm.into_http().map_err(inside("confirm"))?,
            resources,
        })
    }
}

impl Parameter {
    /// # Errors
    /// For a value that is no number.
    pub fn into_http(self) -> Converted<http::TunedParameter> {
        let Self { name, start, min, max, step, decimals, rate } = self;
        Ok(http::TunedParameter {
            name,
            start: start.decimal("start")?,
            min: min.decimal("min")?,
            max: max.decimal("max")?,
            step: step.map(|it| it.decimal("step")).transpose()?,
            decimals: decimals.unwrap_or(0),
            rate: rate.map(|rate| rate.decimal("rate")).transpose()?,
        })
    }
}
