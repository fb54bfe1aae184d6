//! Changes of a Training's spec.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec;

use crate::check::SpecError;
use crate::command::{FORMAT_10, Refusal};
use crate::event::TrainingNews;
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::training::{Revision, SpecUpdate, Stage, TrainingSpec, TrainingState};

fn refused(SpecError { field, problem }: SpecError) -> Refusal {
    invalid(field, problem)
}

impl Machine {
    pub(super) fn update_training(
        &mut self,
        id: &RunId,
        SpecUpdate { base, spec, declared, by }: &SpecUpdate,
    ) -> Result<(), Refusal> {
        let now = self.facts.now;
        let training = self.training(id)?;
        let current = TrainingSpec { imported: None, ..training.spec.clone() };
        let is_new = *spec != current;
        if is_new {
            if *base != training.revision() {
                let problem =
                    format!("got revision {} meanwhile; repeat the update", training.revision());
                return Err(invalid("spec", problem));
            }
            training.check_revision(spec).map_err(refused)?;
            self.use_data(spec.data_words_by(self.placement(Some(id), now)))?;
        }
        let training = self.training(id)?;
        let declared = declared.clone().map(Arc::new).or(training.declared.take());
        training.declared =
            Some(declared.unwrap_or_else(|| Arc::new(current))).filter(|it| **it != *spec);
        training.resumed = now;
        if is_new {
            let replaced = core::mem::replace(&mut training.spec, spec.clone());
            if !spec.archive {
                training.unarchived.batches.clear();
            } else if !replaced.archive {
                training.archive_all(now);
            }
            training.revisions.push(Arc::new(Revision { replaced, at: now, by: by.clone() }));
            let next = training.next_generation();
            let revision = training.revision();
            let news = TrainingNews::Updated(revision, training.state);
            self.tell_news(id, next, news);
            self.apply_timeouts(id);
            self.repair_runs(id)?;
            self.make_room_for_entrant(id)?;
            self.revise_after_divergence(id)?;
            let training = self.training(id)?;
            let has_work =
                training.settled < training.spec.generations || !training.due_matches().is_empty();
            if has_work {
                self.reopen_training(id)?;
            }
        }
        Ok(())
    }

    /// Treats an update as the fix for a divergence.
    ///
    /// If the last settled model was dropped as diverged, the generations after it get the new revision for all stages that have
    /// not begun. Otherwise a generation that is open already would train with the settings that diverged.
    ///
    /// If the divergence has paused a Training that belongs to a Kubernetes object, the update also resumes it: applying a
    /// changed spec is the only way in which the object can ask for that.
    fn revise_after_divergence(&mut self, id: &RunId) -> Result<(), Refusal> {
        let training = self.training(id)?;
        if training
            .generation(training.settled)
            .is_some_and(|it| it.paused_for_divergence().is_some())
        {
            training.revise_from(training.settled + 1);
        }
        if training.owner.is_some() && training.diverged().is_some() {
            self.set_training_state(id, TrainingState::Running)?;
        }
        Ok(())
    }

    /// An outside model needs a generation whose training has not begun.
    pub(super) fn make_room_for_entrant(&mut self, id: &RunId) -> Result<(), Refusal> {
        let training = self.training(id)?;
        let last = training.spec.generations;
        let is_used = training.settled >= last
            || training
                .generation(last)
                .is_some_and(|it| it.lesson.is_some() || it.model.is_some());
        if is_used && last < limits::GENERATIONS_MAX && training.entrant().is_some() {
            self.set_last_generation(id, last + 1)?;
        }
        Ok(())
    }

    /// Lets a complete Training go on. A paused one stays paused.
    pub(super) fn reopen_training(&mut self, id: &RunId) -> Result<(), Refusal> {
        match self.training(id)?.state {
            TrainingState::Complete => self.set_training_state(id, TrainingState::Running),
            TrainingState::Running | TrainingState::Paused => Ok(()),
        }
    }

    /// The declared spec keeps its own number, so that applying it again does not undo this.
    pub(super) fn set_last_generation(&mut self, id: &RunId, last: u32) -> Result<(), Refusal> {
        let format = self.facts.format;
        let training = self.training(id)?;
        training.check_last_generation(last).map_err(refused)?;
        if format >= FORMAT_10 && last != training.spec.generations {
            training.declared.get_or_insert_with(|| Arc::new(training.spec.clone()));
        }
        training.spec.generations = last;
        Ok(())
    }

    pub(super) fn revise_stage(
        &mut self,
        id: &RunId,
        number: u32,
        stage: Stage,
    ) -> Result<(), Refusal> {
        let stages = match stage {
            // Checks compare shards of one revision.
            Stage::Play | Stage::Check(_) => {
                (1..=Stage::CHECK_ROUNDS).map(Stage::Check).chain([Stage::Play]).collect()
            }
            Stage::Prepare | Stage::Train => Stage::LEARNING.into(),
            _ => vec![stage],
        };
        stages.into_iter().try_for_each(|it| self.drop_stage(id, it.run(id, number)))?;
        if !stage.is_rating() {
            self.training(id)?.revise_from(number);
        }
        Ok(())
    }
}
