//! The placeholder rule of a Job across an upgrade.

use super::{Bench, id, job};
use crate::command::{Command, FORMAT, Reply};
use crate::id::QueueName;
use crate::run::RunSpec;

#[test]
fn a_stored_job_keeps_its_placeholder_rule_when_it_is_submitted_again() {
    let RunSpec::Job(mut stored) = job() else { panic!("a Job") };
    stored.task.argv.push("{lr} ${lr}".into());
    stored.task.each.names = vec!["lr".into()];
    stored.completions = 1;
    stored.task.each.rows = [vec!["25".to_owned()]].into();
    let mut again = stored.clone();
    again.task.each.bind(false, again.task.argv.iter()).expect("bound");
    let submit = |spec| Command::SubmitRun {
        run: id(),
        queue: QueueName::default(),
        spec: RunSpec::Job(spec),
    };
    let stored = submit(stored);
    let again = submit(again);
    assert_eq!((stored.format(), again.format()), (2, 10));
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    bench.apply(stored).expect("submitted");
    assert_eq!(bench.apply(again), Ok(Reply::RunAccepted { fresh: false }));
    let RunSpec::Job(kept) = &bench.machine.run(&id()).expect("the run").spec else {
        panic!("a Job")
    };
    assert_eq!(kept.task.each.fill(0, "${lr}"), "$25");
}
