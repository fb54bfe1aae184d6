//! Pauses the runs that have used up their budgets.
//!
//! Example: a Job may use 10 GPU hours. When its tasks have reserved them, the Job is suspended, and their nodes stop the tasks
//! and give them back. A person raises the budget and resumes the Job, and the tasks go on from their checkpoints.

use alloc::format;
use alloc::vec::Vec;

use crate::command::Refusal;
use crate::event::Event;
use crate::id::{RunId, WorkId};
use crate::machine::{Machine, invalid};
use crate::optimization::OptimizationChange;
use crate::run::change::RunChange;
use crate::time::Moment;
use crate::training::{TrainingChange, TrainingState};
use crate::usage::Budget;

impl Machine {
    /// The limits of a run, a Training or an Optimization; `None` if it has none.
    #[must_use]
    pub fn budget_of(&self, run: &RunId) -> Option<Budget> {
        let budget = self.facts.accounts.of_run(run)?.budget;
        (budget != Budget::default()).then_some(budget)
    }

    /// Whether its budget has paused it, and has not been raised since.
    #[must_use]
    pub fn is_exhausted_run(&self, run: &RunId) -> bool {
        self.facts.accounts.of_run(run).is_some_and(|usage| usage.is_exhausted)
    }

    /// The runs that [`crate::usage::UsageChange::Exhaust`] would change `now`.
    #[must_use]
    pub fn runs_over_budget(&self, now: Moment) -> Vec<RunId> {
        let ids = self.facts.accounts.runs.keys();
        ids.filter(|id| self.must_exhaust(id, now)).cloned().collect()
    }

    /// Whether the holder of this item must stop it and give it back, since its run has no budget left.
    #[must_use]
    pub fn is_over_budget(&self, id: WorkId) -> bool {
        let run = self.item(id).and_then(|item| Some(&item.origin()?.run));
        run.is_some_and(|run| self.is_suspended(run) && self.is_exhausted_run(self.paying_run(run)))
    }

    pub(super) fn set_budget(&mut self, id: &RunId, budget: Budget) -> Result<(), Refusal> {
        self.queue_and_pool(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        if let Some(parent) = self.parent_of(id) {
            return Err(invalid("run_id", format!("belongs to {parent}; set the budget there")));
        }
        let is_reached = budget.is_reached_by(&self.spent_by(id, self.facts.now));
        if let Some(usage) = self.run_usage(id) {
            usage.budget = budget;
            usage.is_exhausted &= is_reached;
        }
        Ok(())
    }

    pub(super) fn exhaust(&mut self, id: &RunId) -> Result<(), Refusal> {
        let now = self.facts.now;
        let Some(budget) = self.budget_of(id).filter(|_| self.must_exhaust(id, now)) else {
            return Ok(());
        };
        if self.facts.trainings.contains_key(id) {
            self.change_training(id, &TrainingChange::Pause)?;
        } else if self.facts.optimizations.contains_key(id) {
            self.change_optimization(id, &OptimizationChange::Pause)?;
        } else {
            self.change_run(id, None, RunChange { suspended: Some(true), ..RunChange::default() })?;
        }
        if let Some(usage) = self.run_usage(id) {
            usage.is_exhausted = true;
        }
        self.record(Event::BudgetReached {
            run: id.clone(),
            budget,
            spent: self.spent_by(id, now),
        });
        Ok(())
    }

    /// Refuses to resume a run that its budget would pause again.
    pub(in crate::machine) fn check_budget(&self, id: &RunId) -> Result<(), Refusal> {
        if self.is_exhausted_run(id) {
            let problem = format!("of {id} is used up; raise it with `ringrift budget {id}`");
            return Err(invalid("budget", problem));
        }
        Ok(())
    }

    /// A run that a person has paused may have running tasks, so it is exhausted too.
    fn must_exhaust(&self, id: &RunId, now: Moment) -> bool {
        let Some(budget) = self.budget_of(id) else { return false };
        let Some(is_paused) = self.is_paused(id) else { return false };
        !(is_paused && self.is_exhausted_run(id)) && budget.is_reached_by(&self.spent_by(id, now))
    }

    /// `None` if it has ended.
    fn is_paused(&self, id: &RunId) -> Option<bool> {
        if let Some(training) = self.facts.trainings.get(id) {
            let state = Some(training.state).filter(|state| *state != TrainingState::Complete)?;
            return Some(state == TrainingState::Paused);
        }
        if let Some(optimization) = self.facts.optimizations.get(id) {
            return optimization.confirmation.is_none().then_some(optimization.is_paused);
        }
        self.run(id)?.ended.is_none().then(|| self.is_suspended(id))
    }
}
