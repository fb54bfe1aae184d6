//! Carries out the steps of a Training's planner.

use alloc::format;
use alloc::vec::Vec;

use crate::command::Refusal;
use crate::data::BlobId;
use crate::event::TrainingNews;
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::run::{RunSpec, Verdict};
use crate::training::{
    ByHand, Finding, Findings, GateResult, Generation, Lesson, Model, Order, Played, Reign, Stage,
    StageRevisions, Training, TrainingState, TrainingStep,
};

impl Machine {
    pub(super) fn step_training(
        &mut self,
        id: &RunId,
        number: u32,
        step: &TrainingStep,
    ) -> Result<(), Refusal> {
        match step {
            TrainingStep::Open(player) => self.open_generation(id, *player)?,
            TrainingStep::Revise(stage) => self.revise_stage(id, number, *stage)?,
            TrainingStep::Submit(stage, spec, lesson) => {
                self.submit_stage(id, number, *stage, spec, *lesson)?
            }
            TrainingStep::Retry(stage) => {
                drop(stage.run(id, number).map(|run| self.retry_run(&run, None, &[])).transpose()?)
            }
            TrainingStep::Close(played) => self.close_generation(id, number, played)?,
            TrainingStep::Checked { played, same, other, findings } => {
                self.generation(id, number)?.replayed = Some([*same, *other]);
                self.tell_news(id, number, TrainingNews::Replayed { same: *same, other: *other });
                self.close_generation(id, number, played)?;
                self.take_findings(id, number, findings)?;
            }
            TrainingStep::Reviewed(review, findings) => {
                self.generation(id, number)?.review = Some(*review);
                self.take_findings(id, number, findings)?;
            }
            TrainingStep::RollBack(model, reason) => {
                let champion = self.training(id)?.champion().unwrap_or(0);
                let order = ByHand {
                    is_rollback: true,
                    reason: reason.clone(),
                    by: None,
                    is_retrain: false,
                };
                self.crown_by_hand(id, champion, *model, &order)?;
            }
            TrainingStep::Replayed(shards) => self.take_replay(id, number, shards, &[])?,
            TrainingStep::Replaced(shards, sizes) => self.take_replay(id, number, shards, sizes)?,
            TrainingStep::Trained(model) => self.take_model(id, number, **model)?,
            TrainingStep::Measured(model, metrics) => {
                self.generation(id, number)?.metrics = metrics.clone();
                self.take_model(id, number, **model)?;
            }
            TrainingStep::Ungated => self.promote_candidate(id, number)?,
            TrainingStep::Judged(gate) => self.take_verdict(id, number, *gate)?,
            TrainingStep::Skip => {
                self.drop_stage(id, Stage::Gate.run(id, number))?;
                self.settle_generation(id, number)?;
            }
            TrainingStep::Rated(against, pairs) => {
                self.generation(id, number)?.meetings.insert(*against, *pairs);
                self.tell_news(
                    id,
                    number,
                    TrainingNews::Rated { against: *against, pairs: *pairs },
                );
            }
            TrainingStep::Scored(baseline, pairs) => {
                self.generation(id, number)?.baselines.insert(baseline.clone(), *pairs);
            }
            TrainingStep::Unrated => self.generation(id, number)?.is_unrated = true,
            TrainingStep::Diverged { pauses } => self.drop_diverged(id, number, *pauses)?,
            TrainingStep::Matched(drawn) => {
                self.generation(id, number)?.opponents.clone_from(drawn)
            }
            TrainingStep::Release => {
                self.generation(id, number)?;
                self.training(id)?.release_games_before(number);
            }
            TrainingStep::NotYet => {
                let generation = self.generation(id, number)?;
                generation.lesson = None;
                generation.was_too_early = true;
                self.settle_generation(id, number)?;
            }
            TrainingStep::End => self.set_training_state(id, TrainingState::Complete)?,
        }
        Ok(())
    }

    fn drop_diverged(&mut self, id: &RunId, model: u32, pauses: bool) -> Result<(), Refusal> {
        self.generation(id, model)?;
        self.drop_stage(id, Stage::Gate.run(id, model))?;
        self.settle_generation(id, model)?;
        let champion = self.training(id)?.last_good();
        let all = [Finding::Diverged { model, champion, pauses }].into();
        self.take_findings(id, model, &Findings { all, pauses })
    }

    fn open_generation(&mut self, id: &RunId, player: u32) -> Result<(), Refusal> {
        let training = self.training(id)?;
        let revisions = StageRevisions::all(training.revision());
        training.generations.push(Generation { player, revisions, ..Generation::default() });
        Ok(())
    }

    fn take_model(&mut self, id: &RunId, number: u32, model: Model) -> Result<(), Refusal> {
        let training = self.training(id)?;
        if number == 0 && training.spec.plays_on() {
            training.new_network = Some(model);
        } else {
            self.generation(id, number)?.model = Some(model);
        }
        let now = self.facts.now;
        let training = self.training(id)?;
        training.archive(number, &training.model_items(number), now);
        self.tell_news(id, number, TrainingNews::Trained(model.digest));
        if number == 0 { self.crown(id, 0, 0, None) } else { self.make_room_for_entrant(id) }
    }

    fn close_generation(
        &mut self,
        id: &RunId,
        number: u32,
        played: &Played,
    ) -> Result<(), Refusal> {
        self.generation(id, number)?.played = Some(played.clone());
        let now = self.facts.now;
        let training = self.training(id)?;
        training.archive(number, &training.shard_items(number), now);
        // Imported shards of an unknown size count like those of the first generation.
        if number == 1
            && let Some(imported @ Played { positions: 0, .. }) =
                &mut self.generation(id, 0)?.played
        {
            imported.positions = played.positions.saturating_mul(imported.shards.len() as u64)
                / played.shards.len().max(1) as u64;
        }
        self.tell_news(
            id,
            number,
            TrainingNews::Played { games: played.games, positions: played.positions },
        );
        Ok(())
    }

    fn take_findings(
        &mut self,
        id: &RunId,
        number: u32,
        Findings { all, pauses }: &Findings,
    ) -> Result<(), Refusal> {
        self.generation(id, number)?.findings.extend_from_slice(all);
        all.iter()
            .for_each(|finding| self.tell_news(id, number, TrainingNews::Found(finding.clone())));
        if *pauses && self.training(id)?.state == TrainingState::Running {
            self.set_training_state(id, TrainingState::Paused)?;
            self.training(id)?.paused_for = all.last().cloned();
        }
        Ok(())
    }

    fn submit_stage(
        &mut self,
        id: &RunId,
        number: u32,
        stage: Stage,
        spec: &RunSpec,
        lesson: Option<Lesson>,
    ) -> Result<(), Refusal> {
        let run = stage.run(id, number).ok_or_else(|| invalid("training_id", "is too long"))?;
        self.generation(id, number)?;
        let Training { queue, children, .. } = self.training(id)?;
        let queue = queue.clone();
        let before = children.get(&run).map(|(_, submitted)| *submitted);
        let now = self.submit_child(&run, before, &queue, spec)?;
        let training = self.training(id)?;
        training.children.insert(run, (number, now));
        if let Some(lesson) = lesson {
            training.release_games_before(lesson.oldest);
            if let Some(first) = &mut self.generation(id, 0)?.played {
                first.departed = first.departed.max(lesson.skipped);
            }
            self.generation(id, number)?.lesson = Some(lesson);
            self.grant_to_run(id, Some(lesson.manifest));
            self.grant_to_run(id, lesson.changes);
            let details = spec.program().env.get("RINGRIFT_WINDOW_INFO");
            self.grant_to_run(id, details.and_then(|word| BlobId::all_in(word).next()));
            if stage == Stage::Prepare {
                // It waits for an input that is lost or outdated.
                self.drop_stage(id, Stage::Train.run(id, number))?;
            } else {
                self.tell_news(id, number, TrainingNews::Began(lesson.manifest));
                self.report_missing_state(id, number, lesson)?;
            }
        }
        self.apply_timeouts(id);
        Ok(())
    }

    /// Some trainers would begin with random weights, so a person decides if a state is lost and no ancestor has one.
    fn report_missing_state(
        &mut self,
        id: &RunId,
        number: u32,
        lesson: Lesson,
    ) -> Result<(), Refusal> {
        let Some(model) = lesson.lacks_state else { return Ok(()) };
        let finding = Finding::NoState { model, parent: lesson.parent };
        if self.generation(id, number)?.findings.contains(&finding) {
            return Ok(());
        }
        let had_one = self.training(id)?.trainable(model).is_some_and(|it| it.state.is_some());
        let pauses = had_one && model == lesson.parent;
        self.take_findings(id, number, &Findings { all: [finding].into(), pauses })
    }

    fn take_verdict(&mut self, id: &RunId, number: u32, gate: GateResult) -> Result<(), Refusal> {
        self.generation(id, number)?.gate = Some(gate);
        self.tell_news(
            id,
            number,
            TrainingNews::Judged { against: gate.against, verdict: gate.verdict },
        );
        if gate.verdict == Verdict::Promote {
            return self.promote_candidate(id, number);
        }
        self.tell_news(id, number, TrainingNews::NotPromoted);
        self.settle_generation(id, number)
    }

    fn promote_candidate(&mut self, id: &RunId, number: u32) -> Result<(), Refusal> {
        let plays_from = match self.training(id)?.spec.order {
            Order::Lockstep(lag) => number.saturating_add(lag + 1),
            Order::Free(_) => 0,
        };
        self.crown(id, number, plays_from, None)?;
        self.settle_generation(id, number)
    }

    /// Also forgets the ended runs of old generations.
    pub(super) fn settle_generation(&mut self, id: &RunId, number: u32) -> Result<(), Refusal> {
        let training = self.training(id)?;
        training.settled = number;
        let mut old_runs = Vec::new();
        for (run, (generation, _submitted)) in &training.children {
            if generation.saturating_add(limits::GENERATIONS_RECENT) <= number {
                old_runs.push(run.clone());
            }
        }
        for run in old_runs {
            if self.run(&run).is_none_or(|run| run.ended.is_some()) {
                self.drop_stage(id, Some(run))?;
            }
        }
        Ok(())
    }

    pub(super) fn crown(
        &mut self,
        id: &RunId,
        model: u32,
        plays_from: u32,
        by_hand: Option<ByHand>,
    ) -> Result<(), Refusal> {
        let since = self.facts.now;
        let training = self.training(id)?;
        let after = training
            .numbered()
            .rev()
            .find(|(_, it)| it.lesson.is_some() || it.model.is_some())
            .map_or(0, |(number, _)| number);
        let news = match (training.digest(model), &by_hand) {
            (Some(digest), Some(ByHand { is_rollback: true, .. })) => {
                TrainingNews::RolledBack(digest)
            }
            (Some(digest), Some(_) | None) => TrainingNews::Promoted(digest),
            (None, _) => return Err(invalid("model", format!("g{model} is not known"))),
        };
        training.reigns.push(Reign { model, since, plays_from, after, by_hand });
        self.tell_news(id, model, news);
        Ok(())
    }
}
