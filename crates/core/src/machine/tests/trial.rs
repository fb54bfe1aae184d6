//! The trial of the engines before the first pair.

use super::changes::submit;
use super::{Bench, gauntlet, pair_result};
use crate::command::{Command, FORMAT_WITH_ANY_GAME, FORMAT_WITH_MODES, FORMAT_WITH_POOLS};
use crate::id::{Token, WorkId};
use crate::run::{Openings, RunOutcome, RunSpec};

fn first_items(format: u16) -> (Bench, Vec<(WorkId, Token)>) {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format }).expect("raised");
    bench.apply(submit("g", gauntlet(), &[])).expect("submitted");
    bench.plan("g");
    bench.plan("g");
    let held = bench.claim("gpu-7", 99);
    (bench, held)
}

#[test]
fn no_pair_begins_before_the_engines_were_tried() {
    let (mut bench, trial) = first_items(FORMAT_WITH_POOLS);
    assert_eq!(trial.len(), 1);
    bench.complete(trial[0]).expect("completed");
    bench.plan("g");
    let (_, without_trial) = first_items(FORMAT_WITH_MODES);
    assert!(without_trial.len() > 1, "older agents know no trial");
    assert_eq!(bench.claim("n", 99).len(), without_trial.len());
    bench.plan("g");
    assert!(bench.claim("n", 99).is_empty(), "there is one trial");
}

#[test]
fn an_engine_that_fails_its_trial_ends_the_run_at_once() {
    let (mut bench, trial) = first_items(FORMAT_WITH_POOLS);
    bench.complete_with(trial[0], Some(pair_result(false))).expect("completed");
    bench.plan("g");
    let Some(RunOutcome::Failed { message, .. }) = bench.outcome_of("g") else {
        panic!("it goes on")
    };
    assert!(message.starts_with("on gpu-7: out of memory; no game was played."), "{message}");
    assert!(bench.claim("n", 99).is_empty());
}

#[test]
fn a_trial_without_a_report_lets_the_pairs_begin() {
    let (mut bench, trial) = first_items(FORMAT_WITH_POOLS);
    let (work_id, token) = trial[0];
    bench
        .apply(Command::Fail { work_id, token, error: "killed".into(), retry: false })
        .expect("failed");
    bench.plan("g");
    assert!(bench.claim("n", 99).len() > 1);
}

#[test]
fn a_run_of_another_game_needs_its_format_and_has_no_trial() {
    let RunSpec::Gauntlet(mut spec) = gauntlet() else { panic!("it is a gauntlet") };
    spec.play.runner = ["hexzero".into()].into();
    spec.play.openings = Openings::Numbered(1_000);
    let command = submit("g", RunSpec::Gauntlet(spec), &[]);
    assert_eq!(command.format(), FORMAT_WITH_ANY_GAME);
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT_WITH_ANY_GAME }).expect("raised");
    bench.apply(command).expect("submitted");
    bench.plan("g");
    assert_eq!(bench.claim("n", 99).len(), first_items(FORMAT_WITH_MODES).1.len());
}
