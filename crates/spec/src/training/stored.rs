//! The spec of a Training, and its check.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::{Checked, SpecError, at_most, refuse_if, within};
use crate::data::placement::Placement;
use crate::data::{BlobId, DataWord};
use crate::format::{FORMAT_10, FORMAT_11, FORMAT_12, FORMAT_WITH_TRAINING, newest, since};
use crate::gauntlet::stored::GauntletSpec;
use crate::id::RunId;
use crate::job::stored::JobSpec;
use crate::limits;
use crate::play::stored::Contestant;
use crate::resources::pool;
use crate::run::stored::RunSpec;
use crate::time::Span;
use crate::training::gate::{Baseline, GateMode, GateSpec};
use crate::training::league::League;
use crate::training::reactions::Reactions;

/// Bits of a seed by default, so that it fits a signed number too.
pub(crate) const SEED_BITS_MAX: u8 = 63;
/// Older champions that a new one meets. Each costs a run.
const OPPONENTS_MAX: usize = 8;
/// More would be a slip of the finger, and the cube of it still fits into 128 bits.
const POSITIONS_MAX: u64 = 1 << 40;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The spec of a Training. Its Jobs are patterns: each run gets its own number of tasks and its variables.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TrainingSpec {
    /// All seeds of its programs and openings follow from it.
    pub seed: u64,
    /// When generations are played and trained.
    pub order: Order,
    /// The first model.
    pub initial: Initial,
    /// The program that plays a shard.
    pub play: JobSpec,
    /// Games of one generation.
    pub games: u32,
    /// Games of one task. The last one plays the rest.
    pub games_per_shard: u32,
    /// The games that a training reads.
    pub window: WindowSpec,
    /// The program that trains.
    pub train: JobSpec,
    /// Samples to train for each new position, in thousandths.
    pub reuse_milli: u32,
    /// After so many candidates in a row have failed, the trainer goes on from the champion.
    pub restart_after: u32,
    /// Its matches; `None` if it has none.
    pub gate: Option<GateSpec>,
    /// Pairs of a new champion against each of some older ones.
    pub rating_pairs: u32,
    /// Those older ones: 1 is the champion before it.
    pub rating_back: BTreeSet<u32>,
    /// The last generation.
    pub generations: u32,
    /// Its reactions to its own results.
    #[serde(default, skip_serializing_if = "Reactions::is_empty")]
    pub react: Reactions,
    /// The settings of its programs as a JSON object; empty if there are none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub settings: String,
    /// Bits of each seed; `None` for the most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed_bits: Option<u8>,
    /// Whether the trainer writes a state beside its model.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_state: bool,
    /// Whether `games_per_shard` was derived from `games`, so that it follows an update.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub scales_shards: bool,
    /// The fixed opponents of its champions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub baselines: Vec<Baseline>,
    /// The games that it begins with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub imported: Option<ImportedGames>,
    /// The Training whose games it begins with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<ForkPoint>,
    /// The opponents in self-play; `None` if the champion plays alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub league: Option<League>,
    /// `None` for the default of the format in which the Training began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_divergence: Option<OnDivergence>,
    /// An outside model that takes the place of one trained candidate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub candidate: Option<BlobId>,
    /// The trainer's state that belongs to [`Initial::Model`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub initial_state: Option<BlobId>,
    /// The trainer's state that belongs to `candidate`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub candidate_state: Option<BlobId>,
    /// The positions that were played elsewhere and are not imported.
    #[serde(default, skip_serializing_if = "is_default")]
    pub positions_before: u64,
    /// The positions that it needs before the first training.
    #[serde(default, skip_serializing_if = "is_default")]
    pub positions_to_begin: u64,
    /// Whether all its shards, models and states go to the store for good.
    #[serde(default, skip_serializing_if = "is_default")]
    pub archive: bool,
    /// Whether its persistent programs fit onto one GPU together, so that none is ended for another.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shares_gpus: bool,
    /// Whether its player keeps games in flight between its tasks, and hands in those that have finished.
    #[serde(default, skip_serializing_if = "is_default")]
    pub streams: bool,
    /// The program that turns the window into the trainer's input.
    #[serde(default, skip_serializing_if = "is_default")]
    pub prepare: Option<Box<JobSpec>>,
    /// Whether each model learns only from its own games. The order, the window and `restart_after` then have fixed values.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_on_policy: bool,
    /// The trainer's number that counts as its loss, if that is not `loss`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub loss_name: Option<String>,
}

/// A generation of another Training.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForkPoint {
    /// That Training.
    pub training: RunId,
    /// `None` for its champion and all its games.
    pub generation: Option<u32>,
    /// Whether that generation's model is the first champion, while the trainer begins with [`Initial`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub plays_on: bool,
}

/// The response to a trainer whose `loss` is not finite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnDivergence {
    /// Drops the model, and pauses.
    Pause,
    /// Drops the model, and goes on from the champion. The sixth time, it pauses.
    Rollback,
    /// Warns, and treats the model like any other.
    Continue,
}

/// Existing games. They are those of generation 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportedGames {
    /// The shards, oldest first.
    pub shards: Arc<[BlobId]>,
    /// Their positions; `None` if each counts like a shard of generation 1.
    pub positions: Option<u64>,
}

/// When generations are played and trained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// With this lag, generation g is played by the champion after the verdict on generation g - 1 - lag. The speed of the
    /// machines changes no model.
    Lockstep(u32),
    /// The champion of the moment plays, and a training takes all generations that are there.
    Free(Trigger),
}

impl Order {
    /// The generations that may be played beyond the last verdict.
    #[must_use]
    pub const fn ahead(self) -> u32 {
        match self {
            Self::Lockstep(lag) => lag.saturating_add(1),
            Self::Free(_) => limits::GENERATIONS_AHEAD_MAX,
        }
    }
}

/// The conditions for a training in the order [`Order::Free`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// New games.
    pub games_min: u64,
    /// Time since the last training began.
    pub time_min: Span,
    /// After this time, a quarter of the games is enough.
    pub time_max: Span,
}

impl Trigger {
    /// Whether a training is due.
    #[must_use]
    pub fn is_due(&self, games: u64, time: Span) -> bool {
        games >= self.games_min && time >= self.time_min
            || games >= self.games_min / 4 && time >= self.time_max
    }

    /// The figures that [`Self::is_due`] compares.
    #[must_use]
    pub fn figures(&self, games: u64, time: Span) -> String {
        let in_minutes = |span: Span| span.0 / 60_000;
        let minutes = in_minutes(time);
        let least = in_minutes(self.time_min);
        let most = in_minutes(self.time_max);
        let all = self.games_min;
        let quarter = self.games_min / 4;
        format!(
            "{games} of {all} new games, {minutes} of {least} min; after {most} min, {quarter} games are enough"
        )
    }
}

/// The first model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Initial {
    /// This program writes it.
    Program(Box<JobSpec>),
    /// It is there.
    Model(BlobId),
    /// It is that of the [`ForkPoint`].
    Forked,
}

/// The newest generations, until they have enough positions. That number grows with the power 2/3 of all positions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[schema(as = Window)]
pub struct WindowSpec {
    /// Up to this number, the replay buffer has all positions.
    pub positions_min: u64,
    /// It grows to this number.
    pub positions_max: u64,
}

impl Default for WindowSpec {
    fn default() -> Self {
        Self { positions_min: 250_000, positions_max: 40_000_000 }
    }
}

impl WindowSpec {
    /// The size of the window when `all` positions were played: 0.4 m + 0.6 m (all / m)^(2/3), with m = `positions_min`. At 8 m
    /// it is 2.8 m.
    #[must_use]
    pub fn positions(&self, all: u64) -> u64 {
        let least = self.positions_min;
        let cube = u128::from(all.min(POSITIONS_MAX)).pow(2).saturating_mul(least.into());
        let bits = (0..=POSITIONS_MAX.ilog2()).rev().map(|bit| 1_u64 << bit);
        let root =
            bits.fold(
                0,
                |root, bit| if u128::from(root | bit).pow(3) <= cube { root | bit } else { root },
            );
        (least.saturating_mul(2).saturating_add(3 * root) / 5).max(least).min(self.positions_max)
    }
}

impl TrainingSpec {
    /// Whether this is a repeated submission of a stored spec.
    #[must_use]
    pub fn repeats(&self, stored: &Self) -> bool {
        let mut given = self.clone();
        if let Some((given, stored)) = given.gate.as_mut().zip(stored.gate.as_ref()) {
            given.play.adopt_defaults_of(&stored.play);
        }
        given == *stored
    }

    /// Shards of one generation.
    #[must_use]
    pub fn shards(&self) -> u32 {
        self.games.div_ceil(self.games_per_shard.max(1))
    }

    /// The games of one shard.
    pub fn games_of(&self, shard: u32) -> u32 {
        self.games
            .saturating_sub(shard.saturating_mul(self.games_per_shard))
            .min(self.games_per_shard)
    }

    /// The candidates that become champion.
    #[must_use]
    pub fn gate_mode(&self) -> GateMode {
        self.gate.as_ref().map_or(GateMode::None, |gate| gate.mode)
    }

    /// Whether the champion of a fork's source plays until a new network has passed the gate.
    #[must_use]
    pub fn plays_on(&self) -> bool {
        self.fork.as_ref().is_some_and(|fork| fork.plays_on)
    }

    /// The fixed opponent of this name.
    pub fn baseline(&self, name: &str) -> Option<&Baseline> {
        self.baselines.iter().find(|it| it.name == name)
    }

    /// Whether its persistent programs and its game runner stay from one run to the next.
    #[must_use]
    pub fn keeps_programs(&self) -> bool {
        self.programs().any(|job| job.task.persistent)
    }

    /// Whether the process of a program stays between its steps, and only on the nodes that have run one.
    #[must_use]
    pub fn keeps_own_process(&self, job: &JobSpec) -> bool {
        let play = &self.play;
        let is_that_of_players =
            !self.streams && play.task == job.task && play.needs.demand == job.needs.demand;
        job.task.persistent && !is_that_of_players && !self.competes_with_players(job)
    }

    /// Whether a program and the players end each other to get a GPU.
    #[must_use]
    pub fn competes_with_players(&self, job: &JobSpec) -> bool {
        let play = &self.play.needs;
        let other = &job.needs;
        let need_gpus = play.demand.gpus_wanted_milli() > 0 && other.demand.gpus_wanted_milli() > 0;
        let share_nodes = play.labels == other.labels
            && pool::among(&play.capabilities) == pool::among(&other.capabilities);
        need_gpus && share_nodes && !self.shares_gpus
    }

    /// The programs of each generation: the player's first.
    pub fn programs(&self) -> impl Iterator<Item = &JobSpec> {
        [&self.play, &self.train].into_iter().chain(self.prepare.as_deref())
    }

    /// The pools of pods that run them.
    pub fn pools(&self) -> impl Iterator<Item = &str> {
        self.programs().filter_map(|job| pool::among(&job.needs.capabilities))
    }

    fn jobs(&self) -> impl Iterator<Item = (&'static str, &JobSpec)> {
        let initial = match &self.initial {
            Initial::Program(program) => Some(("initial.program", &**program)),
            Initial::Model(_) | Initial::Forked => None,
        };
        let prepare = self.prepare.as_deref().map(|program| ("prepare", program));
        initial.into_iter().chain([("play", &self.play), ("train", &self.train)]).chain(prepare)
    }

    /// The patterns of its runs, each with its field. The gate comes once more for each baseline.
    pub fn patterns(&self) -> Vec<(&'static str, RunSpec)> {
        let mut patterns =
            Vec::from_iter(self.jobs().map(|(field, job)| (field, RunSpec::Job(job.clone()))));
        let Some(gate) = &self.gate else { return patterns };
        let mut stop = gate.stop.clone();
        if gate.mode == GateMode::None {
            // A test that is never run needs no openings.
            stop.pairs_min = 1;
            stop.pairs_max = 1;
        }
        let fixed = self.baselines.iter().map(|it| gate.opponent(it));
        patterns.extend([gate.contestant.clone()].into_iter().chain(fixed).map(|opponent| {
            let gauntlet = GauntletSpec {
                candidate: Contestant { name: "g1".into(), ..gate.contestant.clone() },
                baselines: [opponent].into(),
                play: gate.play.clone(),
                stop: stop.clone(),
            };
            ("gate", RunSpec::Gauntlet(gauntlet))
        }));
        patterns
    }

    /// The words for data that a person has written into it.
    ///
    /// # Errors
    /// As [`RunSpec::data_words`].
    pub fn data_words(&self) -> Result<BTreeSet<DataWord>, String> {
        self.data_words_by(Placement::Anywhere).or_else(|_| self.data_words_by(Placement::Whole))
    }

    /// The same under one rule for their placement.
    pub fn data_words_by(&self, placement: Placement) -> Result<BTreeSet<DataWord>, String> {
        let given = [self.candidate, self.candidate_state, self.initial_state];
        let mut words = BTreeSet::from_iter(given.into_iter().flatten().map(DataWord::Input));
        if let Initial::Model(model) = self.initial {
            words.insert(DataWord::Input(model));
        }
        for (_, pattern) in self.patterns() {
            words.extend(pattern.data_words_by(placement)?);
        }
        Ok(words)
    }

    fn validate_states(&self) -> Checked {
        for (field, state, model, has_model) in [
            (
                "initial.state",
                self.initial_state,
                "initial.model",
                matches!(self.initial, Initial::Model(_)),
            ),
            ("candidate_state", self.candidate_state, "candidate", self.candidate.is_some()),
        ] {
            refuse_if(state.is_some() && !(has_model && self.has_state), field, || {
                format!("needs {model}, and train.state set to true")
            })?;
        }
        Ok(())
    }

    fn validate_stream(&self) -> Checked {
        if !self.streams {
            return Ok(());
        }
        refuse_if(!self.play.task.persistent, "play.stream", || "needs play.persistent".into())?;
        refuse_if(self.is_on_policy, "on_policy", || {
            "cannot hold with play.stream, whose games in flight span several models".into()
        })?;
        refuse_if(self.league.is_some(), "league", || {
            "must be left out with play.stream: each shard would have one opponent, but games in flight span shards".into()
        })?;
        refuse_if(self.react.audit_ppm > 0, "react.audit_ppm", || {
            "must be 0 with play.stream: a streamed shard cannot be played again".into()
        })
    }

    fn validate_matches(&self) -> Checked {
        self.league.iter().try_for_each(|league| league.validate(self))?;
        refuse_if(
            self.react.plateau.is_some() && self.gate_mode() == GateMode::None,
            "react.plateau",
            || "needs a gate that tests the candidates".into(),
        )?;
        let Some(gate) = &self.gate else {
            for (field, is_set) in [
                ("rating.baselines", !self.baselines.is_empty()),
                ("react.pace", self.react.pace.is_some()),
                ("react.rollback", self.react.rollback.is_some()),
            ] {
                refuse_if(is_set, field, || {
                    "needs gate, which says how matches are played; its mode may be none".into()
                })?;
            }
            return self.react.validate(false);
        };
        gate.validate(&self.baselines)?;
        gate.validate_tasks(self.rating_pairs)?;
        let openings = u32::try_from(gate.play.openings.available()).unwrap_or(u32::MAX);
        within("rating.pairs", self.rating_pairs, 1..=limits::RUN_ITEMS_MAX.min(openings))?;
        at_most("rating.back", "numbers", self.rating_back.len(), OPPONENTS_MAX)?;
        let is_linked = self.rating_back.first().is_none_or(|first| *first == 1);
        refuse_if(!is_linked, "rating.back", || {
            "must be empty, or have 1 as its smallest number".to_string()
        })?;
        self.react.validate(!self.rating_back.is_empty())
    }

    /// Refuses a spec whose runs could not be carried out.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn validate(&self) -> Checked {
        // The baselines are checked later, under their own fields.
        let bare = Self { baselines: Vec::new(), ..self.clone() };
        for (path, mut pattern) in bare.patterns() {
            if let RunSpec::Job(JobSpec { task, .. }) = &mut pattern {
                // Unlike that of a Job, a Training's persistent program needs no directory.
                let is_persistent = core::mem::take(&mut task.persistent);
                refuse_if(is_persistent && !task.workspace.output.is_empty(), "output", || {
                    format!(
                        "must be left out with {path}.persistent: it needs a new process for each task"
                    )
                })?;
            }
            pattern.validate().map_err(|SpecError { field, problem }| {
                SpecError::new(
                    format!("{path}.{}", field.strip_prefix("candidate.").unwrap_or(&field)),
                    problem,
                )
            })?;
        }
        at_most("settings", "bytes", self.settings.len(), limits::SETTINGS_BYTES_MAX)?;
        within("seed_bits", self.seed_bits.unwrap_or(SEED_BITS_MAX), 1..=SEED_BITS_MAX)?;
        if let Some(ImportedGames { shards, positions }) = &self.imported {
            at_most("initial.games", "shards", shards.len(), limits::WINDOW_SHARDS_MAX)?;
            within("initial.positions", positions.unwrap_or(1), 1..=POSITIONS_MAX)?;
        }
        within("initial.positions_before", self.positions_before, 0..=POSITIONS_MAX)?;
        refuse_if(
            self.plays_on() && self.initial == Initial::Forked,
            "initial.fork.play_on",
            || "needs a new network, from initial.program or initial.model".into(),
        )?;
        self.validate_states()?;
        self.validate_stream()?;
        refuse_if(self.shares_gpus && !self.keeps_programs(), "share_gpus", || {
            "needs play.persistent or train.persistent, since other programs end with their task"
                .into()
        })?;
        within("generation.games_per_shard", self.games_per_shard, 1..=u32::MAX)?;
        let most =
            limits::OUTPUTS_MAX / limits::GENERATIONS_RECENT.saturating_add(self.order.ahead());
        refuse_if(
            self.games < self.games_per_shard || self.shards() > most,
            "generation.games",
            || {
                format!(
                    "must be 1 to {most} times games_per_shard ({}), but is {}",
                    self.games_per_shard, self.games
                )
            },
        )?;
        within("window.positions_min", self.window.positions_min, 1..=POSITIONS_MAX)?;
        within(
            "window.positions_max",
            self.window.positions_max,
            self.window.positions_min..=POSITIONS_MAX,
        )?;
        within("learning.reuse_milli", self.reuse_milli, 1..=u32::MAX)?;
        within("learning.positions_min", self.positions_to_begin, 0..=POSITIONS_MAX)?;
        if let Some(name) = &self.loss_name {
            refuse_if(name.is_empty(), "learning.loss", || "must not be empty".into())?;
            at_most("learning.loss", "bytes", name.len(), limits::NAME_BYTES_MAX)?;
        }
        within("learning.restart_after", self.restart_after, 1..=u32::MAX)?;
        within("generations", self.generations, 1..=limits::GENERATIONS_MAX)?;
        self.validate_matches()?;
        match self.order {
            Order::Lockstep(lag) => within("lag", lag, 0..=limits::GENERATIONS_AHEAD_MAX - 1),
            Order::Free(trigger) => {
                let ahead = u64::from(self.games) * u64::from(limits::GENERATIONS_AHEAD_MAX);
                within("when.games_min", trigger.games_min, 0..=ahead)?;
                within("when.hours_max", trigger.time_max, trigger.time_min..=limits::DEADLINE_MAX)
            }
        }
    }

    /// The first format of the log that can hold it.
    #[must_use]
    pub fn format(&self) -> u16 {
        // The patterns cover the programs and the matches.
        let Self {
            seed: _,
            order,
            initial: _,
            play: _,
            games,
            games_per_shard,
            window: WindowSpec { positions_min: _, positions_max: _ },
            train: _,
            reuse_milli: _,
            restart_after: _,
            gate,
            rating_pairs: _,
            rating_back: _,
            generations: _,
            react,
            settings,
            seed_bits,
            has_state,
            scales_shards,
            baselines,
            imported,
            fork,
            league,
            on_divergence,
            candidate,
            initial_state,
            candidate_state,
            positions_before,
            positions_to_begin,
            archive,
            shares_gpus,
            streams,
            prepare,
            is_on_policy,
            loss_name,
        } = self;
        let of_gate = |GateSpec { contestant: _, play: _, stop: _, mode }: &GateSpec| match mode {
            GateMode::Better => FORMAT_WITH_TRAINING,
            GateMode::NotWorse | GateMode::None => FORMAT_10,
        };
        let of_baseline =
            |Baseline { name: _, argv: _, options: _, limit: _ }: &Baseline| FORMAT_10;
        newest([
            newest(self.patterns().iter().map(|(_, run)| run.format())),
            match order {
                Order::Lockstep(_)
                | Order::Free(Trigger { games_min: _, time_min: _, time_max: _ }) => {
                    FORMAT_WITH_TRAINING
                }
            },
            gate.as_ref().map_or(FORMAT_10, of_gate),
            react.format(),
            newest(baselines.iter().map(of_baseline)),
            imported.as_ref().map_or(1, |ImportedGames { shards: _, positions: _ }| FORMAT_10),
            since(FORMAT_10, !settings.is_empty() || seed_bits.is_some() || *has_state),
            since(FORMAT_10, *scales_shards || !games.is_multiple_of(*games_per_shard)),
            since(FORMAT_10, self.jobs().any(|(_, job)| job.task.persistent)),
            since(FORMAT_11, fork.is_some() || league.is_some()),
            since(FORMAT_11, on_divergence.is_some() || candidate.is_some()),
            since(FORMAT_12, gate.as_ref().is_some_and(GateSpec::names_file_of_model)),
            since(FORMAT_12, initial_state.is_some()),
            since(FORMAT_12, candidate_state.is_some()),
            since(FORMAT_12, *positions_before > 0),
            since(FORMAT_12, *positions_to_begin > 0),
            since(FORMAT_12, self.plays_on()),
            since(FORMAT_12, *archive),
            since(FORMAT_12, *shares_gpus),
            since(FORMAT_12, *streams),
            since(FORMAT_12, prepare.is_some()),
            since(FORMAT_12, *is_on_policy),
            since(FORMAT_12, loss_name.is_some()),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_with_the_power_of_two_thirds() {
        let window = WindowSpec { positions_min: 250_000, positions_max: 40_000_000 };
        let sizes = [0, 250_000, 2_000_000, 250_000_000, u64::MAX].map(|all| window.positions(all));
        assert_eq!(sizes, [250_000, 250_000, 700_000, 15_100_000, 40_000_000]);
    }

    #[test]
    fn a_training_is_due_with_enough_games_or_after_a_long_time() {
        let trigger = Trigger { games_min: 5_000, time_min: Span(1), time_max: Span(12) };
        let cases = [(5_000, 1), (5_000, 0), (4_999, 11), (1_250, 12), (1_249, 99)];
        assert_eq!(
            cases.map(|(games, time)| trigger.is_due(games, Span(time))),
            [true, false, false, true, false]
        );
    }
}
