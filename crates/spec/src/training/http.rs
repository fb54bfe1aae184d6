//! The spec of a Training.

pub mod from_stored;
pub mod to_stored;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::engine_options::EngineOptions;
use crate::gauntlet::http::Stop;
use crate::play::http::{Limit, Play};
use crate::program::process::{OnDisconnect, Sigterm};
use crate::resources::http::Resources;
use crate::training::gate::MODEL;
pub use crate::training::league::League;
pub use crate::training::reactions::{
    PaceRule as PaceSpec, PlateauRule as PlateauSpec, Reactions as React,
    RollbackRule as RollbackSpec,
};
pub use crate::training::stored::{OnDivergence, WindowSpec as Window};
use crate::{limits, texts};

/// The loop of play, training and judging.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TrainingSpec {
    /// All seeds of its programs and openings follow from it.
    #[serde(default)]
    pub seed: u64,
    /// Bits of the seeds that its programs get, 63 by default. NumPy takes 32.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed_bits: Option<u8>,
    /// Your own settings, at most 16 KiB. All programs get them as JSON in `RINGRIFT_SETTINGS`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, Value>,
    /// Priority of play, instead of `gate.play.priority`; 50 by default. The trainer and the gate have 10 more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    /// When generations are played and trained.
    #[serde(default)]
    pub order: TrainingOrder,
    /// In lockstep: the generations that are played while an older one is trained and judged. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u32>,
    /// In the order `free`: the conditions for a training. By default one follows the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<When>,
    /// The last generation, at most 10,000.
    #[serde(default = "generations")]
    pub generations: u32,
    /// Absolute path of the directory that all programs run in. Only nodes that have it take part. Without
    /// it, each task gets an empty one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// Digest of an uploaded directory, in which the programs run on any node; instead of `cwd`.
    /// In a file for `ringrift`, it may be a path relative to that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// Shell command that prepares the uploaded directory, once on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the working directory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Whether a task keeps running while its node cannot reach a leader. The default is `stop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_disconnect: Option<OnDisconnect>,
    /// Seconds between SIGTERM and SIGKILL, at most 3,600. For evictions the default is 30.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// With `main`, only the main process gets SIGTERM, and the others get it when that has exited. The default is `all`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sigterm: Option<Sigterm>,
    /// The first model.
    pub initial: InitialModel,
    /// The size of a generation.
    pub generation: GenerationSize,
    /// The program that plays a shard.
    pub play: Program,
    /// The games that a training reads.
    #[serde(default)]
    pub window: Window,
    /// A program that gets the window in the trainer's place, such as a shuffle. Its output is the trainer's input.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare: Option<Program>,
    /// The program that trains.
    pub train: Program,
    /// How much it trains, and from which model.
    #[serde(default)]
    pub learning: Learning,
    /// How models play each other, and the test of a candidate. Without it, every model becomes champion and none is rated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gate: Option<Gate>,
    /// The games that rate the champions.
    #[serde(default)]
    pub rating: RatingSpec,
    /// Its reactions to its own results. By default it has none.
    #[serde(default, skip_serializing_if = "React::is_empty")]
    pub react: React,
    /// The opponents in self-play. By default the champion plays itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub league: Option<League>,
    /// The digest of an outside model. It is tested once, in place of the next model that would be trained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub candidate: Option<String>,
    /// The digest of the trainer's state that belongs to `candidate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub candidate_state: Option<String>,
    /// Keeps every shard, model and state in the cluster's object store, where RingRift never deletes them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archive: bool,
    /// The persistent player, trainer and game runner fit into the memory of one GPU together. They then take turns on it, and
    /// none is ended for another.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub share_gpus: bool,
    /// Each model learns only from the games that it has played itself, as PPO needs. This sets `lag`, `window` and
    /// `learning.restart_after`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_policy: bool,
}

impl TrainingSpec {
    pub(crate) fn play_priority(&self) -> u8 {
        let of_gate = self.gate.as_ref().map(|gate| gate.play.priority);
        self.priority.or(of_gate).unwrap_or_else(|| Play::default().priority)
    }
}

/// When generations are played and trained.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TrainingOrder {
    /// The spec fixes which champion plays each generation. With deterministic programs, the same seed gives the same models.
    #[default]
    Lockstep,
    /// The champion of the moment plays, and a training takes all generations that are there.
    Free,
}

/// The conditions for a training.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct When {
    /// New games.
    pub games_min: u64,
    /// Hours since the last training began.
    pub hours_min: f64,
    /// After these hours, a quarter of the games is enough.
    pub hours_max: f64,
}

impl Default for When {
    fn default() -> Self {
        Self { games_min: 0, hours_min: 0.0, hours_max: 12.0 }
    }
}

/// The first model, from `program`, `model` or else `fork`, and existing games.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InitialModel {
    /// This program writes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<Program>,
    /// The digest of a file or directory from `ringrift data put`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// The digest of the trainer's state that belongs to `model`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// The digests of existing shards, oldest first, at most 50,000. They leave the replay buffer as generation 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub games: Vec<String>,
    /// Instead of `games`: the digest of a blob that has a line with each of those digests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub games_list: Option<String>,
    /// The positions of all those shards. By default each counts like a shard of generation 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positions: Option<u64>,
    /// The positions that were played elsewhere, without those of `games`. They count for the size of the replay buffer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positions_before: Option<u64>,
    /// Begins with the games of another Training, instead of `games`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<Fork>,
}

/// A generation of another Training in the same queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Fork {
    /// Its id.
    pub training: String,
    /// The last generation whose games are taken, and the model. By default all games, and the champion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<u32>,
    /// That model plays until the new network of `program` or `model` has passed the gate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub play_on: bool,
}

/// The size of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GenerationSize {
    /// Its games.
    pub games: u32,
    /// The games of one task; the last one plays the rest. By default a hundredth of `games`, and at least 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub games_per_shard: Option<u32>,
}

/// A program of a Training.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// Program and arguments; no shell.
    pub argv: Vec<String>,
    /// Environment.
    #[serde(default, deserialize_with = "texts::read")]
    pub env: BTreeMap<String, String>,
    /// Labels that a node must have.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Resources that each task reserves on its node.
    #[serde(default)]
    pub resources: Resources,
    /// Tasks of one generation that may run at the same time. By default they use all free slots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parallelism: Option<u32>,
    /// Attempts of each task. One that is lost with its node does not count.
    #[serde(default = "attempts")]
    pub max_attempts: u32,
    /// Seconds that one attempt may take. The default is 31 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u64>,
    /// The program stays for all generations, and gets its variables with each task on its standard input.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
    /// For `train` only: it writes `RINGRIFT_STATE_OUT`, which the training that continues from its model gets as `RINGRIFT_STATE`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub state: bool,
    /// For `play` only: it is persistent and plays on between its tasks. Each task hands in the games that have finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stream: bool,
    /// For `train` only: starts it so many times on its node, one for each GPU, with the variables that `torch.distributed` reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<u32>,
}

/// How much the trainer trains, and from which model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Learning {
    /// Samples to train for each new position, in thousandths.
    pub reuse_milli: u32,
    /// The trainer continues from its last model. After this many have failed in a row, it continues from the
    /// champion.
    pub restart_after: u32,
    /// The default is `pause`, and `continue` for a Training that began before format 11.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_divergence: Option<OnDivergence>,
    /// The positions that must have been played or imported before the first training.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub positions_min: Option<u64>,
    /// The trainer's number that is shown as `loss` and checked for divergence, such as `train/loss`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loss: Option<String>,
}

impl Default for Learning {
    fn default() -> Self {
        Self {
            reuse_milli: 4_000,
            restart_after: 3,
            on_divergence: None,
            positions_min: None,
            loss: None,
        }
    }
}

/// The test of a candidate: a gauntlet against the champion.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Gate {
    /// The candidates that become champion.
    #[serde(default, skip_serializing_if = "GateMode::is_better")]
    pub mode: GateMode,
    /// Added to `play.env`.
    #[serde(default, deserialize_with = "texts::read", skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Added to `play.labels`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The arguments of each contestant. The argument `{model}` becomes the path of its model, and `{model}/FILE` that
    /// of a file in it. By default `{model}` is the only one.
    #[serde(default = "model_alone")]
    pub argv: Vec<String>,
    /// The options of each contestant. The value `{model}` becomes that file too.
    #[serde(default, deserialize_with = "texts::options")]
    #[schema(schema_with = texts::options_schema)]
    pub options: EngineOptions,
    /// Limit of each search.
    pub limit: Limit,
    /// How games are played. The Training sets the seed. Play has this priority; the gate and the trainer have 10 more.
    #[serde(default)]
    pub play: Play,
    /// When the test ends.
    #[serde(default)]
    pub stop: Stop,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
    /// The game runner gets up to this many pairs in one task, at most 512.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch_pairs: Option<u32>,
    /// Seconds that one pair or batch may take. By default that follows from the limits in `play`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u64>,
}

/// The candidates that become champion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GateMode {
    /// Those that prove stronger than the champion.
    #[default]
    Better,
    /// Those that do not prove weaker.
    NotWorse,
    /// All. Matches only rate them.
    None,
}

impl GateMode {
    fn is_better(&self) -> bool {
        *self == Self::Better
    }
}

/// A fixed opponent of the champions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RatingBaseline {
    /// Its name.
    pub name: String,
    /// Its arguments. By default it has the gate's arguments and options, with its name for `{model}`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub argv: Vec<String>,
    /// Its own options.
    #[serde(default, deserialize_with = "texts::options")]
    #[schema(schema_with = texts::options_schema)]
    pub options: EngineOptions,
    /// Limit of each search; by default that of the gate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<Limit>,
}

/// The games that rate the champions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RatingSpec {
    /// Pairs of a new champion against each older one of `back`, and against each baseline.
    pub pairs: u32,
    /// 1 is the champion before it. With an empty list, it plays only the baselines.
    pub back: BTreeSet<u32>,
    /// Fixed opponents of each champion, at most 16. The first one is rated 0.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub baselines: Vec<RatingBaseline>,
}

impl Default for RatingSpec {
    fn default() -> Self {
        Self { pairs: 100, back: [1, 4].into(), baselines: Vec::new() }
    }
}

pub(super) const fn generations() -> u32 {
    limits::GENERATIONS_MAX
}

pub(super) const fn attempts() -> u32 {
    limits::ATTEMPTS_DEFAULT
}

pub(super) fn model_alone() -> Vec<String> {
    vec![MODEL.to_owned()]
}
