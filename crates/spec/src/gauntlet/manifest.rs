//! The manifest form of a gauntlet.

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::control::Control;
use crate::gauntlet::http;
use crate::manifest::number::{Amount, millionths};
use crate::manifest::schema::{IMAGE, Rule, amount};
use crate::manifest::{Converted, Target, convert_list, inside};
use crate::play::manifest::{
    Contestant, GAME_GOES_ON, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, is_in_time, openings_suffice,
    parallelism, text_bytes,
};
use crate::program::manifest::{ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE};

/// More than 0 % and less than 50 %.
const RATE: &str = r"^(([1-9]|[1-4][0-9])(\.[0-9]{1,4})?|0\.([1-9][0-9]{0,3}|0[1-9][0-9]{0,2}|00[1-9][0-9]?|000[1-9]))%$";

/// With the deprecated `stop`, `test` has only its defaults.
const PAIRS_MAX: &str =
    "(has(self.stop) && has(self.stop.pairsMax) ? self.stop.pairsMax : self.test.pairsMax)";

/// One candidate against baselines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
#[schemars(transform = Rule::new("!self.baselines.exists(b, b.name == self.candidate.name)")
    .message("candidate.name must not be the name of a baseline"))]
#[schemars(transform = Rule::new("self.test.pairsMax * size(self.baselines) <= 1000000")
    .message("test.pairsMax must be at most 1000000 against all baselines together"))]
#[schemars(transform = Rule::new(openings_suffice(PAIRS_MAX))
    .message("test.pairsMax must not be more than there are openings: raise play.openingPlies or play.runner.openings, or give more play.openings"))]
#[schemars(transform = Rule::new("!has(self.test.baselines) || self.test.baselines.all(name, self.baselines.exists(one, one.name == name))")
    .message("test.baselines must name baselines of this gauntlet"))]
#[schemars(transform = Rule::new(format!(
    "{} && self.baselines.all(one, {})", is_in_time("self.candidate"), is_in_time("one")
))
    .message("moveTimeMilliseconds must be below play.replyTimeoutSeconds"))]
#[schemars(transform = Rule::new(format!(
    "{} + self.baselines.map(one, {}).sum() <= 65536", text_bytes("self.candidate"), text_bytes("one")
))
    .message("candidate and baselines must have at most 65536 bytes together"))]
pub struct GauntletSpec {
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The opponents of the candidate.
    #[schemars(length(min = 1, max = 63))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub baselines: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    #[schemars(transform = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[schemars(transform = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// The stopping rule (SPRT) of each match-up.
    #[serde(default)]
    #[schemars(transform = Rule::new("!has(self.pairsMin) || self.pairsMin <= self.pairsMax").message("pairsMin must be less than or equal to pairsMax"))]
    #[schemars(transform = Rule::new("double(self.elo0) < double(self.elo1)").message("elo0 must be less than elo1"))]
    #[schemars(transform = Rule::new("!has(self.baselines) || self.baselines.all(name, double(self.baselines[name].elo0) < double(self.baselines[name].elo1))")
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
    pub parallelism: u32,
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
    pub pairs_min: Option<u32>,
    /// After this number of pairs the match-up is inconclusive. In a Gauntlet it may be raised, also after an inconclusive end.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub pairs_max: u32,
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

impl GauntletSpec {
    pub(crate) fn into_http(self, target: Target) -> Converted<http::GauntletSpec> {
        let Self { candidate, baselines, play, test, image, parallelism, control } = self;
        target.needs_controller("image", image.is_some())?;
        let (priority, resources) = control.into_http(target)?;
        Ok(http::GauntletSpec {
            candidate: candidate.into_http().map_err(inside("candidate"))?,
            baselines: convert_list("baselines", baselines, Contestant::into_http)?,
            play: play.into_http(parallelism, priority).map_err(inside("play"))?,
            stop: test.into_http().map_err(inside("test"))?,
            resources,
        })
    }
}

impl Test {
    pub(crate) fn into_http(self) -> Converted<http::Stop> {
        let Self {
            pairs_min,
            pairs_max,
            model,
            elo0,
            elo1,
            false_promotion,
            false_rejection,
            baselines,
        } = self;
        let own = |(name, Hypotheses { elo0, elo1 })| {
            let elo0_milli = elo0.thousandths(&format!("baselines.{name}.elo0"))?;
            let elo1_milli = elo1.thousandths(&format!("baselines.{name}.elo1"))?;
            Ok((name, http::Hypotheses { elo0_milli, elo1_milli }))
        };
        Ok(http::Stop {
            pairs_min,
            pairs_max,
            model: match model {
                Model::Normalized => http::Model::Normalized,
                Model::Logistic => http::Model::Logistic,
            },
            elo0_milli: elo0.thousandths("elo0")?,
            elo1_milli: elo1.thousandths("elo1")?,
            alpha_ppm: millionths("falsePromotion", &false_promotion)?,
            beta_ppm: millionths("falseRejection", &false_rejection)?,
            baselines: baselines.into_iter().map(own).collect::<Converted<_>>()?,
        })
    }
}

impl From<http::Stop> for Test {
    fn from(given: http::Stop) -> Self {
        let http::Stop {
            pairs_min,
            pairs_max,
            model,
            elo0_milli,
            elo1_milli,
            alpha_ppm,
            beta_ppm,
            baselines,
        } = given;
        let elo = |milli: i32| Amount::from_decimal(f64::from(milli) / 1e3);
        let percentage = |ppm: u32| format!("{}%", f64::from(ppm) / 1e4);
        let own = |(name, http::Hypotheses { elo0_milli, elo1_milli })| {
            (name, Hypotheses { elo0: elo(elo0_milli), elo1: elo(elo1_milli) })
        };
        Self {
            pairs_min,
            pairs_max,
            model: match model {
                http::Model::Normalized => Model::Normalized,
                http::Model::Logistic => Model::Logistic,
            },
            elo0: elo(elo0_milli),
            elo1: elo(elo1_milli),
            false_promotion: percentage(alpha_ppm),
            false_rejection: percentage(beta_ppm),
            baselines: baselines.into_iter().map(own).collect(),
        }
    }
}

impl Default for Test {
    fn default() -> Self {
        http::Stop::default().into()
    }
}
