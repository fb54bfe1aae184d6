//! Tasks that continue without contact, and tasks with a grace.

use super::{Bench, fenced, job};
use crate::command::{Command, Reply};
use crate::id::{QueueName, RunId, Token, WorkId};
use crate::queue::item::Status;
use crate::queue::process::OnDisconnect;
use crate::queue::resources::{Capacity, ReportedBy};
use crate::run::RunSpec;
use crate::time::Span;

/// Two tasks of a minute run on the two GPUs of `a`, with leases of 10 s. `b` is idle.
fn running(on_disconnect: OnDisconnect, grace: Option<Span>) -> (Bench, [(WorkId, Token); 2]) {
    let mut bench = Bench::with_nodes(&[]);
    for node in ["a", "b"] {
        let capacity = Some(Capacity { gpu_devices: 2, ..Capacity::default() });
        bench
            .apply(Command::SetCapacity {
                node: node.parse().unwrap(),
                capacity,
                by: ReportedBy::Agent,
            })
            .unwrap();
    }
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.task.on_disconnect = on_disconnect;
    spec.task.grace = grace;
    spec.attempts_max = 1;
    spec.needs.demand.gpu_milli = 1_000;
    let run: RunId = "long".parse().unwrap();
    let spec = RunSpec::Job(spec);
    bench
        .apply(Command::SubmitRun { run: run.clone(), queue: QueueName::default(), spec })
        .unwrap();
    bench.apply(Command::StepJob { run, most: 4 }).unwrap();
    let held: [_; 2] = bench.claim("a", 2).try_into().unwrap();
    for claim in held {
        bench.start(claim).unwrap();
    }
    (bench, held)
}

fn lost(bench: &mut Bench, claims: &[(WorkId, Token)]) -> Vec<WorkId> {
    let node = "a".parse().unwrap();
    let lease = Span::seconds(10);
    match bench.apply(Command::Heartbeat { node, claims: claims.to_vec(), lease }) {
        Ok(Reply::Renewed { lost, .. }) => lost,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_node_that_was_given_up_gets_its_claims_and_gpus_back_from_a_snapshot() {
    let (mut bench, held) = running(OnDisconnect::Continue, None);
    let before = bench.machine.item(held[0].0).cloned();
    bench.apply(Command::ExpireNode { node: "a".parse().unwrap() }).unwrap();
    assert_eq!(bench.status(held[0].0), Status::Ready);
    bench.machine =
        serde_json::from_str(&serde_json::to_string(&bench.machine.freeze()).unwrap()).unwrap();
    assert_eq!(lost(&mut bench, &held), []);
    assert_eq!(bench.machine.item(held[0].0).cloned(), before);
    assert_eq!(bench.claim("a", 1), [], "both GPUs are in use");
}

#[test]
fn a_late_result_counts_unless_another_attempt_has_started() {
    let (mut bench, first) = running(OnDisconnect::Continue, None);
    bench.now += 20_000;
    let second = bench.claim("b", 2);
    bench.start(second[0]).unwrap();
    assert!(fenced(&bench.complete(first[0])));
    bench.complete(second[0]).unwrap();
    bench.complete(first[1]).unwrap();
    assert!(fenced(&bench.start(second[1])));
    assert_eq!(first.map(|(id, _)| bench.attempts(id)), [1, 1]);
}

#[test]
fn a_node_does_not_displace_its_own_tasks() {
    let (mut bench, held) = running(OnDisconnect::Continue, None);
    bench.now += 20_000;
    assert_eq!(bench.claim("a", 2).len(), 2);
    assert_eq!(lost(&mut bench, &held), []);
}

#[test]
fn no_claim_returns_without_the_option_after_its_timeout_or_once_cancelled() {
    for (on_disconnect, silence) in [(OnDisconnect::Stop, 20_000), (OnDisconnect::Continue, 70_000)]
    {
        let (mut bench, held) = running(on_disconnect, None);
        bench.now += silence;
        assert_eq!(lost(&mut bench, &held), held.map(|(id, _)| id));
    }
    let (mut bench, held) = running(OnDisconnect::Continue, None);
    bench.now += 20_000;
    bench.apply(Command::Cancel { work_id: held[0].0 }).unwrap();
    assert_eq!(lost(&mut bench, &held), [held[0].0]);
}

#[test]
fn a_grace_extends_the_timeout_and_keeps_the_gpu_of_a_cancelled_task() {
    let (mut bench, held) = running(OnDisconnect::Stop, Some(Span::seconds(120)));
    let (work_id, token) = held[0];
    assert_eq!(bench.machine.item(work_id).unwrap().request.attempt_timeout, Span::seconds(184));
    bench.apply(Command::Cancel { work_id }).unwrap();
    for _ in 0..10 {
        bench.now += 9_000;
        assert_eq!(lost(&mut bench, &held), [work_id]);
        assert_eq!(bench.claim("a", 1), []);
    }
    assert!(fenced(&bench.apply(Command::Release { work_id, token, delay: Span(0) })));
    assert_eq!(bench.claim("a", 1).len(), 1);
}
