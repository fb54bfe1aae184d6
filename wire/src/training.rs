//! Trainings: their state, and the orders of people. `docs/training.md` explains them.

pub mod views;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub use crate::run::spec::training::{
    Gate, GenerationSize, InitialModel, Learning, PaceSpec, PlateauSpec, Program, RatingSpec,
    React, RollbackSpec, TrainingOrder, TrainingSpec, When, Window,
};
use crate::run::{RunStatus, Verdict, default_queue};
use crate::word::words;

/// Body of `POST /trainings`. Starting the same Training again is harmless.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartTraining {
    /// Its id. The ids of its runs begin with it.
    pub training_id: String,
    /// The queue of its runs.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The spec.
    pub spec: TrainingSpec,
}

words! {
    /// Whether a Training goes on.
    pub enum TrainingPhase {
        /// It does.
        Running = "running",
        /// A person has paused it, or it has paused itself.
        Paused = "paused",
        /// Its last generation has a verdict.
        Complete = "complete",
    }
}

words! {
    /// The state of a generation and of its model.
    pub enum GenerationState {
        /// Its shards are played.
        Playing = "playing",
        /// They are all there. In the order `free`, a later model may be the first to learn from them.
        Played = "played",
        /// Its model is trained.
        Training = "training",
        /// Its model is tested.
        Gating = "gating",
        /// Its model is the champion.
        Champion = "champion",
        /// Its model was the champion.
        Retired = "retired",
        /// Its model was the champion until a rollback.
        RolledBack = "rolled_back",
        /// Its model failed the test.
        Rejected = "rejected",
        /// The pairs ran out before the test of its model had decided.
        Inconclusive = "inconclusive",
        /// A rollback took it out, or its model was lost before the verdict.
        Dropped = "dropped",
    }
}

words! {
    /// The cause for which a model became champion.
    pub enum ReignCause {
        /// It is the first model.
        First = "first",
        /// It passed its gate.
        Verdict = "verdict",
        /// A person promoted it.
        Promotion = "promotion",
        /// A person or `react.rollback` rolled back to it.
        Rollback = "rollback",
    }
}

/// Query of `GET /trainings/{training_id}`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TrainingQuery {
    /// Shows only so many generations up to the last verdict, those after it, and that of the champion. By default all.
    #[serde(default)]
    pub last: Option<usize>,
}

/// A Training in one line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingSummary {
    /// Its id.
    pub training_id: String,
    /// The queue of its runs.
    pub queue: String,
    /// Whether it goes on.
    pub phase: TrainingPhase,
    /// Unix seconds.
    pub started_at: f64,
    /// The newest generation that needs no more verdict.
    pub settled: u32,
    /// The last generation.
    pub generations_max: u32,
    /// The games of all closed generations.
    pub games: u64,
    /// The generation of the champion; null before the first model.
    pub champion: Option<u32>,
    /// The digest of the champion.
    pub champion_digest: Option<String>,
}

/// Reply of `GET /trainings`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingList {
    /// All Trainings by id.
    pub trainings: Vec<TrainingSummary>,
}

/// A Training with its models.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TrainingStatus {
    /// Its state.
    #[serde(flatten)]
    pub summary: TrainingSummary,
    /// One sentence for each step that waits.
    pub why: Vec<String>,
    /// Its active runs.
    pub runs: Vec<RunStatus>,
    /// The generations, oldest first.
    pub generations: Vec<GenerationStatus>,
    /// All champions in order.
    pub history: Vec<ReignStatus>,
    /// Whether the meetings of the champions contradict their ratings, as when each beats the last and loses to older ones.
    pub has_cycle: bool,
    /// Whether some champions won all games against the others. Their true lead may then be any larger one.
    pub has_sweep: bool,
}

/// The games of one generation, and the model that came of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GenerationStatus {
    /// Its number, which is also that of its model. Generation 0 has only the first model.
    pub generation: u32,
    /// Its state.
    pub state: GenerationState,
    /// The model that plays its games.
    pub player: u32,
    /// Its games; 0 until all are there.
    pub games: u64,
    /// The positions in them.
    pub positions: u64,
    /// Whether a rollback has taken its games out of the window.
    pub excluded: bool,
    /// The seconds of its tasks of play and training together.
    pub task_seconds: f64,
    /// The shards of its last replay: those with the same digest, and those with another one.
    pub replayed: Option<[u32; 2]>,
    /// The model that its training went on from.
    pub parent: Option<u32>,
    /// The positions of its window.
    pub window: Option<u64>,
    /// The digest of the list of its window's shards.
    pub manifest: Option<String>,
    /// The digest of its model.
    pub model: Option<String>,
    /// The loss that its trainer reported.
    pub loss: Option<f64>,
    /// The loss on positions that it has not learnt from.
    pub holdout_loss: Option<f64>,
    /// The test of its model.
    pub gate: Option<GateStatus>,
    /// Its Elo over the first model, and half the width of the 95 % interval. Only champions have one.
    pub rating: Option<[f64; 2]>,
    /// One sentence for each reaction to its games or its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<String>,
}

/// The test of a candidate.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GateStatus {
    /// The champion of that time.
    pub against: u32,
    /// The verdict.
    pub verdict: Verdict,
    /// The pairs that it rests on.
    pub pairs: u32,
    /// The difference; null if all games were won or lost.
    pub elo: Option<i32>,
    /// The lower end of its 95 % interval.
    pub elo_lower: Option<i32>,
    /// The upper end.
    pub elo_upper: Option<i32>,
}

/// A model became champion.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReignStatus {
    /// The model.
    pub model: u32,
    /// Unix seconds.
    pub since: f64,
    /// The newest generation whose training had begun.
    pub after: u32,
    /// The cause.
    pub cause: ReignCause,
    /// The reason that the person gave.
    pub reason: Option<String>,
    /// That person.
    pub by: Option<String>,
}

/// Body of `POST /trainings/{training_id}/orders`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum TrainingAction {
    /// Begins no further task. Those that run go on.
    Pause {},
    /// Goes on, and tries failed runs again at once.
    Resume {
        /// Another last generation.
        #[serde(default)]
        generations: Option<u32>,
    },
    /// Makes a model the champion without a verdict.
    Promote(NewChampion),
    /// Makes an older model the champion, and takes all newer games out of the window.
    Rollback(NewChampion),
    /// Plays the shards of a generation again, and compares their digests.
    Replay {
        /// The generation.
        generation: u32,
    },
}

/// A champion that a person names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewChampion {
    /// The present champion. The order is refused if it has changed meanwhile.
    pub champion: u32,
    /// The new one.
    pub model: u32,
    /// The reason, for the history.
    pub reason: String,
}

/// Body of `POST /trainings/{training_id}/match`: a tournament between a model of this Training and one of another. Both play by
/// the settings of this Training's gate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TrainingMatch {
    /// The id of the tournament.
    pub run_id: String,
    /// The model of this Training.
    pub model: u32,
    /// The other Training.
    pub other: String,
    /// Its model.
    pub other_model: u32,
    /// The number of pairs.
    pub pairs: u32,
}

impl TrainingStatus {
    /// The model to which a rollback returns by default. After the champions 1, 4, 7 and a rollback to 4, that is 1.
    #[must_use]
    pub fn champion_before(&self) -> Option<u32> {
        let mut earlier = Vec::new();
        for reign in &self.history {
            earlier.retain(|model| *model < reign.model);
            earlier.push(reign.model);
        }
        earlier.into_iter().rev().nth(1)
    }
}
