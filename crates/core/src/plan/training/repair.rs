//! Runs of an older revision that fail or find no node. An update is meant to repair them, so they get the newest one.

use super::Planner;
use crate::queue::item::Needs;
use crate::run::report::{self, RunItems};
use crate::run::{Run, RunOutcome};
use crate::time::Span;
use crate::training::{GateMode, Stage, TrainingSpec, job_of};

/// A free node that fits takes a run within this time, also if the run prefers other nodes.
const CLAIM_TIMEOUT: Span = Span::seconds(10);

impl Planner<'_> {
    /// The run of a stage with the spec that made it, if the newest revision would make another one.
    pub(super) fn outdated(&self, stage: Stage, number: u32) -> Option<(&Run, &TrainingSpec)> {
        let run = self.run_of(stage, number)?;
        Some((run, self.training.outdated_spec(stage, number, run)?))
    }

    /// Whether an outdated run is bound to fail, or has made no progress for a cause that the newest revision may remove.
    pub(super) fn is_stranded(&self, stage: Stage, run: &Run, old: &TrainingSpec) -> bool {
        let is_unclaimed = || {
            !(self.is_held)(run)
                && self.runs.now.since(run.submitted) >= CLAIM_TIMEOUT
                && ((self.has_errors)(run)
                    || needs(old, stage) != needs(&self.training.spec, stage))
                && report::report(run, RunItems::default()).done == 0
        };
        let is_mended = || {
            stage != Stage::Replay
                && self.training.has_new_code(stage, old)
                && (self.is_failing)(run)
        };
        !run.ledger.tasks.failed.is_empty() || is_mended() || is_unclaimed()
    }

    /// Whether the replay of a generation fails or finds no node with a revision that no update can repair.
    pub(super) fn is_beyond_replay(&self, number: u32) -> bool {
        let old = self.training.spec_of(Stage::Replay, number);
        !self.training.plays_like(old, None)
            && self.run_of(Stage::Replay, number).is_some_and(|run| {
                matches!(run.outcome, Some(RunOutcome::Failed { .. }))
                    || self.is_stranded(Stage::Replay, run, old)
            })
    }
}

fn needs(spec: &TrainingSpec, stage: Stage) -> Option<Needs> {
    match job_of(spec, stage) {
        Some(job) => Some(job.needs.clone()),
        None if stage == Stage::Gate && spec.gate_mode() == GateMode::None => None,
        None => Some(spec.gate.as_ref()?.play.needs()),
    }
}
