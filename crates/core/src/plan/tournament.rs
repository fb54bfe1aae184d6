//! A tournament: every player against every other, with a fixed number of pairs. There is no test.

use super::pairs::{Step, repeated_games};
use crate::run::{Advance, Run, RunOutcome, TournamentSpec};

/// The next step of a tournament, with at most `items_max` new pairs.
pub(super) fn step(run: &Run, spec: &TournamentSpec, items_max: usize) -> Advance {
    let mut step = Step::new(run, &spec.play, spec.pairs, items_max);
    if (0..run.spec.matchups()).all(|matchup| step.accepted(matchup) >= spec.pairs) {
        return step.end(
            repeated_games(run, core::iter::repeat(spec.pairs)).unwrap_or(RunOutcome::Standings),
        );
    }
    if let Some(outcome) = step.lost_to_machines() {
        return step.end(outcome);
    }
    step.replay_fallen();
    step.fill_windows();
    step.advance
}
