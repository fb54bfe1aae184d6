//! The model and the state that a training goes on from.

use alloc::format;

use super::{Planner, Ruling};
use crate::command::FORMAT_12;
use crate::data::BlobId;
use crate::limits;
use crate::time::{Moment, Span};
use crate::training::{Initial, Reign, Stage, TrainingSpec};

/// The start of a training.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TrainerStart {
    pub(super) parent: u32,
    pub(super) model: BlobId,
    pub(super) state: Option<BlobId>,
    /// The model that was meant to be the parent, if its state is missing.
    pub(super) lacks_state: Option<u32>,
}

impl TrainerStart {
    pub(super) fn blobs(self) -> impl Iterator<Item = BlobId> {
        [self.model].into_iter().chain(self.state)
    }
}

impl Planner<'_> {
    /// Leads to the model of a generation. A lost state is waited for, and then the training begins anew without it.
    pub(super) fn train(&self, number: u32) -> Ruling {
        if let Some(ruling) = self.prepare(number) {
            return ruling;
        }
        let ruling = self.model(number, Stage::Train);
        let is_decided = matches!(ruling, Ruling::Record(..) | Ruling::Go(..));
        if is_decided || self.runs.refusal.is_some() {
            return ruling;
        }
        let Some((model, state)) = self.lost_state(number) else {
            let is_in_vain = self.reader_of_window(number) == Stage::Train
                && self.misses_shards(number, Stage::Train);
            return if is_in_vain { Ruling::Begin(number, Stage::Train) } else { ruling };
        };
        let left = self.training_due().after(limits::TRAINER_STATE_WAIT).since(self.runs.now);
        if left == Span(0) || !self.catalog.may_return(state) {
            return Ruling::Begin(number, Stage::Train);
        }
        Ruling::Stuck(format!(
            "g{number} waits another {} min for a node with the trainer's state of g{model}, and then falls back to an older model",
            left.0.div_ceil(60_000)
        ))
    }

    /// The state that the training of a generation needs, with its model, if no node has it.
    fn lost_state(&self, number: u32) -> Option<(u32, BlobId)> {
        let spec = self.training.spec_of(Stage::Train, number);
        if self.format < FORMAT_12 || !spec.has_state || self.catalog.lost().is_empty() {
            return None;
        }
        let parent = if let Some(run) = self.run_of(Stage::Train, number) {
            let lesson = self.training.generation(number)?.lesson?;
            if (self.is_held)(run) || lesson.lacks_state == Some(lesson.parent) {
                return None;
            }
            lesson.parent
        } else {
            self.parent(spec.restart_after)?
        };
        let state = self.training.trainable(parent)?.state?;
        self.lacks(state).then_some((parent, state))
    }

    /// The time since which the next training could run.
    fn training_due(&self) -> Moment {
        let settled = self.training.settled;
        let stages = [
            (Stage::Train, settled),
            (Stage::Gate, settled),
            (Stage::Play, settled + 1),
            (Stage::Prepare, settled + 1),
        ];
        let ends =
            stages.into_iter().filter_map(|(stage, number)| self.run_of(stage, number)?.ended);
        let crowned = self.training.reigns.last().map(|reign| reign.since);
        ends.chain(crowned).max().unwrap_or(self.training.started)
    }

    /// If the parent's state is missing, its nearest ancestor with a state takes its place.
    pub(super) fn trainer_start(&self, spec: &TrainingSpec) -> Option<TrainerStart> {
        let start_at = |parent: u32| {
            let model = self.training.trainable(parent)?;
            let state = model.state.filter(|state| self.has_blob(state));
            Some(TrainerStart { parent, model: model.digest, state, lacks_state: None })
        };
        let wanted = start_at(self.parent(spec.restart_after)?)?;
        let never_had_one = wanted.parent == 0
            && spec.initial != Initial::Forked
            && self.training.trainable(0)?.state.is_none();
        if wanted.state.is_some() || never_had_one || !spec.has_state || self.format < FORMAT_12 {
            return Some(wanted);
        }
        let parent_of = |model: &u32| Some(self.training.generation(*model)?.lesson?.parent);
        let mut ancestors =
            core::iter::successors(Some(wanted.parent), parent_of).filter_map(start_at);
        let fallback = ancestors.find(|start| start.state.is_some() && self.has_blob(&start.model));
        Some(TrainerStart { lacks_state: Some(wanted.parent), ..fallback.unwrap_or(wanted) })
    }

    /// The model of a `retrain`, until another one has been trained.
    pub(super) fn retrained(&self) -> Option<u32> {
        let reign = self.training.reigns.last()?;
        let mut later = self.training.generations.iter().skip(reign.after as usize + 1);
        (reign.by_hand.as_ref()?.is_retrain && later.all(|it| it.model.is_none()))
            .then_some(reign.model)
    }

    /// The trainer goes on from its own weights whatever the verdict, so a strict gate costs little. It returns to the champion
    /// after some failures in a row, after a dropped candidate, and after a person has named the champion.
    fn parent(&self, restart_after: u32) -> Option<u32> {
        let reign = self.training.reigns.last()?;
        if reign.model == 0 && self.training.new_network.is_some() {
            return Some(self.newest_of_new_network());
        }
        let failed = self.training.numbered().filter(|(number, it)| {
            *number > reign.after && it.model.is_some() && it.lesson.is_some()
        });
        let (count, last) =
            failed.fold((0_u32, reign.model), |(count, _), (number, _)| (count + 1, number));
        let is_usable = self.training.generation(last)?.gate.is_some() && !self.is_lost(last);
        Some(if count.is_multiple_of(restart_after) || !is_usable { reign.model } else { last })
    }

    /// The parent while the champion is of another network. Only `retrain --from g0` goes back to the start.
    fn newest_of_new_network(&self) -> u32 {
        let is_restart = |reign: &&Reign| {
            reign.model == 0 && reign.by_hand.as_ref().is_some_and(|order| order.is_retrain)
        };
        let restarted = self.training.reigns.iter().rfind(is_restart).map_or(0, |it| it.after);
        let mut later =
            self.training.numbered().rev().take_while(|(number, _)| *number > restarted);
        let usable = later.find(|(number, generation)| {
            generation.lesson.is_some()
                && generation.gate.is_some()
                && !generation.is_abandoned
                && self.training.digest(*number).is_some_and(|model| self.has_blob(&model))
        });
        usable.map_or(0, |(number, _)| number)
    }
}
