//! Optimizations: their start, the steps of their planner, and the orders of people.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;

use super::{Machine, invalid};
use crate::command::{Refusal, Reply};
use crate::event::Event;
use crate::id::{Owner, QueueName, RunId};
use crate::limits;
use crate::optimization::{Optimization, OptimizationChange, OptimizationSpec, OptimizationStep};
use crate::plan::optimization::{self, OptimizationPlan};
use crate::run::report::Judgement;
use crate::run::{Run, RunOutcome, Verdict};
use crate::time::Moment;

const ID: &str = "optimization_id";

impl Machine {
    /// All Optimizations by id.
    #[must_use]
    pub const fn optimizations(&self) -> &BTreeMap<RunId, Arc<Optimization>> {
        &self.facts.optimizations
    }

    /// The present run of an Optimization.
    #[must_use]
    pub fn run_of(&self, optimization: &Optimization) -> Option<&Run> {
        self.child(&optimization.run_id()?, optimization.submitted?)
    }

    /// Asks the planner of an Optimization.
    #[must_use]
    pub fn plan_optimization(&self, optimization: &Optimization, now: Moment) -> OptimizationPlan {
        let find = |id: &RunId| self.run(id);
        let runs = self.runs_for(&optimization.queue, now, &find);
        optimization::plan(optimization, &runs, self.facts.format)
    }

    /// The Optimization whose present run this is.
    #[must_use]
    pub fn optimization_of(&self, run: &Run) -> Option<&Optimization> {
        let parent = self.facts.optimizations.get(self.parent_of(&run.id)?)?;
        (parent.submitted == Some(run.submitted)).then_some(&**parent)
    }

    pub(super) fn change_optimization(
        &mut self,
        id: &RunId,
        change: &OptimizationChange,
    ) -> Result<Reply, Refusal> {
        let known = self
            .facts
            .optimizations
            .get(id)
            .and_then(|known| Some((Optimization::clone(known), known.run_id()?)));
        let known = known.ok_or_else(|| Refusal::UnknownRun(id.clone()));
        let mut changed = match change {
            OptimizationChange::Start { queue, spec, owner } => {
                return self.start_optimization(id, queue, spec, owner.as_ref());
            }
            OptimizationChange::Forget => {
                let (optimization, run) = known?;
                return self.forget_optimization(&optimization, &run);
            }
            OptimizationChange::Step { started, version, step } => {
                let (mut changed, run) = known?;
                if (*started, *version) != (changed.started, changed.version) {
                    return Err(Refusal::StaleRun {
                        run: id.clone(),
                        current: changed.version,
                        planned: *version,
                    });
                }
                self.step_optimization(&mut changed, &run, step)?;
                changed
            }
            OptimizationChange::SetRanges(ranges) => {
                let (mut changed, run) = known?;
                let mut has_changed = false;
                for range in ranges {
                    has_changed |= changed
                        .set_range(range)
                        .map_err(|error| invalid(error.field, error.problem))?;
                }
                if !has_changed {
                    return Ok(Reply::Done);
                }
                if changed.confirmation.is_some() {
                    return Err(invalid(ID, "is complete, so its ranges cannot change"));
                }
                self.drop_child(&run, changed.submitted.take());
                changed
            }
            OptimizationChange::Pause => {
                let (optimization, run) = known?;
                self.set_paused(optimization, &run, true)?
            }
            OptimizationChange::Resume => {
                let (optimization, run) = known?;
                self.check_budget(id)?;
                // After a failed run, the user may have repaired the engine.
                let has_failed = self
                    .run_of(&optimization)
                    .is_some_and(|run| matches!(run.outcome, Some(RunOutcome::Failed { .. })));
                if has_failed {
                    self.facts.pins.remove(id);
                }
                Optimization {
                    resumed: self.facts.now,
                    ..self.set_paused(optimization, &run, false)?
                }
            }
        };
        changed.version += 1;
        self.facts.optimizations.insert(id.clone(), Arc::new(changed));
        Ok(Reply::Done)
    }

    fn set_paused(
        &mut self,
        optimization: Optimization,
        run: &RunId,
        is_paused: bool,
    ) -> Result<Optimization, Refusal> {
        if let Some(submitted) = optimization.submitted {
            self.suspend_child(run, submitted, is_paused)?;
        }
        Ok(Optimization { is_paused, ..optimization })
    }

    fn forget_optimization(
        &mut self,
        optimization: &Optimization,
        run: &RunId,
    ) -> Result<Reply, Refusal> {
        let Optimization { id, is_paused, confirmation, submitted, .. } = optimization;
        if !is_paused && confirmation.is_none() {
            return Err(invalid(
                ID,
                format!("is running; type `ringrift optimization pause {id}` first"),
            ));
        }
        if let Some(owner) = &optimization.owner {
            return Err(invalid(ID, format!("belongs to {owner}; delete its object")));
        }
        self.drop_optimization(id, run, *submitted);
        Ok(Reply::Done)
    }

    fn drop_optimization(&mut self, id: &RunId, run: &RunId, submitted: Option<Moment>) {
        self.drop_child(run, submitted);
        self.forget_run_usage(id);
        self.facts.optimizations.remove(id);
        self.facts.outputs.remove(id);
        self.facts.provenance.forget(id);
        self.facts.pins.remove(id);
        self.facts.playing_times.forget(id);
    }

    /// Forgets an Optimization that has an owner, also while it runs.
    pub(super) fn disown_optimization(&mut self, id: &RunId) {
        let owned = self.facts.optimizations.get(id).filter(|it| it.owner.is_some());
        if let Some((run, submitted)) = owned.and_then(|it| Some((it.run_id()?, it.submitted))) {
            self.drop_optimization(id, &run, submitted);
        }
    }

    fn step_optimization(
        &mut self,
        changed: &mut Optimization,
        run: &RunId,
        step: &OptimizationStep,
    ) -> Result<(), Refusal> {
        match step {
            OptimizationStep::Submit(spec) => {
                changed.submitted =
                    Some(self.submit_child(run, changed.submitted, &changed.queue, spec)?);
            }
            OptimizationStep::Learnt(search) => {
                self.drop_child(run, changed.submitted.take());
                changed.learn(search.clone());
            }
            OptimizationStep::Clamp(range) => {
                changed.clamp(range).map_err(|error| invalid(error.field, error.problem))?;
                self.drop_child(run, changed.submitted.take());
            }
            OptimizationStep::Judged(test) => self.complete_optimization(changed, *test),
            OptimizationStep::Unconfirmed { pairs, finding } => {
                changed.finding = Some(finding.clone());
                let test =
                    Judgement { verdict: Verdict::Inconclusive, pairs: *pairs, elo: [None; 3] };
                self.complete_optimization(changed, test);
            }
        }
        Ok(())
    }

    fn complete_optimization(&mut self, changed: &mut Optimization, test: Judgement) {
        changed.confirmation = Some(test);
        self.facts.playing_times.forget(&changed.id);
        self.record(Event::OptimizationEnded {
            optimization: changed.id.clone(),
            verdict: test.verdict,
        });
    }

    fn start_optimization(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &OptimizationSpec,
        owner: Option<&Owner>,
    ) -> Result<Reply, Refusal> {
        if let Some(known) = self.facts.optimizations.get(id) {
            let mut given = OptimizationSpec { braces: known.spec.braces, ..spec.clone() };
            given.play.adopt_defaults_of(&known.spec.play);
            let is_same = known.queue == *queue && known.given_spec() == given;
            let problem = "belongs to an Optimization with another spec. Choose another id, or pause and forget that one; `ringrift optimization update` changes its ranges";
            return is_same
                .then_some(Reply::RunAccepted { fresh: false })
                .ok_or_else(|| invalid(ID, problem));
        }
        let optimization = Optimization {
            owner: owner.cloned(),
            ..Optimization::new(id.clone(), queue.clone(), spec.clone(), self.facts.now)
        };
        self.check_new_loop(
            id,
            owner,
            self.facts.optimizations.len() >= limits::OPTIMIZATIONS_MAX,
        )?;
        if optimization.last_run_id().is_none() {
            return Err(invalid(ID, "must be shorter: the ids of its runs begin with it"));
        }
        if self.facts.optimizations.len() >= limits::OPTIMIZATIONS_MAX {
            return Err(invalid(
                ID,
                format!(
                    "cannot be added: {} Optimizations are kept already; forget one",
                    limits::OPTIMIZATIONS_MAX
                ),
            ));
        }
        self.check_room(queue, 0)?;
        self.use_data(spec.data_words_by(self.placement(Some(id), self.facts.now)))?;
        self.facts.optimizations.insert(id.clone(), Arc::new(optimization));
        self.record(Event::OptimizationStarted { optimization: id.clone() });
        Ok(Reply::RunAccepted { fresh: true })
    }
}
