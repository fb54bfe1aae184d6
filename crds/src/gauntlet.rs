//! `Gauntlet`: one candidate against baselines, with a sequential test for each baseline and one verdict.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::contest::{
    Contestant, GAME_GOES_ON, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, is_in_time, openings_suffice,
    parallelism, text_bytes,
};
use crate::control::{Control, IMAGE};
use crate::program::{ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE};
use crate::resources::{Amount, amount};
use crate::status::Status;

/// More than 0 % and less than 50 %.
const RATE: &str = r"^(([1-9]|[1-4][0-9])(\.[0-9]{1,4})?|0\.([1-9][0-9]{0,3}|0[1-9][0-9]{0,2}|00[1-9][0-9]?|000[1-9]))%$";

/// With the deprecated `stop`, `test` has only its defaults.
const PAIRS_MAX: &str =
    "(has(self.stop) && has(self.stop.pairsMax) ? self.stop.pairsMax : self.test.pairsMax)";

/// One candidate against baselines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Gauntlet",
    plural = "gauntlets",
    shortname = "rrg",
    category = "ringrift",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    doc = "Tests a candidate against baselines: pairs of games, with a sequential test for each baseline.",
    scale(spec_replicas_path = ".spec.parallelism", status_replicas_path = ".status.active"),
    selectable = ".spec.queueName",
    selectable = ".status.state",
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Pairs", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    // Objects that ended under an earlier controller have only the second field.
    printcolumn(name = "Elo", type_ = "string", json_path = ".status['results.eloLead','elo']"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.active", priority = 1),
    printcolumn(name = "Failed", type_ = "integer", json_path = ".status.failed", priority = 1),
    printcolumn(name = "Queue", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Pool",
        type_ = "string",
        json_path = ".status.runnerPoolName",
        priority = 1
    ),
    printcolumn(name = "Run", type_ = "string", json_path = ".status.runId", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message", priority = 1)
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[x_kube(validation = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
#[x_kube(validation = Rule::new("!self.baselines.exists(b, b.name == self.candidate.name)")
    .message("candidate.name must not be the name of a baseline"))]
#[x_kube(validation = Rule::new("self.test.pairsMax * size(self.baselines) <= 1000000")
    .message("test.pairsMax must be at most 1000000 against all baselines together"))]
#[x_kube(validation = Rule::new(openings_suffice(PAIRS_MAX))
    .message("test.pairsMax must not be more than there are openings: raise play.openingPlies or play.runner.openings, or give more play.openings"))]
#[x_kube(validation = Rule::new("!has(self.test.baselines) || self.test.baselines.all(name, self.baselines.exists(one, one.name == name))")
    .message("test.baselines must name baselines of this gauntlet"))]
#[x_kube(validation = Rule::new(format!(
    "{} && self.baselines.all(one, {})", is_in_time("self.candidate"), is_in_time("one")
))
    .message("moveTimeMilliseconds must be below play.replyTimeoutSeconds"))]
#[x_kube(validation = Rule::new(format!(
    "{} + self.baselines.map(one, {}).sum() <= 65536", text_bytes("self.candidate"), text_bytes("one")
))
    .message("candidate and baselines must have at most 65536 bytes together"))]
pub struct GauntletSpec {
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The opponents of the candidate.
    #[schemars(length(min = 1, max = 63))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub baselines: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    #[x_kube(validation = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[x_kube(validation = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[x_kube(validation = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// The stopping rule (SPRT) of each match-up.
    #[serde(default)]
    #[x_kube(validation = Rule::new("!has(self.pairsMin) || self.pairsMin <= self.pairsMax").message("pairsMin must be less than or equal to pairsMax"))]
    #[x_kube(validation = Rule::new("double(self.elo0) < double(self.elo1)").message("elo0 must be less than elo1"))]
    #[x_kube(validation = Rule::new("!has(self.baselines) || self.baselines.all(name, double(self.baselines[name].elo0) < double(self.baselines[name].elo1))")
        .message("baselines must each have elo0 less than elo1"))]
    pub test: Test,
    /// The image that has all engines. The pairs are played in long-lived pods of it, in this namespace. By default it is the
    /// image of the Engines, or else RingRift's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: Option<String>,
    /// Largest number of pairs of one match-up that wait or run at the same time. All match-ups together have
    /// at most 20,000; with 64 players that is 9 for each. Mutable, also with `kubectl scale`.
    #[serde(default = "parallelism")]
    #[schemars(range(min = 1, max = 20_000))]
    pub parallelism: i32,
    /// The fields of every run.
    #[serde(flatten)]
    pub control: Control,
}

/// The stopping rule (SPRT) of each match-up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(!deny_unknown_fields)]
pub struct Test {
    /// Smallest number of valid pairs before a verdict. The default is 20, or `pairsMax` if that is smaller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub pairs_min: Option<i32>,
    /// After this number of pairs the match-up is inconclusive. In a Gauntlet it may be raised, also after an inconclusive end.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub pairs_max: i32,
    /// The Elo scale of the two hypotheses.
    pub model: Model,
    /// Lower hypothesis, in Elo: a whole number, or a string such as "2.5".
    #[schemars(schema_with = "elo")]
    pub elo0: Amount,
    /// Upper hypothesis, in Elo: a whole number, or a string such as "2.5".
    #[schemars(schema_with = "elo")]
    pub elo1: Amount,
    /// Probability of promoting a candidate that is no better, such as `5%`.
    #[schemars(length(max = 8), regex(pattern = RATE))]
    pub false_promotion: String,
    /// Probability of rejecting a candidate that is better than every baseline by the upper hypothesis,
    /// such as `5%`.
    #[schemars(length(max = 8), regex(pattern = RATE))]
    pub false_rejection: String,
    /// Other hypotheses for single baselines, by the baseline's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 63))]
    pub baselines: BTreeMap<String, Hypotheses>,
}

/// The two hypotheses between which the test against one baseline decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Hypotheses {
    /// Lower hypothesis, in Elo: a whole number, or a string such as "2.5".
    #[schemars(schema_with = "elo")]
    pub elo0: Amount,
    /// Upper hypothesis, in Elo: a whole number, or a string such as "2.5".
    #[schemars(schema_with = "elo")]
    pub elo1: Amount,
}

impl Default for Test {
    fn default() -> Self {
        Self {
            pairs_min: None,
            pairs_max: 2_000,
            model: Model::Normalized,
            elo0: Amount::Whole(0),
            elo1: Amount::Whole(30),
            false_promotion: "5%".to_owned(),
            false_rejection: "5%".to_owned(),
            baselines: BTreeMap::new(),
        }
    }
}

/// The Elo scale of the two hypotheses. `Normalized` is Elo divided by its standard deviation, so that the
/// length of a test does not depend on the rate of draws. `Logistic` is plain Elo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Model {
    #[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
    Normalized,
    #[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
    Logistic,
}

fn elo(_: &mut SchemaGenerator) -> Schema {
    amount(-1_000, 1_000, r"^-?[0-9]{1,3}(\.[0-9]{1,3})?$")
}
