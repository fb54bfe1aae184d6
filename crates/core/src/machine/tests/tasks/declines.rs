//! Nodes that cannot set up a run.

use super::{id, with_job};
use crate::command::Command;
use crate::limits;
use crate::machine::tests::{Bench, task};
use crate::run::RunOutcome;

fn decline(bench: &mut Bench, node: &str) {
    let (work_id, token) = bench.claim(node, 1)[0];
    bench.now += 1;
    bench.apply(Command::Decline { work_id, token, error: "no compiler".into() }).unwrap();
}

fn is_hopeless(bench: &Bench) -> bool {
    bench.machine.explain(&[]).declined_by_all().count() == 1
}

#[test]
fn a_node_that_declines_gets_other_work_and_tries_again_later() {
    let mut bench = with_job(None);
    bench.step();
    let running = bench.claim("a", 1)[0];
    decline(&mut bench, "a");
    assert!(bench.claim("a", 9).is_empty() && !is_hopeless(&bench));
    bench.complete(running).unwrap();
    assert!(!bench.machine.has_declines(), "the node has delivered a result");

    decline(&mut bench, "a");
    let other = bench.enqueue(vec![task("process")]);
    let claimed = bench.claim("a", 9);
    assert_eq!(Vec::from_iter(claimed.iter().map(|it| it.0)), other);
    bench.complete(claimed[0]).unwrap();
    assert_eq!(bench.machine.declines_in_words(&id()).unwrap(), "node a is left out: no compiler");
    bench.now += limits::DECLINE_PAUSE.0;
    assert_eq!(bench.claim("a", 9).len(), 2);
}

#[test]
fn a_run_fails_once_when_all_nodes_have_declined_and_can_be_retried() {
    let mut bench = with_job(None);
    bench.step();
    bench.report("a");
    bench.report("b");
    decline(&mut bench, "a");
    assert!(!is_hopeless(&bench));
    decline(&mut bench, "b");
    assert!(is_hopeless(&bench));
    bench.apply(Command::FailDeclinedRun(id())).unwrap();
    let run = bench.machine.run(&id()).unwrap();
    let message = "no node can run its tasks; on b: no compiler".into();
    assert_eq!(run.outcome, Some(RunOutcome::Failed { reason: "TasksFailed".into(), message }));
    assert_eq!(run.ledger.tasks_failed, 1);

    bench.apply(Command::RetryRun { run: id(), index: None }).unwrap();
    bench.play_out(&[]);
    assert_eq!(bench.machine.run(&id()).unwrap().ledger.tasks_done, 10);
}
