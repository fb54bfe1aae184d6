//! The runs of a Training: their ids, their seeds and their specs. `docs/reference/runner-contracts.md` has the contract of their programs.

use std::collections::BTreeSet;

use ringrift_stats::chance::Chance;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::data::DataWord;
use crate::gauntlet::stored::GauntletSpec;
use crate::id::RunId;
use crate::job::parameters::Parameters;
use crate::job::stored::JobSpec;
use crate::limits;
use crate::play::stored::{Contestant, Play};
use crate::program::placeholder::Braces;
use crate::run::stored::RunSpec;
use crate::tournament::stored::TournamentSpec;
use crate::training::stored::{SEED_BITS_MAX, TrainingSpec};

/// The field of a trainer's result with the digest of its curves.
pub const CURVES_FIELD: &str = "ringrift-curves";

/// The field of a trainer's result that is true if it needs more games, and has written no model.
pub const NOT_YET_FIELD: &str = "not_yet";

/// The field of a streaming player's result that names the models which have played its games.
pub const MODELS_FIELD: &str = "models";

/// The numbers in such a field, each once and in order; `None` unless it is a list like `["g6", "g7"]`.
#[must_use]
pub fn model_numbers(field: &Value) -> Option<Vec<u32>> {
    let number = |name: &Value| name.as_str()?.strip_prefix('g')?.parse::<u32>().ok();
    let numbers: BTreeSet<u32> = field.as_array()?.iter().map(number).collect::<Option<_>>()?;
    let is_sound = (1..=limits::SHARD_MODELS_MAX).contains(&numbers.len());
    is_sound.then(|| numbers.into_iter().collect())
}

/// One run of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Writes the first model.
    Init,
    /// Plays the shards.
    Play,
    /// Plays some of them again.
    Replay,
    /// Writes the model.
    Train,
    /// Tests it against the champion.
    Gate,
    /// Lets it play against this older champion.
    Rate(u32),
    /// Plays doubtful shards on another node: in round 1, and if those differ, in round 2. Round 3 plays those of a wrong witness.
    Check(u8),
    /// Lets it play again against this older champion, to which it seems to lose.
    Redo(u32),
    /// Lets it play against this baseline, counted over all revisions.
    Baseline(u32),
    /// Turns the window into the input of [`Self::Train`].
    Prepare,
}

impl Stage {
    /// The last round of a [`Self::Check`].
    pub const CHECK_ROUNDS: u8 = 3;

    /// The stages that lead from a window to a model. They have one revision, and begin again together.
    pub const LEARNING: [Self; 2] = [Self::Prepare, Self::Train];

    /// The one of those whose run has this id.
    #[must_use]
    pub fn of_learning(run: &str) -> Option<Self> {
        Self::LEARNING.into_iter().find(|stage| stage.is_of(run))
    }

    /// The id of its run, such as `hex.g7.play`; `None` if that would be too long.
    #[must_use]
    pub fn run(self, training: &RunId, generation: u32) -> Option<RunId> {
        let name = match self {
            Self::Init => "init",
            Self::Play => "play",
            Self::Replay => "replay",
            Self::Prepare => "prepare",
            Self::Train => "train",
            Self::Gate => "gate",
            Self::Rate(against) => &format!("rate.g{against}"),
            Self::Check(round) => &format!("check{round}"),
            Self::Redo(against) => &format!("redo.g{against}"),
            Self::Baseline(number) => &format!("base{number}"),
        };
        format!("{training}.g{generation}.{name}").parse().ok()
    }

    /// The older champion of a rating match.
    pub const fn older(self) -> Option<u32> {
        if let Self::Rate(older) | Self::Redo(older) = self { Some(older) } else { None }
    }

    /// Whether it is a rating match.
    pub const fn is_rating(self) -> bool {
        matches!(self, Self::Rate(_) | Self::Redo(_) | Self::Baseline(_))
    }

    /// Whether an id is that of this stage in some Training: `hex.g7.gate` is, and `nightly.gate` is not.
    #[must_use]
    pub fn is_of(self, run: &str) -> bool {
        let made_again = || {
            let (training, generation) = run.rsplit_once('.')?.0.rsplit_once(".g")?;
            self.run(&training.parse().ok()?, generation.parse().ok()?)
        };
        made_again().is_some_and(|id| id.as_str() == run)
    }
}

impl TrainingSpec {
    /// A seed that is independent of those of all other stages, generations and tasks.
    pub fn seed_of(&self, stage: Stage, generation: u32, index: u32) -> u64 {
        let part = match stage {
            Stage::Init => 0,
            Stage::Play | Stage::Replay | Stage::Check(_) => 1,
            Stage::Train => 2,
            Stage::Gate => 3,
            Stage::Rate(against) => 4 + u64::from(against),
            Stage::Redo(against) => 1 << 32 | u64::from(against),
            Stage::Baseline(number) => 2 << 32 | u64::from(number),
            Stage::Prepare => 3 << 32,
        };
        let of_stage = Chance::of_part(self.seed, part).bits();
        let unused = 64 - self.seed_bits.unwrap_or(SEED_BITS_MAX).clamp(1, SEED_BITS_MAX);
        Chance::of_part(of_stage, u64::from(generation) << 32 | u64::from(index)).bits() >> unused
    }

    /// The variable with the settings, if there are any. A JSON escape keeps their text from being read as a placeholder or as a
    /// reference to data.
    #[must_use]
    pub fn settings_variable(&self) -> Option<(String, String)> {
        let text = self.settings.replace("ringrift", r"ringrif\u0074");
        (!text.is_empty()).then(|| ("RINGRIFT_SETTINGS".into(), text))
    }

    /// A Job with one task for each index.
    pub fn job(
        &self,
        pattern: &JobSpec,
        stage: Stage,
        generation: u32,
        indexes: impl Iterator<Item = u32>,
        variables: &[(&str, String)],
    ) -> JobSpec {
        let mut job = pattern.clone();
        let plays = !matches!(stage, Stage::Init | Stage::Prepare | Stage::Train);
        let is_uneven = plays && !self.games.is_multiple_of(self.games_per_shard);
        // The first column, the number of games, is needed only if the shards differ in it.
        let first_column = if is_uneven { 0 } else { 1 };
        let columns = |all: [String; 3]| Vec::from_iter(all.into_iter().skip(first_column));
        let row = |index: u32| {
            let seed = self.seed_of(stage, generation, index);
            columns([self.games_of(index).to_string(), seed.to_string(), index.to_string()])
        };
        job.task.each = Parameters {
            names: columns(["ringrift_games", "ringrift_seed", "ringrift_shard"].map(String::from)),
            rows: indexes.map(row).collect(),
            braces: Braces::Plain,
            stored: None,
        };
        job.completions = u32::try_from(job.task.each.rows.len()).unwrap_or(u32::MAX);
        let always = [
            ("SEED", "{ringrift_seed}".to_string()),
            ("SHARD", "{ringrift_shard}".to_string()),
            ("GENERATION", generation.to_string()),
            ("OUT", DataWord::Output("output".into()).to_string()),
        ];
        let games =
            if is_uneven { "{ringrift_games}".into() } else { self.games_per_shard.to_string() };
        let games = plays.then_some(("GAMES", games));
        let variables = always.iter().chain(&games).chain(variables);
        job.task.env.extend(self.settings_variable());
        job.task
            .env
            .extend(variables.map(|(name, value)| (format!("RINGRIFT_{name}"), value.clone())));
        job
    }

    /// The gate or a rating match of a generation's model; `None` without a gate. No step waits for a rating match, so it has the
    /// priority of play.
    pub fn contest(
        &self,
        stage: Stage,
        generation: u32,
        model: Contestant,
        opponent: Contestant,
        counts_repeats_once: bool,
    ) -> Option<RunSpec> {
        let gate = self.gate.as_ref()?;
        let mut play = Play {
            seed: self.seed_of(stage, generation, 0),
            counts_repeats_once,
            ..gate.play.clone()
        };
        play.env.extend(self.settings_variable());
        Some(if stage.is_rating() {
            RunSpec::Tournament(TournamentSpec {
                contestants: vec![model, opponent],
                play: Play { priority: self.play.priority, ..play },
                pairs: self.rating_pairs,
                has_duels: false,
                is_gauntlet: false,
            })
        } else {
            RunSpec::Gauntlet(GauntletSpec {
                candidate: model,
                baselines: vec![opponent],
                play,
                stop: gate.rule(),
            })
        })
    }
}
