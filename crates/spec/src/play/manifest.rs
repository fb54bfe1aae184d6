//! The manifest form of contestants and games.

mod convert;
pub mod rules;

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use self::rules::{DrawRule, EngineOption, ResignRule, Variant};
use crate::manifest::schema::{NAME, PROGRAM, Rule, without_null};
use crate::play::http;
use crate::program::manifest::{EnvVar, Workspace};

/// A pool has its own image.
pub(crate) const ONE_IMAGE: &str = "!has(self.image) || !has(self.runnerPoolName)";

/// The opening must be shorter than the game. With a book or a runner, `openingPlies` is not used.
pub(crate) const GAME_GOES_ON: &str = "self.openingPlies < self.pliesMax || has(self.runner) || has(self.book) \
                                       || has(self.openings) && size(self.openings) > 0";

/// A book has positions of chess.
pub(crate) const NO_BOOK_WITH_RUNNER: &str =
    "!has(self.runner) || !has(self.book) && (!has(self.openings) || size(self.openings) == 0)";

/// Number of different openings with 0, 1, 2, ... plies, if both sides move only pawns and knights.
const OPENINGS: &str = "[1, 18, 324, 2538, 19881, 88830, 396900, 1112580, 3118756, 5672392, 10316944, \
                        12128512, 14258176, 10391552, 7573504, 3082240, 1254400, 215040, 36864]";

/// Each pair of a match-up needs its own opening. `pairs` is the field with the number of pairs.
pub(crate) fn openings_suffice(pairs: &str) -> String {
    format!(
        "has(self.play.book) || {pairs} <= (has(self.play.runner) ? self.play.runner.openings \
         : has(self.play.openings) && size(self.play.openings) > 0 \
         ? size(self.play.openings) : {OPENINGS}[self.play.openingPlies])"
    )
}

/// The move time must be shorter than the reply timeout, or the engine would count as hanging. `one` is a
/// contestant.
pub(crate) fn is_in_time(one: &str) -> String {
    format!(
        "(!has({one}.limit) || !has({one}.limit.moveTimeMilliseconds) \
         || {one}.limit.moveTimeMilliseconds < self.play.replyTimeoutSeconds * 1000)"
    )
}

/// The bytes of a contestant's texts. The texts of all contestants must fit into one entry of the agents'
/// log.
pub(crate) fn text_bytes(one: &str) -> String {
    format!(
        "size({one}.name) + (has({one}.command) ? {one}.command.map(word, size(bytes(word))).sum() : 0) + (has({one}.options) \
         ? {one}.options.map(name, size(bytes(name)) + size(bytes({one}.options[name]))).sum() : 0)"
    )
}

/// An engine with its settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("has(self.command) || has(self.engineName)").message("command or engineName must be set"))]
pub struct Contestant {
    /// Name; unique within the object.
    #[schemars(
        length(min = 1, max = 64),
        regex(pattern = r"^[A-Za-z0-9]([A-Za-z0-9._:-]*[A-Za-z0-9])?$")
    )]
    pub name: String,
    /// An Engine of this namespace. It gives the image, the command, and the options that are not set here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub engine_name: Option<String>,
    /// Program and arguments; no shell. `own` alone is the game runner's built-in small engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "command")]
    pub command: Option<Vec<String>>,
    /// Engine options, by name.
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

/// How long an engine thinks for a move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new(
    "[has(self.nodes), has(self.depth), has(self.moveTimeMilliseconds), has(self.clock)].exists_one(limit, limit)"
).message("exactly one of nodes, depth, moveTimeMilliseconds, clock must be set"))]
#[schemars(transform = Rule::new("!has(self.clock) || self.clock.matches('[1-9][^/]*$')")
    .field_path(".clock").message("clock must have a time or an increment above 0"))]
pub struct Limit {
    /// Nodes searched for each move. Games can be repeated exactly, and machines of different speed play
    /// equally well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub nodes: Option<u64>,
    /// Search depth of each move, in plies. Games can be repeated exactly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 245))]
    pub depth: Option<u32>,
    /// Thinking time of each move, in milliseconds. Games cannot be repeated exactly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 3_600_000))]
    pub move_time_milliseconds: Option<u64>,
    /// A clock as `[MOVES/][MINUTES:]SECONDS[+INCREMENT]`: `10+0.1` begins with 10 seconds, and each move adds 0.1. Games
    /// cannot be repeated exactly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 32),
        regex(
            pattern = r"^([0-9]{1,3}/)?([0-9]{1,3}:)?[0-9]{1,4}(\.[0-9]{1,3})?(\+[0-9]{1,3}(\.[0-9]{1,3})?)?$"
        )
    )]
    pub clock: Option<String>,
}

/// How games are played.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(!deny_unknown_fields)]
pub struct Play {
    /// Seed that shuffles the openings. If absent, each object plays other openings. Give the seed from the
    /// status of an earlier run to play its openings again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub seed: Option<u64>,
    /// Plies of each random opening; both sides move only pawns and knights. Ignored if `openings` or
    /// `runner` is given.
    #[schemars(range(min = 0, max = 18))]
    pub opening_plies: u16,
    /// Start positions from a book, as FEN or EPD; they replace the random openings. Duplicates count once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10_000), inner(length(max = 256)))]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub openings: Vec<String>,
    /// A book of any size, instead of `openings`: the digest of a stored EPD or PGN file, or the address that
    /// `ringrift data book` prints. `kubectl ringrift apply` also takes a path relative to the file, and uploads it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 82), regex(pattern = r"^blake3:[0-9a-f]{64}(:[0-9]+)?$"))]
    pub book: Option<String>,
    /// Files of contestants that may change during the run or differ between pods, as the contestants name them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 256)))]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub unpinned: Vec<String>,
    /// A game that reaches this number of plies is a draw.
    #[schemars(range(min = 1, max = 2_000))]
    pub plies_max: u16,
    /// Seconds that an engine may take to reply. An engine that takes longer hangs and loses the game.
    #[schemars(range(min = 1, max = 3_600))]
    pub reply_timeout_seconds: u64,
    /// Milliseconds by which an engine may exceed its move time. Beyond that it loses the game.
    #[schemars(range(min = 0, max = 10_000))]
    pub time_margin_milliseconds: u64,
    /// A kind of chess.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(transform = without_null)]
    pub variant: Option<Variant>,
    /// Ends a game as a draw when both engines score it near zero.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draw: Option<DrawRule>,
    /// Ends a game when an engine scores it as lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resign: Option<ResignRule>,
    /// Nodes per second of the second engine on the machine that the time limits are meant for. Each node scales the limits
    /// to its own speed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub scale_nps: Option<u64>,
    /// Whether each line to and from the engines goes to the pair's log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_dialogue: Option<bool>,
    /// Pairs that one process of a UCI engine may play, 1 to 20. By default 1 under a time limit, and 20 otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 20))]
    pub keep_engines: Option<u32>,
    /// Whether the comment on each move has the engine's node count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pgn_nodes: Option<bool>,
    /// If present, each node runs each engine with the argument `bench`, and plays only if the node count is that of the other
    /// nodes. It may have the expected count of a contestant, by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 65))]
    pub bench: Option<BTreeMap<String, u64>>,
    /// The directory of the programs.
    #[serde(flatten)]
    pub workspace: Workspace,
    /// Environment variables of the game runner and the engines, in addition to those of the image.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvVar>,
    /// A custom game runner, for any game. The default plays chess between UCI engines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runner: Option<GameRunner>,
    /// Players in one game of the runner. If given, each request to the runner has `seats`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = 8))]
    pub players: Option<u8>,
}

/// A program of the image that reads pairs as lines of JSON, and replies with their games.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct GameRunner {
    /// Program and arguments; no shell.
    #[schemars(schema_with = "command")]
    pub command: Vec<String>,
    /// Number of its openings. Each pair of a match-up gets another number below this one.
    #[serde(default = "http::openings_default")]
    #[schemars(range(min = 1))]
    pub openings: u32,
}

/// The schema of an engine's command.
pub fn command(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "minItems": 1,
        "maxItems": 64,
        "items": { "type": "string", "maxLength": 4_096, "pattern": r"^[^\x00]*$" },
        "x-kubernetes-list-type": "atomic",
        "x-kubernetes-validations": [
            { "rule": PROGRAM, "message": "command must begin with a program" },
            {
                "rule": "self[0] != 'own' || size(self) == 1",
                "message": "command must be own alone: the runner's own engine takes no arguments",
            },
            {
                "rule": "self.all(word, size(bytes(word)) <= 4096)",
                "message": "command must have at most 4096 bytes in one word",
            },
        ],
    })
}

/// The schema of its options. The agents accept values of 4,096 bytes, and a character can take four.
pub fn options(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 64,
        "additionalProperties": { "type": "string", "maxLength": 1_024, "pattern": r"^\P{Cc}*$" },
        "x-kubernetes-validations": [{
            "rule": r"self.all(name, name.matches('^\\P{Cc}{1,128}$') && name.matches('\\S') && !name.matches('(^|\\s)value(\\s|$)'))",
            "message": "options must have plain names of at most 128 characters without the word value",
        }],
    })
}

pub(crate) fn parallelism() -> u32 {
    http::Play::default().window
}
