//! The planner of an Optimization. It has one run at a time: it submits that run, waits for it, and records its result.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use ringrift_stats::Pentanomial;

use super::child::{Child, Parent, Runs};
use super::gauntlet;
use crate::command::FORMAT_12;
use crate::limits;
use crate::optimization::{Optimization, OptimizationChange, OptimizationStep};
use crate::run::report::Judgement;
use crate::run::{Run, RunOutcome, RunSpec};

/// The decision of the planner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OptimizationPlan {
    /// The leader makes this move.
    Go(OptimizationMove),
    /// The Optimization waits for this reason.
    Wait(String),
    /// It is paused or complete, or its run is active and has its own status.
    Rest,
}

/// The next thing for the leader to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OptimizationMove {
    /// It submits the present run.
    Submit,
    /// It ends the generation.
    Learn {
        /// The pairs of each duel.
        results: Vec<Pentanomial>,
        /// The games that were lost by a fault.
        forfeits: u64,
        /// The last duel with such a game, and the side that lost it.
        forfeiter: Option<(usize, usize)>,
    },
    /// It takes a step that needs no search.
    Take(OptimizationStep),
}

impl OptimizationMove {
    /// The change to propose. With many parameters it takes some milliseconds, so it does not need the machine.
    #[must_use]
    pub fn change(self, optimization: &Optimization) -> Option<OptimizationChange> {
        let step = match self {
            Self::Submit => OptimizationStep::Submit(Box::new(optimization.run_spec()?)),
            Self::Learn { results, forfeits, forfeiter } => {
                let mut search = optimization.search_after(&results, forfeits)?;
                if let Some((duel, side)) = forfeiter {
                    search.forfeiter.clone_from(&optimization.values_in(duel)?[side]);
                }
                OptimizationStep::Learnt(search)
            }
            Self::Take(step) => step,
        };
        Some(OptimizationChange::Step {
            started: optimization.started,
            version: optimization.version,
            step,
        })
    }
}

/// Decides the next step.
#[must_use]
pub fn plan(optimization: &Optimization, runs: &Runs<'_>, format: u16) -> OptimizationPlan {
    let Optimization { id, resumed, submitted, is_paused, confirmation, .. } = optimization;
    if confirmation.is_some() {
        return OptimizationPlan::Rest;
    }
    let Some(run) = optimization.run_id() else {
        return OptimizationPlan::Rest;
    };
    let present = (runs.find)(&run).filter(|run| Some(run.submitted) == *submitted);
    let failed = present.filter(|run| matches!(run.outcome, Some(RunOutcome::Failed { .. })));
    if format >= FORMAT_12
        && let Some(step) = failed.and_then(|run| remedy(optimization, run))
    {
        return OptimizationPlan::Go(OptimizationMove::Take(step));
    }
    let pause = limits::OPTIMIZATION_RETRY_PAUSE;
    let unreadable = "a pair has no score";
    let parent = Parent { command: "optimization", id, resumed: *resumed, pause, unreadable };
    let result = |run: &Run| {
        if optimization.is_searching() {
            Some(duels(run, format))
        } else {
            Some(OptimizationMove::Take(OptimizationStep::Judged(Judgement::of(run)?)))
        }
    };
    match runs.child(&parent, &run, *submitted, result) {
        Child::Due | Child::Failed if !is_paused => OptimizationPlan::Go(OptimizationMove::Submit),
        Child::Due | Child::Failed | Child::Busy => OptimizationPlan::Rest,
        Child::Wait(sentence) => {
            let values = failed.and_then(|run| failed_values(optimization, run));
            OptimizationPlan::Wait(sentence + &values.unwrap_or_default())
        }
        Child::Done(next) => OptimizationPlan::Go(next),
    }
}

/// The step for a failed run that would fail again in the same way.
fn remedy(optimization: &Optimization, run: &Run) -> Option<OptimizationStep> {
    let Some(RunOutcome::Failed { message, reason: _ }) = &run.outcome else { return None };
    if let Some(range) = optimization.clamp_for(message) {
        return Some(OptimizationStep::Clamp(range));
    }
    let RunSpec::Gauntlet(spec) = &run.spec else { return None };
    gauntlet::unearned(run, spec, &run.plan)?;
    // The advice after the first sentence is for runs that a person has submitted.
    let finding = message.split(". ").next()?.to_string();
    Some(OptimizationStep::Unconfirmed { pairs: run.plan.pairs_tested(0)?, finding })
}

/// A further sentence about the duel that has failed last, since the names of its sides do not tell their values.
fn failed_values(optimization: &Optimization, run: &Run) -> Option<String> {
    let last = run.fallen.last().or(run.failures.last())?;
    if !run.spec.has_duels() || last.origin.is_trial() {
        return None;
    }
    let [first, second] = run.spec.contestants(last.origin.matchup)?;
    let values = optimization.values_in(last.origin.matchup.into())?;
    let [of_first, of_second] = values.map(|values| optimization.in_words(&values));
    Some(format!(
        ". {} has {of_first}, and {} has {of_second}; `ringrift optimization update` can narrow the ranges",
        first.name, second.name
    ))
}

fn duels(run: &Run, format: u16) -> OptimizationMove {
    let mut results = Vec::new();
    let mut forfeits = 0;
    let mut forfeiter = None;
    for (duel, tally) in run.ledger.pairs.iter().map(|pairs| pairs.tally(u32::MAX)).enumerate() {
        results.push(tally.pairs);
        for (side, faults) in tally.faults.iter().enumerate() {
            forfeits += u64::from(faults.total());
            if faults.total() > 0 && format >= FORMAT_12 {
                forfeiter = Some((duel, side));
            }
        }
    }
    OptimizationMove::Learn { results, forfeits, forfeiter }
}
