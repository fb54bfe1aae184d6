//! More pairs for a gauntlet.
//!
//! The bounds of a test do not depend on `pairs_max`. So an extended gauntlet ends exactly like one that had the larger number
//! from the start, and has its error rates.

use alloc::format;

use crate::check::{SpecError, refuse_if};
use crate::limits;
use crate::run::{DecisionKind, Run, RunOutcome, RunSpec, Verdict};

impl Run {
    /// Raises `pairs_max` of an active or inconclusive gauntlet, and reopens the match-ups that ran out of pairs.
    ///
    /// # Errors
    /// If it is no such run, or cannot have that many pairs. The run is unchanged then.
    pub fn extend(&mut self, pairs_max: u32) -> Result<(), SpecError> {
        let RunSpec::Gauntlet(spec) = &mut self.spec else {
            return Err(SpecError::new("run_id", "must be a gauntlet"));
        };
        let is_open =
            matches!(self.outcome, None | Some(RunOutcome::Verdict(Verdict::Inconclusive)));
        refuse_if(!is_open, "run_id", || {
            "must be active or inconclusive; any other end of a test is final".into()
        })?;
        let before = spec.stop.pairs_max;
        let openings = spec.play.openings.available();
        refuse_if(pairs_max <= before, "pairs_max", || {
            format!("must be above the current {before}, but is {pairs_max}")
        })?;
        refuse_if(u64::from(pairs_max) > openings, "pairs_max", || {
            format!("must be at most {openings}, the number of openings, but is {pairs_max}")
        })?;
        let share = limits::RUN_ITEMS_MAX as usize / spec.baselines.len().max(1);
        refuse_if(pairs_max as usize > share, "pairs_max", || {
            format!("must be at most {share}, but is {pairs_max}")
        })?;
        spec.stop.pairs_max = pairs_max;
        // If another match-up has rejected the candidate, the planner closes these again.
        for slot in &mut self.plan.decided {
            slot.take_if(|decision| {
                decision.kind == DecisionKind::Inconclusive && decision.pairs == before
            });
        }
        self.ended = None;
        self.outcome = None;
        self.version += 1;
        Ok(())
    }
}
