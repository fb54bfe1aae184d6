//! Trainings: their state, and the orders of people. `docs/guides/training.md` explains them.

mod curves;
mod files;
mod metrics;
mod revisions;
pub mod views;

use std::collections::BTreeMap;

pub use ringrift_spec::training::http::{
    Fork, Gate, GateMode, GenerationSize, InitialModel, Learning, PaceSpec, PlateauSpec, Program,
    RatingBaseline, RatingSpec, React, RollbackSpec, TrainingOrder, TrainingSpec, When, Window,
};
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

pub use self::curves::{Curve, Curves, CurvesQuery, StepCurves};
pub use self::files::{
    ArchiveObject, ArchiveQuery, FileKind, FilesQuery, GenerationFile, GenerationFiles, ModelFile,
};
pub use self::metrics::{Metric, MetricsPage, MetricsQuery, MetricsRow};
pub use self::revisions::{
    FieldChange, RevisionStatus, SpecQuery, StageRevisions, TrainingUpdate, merge_diff, merge_patch,
};
use crate::run::{RunStatus, Verdict, default_queue};
use crate::usage::Budget;
use crate::work::is_zero;

/// Body of `POST /trainings`. Starting the same Training again is harmless.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartTraining {
    /// Its id. The ids of its runs begin with it.
    pub training_id: String,
    /// The queue of its runs.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The limits at which it pauses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    /// The spec.
    pub spec: TrainingSpec,
}

/// Body and reply of `POST /imports/check`: a start whose files are not uploaded yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportPlan {
    /// The start, with a digest of zeros for each file or directory to upload.
    pub start: StartTraining,
    /// The files and directories to upload.
    pub uploads: usize,
    /// Their bytes together.
    pub bytes: u64,
}

words! {
    /// The phase of a Training.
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
        /// A rollback took it out, or its model diverged, or was lost or dropped before the verdict.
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
        /// No test was asked for.
        Ungated = "ungated",
        /// A person let the trainer go on from it.
        Retrain = "retrain",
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
    /// Its phase.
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
    /// The newest revision of its spec. It starts with 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub revision: u32,
    /// The diverged model for which it has paused itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<u32>,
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
    /// Whether the rating matches of the champions contradict their ratings, as when each beats the last and
    /// loses to older ones.
    pub has_cycle: bool,
    /// Whether some champions won all games against the others. Their true lead may then be any larger one.
    pub has_sweep: bool,
    /// The Elo of the champion over that of 24 hours ago, and half the width of the 95 % interval. Both are 0 if it is the same
    /// model. Null on the first day, and while the champion has no rating.
    pub gain_of_day: Option<[f64; 2]>,
    /// The seed of all its random choices.
    pub seed: u64,
    /// The program that plays its games, in the newest revision.
    pub play: ProgramStatus,
    /// The program that trains its models, in the newest revision.
    pub train: ProgramStatus,
    /// One sentence for each likely mistake, and for each active run with a failed attempt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The settings of the newest revision.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, Value>,
    /// The changes of its spec, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revisions: Vec<RevisionStatus>,
    /// The games that people have dropped or replaced, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removals: Vec<RemovalStatus>,
    /// The baseline that is rated 0. Without one, the first model is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rating_anchor: Option<String>,
    /// The Elo of each baseline, and half the width of the 95 % interval.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub baselines: BTreeMap<String, [f64; 2]>,
}

/// A program of a Training, as its spec names it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProgramStatus {
    /// Program and arguments.
    pub argv: Vec<String>,
    /// Its own environment variables.
    pub env: BTreeMap<String, String>,
}

/// The games of one generation, and the model that came of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GenerationStatus {
    /// Its number, which is also that of its model. Generation 0 has only the first model.
    pub generation: u32,
    /// Its state.
    pub state: GenerationState,
    /// The model that plays its games; of streamed ones, the newest that has played.
    pub player: u32,
    /// All models that have played, if its games were streamed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub players: Vec<u32>,
    /// Its games; 0 until all are there.
    pub games: u64,
    /// The positions in them.
    pub positions: u64,
    /// Whether a rollback, `retrain` or `drop-games` has taken its games out of the replay buffer.
    pub excluded: bool,
    /// The seconds of its tasks of play and training together.
    pub task_seconds: f64,
    /// The shards of its last replay: those with the same digest, and those with another one.
    pub replayed: Option<[u32; 2]>,
    /// The indexes of those with another one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differing: Vec<u32>,
    /// The model that its training went on from.
    pub parent: Option<u32>,
    /// The positions of its replay buffer.
    pub window: Option<u64>,
    /// The digest of the list of its replay buffer's shards.
    pub manifest: Option<String>,
    /// The digest of its model.
    pub model: Option<String>,
    /// Where the file of its model is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model_file: Option<ModelFile>,
    /// The digest of its trainer's state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trainer_state: Option<String>,
    /// The loss that its trainer reported, if it is finite.
    pub loss: Option<f64>,
    /// The loss on positions that it has not learnt from.
    pub holdout_loss: Option<f64>,
    /// The test of its model.
    pub gate: Option<GateStatus>,
    /// Its Elo over `rating_anchor` or the first model, and half the width of the 95 % interval. Only champions have one.
    pub rating: Option<[f64; 2]>,
    /// One sentence for each reaction to its games or its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<String>,
    /// The revisions of the spec that ran its stages.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub revisions: StageRevisions,
    /// The numbers that its trainer reported, and the players' means as `play/NAME`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metrics: BTreeMap<String, Metric>,
    /// Its model's share of the points against each baseline, from 0 to 1.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub scores: BTreeMap<String, f64>,
    /// The same against earlier champions, by names such as `g7`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub meetings: BTreeMap<String, f64>,
    /// In a league: its shards against each opponent.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub opponents: BTreeMap<String, u32>,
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

/// A person took games out of the replay buffer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RemovalStatus {
    /// Their generation.
    pub generation: u32,
    /// The indexes of the shards; empty for the whole generation.
    pub shards: Vec<u32>,
    /// Whether the shards of a replay took their place.
    pub replaced: bool,
    /// Unix seconds.
    pub at: f64,
    /// The reason that the person gave.
    pub reason: Option<String>,
    /// That person.
    pub by: Option<String>,
}

/// Body of `POST /trainings/{training_id}/orders`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum TrainingAction {
    /// Starts no new tasks. Running tasks continue.
    Pause {},
    /// Resumes, and retries failed runs immediately.
    Resume {
        /// Another last generation.
        #[serde(default)]
        generations: Option<u32>,
    },
    /// Makes a model the champion without a verdict.
    Promote(NewChampion),
    /// Makes an older model the champion, and takes all newer games out of the replay buffer.
    Rollback(NewChampion),
    /// Changes the spec from the next generation on, and retries failed runs with it.
    Update(Box<TrainingUpdate>),
    /// Makes a model the champion, and lets the trainer continue from it with all games but those of diverged models. Adds a generation if none is left.
    Retrain {
        /// The model.
        model: u32,
        /// The reason, for the history.
        #[serde(default)]
        reason: Option<String>,
        /// Also drops the games of all newer models.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        drop_games: bool,
    },
    /// Ends the test of a candidate without a verdict. The trainer continues from the champion.
    Drop {
        /// The candidate.
        model: u32,
    },
    /// Plays the shards of a generation again, and compares their digests.
    Replay {
        /// The generation.
        generation: u32,
        /// The new shards take the place of those that differ.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        replace: bool,
    },
    /// Takes shards or a generation out of the replay buffer. A training step that reads them begins again.
    DropGames {
        /// The generation.
        generation: u32,
        /// The indexes of the shards; by default all.
        #[serde(default)]
        shards: Vec<u32>,
        /// The reason, for the history.
        #[serde(default)]
        reason: Option<String>,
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

/// The number of recent verdicts that are shown and counted.
const VERDICTS_COUNTED: usize = 10;

impl GenerationStatus {
    /// Whether its model is or was the champion.
    #[must_use]
    pub const fn was_promoted(&self) -> bool {
        matches!(
            self.state,
            GenerationState::Champion | GenerationState::Retired | GenerationState::RolledBack
        )
    }
}

impl TrainingStatus {
    /// Says whether it still gets stronger, such as `getting stronger: +77 ± 40 Elo in the last 24 hours`.
    #[must_use]
    pub fn trend(&self) -> Option<String> {
        if self.summary.phase != TrainingPhase::Running {
            return None;
        }
        let [elo, error] = self.gain_of_day?;
        let words = match elo {
            _ if error <= 0.0 => {
                return Some("the champion is the same as 24 hours ago".to_owned());
            }
            _ if elo > error => "getting stronger",
            _ if elo < -error => "getting weaker",
            _ => "no clear gain",
        };
        Some(format!("{words}: {elo:+.0} ± {error:.0} Elo in the last 24 hours"))
    }

    /// The generations with the last ten verdicts, newest first. An old champion before a gap in the list is not among them.
    pub fn last_judged(&self) -> impl Iterator<Item = &GenerationStatus> {
        let newest = self.generations.last().map_or(0, |it| it.generation);
        let in_a_row = self
            .generations
            .iter()
            .rev()
            .zip((0..=newest).rev())
            .take_while(|(it, number)| it.generation == *number);
        in_a_row.map(|(it, _)| it).filter(|it| it.gate.is_some()).take(VERDICTS_COUNTED)
    }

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

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A running Training that shows these generations, each with a verdict.
    fn status(generations: &[u32], gain_of_day: &Value) -> TrainingStatus {
        let generation = |number| {
            json!({
                "generation": number, "state": "rejected", "player": 0, "games": 1, "positions": 1, "excluded": false,
                "task_seconds": 1.0, "gate": { "against": 0, "verdict": "reject", "pairs": 1 },
            })
        };
        let program = json!({ "argv": [], "env": {} });
        serde_json::from_value(json!({
            "training_id": "t", "queue": "default", "phase": "running", "started_at": 0.0, "settled": 9, "generations_max": 99,
            "games": 9, "why": [], "runs": [], "history": [], "has_cycle": false, "has_sweep": false, "seed": 0,
            "play": program, "train": program, "gain_of_day": gain_of_day,
            "generations": Vec::from_iter(generations.iter().map(generation)),
        }))
        .unwrap()
    }

    #[test]
    fn the_trend_claims_only_what_its_interval_shows() {
        for (gain, words) in [
            (json!([77, 40]), Some("getting stronger: +77 ± 40 Elo in the last 24 hours")),
            (json!([39, 40]), Some("no clear gain: +39 ± 40 Elo in the last 24 hours")),
            (json!([-41, 40]), Some("getting weaker: -41 ± 40 Elo in the last 24 hours")),
            (json!([0, 0]), Some("the champion is the same as 24 hours ago")),
            (Value::Null, None),
        ] {
            assert_eq!(status(&[], &gain).trend().as_deref(), words);
        }
    }

    #[test]
    fn an_old_champion_is_not_among_the_last_verdicts() {
        let status = status(&[2, 8, 9], &Value::Null);
        assert_eq!(Vec::from_iter(status.last_judged().map(|it| it.generation)), [9, 8]);
    }
}
