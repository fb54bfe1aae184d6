//! The planner of an Optimization. It has one run at a time: it submits that run, waits for it, and records its result.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_stats::Pentanomial;

use super::child::{Child, Parent, Runs};
use crate::limits;
use crate::optimization::{Optimization, OptimizationChange, OptimizationStep};
use crate::run::report::Judgement;
use crate::run::{Faults, Run};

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
    },
    /// It records the verdict.
    Judge(Judgement),
}

impl OptimizationMove {
    /// The change to propose. With many parameters it takes some milliseconds, so it does not need the machine.
    #[must_use]
    pub fn change(self, optimization: &Optimization) -> Option<OptimizationChange> {
        let step = match self {
            Self::Submit => OptimizationStep::Submit(Box::new(optimization.run_spec()?)),
            Self::Learn { results, forfeits } => {
                OptimizationStep::Learnt(optimization.search_after(&results, forfeits)?)
            }
            Self::Judge(judgement) => OptimizationStep::Judged(judgement),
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
pub fn plan(optimization: &Optimization, runs: &Runs<'_>) -> OptimizationPlan {
    let Optimization { id, resumed, submitted, is_paused, confirmation, .. } = optimization;
    if confirmation.is_some() {
        return OptimizationPlan::Rest;
    }
    let Some(run) = optimization.run_id() else {
        return OptimizationPlan::Rest;
    };
    let pause = limits::OPTIMIZATION_RETRY_PAUSE;
    let unreadable = "a pair has no score";
    let parent = Parent { command: "optimization", id, resumed: *resumed, pause, unreadable };
    let result = |run: &Run| {
        if optimization.is_searching() {
            Some(duels(run))
        } else {
            Judgement::of(run).map(OptimizationMove::Judge)
        }
    };
    match runs.child(&parent, &run, *submitted, result) {
        Child::Due | Child::Failed if !is_paused => OptimizationPlan::Go(OptimizationMove::Submit),
        Child::Due | Child::Failed | Child::Busy => OptimizationPlan::Rest,
        Child::Wait(sentence) => OptimizationPlan::Wait(sentence),
        Child::Done(next) => OptimizationPlan::Go(next),
    }
}

fn duels(run: &Run) -> OptimizationMove {
    let mut results = Vec::new();
    let mut forfeits = 0;
    for tally in run.ledger.pairs.iter().map(|pairs| pairs.tally(u32::MAX)) {
        results.push(tally.pairs);
        for Faults { crashes, hangs, illegal_moves, time_losses } in tally.faults {
            forfeits += u64::from(crashes + hangs + illegal_moves + time_losses);
        }
    }
    OptimizationMove::Learn { results, forfeits }
}
