//! Histories in which nodes fall silent and return, under Jobs with and without `on_disconnect: continue`.

use std::cell::Cell;

use proptest::collection::vec;
use proptest::prelude::*;
use ringrift_core::command::{Claim, Command};
use ringrift_core::fixtures::job;
use ringrift_core::id::QueueName;
use ringrift_core::machine::Bounds;
use ringrift_core::queue::process::OnDisconnect;
use ringrift_core::run::RunSpec;
use ringrift_core::time::Span;

use super::crowded::node;
use super::history::{Brings, Op, PlannedPart, claim, node_id, run_id};
use super::{play_within, runner};

const NODES: usize = 2;

fn submit(run: usize, on_disconnect: OnDisconnect, gpu_milli: u32) -> [Op; 2] {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.task.on_disconnect = on_disconnect;
    spec.task.grace = (run == 0).then_some(Span::seconds(60));
    spec.needs.demand.gpu_milli = gpu_milli;
    let submit = Command::SubmitRun {
        run: run_id(run),
        queue: QueueName::default(),
        spec: RunSpec::Job(spec),
    };
    let part =
        |index| PlannedPart { matchup: 0, index, replay: 0, own_queue: true, own_needs: true };
    let parts = (0..4).map(part).collect();
    [
        Op::Exactly(submit.into()),
        Op::Advance { run, stale: false, parts, handle: false, close: None, end: false },
    ]
}

fn op() -> impl Strategy<Value = Op> {
    let pick = || 0..12_usize;
    let lease = 10_000;
    prop_oneof![
        8 => (claim(), 0..NODES).prop_map(move |(claim, node)| {
            Op::Claim(Claim { node: node_id(node), work_types: [].into(), lease: Span(lease), ..claim })
        }),
        8 => pick().prop_map(Op::Start),
        6 => (0..NODES, vec(pick(), 1..4)).prop_map(move |(node, picks)| Op::Heartbeat { node, picks, lease }),
        3 => (0..NODES).prop_map(Op::ExpireNode),
        1 => pick().prop_map(|pick| Op::Complete { pick, brings: Brings::Text }),
        1 => pick().prop_map(|pick| Op::Fail { pick, retry: true }),
        1 => pick().prop_map(|pick| Op::GiveBack { pick, delay: 0 }),
        1 => (1..9_u64).prop_map(Op::Cancel),
        1 => (0..NODES, 0..3_u32).prop_map(|(number, cpus)| node(number, cpus)),
    ]
}

#[test]
fn lapsed_claims_are_those_of_the_model() {
    let reinstated = Cell::new(0);
    let step = prop_oneof![8 => 0..2_000_u64, 2 => Just(11_000_u64), 1 => Just(40_000_u64)];
    let histories = (vec((step, vec(op(), 1..4)), 1..40), 0..3_u32);
    let played = runner(10, 500).run(&histories, |(history, halves)| {
        let jobs =
            [submit(0, OnDisconnect::Continue, 500 * halves), submit(1, OnDisconnect::Stop, 1_000)];
        let setup = [Op::RaiseFormat, node(0, 4), node(1, 4)].into_iter().chain(jobs.concat());
        let history: Vec<_> = setup.map(|op| (0, vec![op])).chain(history).collect();
        reinstated.set(reinstated.get() + play_within(Bounds::REAL, &history)?.model.reinstated);
        Ok(())
    });
    if let Err(error) = played {
        panic!("{error}");
    }
    assert!(reinstated.get() > 200, "only {} claims were reinstated", reinstated.get());
}
