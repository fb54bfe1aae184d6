//! A run takes the place of an ended one.

use super::{id, with_job};
use crate::access::{Principal, Role};
use crate::command::{Command, Refusal, Reply};
use crate::data::BlobId;
use crate::fixtures::job;
use crate::id::RunId;
use crate::queue::pool;
use crate::run::{RunOutcome, RunSpec};

fn replace(queue: &str, spec: RunSpec, after: Vec<RunId>) -> Command {
    Command::ReplaceRun { run: id(), queue: queue.parse().unwrap(), spec, after, tests: Vec::new() }
}

#[test]
fn a_refused_replacement_leaves_the_old_run() {
    let mut bench = with_job(None);
    assert!(bench.apply(replace("default", job(), Vec::new())).is_err(), "it is active");
    bench.play_out(&[]);
    let old = bench.machine.run(&id()).unwrap().clone();

    let RunSpec::Job(spec) = job() else { panic!("a Job") };
    let mut invalid = spec.clone();
    invalid.parallelism = 0;
    let mut without_input = spec.clone();
    without_input.task.workspace.upload = Some(BlobId([7; 32]));
    let mut of_pool = spec;
    of_pool.needs.capabilities.insert(pool::capability("lab:gpu"));
    for command in [
        replace("mistyped", job(), Vec::new()),
        replace("default", RunSpec::Job(invalid), Vec::new()),
        replace("default", RunSpec::Job(without_input), Vec::new()),
        replace("default", RunSpec::Job(of_pool), Vec::new()),
        replace("default", job(), vec!["unknown".parse().unwrap()]),
        replace("default", job(), vec![id()]),
    ] {
        assert!(bench.apply(command.clone()).is_err(), "{command:?}");
        assert_eq!(bench.machine.run(&id()), Some(&old), "{command:?}");
    }
}

#[test]
fn a_replacement_takes_the_place_of_the_old_run_in_a_full_cluster() {
    let mut bench = with_job(None);
    bench.play_out(&[]);
    bench.machine.bounds.runs = 1;
    let command = replace("default", job(), Vec::new());
    assert_eq!(bench.apply(command.clone()), Ok(Reply::RunAccepted { fresh: true }));
    assert_eq!(bench.outcome(), None);
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));

    bench.apply(Command::ForgetRun { run: id() }).unwrap();
    assert_eq!(bench.apply(command), Err(Refusal::UnknownRun(id())));
}

#[test]
fn a_token_of_one_queue_replaces_runs_only_within_it() {
    let bench = with_job(None);
    let allows = |own: &str, queue: &str| {
        let caller = Principal {
            name: "anna".parse().unwrap(),
            role: Role::Submit,
            queue: Some(own.parse().unwrap()),
        };
        bench.machine.check_rights(&caller, &replace(queue, job(), Vec::new())).is_ok()
    };
    assert!(allows("default", "default"));
    assert!(!allows("default", "team"), "the new run is in another queue");
    assert!(!allows("team", "team"), "the old run is in another queue");
}
