//! The manifest form of a tournament.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::control::Control;
use crate::manifest::schema::{IMAGE, Rule};
use crate::manifest::{Converted, Target, convert_list, inside};
use crate::play::manifest::{
    Contestant, GAME_GOES_ON, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, is_in_time, openings_suffice,
    parallelism, text_bytes,
};
use crate::program::manifest::{ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE};
use crate::tournament::http;

/// Every player against every other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
#[schemars(transform = Rule::new("self.pairs * size(self.contestants) * (size(self.contestants) - 1) / 2 <= 1000000")
    .message("pairs must be at most 1000000 in all match-ups together"))]
#[schemars(transform = Rule::new(openings_suffice("self.pairs"))
    .message("pairs must not be more than there are openings: raise play.openingPlies or play.runner.openings, or give more play.openings"))]
#[schemars(transform = Rule::new(format!("self.contestants.all(one, {})", is_in_time("one")))
    .message("moveTimeMilliseconds must be below play.replyTimeoutSeconds"))]
#[schemars(transform = Rule::new(format!("self.contestants.map(one, {}).sum() <= 65536", text_bytes("one")))
    .message("contestants must have at most 65536 bytes together"))]
pub struct TournamentSpec {
    /// The players, at most 64. A single chess engine plays itself, each game from another opening.
    #[schemars(length(min = 1, max = 64))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub contestants: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    #[schemars(transform = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[schemars(transform = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// Pairs of each match-up.
    #[serde(default = "http::pairs")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub pairs: u32,
    /// Whether only the first contestant meets the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gauntlet: Option<bool>,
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

impl TournamentSpec {
    pub(crate) fn into_http(self, target: Target) -> Converted<http::TournamentSpec> {
        let Self { contestants, play, pairs, gauntlet, image, parallelism, control } = self;
        target.needs_controller("image", image.is_some())?;
        let (priority, resources) = control.into_http(target)?;
        Ok(http::TournamentSpec {
            contestants: convert_list("contestants", contestants, Contestant::into_http)?,
            play: play.into_http(parallelism, priority).map_err(inside("play"))?,
            pairs,
            gauntlet: gauntlet.unwrap_or_default(),
            resources,
        })
    }
}
