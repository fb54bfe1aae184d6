//! A Training: the loop of play, training and judging, and the record of all its models.
//!
//! Example: the champion g5 plays the games of generation 7, as the Job `hex.g7.play`. The Job `hex.g7.train` learns from the
//! newest games, and writes the model g7. The gauntlet `hex.g7.gate` tests g7 against the champion. If it passes, it is the
//! champion from that log entry on. [`crate::plan::training`] decides these steps.

mod advice;
mod archive;
mod divergence;
mod games;
mod league;
mod lineage;
mod metrics;
mod ratings;
mod reactions;
mod retention;
mod revisions;
mod streams;
mod trainers;
mod verdict;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub(crate) use advice::for_training;
pub use archive::{ArchiveBatch, ArchiveItem, ArchiveQueue, ArchiveRole};
pub use games::Removal;
pub use league::{League, Opponent};
pub use lineage::WindowLines;
pub use metrics::Metrics;
pub use ratings::ChampionRatings;
pub use reactions::{
    Finding, Findings, Pace, PaceRule, PlateauRule, Reactions, Remedy, Review, RollbackRule, Signal,
};
pub(crate) use reactions::{UNCHANGED, decimal};
pub use revisions::{Revision, SpecUpdate, StageRevisions};
pub(crate) use revisions::{job_of, timeout_of};
pub use ringrift_spec::training::children::Stage;
pub use ringrift_spec::training::gate::{Baseline, GateMode, GateSpec, MODEL};
pub use ringrift_spec::training::stored::{
    ForkPoint, ImportedGames, Initial, OnDivergence, Order, TrainingSpec, Trigger, WindowSpec,
};
use ringrift_stats::Pentanomial;
use serde::{Deserialize, Serialize};
pub(crate) use streams::model_names;
pub use trainers::training_priority;
pub(crate) use trainers::{PastStep, TrainerNode, preferences, start_time};
pub(crate) use verdict::gate_verdict;

use crate::data::BlobId;
use crate::id::{CallerName, Owner, QueueName, RunId};
use crate::run::{RunSpec, Verdict};
use crate::time::{Moment, Span};

pub(crate) const DAY: Span = Span::seconds(86_400);

/// A Training as the machine holds it. A model has the number of the newest generation that it has learnt from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Training {
    /// Its id, with which the ids of its runs begin.
    pub id: RunId,
    /// The queue of its runs.
    pub queue: QueueName,
    /// The newest revision of its spec.
    pub spec: TrainingSpec,
    /// Grows with every change.
    pub version: u64,
    /// When it was started.
    pub started: Moment,
    /// Whether it goes on.
    pub state: TrainingState,
    /// Runs that failed up to this time are tried again at once.
    pub resumed: Moment,
    /// By their numbers. Generation 0 has the first model and the imported games.
    pub generations: Vec<Generation>,
    /// The newest generation that needs no more training or verdict.
    pub settled: u32,
    /// The champions in order. Only new ones are added, so it is their whole history.
    pub reigns: Vec<Reign>,
    /// The runs that it has submitted and still keeps, each with its generation and the time of its submission.
    pub children: BTreeMap<RunId, (u32, Moment)>,
    /// The program that has started it, and will disown it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The cause for which it has paused itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_for: Option<Finding>,
    /// Its updates. The first one made revision 1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revisions: Vec<Arc<Revision>>,
    /// The last spec that was given as a whole, if orders have changed it since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared: Option<Arc<TrainingSpec>>,
    /// Whether it began in a format whose default is [`OnDivergence::Pause`].
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub pauses_by_default: bool,
    /// The positions that were played before those of generation 0. They count for the size of the window.
    #[serde(default, skip_serializing_if = "is_default")]
    pub positions_before: u64,
    /// In a fork whose first model only plays: the model that the trainer begins with.
    #[serde(default, skip_serializing_if = "is_default")]
    pub new_network: Option<Model>,
    /// The blobs that have yet to reach its archive.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unarchived: ArchiveQueue,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Whether a Training goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrainingState {
    /// It does.
    Running,
    /// It begins no run, and its runs are suspended.
    Paused,
    /// Its last generation has a verdict.
    Complete,
}

/// The games of one generation, and the model that came of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Generation {
    /// The champion that plays it. Streaming players get the champion of the moment instead.
    pub player: u32,
    /// Its games, once all shards are there.
    pub played: Option<Played>,
    /// Whether a rollback or a person has taken its games out of the window.
    pub is_excluded: bool,
    /// Whether a person wants its shards to be played again.
    pub wants_replay: bool,
    /// The shards of its last replay: those with the same digest, and those with another one.
    pub replayed: Option<[u32; 2]>,
    /// The origin of its model. It is recorded before the training starts.
    pub lesson: Option<Lesson>,
    /// Its model.
    pub model: Option<Model>,
    /// The test of that model.
    pub gate: Option<GateResult>,
    /// The pairs of its model against older champions. Their number was fixed, so they do not exaggerate as a gate does.
    pub meetings: BTreeMap<u32, [u32; 5]>,
    /// The state of the reactions after its verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub review: Option<Review>,
    /// The findings about its games and its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// The revisions of the spec that run its stages.
    #[serde(default, skip_serializing_if = "StageRevisions::is_first")]
    pub revisions: StageRevisions,
    /// The numbers that its trainer reported.
    #[serde(default, skip_serializing_if = "Metrics::is_empty")]
    pub metrics: Metrics,
    /// The pairs of its model against baselines, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub baselines: BTreeMap<String, [u32; 5]>,
    /// Whether its model was left out of the rating, so that the matches could catch up.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_unrated: bool,
    /// Whether `retrain` has discarded its model, with the games that it played.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_abandoned: bool,
    /// In a league: the opponents of its player in the order of the shards, each with its number of shards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub opponents: Vec<(Opponent, u32)>,
    /// Whether its trainer has replied that it needs more games.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_too_early: bool,
    /// The order to replace the shards that differ in the replay that a person wants. It has no shards yet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub wanted_replacement: Option<Box<Removal>>,
    /// The shards that had another digest in its last replay.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differing: Vec<u32>,
    /// Its games that people have dropped or replaced, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removals: Vec<Removal>,
    /// The ids of its batches that are in the archive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub archived: Vec<Moment>,
    /// Its batches up to this id have games that `retrain` has discarded.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discarded_until: Option<Moment>,
    /// Whether one of its archived batches has its model.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_archived_model: bool,
}

/// The games of a generation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Played {
    /// The games that the tasks reported.
    pub games: u64,
    /// The positions in them.
    pub positions: u64,
    /// The time of all its tasks together.
    pub cost: Span,
    /// The output of each task. Empty once the generation has left the window.
    pub shards: Arc<[BlobId]>,
    /// The games that the first player won, if the Training looks at quality and all tasks reported them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_wins: Option<u64>,
    /// The games that repeat another one, in the same way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats: Option<u64>,
    /// The other numbers that the tasks reported, each as the mean over the shards.
    #[serde(default, skip_serializing_if = "Metrics::is_empty")]
    pub metrics: Metrics,
    /// Whether a shard reported no positions.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub lacks_positions: bool,
    /// The games and the positions of each shard; empty if they are not known.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    pub sizes: Arc<[[u32; 2]]>,
    /// In generation 0: the number of its first shards that have left the window.
    #[serde(default, skip_serializing_if = "is_default")]
    pub departed: u32,
    /// The models that have played each streamed shard, as its player reported. Empty once it has left the window.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    pub players: Arc<[Vec<u32>]>,
    /// All those models. It has some only if its shards were streamed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub models: BTreeSet<u32>,
}

impl Played {
    /// Gives a shard other games and positions, if the sizes are known.
    pub(crate) fn resize(&mut self, shard: usize, size: [u32; 2]) {
        let Some(known) = Arc::make_mut(&mut self.sizes).get_mut(shard) else { return };
        let old = core::mem::replace(known, size);
        self.games = (self.games + u64::from(size[0])).saturating_sub(old[0].into());
        self.positions = (self.positions + u64::from(size[1])).saturating_sub(old[1].into());
    }

    /// The games and the positions of a shard, or else their means.
    pub(crate) fn size_of(&self, shard: usize) -> [u32; 2] {
        let mean =
            |sum: u64| u32::try_from(sum / self.shards.len().max(1) as u64).unwrap_or(u32::MAX);
        self.sizes.get(shard).copied().unwrap_or([self.games, self.positions].map(mean))
    }
}

/// The inputs of a training.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lesson {
    /// The model that it goes on from.
    pub parent: u32,
    /// The oldest generation of its window.
    pub oldest: u32,
    /// The positions of its window.
    pub positions: u64,
    /// The list of the window's shards.
    pub manifest: BlobId,
    /// When it was submitted.
    pub begun: Moment,
    /// The first shards of generation 0 that its window lacks, if it has the others.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skipped: u32,
    /// Whether the limit on shards has kept its window below its size.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_cut: bool,
    /// The model that was meant to be its parent, if the state of that one's trainer was missing.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lacks_state: Option<u32>,
    /// The changes from the manifest before it. With them, its own manifest is kept only for a while.
    #[serde(default, skip_serializing_if = "is_default")]
    pub changes: Option<BlobId>,
    /// The shards that its window lacks, since they were lost and cannot be played again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lost: u16,
}

/// A model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Model {
    /// Its file.
    pub digest: BlobId,
    /// The loss that its trainer reported, in millionths.
    pub loss_ppm: Option<u64>,
    /// The loss on positions that it has not learnt from.
    pub holdout_loss_ppm: Option<u64>,
    /// The time of its training.
    pub cost: Span,
    /// The state of its trainer, which only the next trainer reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<BlobId>,
    /// The numbers that its trainer logged, by step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub curves: Option<BlobId>,
}

impl Model {
    /// One that was not trained here.
    pub(crate) const fn given(digest: BlobId, state: Option<BlobId>) -> Self {
        Self { digest, loss_ppm: None, holdout_loss_ppm: None, cost: Span(0), state, curves: None }
    }
}

/// The test of a candidate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GateResult {
    /// The champion of that time.
    pub against: u32,
    /// The verdict.
    pub verdict: Verdict,
    /// The pairs that it rests on.
    pub pairs: u32,
    /// The difference in whole Elo, and the lower and upper end of its interval.
    pub elo: [Option<i32>; 3],
}

/// A model becomes champion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reign {
    /// The model.
    pub model: u32,
    /// When.
    pub since: Moment,
    /// The first generation that it may play.
    pub plays_from: u32,
    /// The newest generation whose training had begun.
    pub after: u32,
    /// The order of a person; `None` for the first model and for a verdict.
    pub by_hand: Option<ByHand>,
}

/// A person names the champion, or the planner rolls back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ByHand {
    /// Whether all newer games leave the window, and the work under way is dropped.
    pub is_rollback: bool,
    /// The reason.
    pub reason: String,
    /// The person; `None` for the planner, and in a cluster without a secret.
    pub by: Option<CallerName>,
    /// Whether the next training learns all games since that model again.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_retrain: bool,
}

/// A change of a Training.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum TrainingChange {
    /// Starts it. A repeat changes nothing.
    Start {
        /// The queue of its runs.
        queue: QueueName,
        /// The spec.
        spec: Box<TrainingSpec>,
        /// The program that will disown it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        owner: Option<Owner>,
    },
    /// A step of its planner.
    Step {
        /// The version that the planner saw.
        version: u64,
        /// The generation that the step is about.
        generation: u32,
        /// The step.
        step: TrainingStep,
    },
    /// Pauses it.
    Pause,
    /// Lets it go on, and tries its failed runs again.
    Resume {
        /// Another last generation.
        generations: Option<u32>,
    },
    /// Names the champion, if that is still `champion`.
    Crown {
        /// The champion that the person saw.
        champion: u32,
        /// The new one.
        model: u32,
        /// The order.
        by_hand: ByHand,
    },
    /// Plays the shards of a generation again, and compares their digests.
    Replay {
        /// The generation.
        generation: u32,
    },
    /// Forgets it with its runs. Its data is then cleaned up.
    Forget,
    /// Forgets one that has an owner, as disowning it does, but without keeping its champion. A repeat changes nothing.
    Discard,
    /// Replaces the spec from the next generation on, and tries failed runs again.
    Update(Box<SpecUpdate>),
    /// Makes a model the champion and the parent of the next one. The games of diverged models leave the window.
    Retrain {
        /// The model.
        model: u32,
        /// The reason.
        reason: String,
        /// The person.
        by: Option<CallerName>,
        /// Whether the games of all newer models do.
        #[serde(default, skip_serializing_if = "core::ops::Not::not")]
        drops_games: bool,
    },
    /// As [`Self::Replay`], and the new shards take the place of those that differ.
    Replace {
        /// The generation.
        generation: u32,
        /// The person.
        by: Option<CallerName>,
    },
    /// The leader has written the batch with this id into the archive. A repeat changes nothing.
    Archived(Moment),
    /// Takes games out of the window.
    DropGames {
        /// Their generation.
        generation: u32,
        /// The indexes of the shards; empty for all.
        shards: BTreeSet<u32>,
        /// The reason.
        reason: String,
        /// The person.
        by: Option<CallerName>,
    },
}

/// A step of the planner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum TrainingStep {
    /// Adds the generation, which this model plays.
    Open(u32),
    /// Submits a run, in the place of an earlier one of the same stage. A prepare or train run also records its inputs.
    Submit(Stage, Box<RunSpec>, Option<Lesson>),
    /// Runs the failed tasks of a Job again.
    Retry(Stage),
    /// All shards are there.
    Close(Box<Played>),
    /// Shards were played again, with these digests, by index.
    Replayed(Vec<(u32, BlobId)>),
    /// The model is there.
    Trained(Box<Model>),
    /// The gate has a verdict.
    Judged(GateResult),
    /// The generation gets no verdict: a person has promoted or dropped its model, that is lost, or there are too few games.
    Skip,
    /// The model has played these pairs against an older champion.
    Rated(u32, [u32; 5]),
    /// The last generation is settled.
    End,
    /// All shards are there, and some were played again.
    Checked {
        /// The games.
        played: Box<Played>,
        /// Shards that had the same digest again.
        same: u32,
        /// Those with another one.
        other: u32,
        /// The faulty node, if there is one.
        findings: Findings,
    },
    /// The reactions to a verdict.
    Reviewed(Review, Findings),
    /// This older model is the champion again, for this reason.
    RollBack(u32, String),
    /// The model is there, with the numbers that its trainer reported.
    Measured(Box<Model>, Metrics),
    /// The candidate becomes champion without a test.
    Ungated,
    /// The model has played these pairs against this baseline.
    Scored(String, [u32; 5]),
    /// The model gets no rating.
    Unrated,
    /// Drops the run of a stage. That stage and all later ones that have not begun get the newest revision.
    Revise(Stage),
    /// The candidate is dropped, since its loss is not finite.
    Diverged {
        /// Whether the Training pauses.
        pauses: bool,
    },
    /// The generation is played against these opponents.
    Matched(Vec<(Opponent, u32)>),
    /// The games before the generation leave the window now, and not with the next training, to make room in the catalog.
    Release,
    /// The trainer wants more games, so the generation gets no model.
    NotYet,
    /// As [`Self::Replayed`], with the games and positions of each of these shards, for those that replace others.
    Replaced(Vec<(u32, BlobId)>, Vec<[u32; 2]>),
}

impl TrainingChange {
    /// The spec that it brings.
    pub(crate) fn spec(&self) -> Option<&TrainingSpec> {
        match self {
            Self::Start { spec, .. } => Some(spec),
            Self::Update(update) => Some(&update.spec),
            _ => None,
        }
    }
}

impl Generation {
    /// Its model's share of the points against each baseline.
    pub fn scores(&self) -> impl Iterator<Item = (String, f64)> {
        self.baselines
            .iter()
            .filter_map(|(name, pairs)| Some((name.clone(), Pentanomial::from(*pairs).score()?)))
    }

    /// The same against each older champion that it has met.
    pub fn scores_against_champions(&self) -> impl Iterator<Item = (String, f64)> {
        self.meetings.iter().filter_map(|(older, pairs)| {
            Some((alloc::format!("g{older}"), Pentanomial::from(*pairs).score()?))
        })
    }

    /// The loss and the holdout loss that its trainer reported, plain or in millionths.
    #[must_use]
    pub fn losses(&self) -> [Option<f64>; 2] {
        let read = |plain, in_millionths, recorded: Option<u64>| {
            let ppm = self.metrics.get(in_millionths).or(recorded.map(|ppm| ppm as f64));
            ppm.map(|ppm| ppm / 1e6).or_else(|| self.metrics.get(plain))
        };
        [
            read("loss", "loss_ppm", self.model.and_then(|it| it.loss_ppm)),
            read("holdout_loss", "holdout_loss_ppm", self.model.and_then(|it| it.holdout_loss_ppm)),
        ]
    }
}

impl Training {
    /// A generation; `None` if it has not begun.
    #[must_use]
    pub fn generation(&self, number: u32) -> Option<&Generation> {
        self.generations.get(usize::try_from(number).ok()?)
    }

    pub(crate) fn generation_mut(&mut self, number: u32) -> Option<&mut Generation> {
        self.generations.get_mut(usize::try_from(number).ok()?)
    }

    /// All generations with their numbers.
    pub fn numbered(&self) -> impl DoubleEndedIterator<Item = (u32, &Generation)> {
        (0..self.next_generation()).zip(&self.generations)
    }

    /// The number of the next generation.
    #[must_use]
    pub fn next_generation(&self) -> u32 {
        u32::try_from(self.generations.len()).unwrap_or(u32::MAX)
    }

    /// The digest of a model.
    #[must_use]
    pub fn digest(&self, model: u32) -> Option<BlobId> {
        Some(self.generation(model)?.model?.digest)
    }

    /// The model that a trainer gets as this parent.
    pub(crate) fn trainable(&self, parent: u32) -> Option<Model> {
        self.new_network.filter(|_| parent == 0).or(self.generation(parent)?.model)
    }

    /// The champion; `None` before the first model.
    #[must_use]
    pub fn champion(&self) -> Option<u32> {
        self.reigns.last().map(|reign| reign.model)
    }

    /// Takes all games after a model out of the window, and settles the generations that are under way.
    pub(crate) fn exclude_after(&mut self, model: u32) {
        self.settled = self.next_generation() - 1;
        for (_, generation) in
            (0..).zip(&mut self.generations).filter(|(number, _)| *number > model)
        {
            generation.is_excluded = true;
            generation.played.get_or_insert_default();
        }
    }

    /// The inputs of the last training that has begun, with its generation.
    pub(crate) fn newest_lesson(&self) -> Option<(u32, Lesson)> {
        self.numbered().rev().find_map(|(number, generation)| Some((number, generation.lesson?)))
    }

    /// The newest review with its generation.
    #[must_use]
    pub fn last_review(&self) -> (u32, Review) {
        self.numbered()
            .rev()
            .find_map(|(number, it)| Some((number, it.review?)))
            .unwrap_or_default()
    }

    /// The factors with which a generation is played.
    pub(crate) fn review_for(&self, generation: u32) -> Review {
        let mut reviews = self.generations.iter().rev().filter_map(|it| it.review);
        reviews.find(|review| review.plays_from <= generation).unwrap_or_default()
    }

    /// The candidate that has no verdict yet.
    #[must_use]
    pub fn candidate(&self) -> Option<u32> {
        let mut open = self.numbered().skip_while(|(number, _)| *number <= self.settled);
        open.find(|(_, it)| it.model.is_some()).map(|(number, _)| number)
    }
}
