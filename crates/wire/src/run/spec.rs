//! The specs of runs: a job, a gauntlet or a tournament.

pub(crate) mod optimization;
pub(crate) mod training;

use std::collections::BTreeMap;

use ringrift_core::data::BlobId;
use ringrift_core::id::DEFAULT_QUEUE;
use ringrift_core::limits;
use ringrift_core::run;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::optimization::OptimizationSpec;
use self::training::TrainingSpec;
use crate::any_game::GameRunner;
use crate::pair::{self, Contestant};
use crate::process::Disconnect;
use crate::rules::Rules;
use crate::texts;
use crate::work::Resources;

/// Body of `POST /runs`. Submitting the same run under the same id again is harmless.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Submit {
    /// The run's id: letters, digits, `-`, `_`, `.`, `:`, at most 128.
    pub run_id: String,
    /// The queue of the run's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The program that must learn how the run ends; the same characters as in a run's id. Such a run is kept
    /// until `POST /runs/{run_id}/disown`. A run without an owner may be deleted to free space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The cluster that must run it. Agents of any other cluster refuse the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// Runs that must end first, at most 64. If one of them fails or is cancelled, this run fails.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// The pool of pods that runs its items, as namespace and name: `lab:gpu`. Without it, agents run them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Another pool for the trainer of a Training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub train_pool: Option<String>,
    /// Its kind and its spec.
    pub spec: RunSpec,
}

impl Submit {
    /// A run without an owner, for any cluster.
    #[must_use]
    pub const fn new(run_id: String, queue: String, spec: RunSpec) -> Self {
        Self {
            run_id,
            queue,
            owner: None,
            cluster_id: None,
            after: Vec::new(),
            pool: None,
            train_pool: None,
            spec,
        }
    }
}

/// Body of `POST /gauntlet/execute`: a gauntlet with its run id and queue, all fields on one level.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Execute {
    /// The run's id: letters, digits, `-`, `_`, `.`, `:`, at most 128.
    pub run_id: String,
    /// The queue of the run's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The opponents of the candidate, 1 to 63.
    pub baselines: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// When a match-up ends.
    #[serde(default)]
    pub stop: Stop,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
}

/// The work of a run: exactly one of the three.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunSpec {
    /// Runs one command, several times if asked.
    Job(JobSpec),
    /// One candidate against baselines.
    Gauntlet(GauntletSpec),
    /// Every player against every other.
    Tournament(TournamentSpec),
    /// The loop of play, training and judging. Its items are runs.
    Training(Box<TrainingSpec>),
    /// The search for the strongest values of parameters. Its items are runs.
    Optimization(Box<OptimizationSpec>),
}

impl RunSpec {
    /// The resources that each of its items reserves on its node.
    #[must_use]
    pub const fn resources(&self) -> &Resources {
        match self {
            Self::Job(JobSpec { resources, .. })
            | Self::Gauntlet(GauntletSpec { resources, .. })
            | Self::Tournament(TournamentSpec { resources, .. }) => resources,
            Self::Training(spec) => &spec.play.resources,
            Self::Optimization(spec) => &spec.resources,
        }
    }

    /// The same, to be changed.
    pub const fn resources_mut(&mut self) -> &mut Resources {
        match self {
            Self::Job(JobSpec { resources, .. })
            | Self::Gauntlet(GauntletSpec { resources, .. })
            | Self::Tournament(TournamentSpec { resources, .. }) => resources,
            Self::Training(spec) => &mut spec.play.resources,
            Self::Optimization(spec) => &mut spec.resources,
        }
    }
}

/// Runs one command, several times if asked.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JobSpec {
    /// Program and arguments; no shell.
    pub argv: Vec<String>,
    /// Environment.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "texts::read")]
    pub env: BTreeMap<String, String>,
    /// Absolute path of the directory that the tasks run in. Only nodes that have it run them. Without it,
    /// each attempt gets an empty directory, which is deleted when the attempt ends.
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
    pub on_disconnect: Option<Disconnect>,
    /// Seconds between SIGTERM and SIGKILL, at most 3,600. For evictions the default is 30.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// Parameters: one task for each entry. With `{"lr": 0.1}` the text `{lr}` in `argv` and `env` becomes `0.1`
    /// for that task, and its result has the field `lr`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "texts::rows")]
    #[schema(value_type = Vec<BTreeMap<String, Value>>)]
    pub each: Vec<BTreeMap<String, String>>,
    /// For a table that is too large for a request, instead of `each`: the digests of blobs that have one entry on each
    /// line. A node fetches only the blobs of its tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub each_blobs: Vec<BlobId>,
    /// Number of tasks. Each task reads its index from `RINGRIFT_INDEX`.
    #[serde(default = "one")]
    pub completions: u32,
    /// Number of tasks that may run at the same time. By default the run uses all free slots.
    #[serde(default = "parallelism")]
    pub parallelism: u32,
    /// Attempts that each task has. One that is lost with its node does not count.
    #[serde(default = "attempts")]
    pub max_attempts: u32,
    /// Seconds that one attempt may take. The default is 31 days, the most.
    #[serde(default = "timeout_seconds")]
    pub timeout_seconds: u64,
    /// Priority, 0 to 100; larger numbers run first.
    #[serde(default = "priority")]
    pub priority: u8,
    /// Labels that a node must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Resources that each task reserves on its node.
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
    /// The run ends early when more tasks than this have failed. By default it continues to the last task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u32>,
    /// Seconds within which a task must have ended after it came into the queue, with all attempts and pauses. By default
    /// there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_deadline_seconds: Option<u64>,
    /// The failures after which a task is tried again, if it has attempts left: `exit`, `exit:75`, `signal`, `signal:9`,
    /// `memory`, `timeout`, `start`. By default all but `start`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retry_on: Vec<String>,
    /// The program stays, and takes one task after the other: a line of JSON for each on its standard input, with the
    /// task's parameters as `payload`. It replies with a line that has the same `id`, and a `result` or an `error`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
}

/// One candidate against baselines.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GauntletSpec {
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The opponents of the candidate, 1 to 63.
    pub baselines: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// When a match-up ends.
    #[serde(default)]
    pub stop: Stop,
    /// Resources that each pair reserves on its node.
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
}

/// Every player against every other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TournamentSpec {
    /// The players, 2 to 64.
    pub contestants: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// Pairs of each match-up.
    #[serde(default = "pairs")]
    pub pairs: u32,
    /// Resources that each pair reserves on its node.
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
}

/// How games are played.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Play {
    /// Seed that shuffles the openings. If absent, it comes from the run's id, so each run plays other
    /// openings. Give the seed of an earlier run to play its openings again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Plies of each random opening, 0 to 18; both sides move only pawns and knights. Ignored if `openings`
    /// or `runner` is given.
    pub opening_plies: u16,
    /// Start positions from a book, as FEN or EPD, at most 10,000; they replace the random openings.
    /// Duplicates count once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub openings: Vec<String>,
    /// A book of any size, instead of `openings`: the digest of a stored EPD or PGN file, or the address that
    /// `ringrift data book` prints. In a file for `ringrift`, it may be a path relative to that file. A test ends when
    /// its book is used up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub book: Option<String>,
    /// Files of contestants that may change during the run or differ between nodes, as the contestants name them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unpinned: Vec<String>,
    /// A game that reaches this number of plies is a draw.
    pub plies_max: u16,
    /// Seconds that an engine may take to reply. An engine that takes longer hangs and loses the game.
    pub reply_timeout_seconds: u64,
    /// Milliseconds by which an engine may exceed its move time. Beyond that it loses the game.
    pub time_margin_ms: u64,
    /// Variant, adjudication, clock scaling and logging.
    #[serde(skip_serializing_if = "Rules::is_default")]
    pub rules: Rules,
    /// Largest number of pairs of one match-up that wait or run at the same time.
    pub window: u32,
    /// Priority, 0 to 100; larger numbers run first.
    pub priority: u8,
    /// Absolute path of the directory that the engines run in. Only nodes that have it play. Without it, each
    /// pair gets an empty directory, which is deleted when the pair ends. With it, UCI engines may stay for
    /// several pairs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// Digest of an uploaded directory, in which the programs run on any node; instead of `cwd`.
    /// In a file for `ringrift`, it may be a path relative to that file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// Shell command that prepares the uploaded directory, once on each node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the working directory.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Environment of the game runner and the engines.
    #[serde(deserialize_with = "texts::read", skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Labels that a node must have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Your own program for the pairs, in any game. Without it they are chess between UCI engines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runner: Option<GameRunner>,
    /// Players in one game of the runner, 2 to 8. If given, each request to the runner has `seats`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub players: Option<u8>,
}

impl Default for Play {
    fn default() -> Self {
        Self {
            seed: None,
            opening_plies: 8,
            openings: Vec::new(),
            book: None,
            unpinned: Vec::new(),
            plies_max: 400,
            reply_timeout_seconds: 10,
            time_margin_ms: pair::time_margin_ms(),
            rules: Rules::default(),
            window: 32,
            priority: 50,
            cwd: None,
            upload: None,
            setup: None,
            output: Vec::new(),
            env: BTreeMap::new(),
            labels: BTreeMap::new(),
            runner: None,
            players: None,
        }
    }
}

/// When a match-up of a gauntlet ends.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Stop {
    /// Smallest number of valid pairs before a verdict. The default is 20, or `pairs_max` if that is smaller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pairs_min: Option<u32>,
    /// After this number of pairs the match-up is inconclusive.
    pub pairs_max: u32,
    /// The Elo scale of the two hypotheses.
    pub model: Model,
    /// Lower hypothesis, in thousandths of an Elo.
    pub elo0_milli: i32,
    /// Upper hypothesis, in thousandths of an Elo.
    pub elo1_milli: i32,
    /// Probability of promoting a candidate that is no better, in millionths.
    pub alpha_ppm: u32,
    /// Probability of rejecting a candidate that is better than every baseline by the upper hypothesis,
    /// in millionths.
    pub beta_ppm: u32,
    /// Other hypotheses for single baselines, by the baseline's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub baselines: BTreeMap<String, Hypotheses>,
}

/// The two hypotheses between which the test against one baseline decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Hypotheses {
    /// Lower hypothesis, in thousandths of an Elo.
    pub elo0_milli: i32,
    /// Upper hypothesis, in thousandths of an Elo.
    pub elo1_milli: i32,
}

impl Default for Stop {
    fn default() -> Self {
        Self {
            pairs_min: None,
            pairs_max: 2_000,
            model: Model::Normalized,
            elo0_milli: 0,
            elo1_milli: 30_000,
            alpha_ppm: 50_000,
            beta_ppm: 50_000,
            baselines: BTreeMap::new(),
        }
    }
}

/// The scale of a test's bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Model {
    /// Elo in units of its own standard deviation.
    Normalized,
    /// Plain Elo.
    Logistic,
}

impl From<Model> for run::SprtModel {
    fn from(model: Model) -> Self {
        match model {
            Model::Normalized => Self::Normalized,
            Model::Logistic => Self::Logistic,
        }
    }
}

/// Agents of an earlier version refuse unknown fields, so `resources` is left out when it asks for none.
fn asks_for_nothing(resources: &Resources) -> bool {
    *resources == Resources::default()
}

/// The queue of a run that names no queue.
#[must_use]
pub fn default_queue() -> String {
    DEFAULT_QUEUE.to_owned()
}
const fn one() -> u32 {
    1
}
const fn parallelism() -> u32 {
    limits::RUN_OUTSTANDING_MAX
}
const fn attempts() -> u32 {
    1
}
const fn timeout_seconds() -> u64 {
    limits::ATTEMPT_TIMEOUT_MAX.0 / 1_000
}
const fn priority() -> u8 {
    50
}
const fn pairs() -> u32 {
    20
}
