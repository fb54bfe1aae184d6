//! The use of the cluster's limits.

use super::*;
use crate::data::{BlobId, DataChange};
use crate::limit_usage::{ClusterLimit, LimitUsage};
use crate::machine::state::index::results;

fn near(bench: &Bench) -> Vec<(ClusterLimit, bool)> {
    bench.machine.near_limits().iter().map(|usage| (usage.limit, usage.is_reached())).collect()
}

fn submit(bench: &mut Bench, run: &str, spec: RunSpec) {
    let run = run.parse().unwrap();
    bench.apply(Command::SubmitRun { run, queue: QueueName::default(), spec }).unwrap();
}

#[test]
fn a_limit_is_reached_when_no_large_request_fits_any_more() {
    let usage = |used| LimitUsage::new(ClusterLimit::BlobParts, used, 5_000_000);
    let states = [3_999_999, 4_000_000, 4_994_999, 4_999_001]
        .map(usage)
        .map(|usage| (usage.is_near(), usage.is_reached()));
    assert_eq!(states, [(false, false), (true, false), (true, false), (true, true)]);
}

#[test]
fn only_runs_that_cannot_make_room_count() {
    let mut bench = Bench::with_nodes(&[]);
    bench.machine.bounds.runs = 5;
    for run in ["a", "b", "c", "d", "e"] {
        submit(&mut bench, run, job());
    }
    assert_eq!(near(&bench), [(ClusterLimit::Runs, true)]);
    let users = bench.machine.freeze().largest_users(ClusterLimit::Runs);
    assert_eq!(users, [("queue default".to_owned(), 5)]);
    for (run, expected) in [("a", vec![(ClusterLimit::Runs, false)]), ("b", vec![])] {
        bench.apply(Command::CancelRun { run: run.parse().unwrap() }).unwrap();
        assert_eq!(near(&bench), expected);
    }
    submit(&mut bench, "f", job());
}

#[test]
fn a_namespace_is_warned_of_its_own_share_of_the_results() {
    let mut bench = Bench::with_nodes(&[]);
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.needs.capabilities.insert("pool team:gpu".to_owned());
    submit(&mut bench, "sweep", RunSpec::Job(spec));
    let run = "sweep".parse().unwrap();
    let bytes = results::bytes_of(bench.machine.run(&run).unwrap());
    bench.machine.bounds.task_bytes = bytes * 3 / 2;
    assert_eq!(near(&bench), [(ClusterLimit::ResultBytes, false)]);
    bench.apply(Command::CancelRun { run }).unwrap();
    assert_eq!(near(&bench), []);
}

#[test]
fn the_catalog_has_its_old_limits_until_format_12() {
    let mut bench = Bench::default();
    for (format, expected) in [(11, [100_000, 500_000]), (12, [1_000_000, 5_000_000])] {
        bench.apply(Command::RaiseFormat { format }).unwrap();
        assert_eq!(bench.machine.catalog_usages().map(|usage| usage.most), expected);
    }
}

#[test]
fn the_users_of_blobs_count_a_shared_part_once() {
    let mut bench = Bench::with_nodes(&[]);
    let [first, second, part] = [1, 2, 3].map(|byte| BlobId([byte; 32]));
    let blobs = vec![(first, 1), (second, 1), (part, 1)];
    bench
        .apply(Command::ChangeData(DataChange::Hold { node: "a".parse().unwrap(), blobs }))
        .unwrap();
    for blob in [first, second] {
        bench.apply(Command::ChangeData(DataChange::Retain { blob, parts: vec![part] })).unwrap();
        bench
            .apply(Command::ChangeData(DataChange::Name { blob, name: Some("kept".into()) }))
            .unwrap();
    }
    let users = [ClusterLimit::Blobs, ClusterLimit::BlobParts]
        .map(|limit| bench.machine.freeze().largest_users(limit));
    assert_eq!(users, [3, 2].map(|amount| vec![("named data".to_owned(), amount)]));
}

#[test]
fn a_caller_uses_one_reply_and_all_items_in_it() {
    let mut bench = Bench::with_nodes(&[]);
    let by = |command| Command::By { caller: "lab".parse().unwrap(), command: Box::new(command) };
    let Ok(Reply::SessionOpened(session)) = bench.apply(by(Command::OpenSession)) else { panic!() };
    let command = Box::new(Command::Enqueue(vec![task("a"); 3]));
    bench.apply(by(Command::InSession { session, seq: 0, acknowledged: 0, command })).unwrap();
    for (limit, used) in [(ClusterLimit::Replies, 1), (ClusterLimit::ReplyItems, 3)] {
        let users = bench.machine.freeze().largest_users(limit);
        assert_eq!(users, [("replies to lab".to_owned(), used)], "{limit:?}");
    }
}
