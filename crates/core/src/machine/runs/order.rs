//! Runs that begin when others have ended.
//!
//! Example: the gauntlet `judge` was submitted to begin after the Job `train`. It has no items until `train` has ended.
//! If `train` fails or is cancelled, `judge` fails too.

use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use crate::command::Refusal;
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::run::RunOutcome;
use crate::run::report::Phase;

/// The reason for which a run fails with one that it waits for.
pub(super) const DEPENDENCY_FAILED: &str = "DependencyFailed";

impl Machine {
    /// The runs among `after` that have not ended. Refuses those that cannot end well any more.
    pub(super) fn check_awaited_runs(&self, after: &[RunId]) -> Result<Vec<RunId>, Refusal> {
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
            match Phase::of(run.outcome.as_ref()) {
                Phase::Active if !open.contains(id) => open.push(id.clone()),
                Phase::Active | Phase::Succeeded => {}
                phase @ (Phase::Failed | Phase::Cancelled) => {
                    let ended = if phase == Phase::Failed { "has failed" } else { "was cancelled" };
                    let problem = format!("must name runs that can end well, but {id} {ended}");
                    return Err(invalid("after", problem));
                }
            }
        }
        Ok(open)
    }

    /// Tells the runs that wait for a run how it ended. Returns those that must fail for it, with their outcome.
    pub(super) fn tell_followers(
        &mut self,
        id: &RunId,
        outcome: &RunOutcome,
    ) -> Vec<(RunId, RunOutcome)> {
        let waiting =
            self.facts.awaited_runs.iter_mut().filter(|(_, awaited)| awaited.contains(id));
        let phase = Phase::of(Some(outcome));
        let mut failed = Vec::new();
        for (follower, awaited) in waiting {
            if phase == Phase::Succeeded {
                awaited.retain(|one| one != id);
            } else {
                let ended = if phase == Phase::Cancelled { "was cancelled" } else { "failed" };
                let message = format!("did not begin: run {id}, which it waited for, {ended}");
                let reason = DEPENDENCY_FAILED.to_string();
                failed.push((follower.clone(), RunOutcome::Failed { reason, message }));
            }
        }
        self.facts.awaited_runs.retain(|_, awaited| !awaited.is_empty());
        failed
    }
}
