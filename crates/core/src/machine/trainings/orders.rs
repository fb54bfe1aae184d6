//! Replays, promotions, retrainings and rollbacks that a person asks for. The planner's own rollbacks take the same way.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec;

use crate::command::{FORMAT_11, FORMAT_WITH_TRAINING_FIXES, Refusal};
use crate::data::BlobId;
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::training::{ByHand, Generation, Stage, TrainingState};

impl Machine {
    pub(super) fn crown_by_hand(
        &mut self,
        id: &RunId,
        champion: u32,
        model: u32,
        by_hand: &ByHand,
    ) -> Result<(), Refusal> {
        let catalog = Arc::clone(&self.facts.catalog);
        let now = self.facts.now;
        let training = self.training(id)?;
        let is_held = |digest: &BlobId| {
            catalog.blobs().contains_key(digest) && !catalog.lost().contains(digest)
        };
        let orders = training.reigns.iter().filter(|reign| reign.by_hand.is_some()).count();
        let digest = match (training.champion(), training.digest(model).filter(is_held)) {
            (Some(now), _) if now != champion => {
                Err(invalid("champion", format!("is g{now} by now, not g{champion}; look again")))
            }
            _ if model == champion && !by_hand.is_retrain => {
                Err(invalid("model", format!("g{model} is the champion already")))
            }
            _ if training
                .generation(model)
                .is_some_and(|generation| generation.paused_for_divergence().is_some()) =>
            {
                Err(invalid(
                    "model",
                    format!("g{model} has diverged; take g{}", training.last_good()),
                ))
            }
            _ if by_hand.is_rollback && model > champion => {
                Err(invalid("model", format!("must be older than the champion g{champion}")))
            }
            _ if orders >= limits::CROWNS_BY_HAND_MAX => Err(invalid(
                "model",
                format!("was named by hand {orders} times, which is the most"),
            )),
            (_, None) => Err(invalid(
                "model",
                format!("g{model} is not known, or its file is not kept any more"),
            )),
            (_, Some(digest)) => Ok(digest),
        }?;
        let open = training.settled + 1..training.next_generation();
        drop(catalog);
        Arc::make_mut(&mut self.facts.catalog).touch(&digest, now);
        // An open gate tests against the old champion. The planner begins it again, unless this is a rollback.
        let mut stages = vec![Stage::Gate];
        if by_hand.is_rollback {
            let rounds = if self.facts.format >= FORMAT_WITH_TRAINING_FIXES {
                Stage::CHECK_ROUNDS
            } else {
                2
            };
            stages.extend(
                [Stage::Prepare, Stage::Train, Stage::Play]
                    .into_iter()
                    .chain((1..=rounds).map(Stage::Check)),
            );
        }
        if by_hand.is_retrain {
            stages.extend(Stage::LEARNING);
        }
        for run in open.flat_map(|number| stages.iter().map(move |stage| stage.run(id, number))) {
            self.drop_stage(id, run)?;
        }
        if by_hand.is_rollback {
            self.training(id)?.exclude_after(model);
        }
        if by_hand.is_retrain {
            self.abandon_candidate(id)?;
        }
        self.crown(id, model, 0, Some(by_hand.clone()))
    }

    /// A finished candidate stays on record without a verdict. One that is being trained begins again.
    fn abandon_candidate(&mut self, id: &RunId) -> Result<(), Refusal> {
        let training = self.training(id)?;
        if let Some(candidate) = training.candidate() {
            return self.settle_generation(id, candidate);
        }
        let open = training.generations.iter_mut().skip(training.settled as usize + 1);
        open.for_each(|it| it.lesson = None);
        Ok(())
    }

    /// A person retrains after a change, so all stages that have not begun get the newest revision.
    pub(super) fn retrain(
        &mut self,
        id: &RunId,
        model: u32,
        by_hand: ByHand,
        drops_games: bool,
    ) -> Result<(), Refusal> {
        let training = self.training(id)?;
        let next = training.candidate().unwrap_or(training.settled) + 1;
        if next > limits::GENERATIONS_MAX {
            return Err(invalid("generations", "are used up; start another Training"));
        }
        let champion = training.champion().unwrap_or(0);
        let last = training.spec.generations;
        self.crown_by_hand(id, champion, model, &by_hand)?;
        if self.facts.format >= FORMAT_11 {
            self.abandon_models(id, model, drops_games)?;
        }
        // A model that has diverged may never finish its games.
        for number in next..self.training(id)?.next_generation() {
            let streams = self.training(id)?.spec_of(Stage::Play, number).streams;
            let generation = self.generation(id, number)?;
            if generation.played.is_none()
                && (core::mem::replace(&mut generation.player, model) != model || streams)
            {
                self.revise_stage(id, number, Stage::Play)?;
            }
        }
        self.training(id)?.revise_from(next);
        self.set_last_generation(id, last.max(next))?;
        if self.training(id)?.diverged().is_some() {
            return self.set_training_state(id, TrainingState::Running);
        }
        self.reopen_training(id)
    }

    /// Takes diverged models out of the window and the rating matches, and with `all_newer` all that came after `kept`.
    fn abandon_models(&mut self, id: &RunId, kept: u32, all_newer: bool) -> Result<(), Refusal> {
        let training = self.training(id)?;
        let is_meant = |(number, it): &(u32, &Generation)| {
            *number != kept
                && (it.has_diverged() || all_newer && *number > kept && it.model.is_some())
        };
        let models =
            BTreeSet::from_iter(training.numbered().filter(is_meant).map(|(number, _)| number));
        let mut dropped = training.due_matches();
        dropped.retain(|(model, stage)| {
            models.contains(model) || stage.older().is_some_and(|it| models.contains(&it))
        });
        let last_batch = training.spec.archive.then_some(training.unarchived.last);
        for (number, generation) in (0..).zip(&mut training.generations).skip(1) {
            generation.is_abandoned =
                number != kept && (generation.is_abandoned || models.contains(&number));
            if !generation.was_played_by(&models) {
                continue;
            }
            if number <= training.settled {
                generation.is_excluded = true;
            } else {
                // It is played again, so the next window is not empty.
                generation.discard_games(last_batch);
                dropped.push((number, Stage::Replay));
            }
        }
        dropped
            .into_iter()
            .try_for_each(|(number, stage)| self.drop_stage(id, stage.run(id, number)))
    }
}
