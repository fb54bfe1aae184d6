//! The inputs of a training: its window of games, its number of samples, and the model that it goes on from.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::parent::TrainerStart;
use super::window::{WindowExtent, first_unlearnt};
use super::{Planner, StepInputs, results};
use crate::command::FORMAT_12;
use crate::data::{BlobId, DataWord};
use crate::run::JobSpec;
use crate::time::Moment;
use crate::training::{
    Initial, Lesson, Stage, Training, TrainingChange, TrainingStep, UNCHANGED, decimal, model_names,
};

/// A training whose manifest has no digest yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Syllabus {
    /// A line for each shard of the window, oldest first: digest, generation, index, and the models that played it.
    pub manifest: String,
    /// A line of JSON for each of these shards, for the trainer.
    pub details: String,
    /// The manifest before it, if only the changes from that one should be kept for good.
    pub base: Option<BlobId>,
    generation: u32,
    /// The stage that reads the window.
    stage: Stage,
    start: TrainerStart,
    window: WindowExtent,
    begun: Moment,
    samples: u64,
    lost: u16,
    preferences: Vec<String>,
}

impl Syllabus {
    /// The step that records the lesson and submits its Job, from the digests of the two texts and of the changes from `base`.
    #[must_use]
    pub fn change(
        &self,
        training: &Training,
        manifest: BlobId,
        details: BlobId,
        changes: Option<BlobId>,
    ) -> TrainingChange {
        let Self { generation, stage, start, window, begun, samples, lost, .. } = *self;
        let TrainerStart { parent, lacks_state, .. } = start;
        let WindowExtent { oldest, skipped, positions, is_cut } = window;
        let games = [
            ("WINDOW", DataWord::List(manifest).to_string()),
            ("WINDOW_INFO", DataWord::Input(details).to_string()),
        ];
        let spec = training.spec_of(stage, generation);
        let job = match &spec.prepare {
            Some(prepare) => {
                let variables = [games, amounts(training, generation, samples)].concat();
                spec.job(prepare, stage, generation, 0..1, &variables)
            }
            None => trainer_job(training, generation, start, samples, &games),
        };
        let step = TrainingStep::Submit(
            stage,
            Box::new(super::preferring(job, self.preferences.clone())),
            Some(Lesson {
                parent,
                oldest,
                positions,
                manifest,
                begun,
                skipped,
                is_cut,
                lacks_state,
                changes,
                lost,
            }),
        );
        TrainingChange::Step { version: training.version, generation, step }
    }
}

/// The variables that say how much there is to learn.
fn amounts(training: &Training, generation: u32, samples: u64) -> [(&'static str, String); 2] {
    let total = training.total_positions(generation);
    [("SAMPLES", samples.to_string()), ("TOTAL_POSITIONS", total.to_string())]
}

/// The Job of a trainer, which finds its games by these variables.
pub(super) fn trainer_job(
    training: &Training,
    generation: u32,
    TrainerStart { model, state, .. }: TrainerStart,
    samples: u64,
    games: &[(&'static str, String)],
) -> JobSpec {
    let mut variables = [games, &amounts(training, generation, samples)].concat();
    variables.push(("MODEL", DataWord::Input(model).to_string()));
    let spec = training.spec_of(Stage::Train, generation);
    if spec.has_state {
        variables.push(("STATE_OUT", DataWord::Output(results::STATE.into()).to_string()));
        variables.extend(state.map(|state| ("STATE", DataWord::Input(state).to_string())));
    }
    if spec.react.has_reviews() {
        variables.push(("RATE_FACTOR", decimal(training.last_review().1.rate_milli)));
    }
    spec.job(&spec.train, Stage::Train, generation, 0..1, &variables)
}

impl Planner<'_> {
    /// A generation in the window of a model whose lost shards must be played again first.
    pub(super) fn awaited_replay(&self, number: u32) -> Option<u32> {
        if self.catalog.lost().is_empty() {
            return None;
        }
        let oldest = self.window(number, self.training.spec_of(Stage::Train, number)).oldest;
        // Imported games have no players.
        let mut window =
            self.training.games_until(number).filter(|(older, ..)| *older >= oldest.max(1));
        let awaited = window.find(|(older, generation, _)| {
            generation.shards().any(|(_, shard)| self.lacks(shard))
                && self.has_players(generation)
                && !self.is_beyond_replay(*older)
        });
        awaited.map(|(older, ..)| older)
    }

    /// The lost shards of these generations that no replay will bring back.
    fn lost_for_good(&self, oldest: u32, newest: u32) -> u16 {
        if self.catalog.lost().is_empty() || self.format < FORMAT_12 {
            return 0;
        }
        let window = self.training.games_until(newest).filter(|(number, ..)| *number >= oldest);
        let unplayable =
            window.filter(|(number, generation, _)| *number == 0 || !self.has_players(generation));
        let shards = unplayable.flat_map(|(_, generation, _)| generation.shards());
        u16::try_from(shards.filter(|(_, shard)| self.lacks(*shard)).count()).unwrap_or(u16::MAX)
    }

    /// Whether the run of a stage cannot succeed, since its window has lost such a shard after the submission.
    pub(super) fn misses_shards(&self, number: u32, stage: Stage) -> bool {
        let lesson = self.training.generation(number).and_then(|generation| generation.lesson);
        self.run_of(stage, number)
            .is_some_and(|run| run.ledger.tasks_done == 0 && !(self.is_held)(run))
            && lesson.is_some_and(|lesson| self.lost_for_good(lesson.oldest, number) > lesson.lost)
    }

    /// The window and the parent of a model; `None` while a lost shard of the window is played again.
    pub(super) fn syllabus(&self, number: u32, stage: Stage) -> Option<Syllabus> {
        let spec = self.training.spec_of(stage, number);
        if self.awaited_replay(number).is_some() {
            return None;
        }
        let window = self.window(number, spec);
        let [manifest, details] = self.list(window, number)?;
        let start = self.trainer_start(spec)?;
        let mut inputs = self.shards_by_generation(window, number);
        if stage == Stage::Train {
            inputs.entry(start.parent).or_default().extend(start.blobs());
        }
        Some(Syllabus {
            preferences: (self.placement)(stage, number, &inputs),
            manifest,
            details,
            base: self.base_of_lineage(number, window),
            generation: number,
            stage,
            start,
            window,
            begun: self.runs.now,
            samples: self.samples(number, window.oldest),
            lost: self.lost_for_good(window.oldest, number),
        })
    }

    /// The samples to train with a window that begins at the generation `oldest`.
    pub(super) fn samples(&self, number: u32, oldest: u32) -> u64 {
        let spec = self.training.spec_of(Stage::Train, number);
        let first_new = first_unlearnt(self.training.learnt());
        let pace =
            spec.react.pace.map_or(UNCHANGED, |_| self.training.last_review().1.pace.reuse_milli());
        let reuse = u64::from(spec.reuse_milli) * u64::from(pace);
        let first = self.retrained().map_or(first_new, first_unlearnt).max(oldest);
        // A forked model has learnt the games that came with it.
        let new = self
            .training
            .positions_between(first.max((spec.initial == Initial::Forked).into()), number);
        new.saturating_mul(reuse / u64::from(UNCHANGED)).div_ceil(UNCHANGED.into())
    }

    fn shards_by_generation(&self, window: WindowExtent, newest: u32) -> StepInputs {
        let games = self.training.games_until(newest);
        let in_window = games.filter(|(number, ..)| *number >= window.oldest);
        let shards = in_window.map(|(number, generation, _)| {
            (number, generation.shards().map(|(_, shard)| shard).collect())
        });
        shards.collect()
    }

    /// `None` if the window has no shard in common with the last whole manifest, or if a link to that one is lost.
    fn base_of_lineage(&self, number: u32, window: WindowExtent) -> Option<BlobId> {
        let (before, base) = self.training.manifests().rfind(|(older, _)| *older < number)?;
        let lineage = self.training.lineage(before);
        let overlaps = lineage.first().is_some_and(|(whole, _)| *whole >= window.oldest);
        let is_readable =
            self.has_blob(&base) && lineage.iter().all(|(_, blob)| self.has_blob(blob));
        (self.format >= FORMAT_12 && overlaps && is_readable).then_some(base)
    }

    /// The manifest and the details of a window, without its lost shards.
    fn list(&self, window: WindowExtent, newest: u32) -> Option<[String; 2]> {
        let mut manifest = String::new();
        let mut details = String::new();
        for (number, generation, played) in self.training.games_until(newest) {
            let player = format!("g{}", generation.player);
            for (index, shard) in generation.shards() {
                if (number, index) >= (window.oldest, window.skipped) && !self.lacks(shard) {
                    let streamed = generation.shard_streamed_by(index).map(|own| model_names(own));
                    let column =
                        streamed.as_ref().map_or_else(|| player.clone(), |names| names.join(","));
                    manifest.push_str(&format!("{shard} g{number} {index} {column}\n"));
                    let opponent = generation.opponent_of(index).map(ToString::to_string);
                    let both =
                        || [player.clone(), opponent.unwrap_or_else(|| player.clone())].into();
                    let players =
                        if number > 0 { streamed.unwrap_or_else(both) } else { Vec::new() };
                    let players = serde_json::to_string(&players).ok()?;
                    let [games, positions] = played.size_of(index as usize);
                    details.push_str(&format!(
                        r#"{{"generation":{number},"index":{index},"players":{players},"games":{games},"positions":{positions}}}"#
                    ));
                    details.push('\n');
                }
            }
        }
        Some([manifest, details])
    }
}
