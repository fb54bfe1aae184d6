//! `Optimization`: the search for the strongest values of an engine's parameters.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::contest::{GAME_GOES_ON, Limit, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, command, options};
use crate::control::{Control, IMAGE};
use crate::gauntlet::Test;
use crate::program::{ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE};
use crate::resources::{Amount, amount};
use crate::rules::EngineOption;
use crate::status::Status;

/// The search for the strongest values of an engine's parameters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Optimization",
    plural = "optimizations",
    shortname = "rro",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Tunes the parameters of an engine by SPSA or CMA-ES, and tests the result against the start.",
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Pairs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[x_kube(validation = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
pub struct OptimizationSpec {
    /// The search.
    #[serde(default)]
    pub method: Method,
    /// The engine.
    pub engine: Tuned,
    /// Its parameters. CMA-ES takes at most 64.
    #[schemars(length(min = 1, max = 1_024))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub parameters: Vec<Parameter>,
    /// The pairs of the whole search. They are rounded up to whole generations.
    #[schemars(range(min = 1))]
    pub pairs: i32,
    /// Duels of one generation. The default is 32 for SPSA, and 128 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 256))]
    pub duels: Option<i32>,
    /// Pairs of one duel. The default is 1 for SPSA, and 2 for CMA-ES.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub pairs_per_duel: Option<i32>,
    /// For SPSA: how far a value moves for each net win in the last pair, as a fraction of its step. The
    /// default is "0.002".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub rate: Option<Amount>,
    /// How games are played. All randomness derives from its seed.
    #[serde(default)]
    #[x_kube(validation = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[x_kube(validation = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[x_kube(validation = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// The stopping rule (SPRT) of the gauntlet between the final and the initial values.
    #[serde(default)]
    #[x_kube(validation = Rule::new("double(self.elo0) < double(self.elo1)").message("elo0 must be less than elo1"))]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[x_kube(validation = Rule::new("double(self.min) <= double(self.start) && double(self.start) <= double(self.max)").message("start must be between min and max"))]
pub struct Parameter {
    /// Its name.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// Its initial value.
    #[schemars(schema_with = "decimal")]
    pub start: Amount,
    /// Its smallest value.
    #[schemars(schema_with = "decimal")]
    pub min: Amount,
    /// Its largest value.
    #[schemars(schema_with = "decimal")]
    pub max: Amount,
    /// A change that is worth a few Elo. The default is a twentieth of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "decimal")]
    pub step: Option<Amount>,
    /// Decimal places of the value passed to the engine. By default it gets integers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 6))]
    pub decimals: Option<i32>,
}

fn decimal(_: &mut SchemaGenerator) -> Schema {
    amount(-999_999_999, 999_999_999, r"^-?[0-9]{1,9}(\.[0-9]{1,9})?$")
}
