//! Runs that a Training or an Optimization submits. A person may take the id of one first, so the time of the submission tells
//! whose run it is.

use super::Awaited;
use crate::command::Refusal;
use crate::id::{Owner, QueueName, RunId};
use crate::machine::Machine;
use crate::machine::callers::is_kept_for;
use crate::plan::child::Runs;
use crate::run::change::RunChange;
use crate::run::{Run, RunSpec};
use crate::time::Moment;

impl Machine {
    /// Runs, Trainings and Optimizations are all found under `/runs`, so they share their ids.
    pub(in crate::machine) fn is_id_taken(&self, id: &RunId) -> bool {
        self.facts.format >= crate::command::FORMAT_WITH_REACTIONS
            && (self.facts.runs.contains_key(id) || self.is_loop(id))
    }

    pub(in crate::machine) fn is_loop(&self, id: &RunId) -> bool {
        self.facts.trainings.contains_key(id) || self.facts.optimizations.contains_key(id)
    }

    /// The Training or Optimization whose runs have such ids.
    pub(in crate::machine) fn parent_of(&self, run: &RunId) -> Option<&RunId> {
        let mut loops = self.facts.trainings.keys().chain(self.facts.optimizations.keys());
        loops.find(|parent| is_kept_for(parent, run))
    }

    pub(in crate::machine) fn child(&self, run: &RunId, submitted: Moment) -> Option<&Run> {
        self.run(run).filter(|run| run.submitted == submitted)
    }

    /// Refuses a new Training or Optimization whose id is taken or disowned. If there is no room, its owner tries again later.
    pub(in crate::machine) fn check_new_loop(
        &self,
        id: &RunId,
        owner: Option<&Owner>,
        is_full: bool,
    ) -> Result<(), Refusal> {
        match owner {
            _ if self.is_id_taken(id) => Err(Refusal::RunConflict(id.clone())),
            Some(_) if self.index.past_runs.contains_key(id) => Err(Refusal::RunEnded(id.clone())),
            Some(_) if is_full => Err(Refusal::TooManyLoops),
            Some(_) | None => Ok(()),
        }
    }

    /// The runs as the planner of a parent with this queue sees them.
    pub(in crate::machine) fn runs_for<'a>(
        &self,
        queue: &QueueName,
        now: Moment,
        find: &'a dyn Fn(&RunId) -> Option<&'a Run>,
    ) -> Runs<'a> {
        let runs = self.facts.runs.len();
        let is_full = runs >= self.bounds.runs && self.index.ended.is_empty();
        let refusal = self
            .check_room(queue, 0)
            .err()
            .or(is_full.then_some(Refusal::TooManyRuns(runs as u64)));
        Runs { find, refusal, now }
    }

    /// Submits a run in the place of the one that the parent submitted at the time `before`. Returns the time of the new one.
    pub(in crate::machine) fn submit_child(
        &mut self,
        run: &RunId,
        before: Option<Moment>,
        queue: &QueueName,
        spec: &RunSpec,
    ) -> Result<Moment, Refusal> {
        // The earlier run has the cause of a failure, so it stays if the new one is refused.
        self.check_room(queue, 0)?;
        self.use_data(spec.data_words_by(self.placement(Some(run), self.facts.now)))?;
        self.drop_child(run, before);
        self.submit_run(run, queue, spec, None, Awaited::NOTHING).map(|_accepted| self.facts.now)
    }

    /// Cancels and forgets a run, if it is the one of this submission. Its id can be used again.
    pub(in crate::machine) fn drop_child(&mut self, run: &RunId, submitted: Option<Moment>) {
        if let Some(submitted) = submitted
            && self.child(run, submitted).is_some()
        {
            let _has_ended = self.cancel_run(run);
            self.drop_run(run);
        }
        self.free_past_run(run);
    }

    /// Suspends or resumes a run, if it is active and the one of this submission.
    pub(in crate::machine) fn suspend_child(
        &mut self,
        run: &RunId,
        submitted: Moment,
        suspended: bool,
    ) -> Result<(), Refusal> {
        if self.child(run, submitted).is_some_and(|run| run.ended.is_none()) {
            self.change_run(
                run,
                None,
                RunChange { suspended: Some(suspended), ..RunChange::default() },
            )?;
        }
        Ok(())
    }
}
