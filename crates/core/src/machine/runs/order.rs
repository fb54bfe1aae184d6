//! Runs that begin when others have ended.
//!
//! Example: the gauntlet `judge` was submitted to begin after the Job `train`. It has no items until `train` has ended.
//! If `train` fails or is cancelled, `judge` fails too. The Job `publish` may in turn require that `judge` promotes.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use crate::command::Refusal;
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::run::{Run, RunOutcome, RunSpec, Verdict};

/// The reason for which a run fails with one that it waits for.
pub(super) const DEPENDENCY_FAILED: &str = "DependencyFailed";

/// The runs that a new one waits for.
#[derive(Debug, Clone, Copy)]
pub(in crate::machine) struct Awaited<'a> {
    pub(in crate::machine) after: &'a [RunId],
    /// Those of them that must promote.
    pub(in crate::machine) tests: &'a [RunId],
}

impl Awaited<'_> {
    pub(in crate::machine) const NOTHING: Self = Self { after: &[], tests: &[] };
}

/// How a run has ended, if that keeps another one from beginning. `failed` is the verb for a failure.
fn obstacle(outcome: &RunOutcome, must_promote: bool, failed: &str) -> Option<String> {
    match outcome {
        RunOutcome::Failed { .. } => Some(failed.to_string()),
        RunOutcome::Cancelled => Some("was cancelled".to_string()),
        RunOutcome::Verdict(verdict) if must_promote && *verdict != Verdict::Promote => {
            Some(format!("has the verdict {}", verdict.as_str()))
        }
        RunOutcome::Verdict(_) | RunOutcome::Standings | RunOutcome::Succeeded => None,
    }
}

impl Machine {
    /// The runs among `after` that have not ended. Refuses those that cannot end well any more.
    pub(super) fn check_awaited_runs(
        &self,
        Awaited { after, tests }: Awaited<'_>,
    ) -> Result<Vec<RunId>, Refusal> {
        if after.len() > limits::DEPENDENCIES_MAX {
            let problem = format!("names {} of at most {}", after.len(), limits::DEPENDENCIES_MAX);
            return Err(invalid("after", problem));
        }
        if !after.is_empty() && self.facts.awaited_runs.len() >= limits::RUNS_WAITING_MAX {
            return Err(Refusal::TooManyRuns(self.facts.awaited_runs.len() as u64));
        }
        let mut open = Vec::new();
        for id in after {
            let run = self.run(id).ok_or_else(|| {
                invalid("after", format!("must name runs that are known, but {id} is not"))
            })?;
            let must_promote = tests.contains(id);
            if must_promote && !matches!(run.spec, RunSpec::Gauntlet(_)) {
                let problem = format!("can require a verdict only of a gauntlet, but {id} is none");
                return Err(invalid("after", problem));
            }
            let outcome = run.outcome.as_ref();
            if let Some(ended) = outcome.and_then(|end| obstacle(end, must_promote, "has failed")) {
                let problem = format!("must name runs that can end well, but {id} {ended}");
                return Err(invalid("after", problem));
            }
            if outcome.is_none() && !open.contains(id) {
                open.push(id.clone());
            }
        }
        Ok(open)
    }

    /// Lets a new run wait for the `open` ones.
    pub(super) fn await_runs(&mut self, id: &RunId, open: Vec<RunId>, tests: &[RunId]) {
        let tests = BTreeSet::from_iter(open.iter().filter(|run| tests.contains(run)).cloned());
        if !tests.is_empty() {
            self.facts.awaited_tests.insert(id.clone(), tests);
        }
        if !open.is_empty() {
            self.facts.awaited_runs.insert(id.clone(), open);
        }
    }

    /// Whether a run cannot begin unless these tests promote. Otherwise a second submission would only seem to add the condition.
    pub(super) fn requires_promotions(&self, run: &Run, tests: &[RunId]) -> bool {
        let required = self.facts.awaited_tests.get(&run.id);
        let has_promoted = |test: &Run| test.outcome == Some(RunOutcome::Verdict(Verdict::Promote));
        run.outcome.is_some()
            || tests.iter().all(|test| {
                required.is_some_and(|required| required.contains(test))
                    || self.run(test).is_none_or(has_promoted)
            })
    }

    pub(super) fn stop_awaiting(&mut self, id: &RunId) {
        self.facts.awaited_runs.remove(id);
        self.facts.awaited_tests.remove(id);
    }

    /// Tells the runs that wait for a run how it ended. Returns those that must fail for it, with their outcome.
    pub(super) fn tell_followers(
        &mut self,
        id: &RunId,
        outcome: &RunOutcome,
    ) -> Vec<(RunId, RunOutcome)> {
        let waiting =
            self.facts.awaited_runs.iter_mut().filter(|(_, awaited)| awaited.contains(id));
        let mut failed = Vec::new();
        for (follower, awaited) in waiting {
            let tests = self.facts.awaited_tests.get(follower);
            let must_promote = tests.is_some_and(|tests| tests.contains(id));
            if let Some(ended) = obstacle(outcome, must_promote, "failed") {
                let message = format!("did not begin: run {id}, which it waited for, {ended}");
                let reason = DEPENDENCY_FAILED.to_string();
                failed.push((follower.clone(), RunOutcome::Failed { reason, message }));
            } else {
                awaited.retain(|one| one != id);
            }
        }
        self.facts.awaited_runs.retain(|_, awaited| !awaited.is_empty());
        failed
    }
}
