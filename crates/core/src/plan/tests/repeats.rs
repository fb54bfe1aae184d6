//! Runs that count repeated games once.

use super::world::{fresh, pair};
use super::{gauntlet, plan, tournament};
use crate::run::report::{RunItems, RunReport, report};
use crate::run::{Pair, RunSpec, Score, Verdict};

/// Gives a run its pairs, `at_once` between two steps of the planner, until it ends.
pub(super) fn play_out(
    spec: RunSpec,
    at_once: u32,
    mut play: impl FnMut(u32) -> Pair,
) -> RunReport {
    let mut run = fresh(spec);
    for first in (0..run.spec.pairs_max()).step_by(at_once as usize) {
        for index in first..first + at_once {
            run.ledger.pairs[0].insert(index, play(index));
        }
        while let Some(advance) = plan(&run, 0) {
            run.plan = advance.plan;
            run.outcome = advance.outcome;
        }
        if run.outcome.is_some() {
            return report(&run, RunItems::default());
        }
    }
    panic!("the run has not ended: {:?}", run.plan);
}

/// The first contestant wins every game, and `moves` tells the games of two pairs apart.
fn all_won(mut spec: RunSpec, once: bool, at_once: u32, moves: fn(u32) -> u32) -> RunReport {
    let play = match &mut spec {
        RunSpec::Gauntlet(spec) => &mut spec.play,
        RunSpec::Tournament(spec) => &mut spec.play,
        RunSpec::Job(_) => panic!("a Job has no pairs"),
    };
    play.runner = vec!["runner".into()];
    play.counts_repeats_once = once;
    play_out(spec, at_once, |index| {
        let mut won = pair([Score::Win; 2]);
        won.games[0].moves_hash = moves(index).into();
        won
    })
}

#[test]
fn three_wins_that_repeat_end_a_test_as_inconclusive() {
    for (pairs_max, at_once, used) in [(1_000, 1, 35), (1_000, 50, 35), (20, 1, 20)] {
        let ended = all_won(gauntlet(1, 8, 1, pairs_max), true, at_once, |index| index % 3);
        assert_eq!(ended.verdict, Some(Verdict::Inconclusive));
        let matchup = &ended.matchups[0];
        assert_eq!(
            (matchup.pairs_used, matchup.pentanomial, matchup.wins),
            (used, [0, 0, 0, 0, 3], 6)
        );
    }
    let strict = all_won(gauntlet(1, 8, 1, 1_000), false, 1, |index| index % 3);
    assert_eq!(strict.reason.as_deref(), Some("PairUnplayable"));
}

#[test]
fn repeats_between_new_games_do_not_change_the_test() {
    let plain = all_won(gauntlet(1, 8, 1, 1_000), true, 1, |index| index);
    let tripled = all_won(gauntlet(1, 8, 1, 1_000), true, 1, |index| index / 3);
    assert_eq!(tripled.verdict, Some(Verdict::Promote));
    let plain = &plain.matchups[0];
    let tripled = &tripled.matchups[0];
    assert_eq!((tripled.pentanomial, tripled.llr), (plain.pentanomial, plain.llr));
    assert_eq!(tripled.pairs_used, 3 * plain.pairs_used - 2);
}

#[test]
fn a_tournament_counts_its_repeats_once() {
    let ended = all_won(tournament(2, 8, 40), true, 1, |index| index % 5);
    assert_eq!((ended.reason, ended.standings[0].games), (None, 10));
}
