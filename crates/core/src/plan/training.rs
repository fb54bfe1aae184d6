//! The planner of a Training. It is a pure function of the Training, its runs, the lost blobs and the time.
//!
//! Example, in lockstep with a lag of 1: while g6 is trained and judged, generation 7 is played by the champion after the verdict
//! on g5. Generation 8 waits for the verdict on g6. So no model depends on which machine was quick.
//!
//! Each rule returns a step, or the reason for which it has none. The leader proposes the first step, and people see the reasons.

mod check;
mod fields;
mod league;
mod matches;
mod parent;
mod prepare;
mod repair;
mod results;
mod review;
mod syllabus;
mod window;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

pub(crate) use results::prepared;
pub use syllabus::Syllabus;

use super::child::{Child, Parent, Runs};
use crate::command::{FORMAT_10, FORMAT_12};
use crate::data::{BlobId, Catalog, DataWord};
use crate::limits;
use crate::preference;
use crate::run::JobSpec;
use crate::run::{Run, RunSpec};
use crate::time::Moment;
use crate::training::{
    GateMode, Generation, Initial, Model, Order, Stage, Training, TrainingChange, TrainingState,
    TrainingStep, decimal, for_training,
};

/// The blobs that a step reads, by the generation that has made them.
pub type StepInputs = BTreeMap<u32, Vec<BlobId>>;

/// All that the planner sees.
pub struct Planner<'a> {
    /// The Training.
    pub training: &'a Training,
    /// The runs, and the time.
    pub runs: Runs<'a>,
    /// Whether a Job has tasks that no node has taken yet.
    pub has_waiting: &'a dyn Fn(&Run) -> bool,
    /// Whether a node holds an item of a run.
    pub is_held: &'a dyn Fn(&Run) -> bool,
    /// Whether an attempt of a run has failed, or a node could not set it up.
    pub has_errors: &'a dyn Fn(&Run) -> bool,
    /// Whether the program of a run has failed or hangs.
    pub is_failing: &'a dyn Fn(&Run) -> bool,
    /// The blobs.
    pub catalog: &'a Catalog,
    /// Whether the catalog is near one of its limits.
    pub is_short_of_blobs: bool,
    /// The preferences of a generation's step that reads these inputs.
    pub placement: &'a dyn Fn(Stage, u32, &StepInputs) -> Vec<String>,
    /// The format of the cluster.
    pub format: u16,
}

/// The next thing for the leader to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Move {
    /// It proposes this change.
    Propose(TrainingChange),
    /// It stores the manifest and its details on two nodes, and only then proposes [`Syllabus::change`].
    Store(Syllabus),
}

/// The result of one rule.
enum Ruling {
    /// Records the end of a run. A paused Training does that too.
    Record(u32, TrainingStep),
    /// Begins a run, with [`Planner::begin`].
    Begin(u32, Stage),
    /// Does something else that a paused Training leaves undone.
    Go(u32, TrainingStep),
    Wait(String),
    /// A run has failed or cannot begin, so a person may have to act.
    Stuck(String),
    /// A run is active, and has its own status.
    Busy,
}

impl Planner<'_> {
    /// The next step; `None` if all rules wait.
    #[must_use]
    pub fn next(&self) -> Option<Move> {
        let goes_on = self.training.state != TrainingState::Paused;
        self.rulings().into_iter().find_map(|ruling| match ruling {
            Ruling::Record(generation, step) => Some(self.propose(generation, step)),
            Ruling::Go(generation, step) => goes_on.then(|| self.propose(generation, step)),
            // A replay that a person wants begins during a pause too.
            Ruling::Begin(number, Stage::Replay)
                if self.training.generation(number)?.wants_replay =>
            {
                self.begin(number, Stage::Replay)
            }
            Ruling::Begin(generation, stage) => goes_on.then(|| self.begin(generation, stage))?,
            Ruling::Wait(_) | Ruling::Stuck(_) | Ruling::Busy => None,
        })
    }

    /// Whether a rule has a step. Unlike [`Self::next`], it lists no window.
    pub(crate) fn has_step(&self) -> bool {
        let is_step = |ruling: &Ruling| {
            matches!(ruling, Ruling::Record(..) | Ruling::Begin(..) | Ruling::Go(..))
        };
        self.rulings().iter().any(is_step)
    }

    /// One sentence for each rule that waits.
    #[must_use]
    pub fn why(&self) -> Vec<String> {
        let sentences = self.rulings().into_iter().filter_map(|ruling| match ruling {
            Ruling::Wait(sentence) | Ruling::Stuck(sentence) => Some(sentence),
            Ruling::Begin(generation, stage) => {
                let run = stage.run(&self.training.id, generation)?;
                if stage == self.reader_of_window(generation)
                    && let Some(awaited) = self.awaited_replay(generation)
                {
                    Some(format!(
                        "{run} waits until the lost shards of g{awaited} are played again"
                    ))
                } else {
                    Some(format!("{run} is next"))
                }
            }
            Ruling::Record(..) | Ruling::Go(..) | Ruling::Busy => None,
        });
        self.paused_for()
            .into_iter()
            .chain(self.lacking_positions(u32::MAX))
            .chain(sentences)
            .collect()
    }

    /// The first of these sentences that may need a person.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        let stuck =
            |ruling| if let Ruling::Stuck(sentence) = ruling { Some(sentence) } else { None };
        self.paused_for().or_else(|| self.rulings().into_iter().find_map(stuck))
    }

    fn paused_for(&self) -> Option<String> {
        let Training { id, paused_for, .. } = self.training;
        let finding = paused_for.as_ref()?;
        Some(match self.training.diverged() {
            Some(_) => {
                format!("it has paused itself: {finding}. To go on, {}", self.training.cure())
            }
            None => format!(
                "it has paused itself: {finding}. It goes on after `ringrift training resume {id}`"
            ),
        })
    }

    fn propose(&self, generation: u32, step: TrainingStep) -> Move {
        Move::Propose(TrainingChange::Step { version: self.training.version, generation, step })
    }

    fn rulings(&self) -> Vec<Ruling> {
        let training = self.training;
        if training.reigns.is_empty() {
            return [self.first_model()].into();
        }
        let mut rulings = Vec::from_iter(self.release());
        let generations = training.numbered().skip(1);
        rulings
            .extend(generations.filter_map(|(number, generation)| self.replay(number, generation)));
        if training.state == TrainingState::Complete {
            return rulings;
        }
        let is_review_due = self.is_review_due();
        if !is_review_due {
            rulings.extend(self.candidate());
        }
        let meetings = self.meetings();
        let open = training
            .numbered()
            .filter(|(number, generation)| *number > 0 && generation.played.is_none());
        rulings.extend(open.map(|(number, generation)| {
            self.matchmaking(number, generation, &meetings).unwrap_or_else(|| {
                self.close(number).map_or_else(|ruling| ruling, |step| Ruling::Record(number, step))
            })
        }));
        rulings.extend(self.open());
        // It comes after all generations that may be opened, so a rollback drops the same ones on any machines.
        if is_review_due {
            rulings.push(self.review(&meetings));
        }
        // A meeting that fails may do so again and again, and no model depends on it.
        let is_rated = meetings.iter().all(|(_, meeting)| self.has_failed(meeting));
        if rulings.is_empty() && is_rated && training.settled >= training.spec.generations {
            rulings.push(Ruling::Go(training.settled, TrainingStep::End));
        }
        rulings.extend(meetings.into_iter().map(|(_, ruling)| ruling));
        rulings
    }

    /// Whether a model has no holder, or is no longer kept.
    fn is_lost(&self, model: u32) -> bool {
        self.training.digest(model).is_some_and(|digest| !self.has_blob(&digest))
    }

    /// Whether the games of a generation can be played again.
    fn has_players(&self, generation: &Generation) -> bool {
        generation.streamed_by().is_none() && generation.players().all(|model| !self.is_lost(model))
    }

    fn has_blob(&self, blob: &BlobId) -> bool {
        self.catalog.blobs().contains_key(blob) && !self.lacks(*blob)
    }

    fn lacks(&self, blob: BlobId) -> bool {
        self.catalog.is_lost_to_training(blob, self.format)
    }

    /// The metrics that one more stage may keep; `None` in a format without them.
    fn room_for_metrics(&self) -> Option<usize> {
        let count = |it: &Generation| {
            it.metrics.iter().len() + it.played.as_ref().map_or(0, |it| it.metrics.iter().len())
        };
        let kept: usize = self.training.generations.iter().map(count).sum();
        let room = limits::TRAINING_METRICS_MAX.saturating_sub(kept).min(limits::METRICS_MAX);
        (self.format >= FORMAT_10).then_some(room)
    }

    /// Leads to the model of [`Stage::Init`] or [`Stage::Train`].
    fn model(&self, number: u32, stage: Stage) -> Ruling {
        let spec = self.training.spec_of(stage, number);
        let has_state = stage == Stage::Train && spec.has_state;
        let loss_name = spec.loss_name.as_deref();
        self.of_run(number, stage, |run| {
            if stage == Stage::Train && self.format >= FORMAT_12 && results::is_too_early(run) {
                return Some(TrainingStep::NotYet);
            }
            results::trained(run, has_state, loss_name, self.room_for_metrics(), self.format)
        })
    }

    fn first_model(&self) -> Ruling {
        let given = match self.training.spec.initial {
            Initial::Model(digest) => Some(Model::given(digest, self.training.spec.initial_state)),
            Initial::Forked => self.training.generation(0).and_then(|it| it.model),
            Initial::Program(_) => None,
        };
        given.map_or_else(
            || self.model(0, Stage::Init),
            |model| Ruling::Record(0, TrainingStep::Trained(model.into())),
        )
    }

    /// Begins the run of a stage, waits for it, tries it again, or records its result.
    fn of_run(
        &self,
        generation: u32,
        stage: Stage,
        result: impl FnOnce(&Run) -> Option<TrainingStep>,
    ) -> Ruling {
        self.result(generation, stage, result)
            .map_or_else(|ruling| ruling, |step| Ruling::Record(generation, step))
    }

    /// The result of the run of a stage, or the ruling that leads to it.
    fn result<T>(
        &self,
        generation: u32,
        stage: Stage,
        result: impl FnOnce(&Run) -> Option<T>,
    ) -> Result<T, Ruling> {
        let Training { id, children, resumed, .. } = self.training;
        let run = stage.run(id, generation).ok_or(Ruling::Begin(generation, stage))?;
        let submitted = children.get(&run).map(|(_, submitted)| *submitted);
        let outdated = self.outdated(stage, generation);
        let parent = Parent {
            command: "training",
            id,
            resumed: if outdated.is_some() { Moment::NEVER } else { *resumed },
            pause: limits::TRAINING_RETRY_PAUSE,
            unreadable: results::BROKEN,
        };
        Err(match self.runs.child(&parent, &run, submitted, result) {
            Child::Due | Child::Failed if outdated.is_some() => {
                Ruling::Go(generation, TrainingStep::Revise(stage))
            }
            Child::Busy if outdated.is_some_and(|(run, old)| self.is_stranded(stage, run, old)) => {
                Ruling::Go(generation, TrainingStep::Revise(stage))
            }
            // The other shards keep their games. A training gets its window anew, since a shard of it may have been replaced.
            Child::Failed if stage == Stage::Play => {
                Ruling::Go(generation, TrainingStep::Retry(stage))
            }
            // The generation before goes first. Otherwise the trainer would wait for the games of both.
            Child::Due if stage == Stage::Play && !self.is_queued(generation - 1) => Ruling::Busy,
            Child::Due | Child::Failed => Ruling::Begin(generation, stage),
            Child::Busy => Ruling::Busy,
            Child::Wait(sentence) => Ruling::Stuck(for_training(sentence)),
            Child::Done(result) => return Ok(result),
        })
    }

    /// The run of a stage; `None` before it is submitted, also if another run has its id.
    fn run_of(&self, stage: Stage, number: u32) -> Option<&Run> {
        let id = stage.run(&self.training.id, number)?;
        let (_, submitted) = self.training.children.get(&id)?;
        (self.runs.find)(&id).filter(|run| run.submitted == *submitted)
    }

    /// Whether a generation will add no more shards to the queue.
    fn is_queued(&self, number: u32) -> bool {
        let has_all = |run: &Run| {
            run.ended.is_some()
                || run.plan.next_task() >= self.training.spec_of(Stage::Play, number).shards()
        };
        number <= self.training.settled
            || self.training.generation(number).is_some_and(|it| it.played.is_some())
            || self.run_of(Stage::Play, number).is_some_and(has_all)
    }

    /// Adds the next generation.
    fn open(&self) -> Option<Ruling> {
        let Training { spec, settled, reigns, .. } = self.training;
        let next =
            Some(self.training.next_generation()).filter(|next| *next <= spec.generations)?;
        let ahead = spec.order.ahead();
        let decided =
            if spec.react.has_reviews() { self.training.last_review().0 } else { *settled };
        if next > decided + ahead {
            let has_verdicts = spec.gate_mode() != GateMode::None || spec.react.has_reviews();
            let awaited = if has_verdicts { "verdict on" } else { "training of" };
            return Some(Ruling::Wait(format!(
                "g{next} is played after the {awaited} g{}",
                next - ahead
            )));
        }
        if matches!(spec.order, Order::Free(_))
            && let Some(failing) = self.failing_generation()
        {
            return Some(Ruling::Wait(format!(
                "g{next} is played when the self-play of g{failing} works again"
            )));
        }
        // The later a generation begins, the newer is its champion.
        if matches!(spec.order, Order::Free(_))
            && next > 1
            && self.training.generation(next - 1)?.played.is_none()
        {
            let last = self.run_of(Stage::Play, next - 1)?;
            if last.ended.is_some() || (self.has_waiting)(last) {
                return Some(Ruling::Busy);
            }
        }
        let player = reigns.iter().rev().find(|reign| reign.plays_from <= next)?.model;
        Some(Ruling::Go(next, TrainingStep::Open(player)))
    }

    /// An open generation that holds all training up. Later ones would all be played by the present champion.
    fn failing_generation(&self) -> Option<u32> {
        let fails = |run: &Run| {
            !run.ledger.tasks.failed.is_empty()
                || run.ledger.tasks_done == 0 && (self.is_failing)(run)
        };
        let mut unsettled = self.training.settled + 1..self.training.next_generation();
        unsettled.find(|number| self.run_of(Stage::Play, *number).is_some_and(fails))
    }

    /// Trains and judges one candidate after the other.
    fn candidate(&self) -> Option<Ruling> {
        let Training { spec, settled, .. } = self.training;
        let unsettled = || self.training.numbered().skip_while(|(number, _)| number <= settled);
        let closed = unsettled().take_while(|(_, it)| it.played.is_some());
        let newest = match spec.order {
            Order::Lockstep(_) => closed.take(1).last(),
            Order::Free(_) => closed.last(),
        };
        let Some((number, generation)) =
            unsettled().find(|(_, it)| it.lesson.is_some() || it.model.is_some()).or(newest)
        else {
            return self.missing_shards(settled + 1);
        };
        let champion = self.training.champion()?;
        if champion == number || self.is_lost(number) {
            return Some(Ruling::Record(number, TrainingStep::Skip));
        }
        if let Some(step) = self.training.divergence_step(generation) {
            return Some(Ruling::Record(number, step));
        }
        if generation.model.is_some() {
            return Some(self.verdict(number, champion));
        }
        if generation.lesson.is_none()
            && let Some(entrant) = self.training.entrant()
        {
            return Some(Ruling::Go(number, TrainingStep::Trained(entrant.into())));
        }
        let has_no_new_games = generation.is_dropped()
            && self.training.positions_between(self.training.learnt() + 1, number) == 0;
        if generation.lesson.is_none()
            && (has_no_new_games || self.lacking_positions(number).is_some())
        {
            return Some(Ruling::Go(number, TrainingStep::Skip));
        }
        if let (Order::Free(trigger), None) = (spec.order, generation.lesson) {
            let games =
                unsettled().take_while(|(it, _)| *it <= number).flat_map(|(_, it)| &it.played);
            let games = games.map(|played| played.games).fold(0, u64::saturating_add);
            let last = self.training.generations.iter().rev().find_map(|it| it.lesson);
            let time =
                self.runs.now.since(last.map_or(self.training.started, |lesson| lesson.begun));
            if number < spec.generations && !trigger.is_due(games, time) {
                return Some(Ruling::Wait(format!(
                    "no training yet: {}",
                    trigger.figures(games, time)
                )));
            }
        }
        Some(self.train(number))
    }

    /// Says how many positions there are up to a generation, if they are too few for a training.
    fn lacking_positions(&self, number: u32) -> Option<String> {
        let needed = self.training.spec.positions_to_begin;
        // Those of a fork's source count, and those that a person has only named do not.
        let had = self
            .training
            .total_positions(number)
            .saturating_sub(self.training.spec.positions_before);
        (had < needed).then(|| {
            format!("no training yet: {had} of the {needed} positions of learning.positions_min")
        })
    }

    /// Says how many shards the next training waits for.
    fn missing_shards(&self, number: u32) -> Option<Ruling> {
        let done = self.run_of(Stage::Play, number)?.ledger.tasks_done;
        let all = self.training.spec_of(Stage::Play, number).shards();
        (done < all).then(|| {
            Ruling::Wait(format!("no training yet: g{number} has {done} of its {all} shards"))
        })
    }

    /// The shards of a generation that must be played again.
    fn to_replay<'b>(&'b self, generation: &'b Generation) -> impl Iterator<Item = u32> + 'b {
        let may_have_some = generation.wants_replay
            || !self.catalog.lost().is_empty()
                && !generation.is_excluded
                && self.has_players(generation);
        let shards = may_have_some.then(|| generation.shards()).into_iter().flatten();
        shards
            .filter(|(_, shard)| generation.wants_replay || self.lacks(*shard))
            .map(|(index, _)| index)
    }

    fn replay(&self, number: u32, generation: &Generation) -> Option<Ruling> {
        let has_run = || self.training.has_run(Stage::Replay, number);
        let is_in_window =
            generation.played.as_ref().is_some_and(|played| !played.shards.is_empty());
        (is_in_window && (self.to_replay(generation).next().is_some() || has_run())).then(|| {
            self.of_run(number, Stage::Replay, |run| {
                let replayed = results::replayed(run)?;
                if generation.wanted_replacement.is_none() {
                    return Some(TrainingStep::Replayed(replayed));
                }
                let spec = self.training.spec_of(Stage::Replay, number);
                let sizes = results::played(results::shards(run)?.values(), spec, None).sizes;
                Some(TrainingStep::Replaced(replayed, sizes.to_vec()))
            })
        })
    }

    /// The step that submits a run.
    fn begin(&self, number: u32, stage: Stage) -> Option<Move> {
        let spec = self.training.spec_of(stage, number);
        let generation = self.training.generation(number)?;
        let run = match (stage, &spec.initial) {
            (Stage::Init, Initial::Program(program)) => {
                preferring(spec.job(program, stage, 0, 0..1, &[]), Vec::new())
            }
            (Stage::Init, Initial::Model(_) | Initial::Forked) => return None,
            (Stage::Play, _) => self.play_job(stage, number, 0..spec.shards(), Vec::new())?,
            (Stage::Check(round), _) => self.check_job(number, round)?,
            (Stage::Replay, _) if self.to_replay(generation).next().is_none() => {
                return Some(self.propose(number, TrainingStep::Replayed(Vec::new())));
            }
            (Stage::Replay, _) => {
                self.play_job(stage, number, self.to_replay(generation), Vec::new())?
            }
            (Stage::Train, _) if spec.prepare.is_some() => {
                return self.train_on_prepared(number).map(|step| self.propose(number, step));
            }
            (Stage::Prepare | Stage::Train, _) => {
                return self.syllabus(number, stage).map(Move::Store);
            }
            (Stage::Gate | Stage::Rate(_) | Stage::Redo(_) | Stage::Baseline(_), _) => {
                self.contest(stage, number)?
            }
        };
        Some(self.propose(number, TrainingStep::Submit(stage, Box::new(run), None)))
    }

    /// The Job that plays some shards of a generation.
    fn play_job(
        &self,
        stage: Stage,
        number: u32,
        shards: impl Iterator<Item = u32>,
        preferences: Vec<String>,
    ) -> Option<RunSpec> {
        let spec = self.training.spec_of(stage, number);
        let review = self.training.review_for(number);
        let player =
            DataWord::Input(self.training.digest(self.training.generation(number)?.player)?);
        let mut variables = Vec::from([("MODEL", player.to_string())]);
        if spec.react.has_reviews() {
            variables.push(("EXPLORATION_FACTOR", decimal(review.exploration_milli)));
            variables.push(("SEARCH_FACTOR", decimal(review.search_milli)));
        }
        let mut job = spec.job(&spec.play, stage, number, shards, &variables);
        self.add_opponents(&mut job, self.training.generation(number)?)?;
        Some(preferring(job, preferences))
    }
}

fn preferring(mut job: JobSpec, preferences: Vec<String>) -> RunSpec {
    preference::add(&mut job.needs.capabilities, preferences);
    RunSpec::Job(job)
}
