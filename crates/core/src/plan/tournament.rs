//! A tournament: every player against every other, with a fixed number of pairs. There is no test.

use super::pairs::{Step, mutual_forfeits, repeated_games};
use crate::run::{Advance, Run, RunOutcome, TournamentSpec};

/// The next step of a tournament, with at most `items_max` new pairs.
pub(super) fn step(run: &Run, spec: &TournamentSpec, items_max: usize) -> Advance {
    let mut step = Step::new(run, &spec.play, spec.pairs, items_max);
    if (0..run.spec.matchups()).all(|matchup| step.accepted(matchup) >= spec.pairs) {
        let repeated = || repeated_games(run, core::iter::repeat(spec.pairs));
        let failure = mostly_forfeited(run, spec).or_else(repeated);
        return step.end(failure.unwrap_or(RunOutcome::Standings));
    }
    if let Some(outcome) = step.lost_to_machines() {
        return step.end(outcome);
    }
    step.replay_fallen();
    step.fill_windows();
    step.advance
}

/// The failure of a tournament in which most match-ups were forfeited by both sides. In duels, the values that forfeit lose.
fn mostly_forfeited(run: &Run, spec: &TournamentSpec) -> Option<RunOutcome> {
    if spec.has_duels {
        return None;
    }
    let matchups = run.spec.matchups();
    let numbers = (0..=u16::MAX).take(matchups);
    let mut failures = numbers.filter_map(|matchup| mutual_forfeits(run, matchup, spec.pairs));
    failures.nth(matchups / 2)
}
