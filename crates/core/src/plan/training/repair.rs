//! Runs of an older revision that fail or find no node. An update is meant to repair them, so they get the newest one.

use super::Planner;
use crate::queue::item::Needs;
use crate::run::report::{self, RunItems};
use crate::run::{Run, RunOutcome};
use crate::time::Span;
use crate::training::{GateMode, Initial, Stage, TrainingSpec};

/// A free node that fits takes a run within this time, also if the run prefers other nodes.
const CLAIM_TIMEOUT: Span = Span::seconds(10);

impl Planner<'_> {
    /// The run of a stage with the spec that made it, if the newest revision would make another one.
    pub(super) fn outdated(&self, stage: Stage, number: u32) -> Option<(&Run, &TrainingSpec)> {
        let (training, run) = (self.training, self.run_of(stage, number)?);
        let old = if stage.is_rating() {
            &training.revisions.iter().find(|it| it.at > run.submitted)?.replaced
        } else {
            training.spec_of(stage, number)
        };
        let differs = match stage {
            Stage::Replay => false,
            // A repair plays all shards again, so it needs a change that the players see.
            Stage::Play | Stage::Check(_) => !plays_alike(old, &training.spec),
            _ => !core::ptr::eq(old, &training.spec),
        };
        differs.then_some((run, old))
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
        !run.ledger.tasks.failed.is_empty() || is_unclaimed()
    }

    /// Whether the replay of a generation fails or finds no node with a revision that no update can repair.
    pub(super) fn is_beyond_replay(&self, number: u32) -> bool {
        let old = self.training.spec_of(Stage::Replay, number);
        !plays_alike(old, &self.training.spec)
            && self.run_of(Stage::Replay, number).is_some_and(|run| {
                matches!(run.outcome, Some(RunOutcome::Failed { .. }))
                    || self.is_stranded(Stage::Replay, run, old)
            })
    }
}

fn plays_alike(one: &TrainingSpec, other: &TrainingSpec) -> bool {
    let [one, other] =
        [one, other].map(|it| (&it.play, &it.settings, it.games, it.games_per_shard, it.seed_bits));
    one == other
}

fn needs(spec: &TrainingSpec, stage: Stage) -> Option<Needs> {
    match (stage, &spec.initial) {
        (Stage::Init, Initial::Program(program)) => Some(program.needs.clone()),
        (Stage::Init, Initial::Model(_)) => None,
        (Stage::Play | Stage::Replay | Stage::Check(_), _) => Some(spec.play.needs.clone()),
        (Stage::Train, _) => Some(spec.train.needs.clone()),
        (Stage::Gate, _) if spec.gate_mode() == GateMode::None => None,
        (Stage::Gate | Stage::Rate(_) | Stage::Redo(_) | Stage::Baseline(_), _) => {
            Some(spec.gate.as_ref()?.play.needs())
        }
    }
}
