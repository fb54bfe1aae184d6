//! The manifest form of a Training. Absent fields get the defaults of the HTTP form.

mod from_http;
mod settings;
mod to_http;

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::control::Control;
use crate::gauntlet::manifest::Test;
use crate::job::manifest::Placement;
use crate::manifest::number::Amount;
use crate::manifest::schema::{IMAGE, LABEL, Rule, amount, without_null};
use crate::play::manifest::rules::EngineOption;
use crate::play::manifest::{
    GAME_GOES_ON, Limit, NO_BOOK_WITH_RUNNER, ONE_IMAGE, Play, command, options,
};
use crate::program::manifest::{
    EnvVar, Interruption, ONE_DIRECTORY, ONE_DIRECTORY_MESSAGE, Workspace,
};
use crate::resources::manifest::Resources;

/// The largest window of the agents.
const POSITIONS_MAX: i64 = 1 << 40;

/// A loop of self-play, training and evaluation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new(ONE_IMAGE).field_path(".runnerPoolName").message("the pool decides about the image: leave out one of the two"))]
#[schemars(transform = Rule::new("self.order == 'Lockstep' ? !has(self.when) : !has(self.lag)")
    .message("lag must be left out with the order Free, and when with Lockstep"))]
#[schemars(transform = Rule::new("!has(self.runnerPoolName) || !has(self.train.resources) || has(self.train.runnerPoolName)")
    .message("train.runnerPoolName must name the pool for train.resources, since runnerPoolName is set"))]
#[schemars(transform = Rule::new("(!has(self.runnerPoolName) || !has(self.play.env) || !self.play.env.exists(one, has(one.valueFrom))) \
    && (!has(self.runnerPoolName) && !has(self.train.runnerPoolName) || !has(self.train.env) || !self.train.env.exists(one, has(one.valueFrom)))")
    .message("a pool decides about valueFrom: leave that out, or runnerPoolName"))]
#[schemars(transform = Rule::new("!has(self.react) || !has(self.react.pace) && !has(self.react.rollback) \
    || !has(self.rating) || !has(self.rating.back) || size(self.rating.back) > 0")
    .message("rating.back must not be empty with react.pace or react.rollback"))]
#[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
#[schemars(transform = Rule::new("(!has(self.runnerPoolName) || !has(self.placement)) \
    && (!has(self.runnerPoolName) && !has(self.train.runnerPoolName) || !has(self.train.placement))")
    .message("a pool decides about placement: leave that out, or runnerPoolName"))]
#[schemars(transform = Rule::new("has(self.gate) || !has(self.rating) || !has(self.rating.baselines) || size(self.rating.baselines) == 0")
    .message("rating.baselines need a gate, whose mode may be None"))]
#[schemars(transform = Rule::new("!has(self.play.stream) || !self.play.stream \
    || !has(self.league) && (!has(self.react) || !has(self.react.auditPpm) || self.react.auditPpm == 0)")
    .message("league and react.auditPpm must be left out with play.stream"))]
#[schemars(transform = Rule::new("!has(self.prepare) || !has(self.runnerPoolName) || !has(self.prepare.resources) || has(self.prepare.runnerPoolName)")
    .message("prepare.runnerPoolName must name the pool for prepare.resources, since runnerPoolName is set"))]
#[schemars(transform = Rule::new("!has(self.prepare) || !has(self.runnerPoolName) && !has(self.prepare.runnerPoolName) \
    || !has(self.prepare.placement) && (!has(self.prepare.env) || !self.prepare.env.exists(one, has(one.valueFrom)))")
    .message("a pool decides about the placement and the valueFrom of prepare: leave those out, or runnerPoolName"))]
pub struct TrainingSpec {
    /// All seeds of its programs and openings follow from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub seed: Option<u64>,
    /// Seeds have at most this many bits. NumPy needs 32.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 63))]
    pub seed_bits: Option<u8>,
    /// Values of any type for the programs, which get them as JSON in `RINGRIFT_SETTINGS`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "settings")]
    pub settings: BTreeMap<String, Value>,
    /// A JSON object, as text, with the settings that Kubernetes would alter, such as `1.0` and `null`. An entry
    /// counts while `settings` agrees with it. `training manifest` writes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 262_144))]
    pub exact_settings: Option<String>,
    /// The last generation; 10,000 by default. Raising it reopens a complete Training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000))]
    pub generations: Option<u32>,
    /// With `Lockstep`, deterministic programs give the same models for the same seed. `Free` keeps the players busy.
    #[serde(default)]
    pub order: Order,
    /// In lockstep: the generations that are played while an older one is trained and evaluated; 1 by
    /// default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 63))]
    pub lag: Option<u32>,
    /// With `Free`: the conditions that trigger training. By default each training starts when the previous
    /// one ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<When>,
    /// The image that has all programs. They run in long-lived pods of it, in this namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: Option<String>,
    /// The nodes that may run the programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// The directory of the programs.
    #[serde(flatten)]
    pub workspace: Workspace,
    /// The first model.
    pub initial: Initial,
    /// The size of a generation.
    pub generation: Generation,
    /// The self-play program, which produces one shard.
    pub play: Player,
    /// The replay buffer: the games that the trainer reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<Window>,
    /// A program that gets the window in the trainer's place, such as a shuffle. Its output is the trainer's input.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare: Option<Prepare>,
    /// The program that trains.
    pub train: Trainer,
    /// How much it trains, and from which model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learning: Option<Learning>,
    /// The test of a candidate. Without it, each model becomes the champion and none is rated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gate: Option<Gate>,
    /// The games that rate the champions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rating: Option<Rating>,
    /// Automatic reactions to the Training's results; none by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub react: Option<React>,
    /// The opponents in self-play. By default the champion plays itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub league: Option<League>,
    /// The digest of an outside model. It is tested once, in place of the next model that would be trained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub candidate: Option<String>,
    /// The digest of the trainer's state that belongs to `candidate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub candidate_state: Option<String>,
    /// Keeps every shard, model and state in the cluster's object store, where RingRift never deletes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<bool>,
    /// The persistent player, trainer and game runner fit into the memory of one GPU together. In the same pods, they then take
    /// turns on it, and none is ended for another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share_gpus: Option<bool>,
    /// Each model learns only from the games that it has played itself, as PPO needs. This sets `lag`, `window` and
    /// `learning.restartAfter`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_policy: Option<bool>,
    /// How tasks are interrupted.
    #[serde(flatten)]
    pub interruption: Interruption,
    /// Whether deleting the object deletes its champion too. By default the champion stays, as a blob named after
    /// `status.runId`. It may change at any time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete_champion: Option<bool>,
    /// The fields of every run.
    #[serde(flatten)]
    pub control: Control,
}

/// When generations are played and trained.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum Order {
    #[default]
    Lockstep,
    Free,
}

/// The conditions for a training.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct When {
    /// New games.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub games_min: Option<u64>,
    /// Hours since the last training began, such as 2 or "0.5".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "hours")]
    pub hours_min: Option<Amount>,
    /// After these hours, a quarter of the games is enough; 12 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "hours")]
    pub hours_max: Option<Amount>,
}

/// The first model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("has(self.command) ? !has(self.model) : has(self.model) || has(self.fork)").message("exactly one of command, model must be set"))]
pub struct Initial {
    /// The program that writes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "command")]
    pub command: Option<Vec<String>>,
    /// Environment variables of that program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvVar>,
    /// Whether the process stays, and reads its tasks as lines of JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent: Option<bool>,
    /// Attempts of that program; 3 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub max_attempts: Option<u32>,
    /// Seconds that one attempt may take. The default is 31 days, the maximum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_678_400))]
    pub task_timeout_seconds: Option<u32>,
    /// The digest of a file or directory from `ringrift data put`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub model: Option<String>,
    /// The digest of the trainer's state that belongs to `model`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub state: Option<String>,
    /// The digests of existing shards, with which the replay buffer begins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 10_000),
        inner(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))
    )]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub games: Vec<String>,
    /// Instead of `games`: the digest of a blob that has a line with each of those digests, up to 50,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^blake3:[0-9a-f]{64}$"))]
    pub games_list: Option<String>,
    /// The positions in all of `games`. By default each shard counts like one of the first generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = POSITIONS_MAX))]
    pub positions: Option<u64>,
    /// The positions that were played elsewhere, without those of `games`. They count for the size of the replay buffer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = POSITIONS_MAX))]
    pub positions_before: Option<u64>,
    /// Begins with the games of another Training, and without `command` and `model` also with its model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<Fork>,
}

/// A generation of another Training in the same queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Fork {
    /// The name of a Training object in this namespace, or its `status.runId`. With a name, this one waits until that has
    /// finished `generation`, or else its own `generations`.
    #[schemars(length(min = 1, max = 253))]
    pub training: String,
    /// The last generation whose games are taken, and the model. By default all games, and the champion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 10_000))]
    pub generation: Option<u32>,
    /// That model plays until the new network of `command` or `model` has passed the gate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub play_on: Option<bool>,
}

/// The opponents of the champion in self-play. Each shard has one. Shares count relative to their sum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct League {
    /// The share of the champion itself; 50 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub champion: Option<u32>,
    /// The share of all earlier champions together; 50 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub earlier: Option<u32>,
    /// The shares of some of `rating.baselines`, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    pub baselines: BTreeMap<String, u32>,
    /// The number of earlier champions; 8 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 64))]
    pub size: Option<u32>,
    /// Shifts all shares but the champion's towards the opponents that it loses to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prioritized: Option<bool>,
}

/// The size of a generation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
#[schemars(transform = Rule::new("!has(self.gamesPerShard) || self.games >= self.gamesPerShard").message("games must be at least gamesPerShard"))]
pub struct Generation {
    /// Its games.
    #[schemars(range(min = 1))]
    pub games: u32,
    /// The games of one task; a hundredth of `games` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub games_per_shard: Option<u32>,
}

/// A program of a Training.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Program {
    /// Program and arguments; no shell.
    #[schemars(schema_with = "command")]
    pub command: Vec<String>,
    /// Environment variables in addition to those of the image and of the Training.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvVar>,
    /// Whether the process stays, and reads its tasks as lines of JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent: Option<bool>,
    /// Tasks of one generation that may run at the same time. By default they use all free slots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 20_000))]
    pub parallelism: Option<u32>,
    /// Attempts of each task; 3 by default. One that is lost with its pod does not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub max_attempts: Option<u32>,
    /// Seconds that one attempt may take. The default is 31 days, the maximum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_678_400))]
    pub task_timeout_seconds: Option<u32>,
}

/// The program that plays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Player {
    /// The program.
    #[serde(flatten)]
    pub program: Program,
    /// Whether it is persistent and plays on between its tasks. Each task hands in the games that have finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<bool>,
}

/// The program that prepares the trainer's input. It has pods of its own if those of the other programs have a GPU, or if it
/// has `resources`, `placement`, `runnerPoolName` or a variable with `valueFrom`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Prepare {
    /// The program.
    #[serde(flatten)]
    pub program: Program,
    /// Resources that it reserves. By default they are those of the other programs, without a GPU.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// The nodes that may run it. By default they are those of the other programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// A RunnerPool of this namespace that runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 40), regex(pattern = LABEL))]
    pub runner_pool_name: Option<String>,
}

/// The program that trains. It has pods of its own if it has `resources`, `placement`, `runnerPoolName` or a variable with `valueFrom`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Trainer {
    /// The program.
    #[serde(flatten)]
    pub program: Program,
    /// Whether it writes `RINGRIFT_STATE_OUT`, such as an optimizer's state, which only the next trainer fetches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<bool>,
    /// Starts it so many times in its pod, one for each GPU, with the variables that `torch.distributed` reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 64))]
    pub processes: Option<u32>,
    /// Resources that it reserves. By default they are those of the other programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// The nodes that may run it. By default they are those of the other programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// A RunnerPool of this namespace that runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 40), regex(pattern = LABEL))]
    pub runner_pool_name: Option<String>,
}

/// The newest generations, until they have enough positions. That number grows with the power 2/3 of all positions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Window {
    /// The replay buffer keeps all positions up to this number; 250,000 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = POSITIONS_MAX))]
    pub positions_min: Option<u64>,
    /// Maximum positions in the replay buffer; 40 million by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = POSITIONS_MAX))]
    pub positions_max: Option<u64>,
}

/// How much the trainer trains, and from which model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Learning {
    /// Samples to train for each new position, in thousandths; 4,000 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub reuse_milli: Option<u32>,
    /// After this many candidates have failed in a row, the trainer continues from the champion; 3 by
    /// default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub restart_after: Option<u32>,
    /// After a `loss` that is not finite: `Pause` (the default), `Rollback` to the champion, or `Continue`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = without_null)]
    pub on_divergence: Option<OnDivergence>,
    /// The positions that must have been played or imported before the first training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = POSITIONS_MAX))]
    pub positions_min: Option<u64>,
    /// The trainer's number that is shown as `loss` and checked for divergence, such as `train/loss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub loss: Option<String>,
}

/// The response to a diverged model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum OnDivergence {
    Pause,
    Rollback,
    Continue,
}

/// The test of a candidate: a gauntlet against the champion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Gate {
    /// A candidate must be `Better` (the default) or `NotWorse`. With `None`, matches only rate the champions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = without_null)]
    pub mode: Option<GateMode>,
    /// The arguments of each contestant. The argument `{model}` becomes the path of its model, and `{model}/FILE` that
    /// of a file in it. By default `{model}` is the only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "command")]
    pub command: Option<Vec<String>>,
    /// The options of each contestant. The value `{model}` becomes that file too.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "options")]
    pub options: BTreeMap<String, String>,
    /// Options that are sent after `options`, in this order. A name may repeat.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    pub ordered_options: Vec<EngineOption>,
    /// A contestant's search limit for each move.
    pub limit: Limit,
    /// How games are played. The Training sets the seed.
    #[serde(default)]
    #[schemars(transform = Rule::new(GAME_GOES_ON).message("pliesMax must be greater than openingPlies"))]
    #[schemars(transform = Rule::new(NO_BOOK_WITH_RUNNER).message("openings must be left out with runner, since they are positions of chess"))]
    #[schemars(transform = Rule::new(ONE_DIRECTORY).message(ONE_DIRECTORY_MESSAGE))]
    pub play: Play,
    /// Pairs that wait or run at the same time; 32 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 20_000))]
    pub parallelism: Option<u32>,
    /// The stopping rule (SPRT) of the test.
    #[serde(default)]
    #[schemars(transform = Rule::new("double(self.elo0) < double(self.elo1)").message("elo0 must be less than elo1"))]
    pub test: Test,
    /// The game runner gets up to this many pairs in one task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 512))]
    pub batch_pairs: Option<u32>,
    /// Seconds that one pair or batch may take. By default that follows from the limits in `play`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_678_400))]
    pub task_timeout_seconds: Option<u32>,
}

/// The candidates that become champion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "a doc comment would split the schema's enum in a oneOf")]
pub enum GateMode {
    Better,
    NotWorse,
    None,
}

/// The games that rate the champions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Rating {
    /// Pairs of a new champion against each older one of `back`; 100 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub pairs: Option<u32>,
    /// The earlier champions to play: 1 is the previous one. The default is 1 and 4. With an empty list,
    /// it plays only the baselines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8), inner(range(min = 1)), extend("x-kubernetes-list-type" = "set"))]
    pub back: Option<Vec<u32>>,
    /// Fixed opponents of each champion, which anchor the ratings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub baselines: Vec<RatingBaseline>,
}

/// A fixed opponent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct RatingBaseline {
    /// Its name.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// Its arguments. By default they are those of the gate, with the name in place of `{model}`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "command")]
    pub command: Vec<String>,
    /// Its options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "options")]
    pub options: BTreeMap<String, String>,
    /// Options that are sent after `options`, in this order. A name may repeat.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    pub ordered_options: Vec<EngineOption>,
    /// Its search limit; by default that of the gate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<Limit>,
}

/// The reactions of a Training. An empty object switches one on with its defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct React {
    /// Trains a quarter less on each position while the champions gain fast, and a quarter more when they have stalled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pace: Option<Pace>,
    /// Tries one remedy after the other when the candidates gain nothing, and pauses after the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plateau: Option<Plateau>,
    /// Detects generations and nodes whose games are outliers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quality: Option<bool>,
    /// Rolls back when a champion loses to an older one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// Shards per million that another node replays as a check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub audit_ppm: Option<u32>,
}

/// The meaning of fast and stalled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Pace {
    /// Number of generations over which the gain is measured; 6 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub generations: Option<u32>,
    /// Below this gain the Training has stalled; 10 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000))]
    pub elo_slow: Option<u32>,
    /// Above this one it is fast; 100 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000))]
    pub elo_fast: Option<u32>,
}

/// The meaning of a plateau.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Plateau {
    /// At least this many candidates in a row were not promoted; 6 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub candidates: Option<u32>,
    /// The 95 % confidence interval of their mean gain ends below this; 30 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 10_000))]
    pub elo_max: Option<u32>,
}

/// The conditions for a rollback.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct Rollback {
    /// In two rating matches, the 95 % confidence interval shows a loss of more than this; 30 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 10_000))]
    pub elo_drop: Option<u32>,
    /// Maximum rollbacks in 24 hours; 1 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10))]
    pub per_day_max: Option<u32>,
}

/// The agents limit their bytes.
fn settings(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object", "maxProperties": 4_096, "x-kubernetes-preserve-unknown-fields": true })
}

fn hours(_: &mut SchemaGenerator) -> Schema {
    amount(0, 9_999, r"^[0-9]{1,4}(\.[0-9]{1,3})?$")
}
