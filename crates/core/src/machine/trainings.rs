//! Trainings: their start, the steps of their planner, and the orders of people.

mod forks;
mod handover;
mod orders;
mod placement;
mod repairs;
mod shards;
mod steps;
mod updates;
mod warnings;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use super::{Machine, invalid};
use crate::command::{Command, FORMAT_10, FORMAT_11, FORMAT_WITH_TRAINING_FIXES, Refusal, Reply};
use crate::data::{BlobId, DataChange, DataWord};
use crate::event::{Event, TrainingNews};
use crate::id::{Owner, QueueName, RunId};
use crate::limit_usage::{LimitUsage, SEE_STATUS};
use crate::limits;
use crate::plan::training::Planner;
use crate::queue::work_type::TRAINING;
use crate::run::{Run, RunSpec};
use crate::time::Moment;
use crate::training::{
    ArchiveQueue, ByHand, Generation, Stage, Training, TrainingChange, TrainingSpec, TrainingState,
};

impl Machine {
    /// All Trainings by id.
    #[must_use]
    pub const fn trainings(&self) -> &BTreeMap<RunId, Arc<Training>> {
        &self.facts.trainings
    }

    /// The kept runs of a Training.
    pub fn runs_of<'a>(&'a self, training: &'a Training) -> impl Iterator<Item = &'a Run> {
        training.children.iter().filter_map(|(id, (_, submitted))| self.child(id, *submitted))
    }

    /// Asks the planner of a Training.
    pub fn ask_planner<R>(
        &self,
        training: &Training,
        now: Moment,
        ask: impl FnOnce(&Planner<'_>) -> R,
    ) -> R {
        let has_waiting = |run: &Run| {
            matches!(&run.spec, RunSpec::Job(job) if run.plan.next_task() < job.completions)
                || self.first_waiting(&run.id).is_some()
        };
        let find = |id: &RunId| self.run(id);
        let mut runs = self.runs_for(&training.queue, now, &find);
        let usages = self.catalog_usages();
        // Its tasks would work, and then fail to store their outputs.
        if let Some(full) = usages.iter().find(|usage| usage.is_reached()) {
            let problem = format!("has no room: {}. {SEE_STATUS}", full.in_words());
            runs.refusal.get_or_insert(invalid("data", problem));
        }
        ask(&Planner {
            training,
            runs,
            has_waiting: &has_waiting,
            is_held: &|run| self.has_held_items(run),
            has_errors: &|run| {
                self.failing_attempt(run).is_some() || self.declines_in_words(&run.id).is_some()
            },
            is_failing: &|run| self.is_failing(training, run, now),
            catalog: &self.facts.catalog,
            is_short_of_blobs: usages.iter().any(LimitUsage::is_near),
            placement: &|stage, generation, inputs| {
                self.place_step(training, stage, generation, inputs)
            },
            format: self.facts.format,
        })
    }

    fn has_held_items(&self, run: &Run) -> bool {
        self.index.runs.get(&run.id).is_some_and(|it| it.claimed + it.running > 0)
    }

    /// Whether a node trains a model: for a Training, or for an item of the work type `training`. A trainer that waits does not count.
    #[must_use]
    pub fn is_training(&self) -> bool {
        let counts_waiting = self.facts.format < FORMAT_WITH_TRAINING_FIXES;
        let runs = self.facts.trainings.values().flat_map(|training| self.runs_of(training));
        let has_run = runs
            .filter(|run| run.ended.is_none() && Stage::Train.is_of(run.id.as_str()))
            .any(|run| counts_waiting || self.has_held_items(run));
        let mut held =
            self.index.nodes.values().flat_map(|node| &node.held).filter_map(|id| self.item(*id));
        let has_item = self.index.types.contains_key(TRAINING)
            && (counts_waiting || held.any(|item| item.request.work_type == TRAINING));
        has_run || has_item
    }

    /// Lets all Trainings try their failed runs again, which may have lacked their data.
    pub(super) fn retry_trainings(&mut self) {
        let now = self.facts.now;
        self.facts
            .trainings
            .values_mut()
            .for_each(|training| Arc::make_mut(training).resumed = now);
    }

    /// The champion of a Training that has an owner, and the queue or isolated namespace that may keep it.
    fn owned_champion(&self, id: &RunId) -> Option<(QueueName, BlobId)> {
        let training = self.facts.trainings.get(id).filter(|training| training.owner.is_some())?;
        let champion = training.digest(training.champion()?)?;
        if self.catalog().isolates()
            && let Some(scope) = self.scope_of(id)
        {
            self.catalog().belongs_to(&scope, &champion).then_some((scope, champion))
        } else {
            Some((training.queue.clone(), champion))
        }
    }

    /// The command that must precede [`Command::DisownRun`], which keeps a champion only from format 10 on.
    #[must_use]
    pub fn before_disowning(&self, id: &RunId, deletes_champion: bool) -> Option<Command> {
        match (self.facts.format >= FORMAT_10, deletes_champion) {
            (true, true) => Some(Command::ChangeTraining {
                training: id.clone(),
                change: TrainingChange::Discard,
            }),
            (false, false) => {
                let (_, blob) = self.owned_champion(id)?;
                let is_unnamed = self.facts.catalog.blobs().get(&blob)?.name.is_none();
                is_unnamed.then(|| {
                    Command::ChangeData(DataChange::Name { blob, name: Some(id.as_str().into()) })
                })
            }
            (true, false) | (false, true) => None,
        }
    }

    /// Forgets a Training that has an owner, also while it runs. Its queue keeps the champion under the Training's id.
    pub(super) fn disown_training(&mut self, id: &RunId) {
        if self.facts.format >= FORMAT_10
            && let Some((queue, champion)) = self.owned_champion(id)
        {
            Arc::make_mut(&mut self.facts.catalog).keep_for(queue, champion, id.as_str());
        }
        self.discard_training(id);
    }

    fn discard_training(&mut self, id: &RunId) {
        let Ok(training) = self.training(id) else { return };
        if training.owner.is_none() {
            return;
        }
        if training.unarchived.batches.is_empty() {
            let _is_known = self.remove_training(id);
            return;
        }
        training.owner = None;
        training.unarchived.outlives_owner = true;
        training.version += 1;
        let _is_known = self.set_training_state(id, TrainingState::Paused);
        let _is_known = self.drop_all_stages(id);
    }

    /// The version stays, since no step of the planner depends on it.
    fn note_archived(&mut self, id: &RunId, batch: Moment) -> Result<Reply, Refusal> {
        let training = self.training(id)?;
        training.note_archived(batch);
        let is_over = training.unarchived.outlives_owner
            && training.unarchived.batches.is_empty()
            && training.state == TrainingState::Paused;
        if is_over { self.remove_training(id) } else { Ok(Reply::Done) }
    }

    pub(super) fn change_training(
        &mut self,
        id: &RunId,
        change: &TrainingChange,
    ) -> Result<Reply, Refusal> {
        match change {
            TrainingChange::Start { queue, spec, owner } => {
                return self.start_training(id, queue, spec, owner.as_ref());
            }
            TrainingChange::Forget => return self.forget_training(id),
            TrainingChange::Archived(batch) => return self.note_archived(id, *batch),
            TrainingChange::Discard => {
                self.discard_training(id);
                return Ok(Reply::Done);
            }
            TrainingChange::Step { version, generation, step } => {
                let current = self.training(id)?.version;
                if current != *version {
                    return Err(Refusal::StaleRun { run: id.clone(), current, planned: *version });
                }
                self.step_training(id, *generation, step)?;
            }
            TrainingChange::Pause => self.set_training_state(id, TrainingState::Paused)?,
            TrainingChange::Resume { generations } => {
                self.training(id)?;
                self.check_budget(id)?;
                generations.iter().try_for_each(|last| self.set_last_generation(id, *last))?;
                self.training(id)?.resumed = self.facts.now;
                self.training(id)?.unarchived.outlives_owner = false;
                self.set_training_state(id, TrainingState::Running)?;
            }
            TrainingChange::Update(update) => self.update_training(id, update)?,
            TrainingChange::Retrain { model, reason, by, drops_games } => {
                let reason = reason.clone();
                let by = by.clone();
                self.retrain(
                    id,
                    *model,
                    ByHand { is_rollback: false, reason, by, is_retrain: true },
                    *drops_games,
                )?;
            }
            TrainingChange::Crown { champion, model, by_hand } => {
                self.crown_by_hand(id, *champion, *model, by_hand)?
            }
            TrainingChange::Replay { generation } => self.ask_for_replay(id, *generation)?,
            TrainingChange::Replace { generation, by } => {
                self.ask_for_replacement(id, *generation, by.clone())?;
            }
            TrainingChange::DropGames { generation, shards, reason, by } => {
                self.drop_games(id, *generation, shards, reason, by.clone())?;
            }
        }
        self.training(id)?.version += 1;
        Ok(Reply::Done)
    }

    fn training(&mut self, id: &RunId) -> Result<&mut Training, Refusal> {
        self.facts
            .trainings
            .get_mut(id)
            .map(Arc::make_mut)
            .ok_or_else(|| Refusal::UnknownRun(id.clone()))
    }

    fn generation(&mut self, id: &RunId, number: u32) -> Result<&mut Generation, Refusal> {
        self.training(id)?
            .generation_mut(number)
            .ok_or_else(|| invalid("generation", format!("g{number} has not begun")))
    }

    fn tell_news(&mut self, id: &RunId, generation: u32, news: TrainingNews) {
        self.record(Event::OfTraining { training: id.clone(), generation, news });
    }

    /// The first generation of a Training that could start now; `None` if the same one exists. It does not look at blobs.
    ///
    /// # Errors
    /// The refusal of its start.
    pub fn check_start(
        &self,
        id: &RunId,
        queue: &QueueName,
        spec: &TrainingSpec,
        owner: Option<&Owner>,
    ) -> Result<Option<Generation>, Refusal> {
        if let Some(known) = self.facts.trainings.get(id) {
            let mut own =
                [&known.spec, known.spec_at(0)].into_iter().chain(known.declared.as_deref());
            let is_same = known.queue == *queue && own.any(|it| spec.repeats(it));
            let problem = if self.facts.format >= FORMAT_10 {
                "belongs to a Training with another spec. Choose another id, or change it with `ringrift training update`"
            } else {
                "belongs to a Training with another spec. Choose another id, and give the old champion as initial.model"
            };
            return is_same.then_some(None).ok_or_else(|| invalid("training_id", problem));
        }
        if Stage::Rate(limits::GENERATIONS_MAX).run(id, limits::GENERATIONS_MAX).is_none() {
            return Err(invalid(
                "training_id",
                "must be shorter: the ids of its runs begin with it",
            ));
        }
        self.check_new_loop(id, owner, self.facts.trainings.len() >= limits::TRAININGS_MAX)?;
        if self.facts.trainings.len() >= limits::TRAININGS_MAX {
            return Err(invalid(
                "training_id",
                format!("is one more than the {} that are kept; forget one", limits::TRAININGS_MAX),
            ));
        }
        self.check_room(queue, 0)?;
        self.first_generation(queue, spec).map(Some)
    }

    fn start_training(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &TrainingSpec,
        owner: Option<&Owner>,
    ) -> Result<Reply, Refusal> {
        let Some(first) = self.check_start(id, queue, spec, owner)? else {
            return Ok(Reply::RunAccepted { fresh: false });
        };
        let positions_before =
            self.inherited_positions(spec, &first).saturating_add(spec.positions_before);
        let shards = first.played.iter().flat_map(|it| it.shards.iter().copied());
        let model = first.model.into_iter().flat_map(|it| [Some(it.digest), it.state]).flatten();
        let imported = shards.chain(model).map(DataWord::Input);
        let words = spec.data_words_by(self.placement(Some(id), self.facts.now));
        self.use_data(words.map(|words| words.into_iter().chain(imported).collect()))?;
        let mut training = Training {
            id: id.clone(),
            queue: queue.clone(),
            spec: spec.clone(),
            version: 0,
            started: self.facts.now,
            state: TrainingState::Running,
            resumed: Moment(0),
            generations: vec![first],
            settled: 0,
            reigns: Vec::new(),
            children: BTreeMap::new(),
            owner: owner.cloned(),
            paused_for: None,
            revisions: Vec::new(),
            declared: None,
            pauses_by_default: self.facts.format >= FORMAT_11,
            positions_before,
            new_network: None,
            unarchived: ArchiveQueue::default(),
        };
        training.archive(0, &training.shard_items(0), self.facts.now);
        self.facts.trainings.insert(id.clone(), Arc::new(training));
        self.tell_news(id, 0, TrainingNews::State(TrainingState::Running));
        Ok(Reply::RunAccepted { fresh: true })
    }

    fn forget_training(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        let training = self.training(id)?;
        if training.state == TrainingState::Running {
            return Err(invalid("training_id", "is running; type `ringrift training pause` first"));
        }
        if let Some(owner) = &training.owner {
            return Err(invalid("training_id", format!("belongs to {owner}; delete its object")));
        }
        if !training.unarchived.batches.is_empty() {
            let problem = format!(
                "has data that waits for its archive; try again later, or give that up with `ringrift training update {id} archive=false`"
            );
            return Err(invalid("training_id", problem));
        }
        self.remove_training(id)
    }

    fn drop_all_stages(&mut self, id: &RunId) -> Result<(), Refusal> {
        let children: Vec<RunId> = self.training(id)?.children.keys().cloned().collect();
        children.into_iter().try_for_each(|run| self.drop_stage(id, Some(run)))
    }

    pub(super) fn remove_training(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        self.drop_all_stages(id)?;
        self.forget_run_usage(id);
        self.facts.trainings.remove(id);
        self.facts.outputs.remove(id);
        self.facts.provenance.forget(id);
        Ok(Reply::Done)
    }

    fn set_training_state(&mut self, id: &RunId, state: TrainingState) -> Result<(), Refusal> {
        let training = self.training(id)?;
        let settled = training.settled;
        training.paused_for = None;
        if core::mem::replace(&mut training.state, state) == state {
            return Ok(());
        }
        for (run, (_, submitted)) in training.children.clone() {
            self.suspend_child(&run, submitted, state == TrainingState::Paused)?;
        }
        self.tell_news(id, settled, TrainingNews::State(state));
        Ok(())
    }

    /// Cancels and forgets a run, if it is one of the Training.
    fn drop_stage(&mut self, id: &RunId, run: Option<RunId>) -> Result<(), Refusal> {
        let children = &mut self.training(id)?.children;
        if let Some(run) = run
            && let Some((_generation, submitted)) = children.remove(&run)
        {
            self.drop_child(&run, Some(submitted));
        }
        Ok(())
    }
}
