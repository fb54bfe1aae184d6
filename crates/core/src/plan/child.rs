//! The state of a run that a Training or an Optimization has submitted, or must submit.

use alloc::format;
use alloc::string::String;

use crate::command::Refusal;
use crate::id::RunId;
use crate::run::{Run, RunOutcome, RunSpec};
use crate::time::{Moment, Span};

/// The part of the machine that both planners see.
pub struct Runs<'a> {
    /// Finds a run.
    pub find: &'a dyn Fn(&RunId) -> Option<&'a Run>,
    /// The cause for which a new run would be refused now.
    pub refusal: Option<Refusal>,
    /// The time.
    pub now: Moment,
}

/// The Training or the Optimization.
pub(super) struct Parent<'a> {
    /// Its word on the command line.
    pub(super) command: &'static str,
    pub(super) id: &'a RunId,
    /// A run that failed up to this time is tried again at once.
    pub(super) resumed: Moment,
    /// A later one is tried again after this time.
    pub(super) pause: Span,
    /// The problem of a run that has succeeded, and whose result cannot be read.
    pub(super) unreadable: &'static str,
}

pub(super) enum Child<T> {
    /// It must be submitted: for the first time, or since its result is of no use.
    Due,
    /// It has failed, and must be tried again now.
    Failed,
    /// It is active, and has its own status.
    Busy,
    Wait(String),
    Done(T),
}

impl Runs<'_> {
    /// `submitted` is the time at which the parent submitted a run of this id. `result` returns `None` if the run has broken
    /// its contract.
    pub(super) fn child<T>(
        &self,
        parent: &Parent<'_>,
        id: &RunId,
        submitted: Option<Moment>,
        result: impl FnOnce(&Run) -> Option<T>,
    ) -> Child<T> {
        let child = match (self.find)(id) {
            None => Child::Due,
            Some(run) if submitted == Some(run.submitted) => self.of_own(parent, run, result),
            Some(_) => Child::Wait(format!(
                "another run has the id {id}; end it, and type `ringrift forget {id}`"
            )),
        };
        match (child, &self.refusal) {
            (Child::Due | Child::Failed, Some(refusal)) => {
                Child::Wait(format!("{id} cannot begin: {refusal}"))
            }
            (child, _) => child,
        }
    }

    fn of_own<T>(
        &self,
        parent: &Parent<'_>,
        run: &Run,
        result: impl FnOnce(&Run) -> Option<T>,
    ) -> Child<T> {
        let (Some(outcome), Some(ended)) = (&run.outcome, run.ended) else { return Child::Busy };
        let is_whole =
            matches!(&run.spec, RunSpec::Job(job) if run.ledger.tasks_done == job.completions);
        let (problem, next) = match outcome {
            RunOutcome::Failed { message, reason: _ } => (message.as_str(), Child::Failed),
            RunOutcome::Cancelled if !is_whole => ("it was cancelled", Child::Failed),
            RunOutcome::Cancelled
            | RunOutcome::Verdict(_)
            | RunOutcome::Standings
            | RunOutcome::Succeeded => match result(run) {
                Some(result) => return Child::Done(result),
                None => (parent.unreadable, Child::Due),
            },
        };
        let left = ended.after(parent.pause).since(self.now);
        if left == Span(0) || ended <= parent.resumed {
            return next;
        }
        // The advice at the end of a run's message is for runs that a person has submitted.
        let problem = problem.strip_suffix(super::pairs::SUBMIT_AGAIN).unwrap_or(problem);
        let Parent { command, id, .. } = parent;
        let minutes = left.0.div_ceil(60_000);
        Child::Wait(format!(
            "{} failed: {problem}; it is tried again in {minutes} min, or at once after `ringrift {command} resume {id}`",
            run.id
        ))
    }
}
