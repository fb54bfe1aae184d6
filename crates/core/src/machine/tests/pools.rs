//! Pools and their runners.

use alloc::sync::Arc;

use super::changes::submit;
use super::{Bench, claimer, job, task};
use crate::access::{Principal, Role};
use crate::command::{Claim, Command, FORMAT};
use crate::data::{BlobId, DataChange};
use crate::id::{QueueName, WorkId};
use crate::limits;
use crate::machine::Claimer;
use crate::provenance::{AttemptReport, FailedOutputs, ProvenanceChange};
use crate::queue::artifact::{Artifact, Checkpoint};
use crate::queue::pool::{self, Obstacle};
use crate::queue::resources::{Capacity, ReportedBy};
use crate::queue::tenant::QueueSettings;
use crate::run::RunSpec;

const OURS: &str = "pool:lab:gpu:x2xkq";

fn job_of(pool: &str) -> RunSpec {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.completions = 100;
    spec.parallelism = 10;
    spec.needs.capabilities.insert(pool::capability(pool));
    RunSpec::Job(spec)
}

pub(super) fn claim(node: &str, pools: &[&str]) -> Claim {
    Claim {
        capabilities: pools.iter().map(|name| pool::capability(name)).collect(),
        limit: 99,
        ..claimer(node)
    }
}

/// Ten tasks of `lab:gpu` are w1 to w10, ten of `other:gpu` follow, and w21 is for agents.
fn two_tenants() -> Bench {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    for (run, pool) in [("ours", "lab:gpu"), ("theirs", "other:gpu")] {
        bench.apply(submit(run, job_of(pool), &[])).expect("submitted");
        bench.plan(run);
    }
    bench.enqueue(vec![task("process")]);
    bench
}

#[test]
fn a_runner_gets_the_items_of_its_pool_and_an_agent_gets_the_others() {
    let mut bench = two_tenants();
    let numbers = |held: Vec<(WorkId, _)>| held.iter().map(|(id, _)| id.0).collect::<Vec<_>>();
    assert_eq!(numbers(bench.claim_as(claim(OURS, &["lab:gpu"]))), Vec::from_iter(1..=10));
    assert_eq!(numbers(bench.claim("agent", 99)), [21]);
}

#[test]
fn only_a_runner_serves_a_pool_and_only_an_operator_gives_it_work() {
    let mut bench = two_tenants();
    let (own, token) = bench.claim_as(claim(OURS, &["lab:gpu"]))[0];
    let allows = |name: &str, role, command| {
        bench
            .machine
            .check_rights(&Principal { name: name.parse().unwrap(), role, queue: None }, &command)
            .is_ok()
    };
    let runner = |command| allows(OURS, Role::Runner, command);
    assert!(runner(Command::Claim(claim(OURS, &["lab:gpu"]))));
    for pools in [&[][..], &["other:gpu"], &["lab:gpu", "other:gpu"]] {
        assert!(!runner(Command::Claim(claim(OURS, pools))), "{pools:?}");
    }
    assert!(!runner(Command::Claim(claim("pool:lab:gpu:other", &["lab:gpu"]))));
    assert!(runner(Command::Start { work_id: own, token }));
    // Tokens can be guessed, and these items may be claimed a moment later.
    for number in [11, 21, 22] {
        assert!(!runner(Command::Start { work_id: WorkId(number), token }), "w{number}");
    }
    assert!(!allows("rented", Role::Node, Command::Claim(claim("rented", &["lab:gpu"]))));
    assert!(!allows("program", Role::Work, Command::Claim(claim("n", &["lab:gpu"]))));
    assert!(!allows("anna", Role::Submit, submit("r", job_of("lab:gpu"), &[])));
    assert!(allows("controller", Role::Operate, submit("r", job_of("lab:gpu"), &[])));
}

#[test]
fn an_isolated_runner_keeps_only_checkpoints_and_failed_outputs_of_its_namespace() {
    let mut bench = two_tenants();
    let own = BlobId([1; 32]);
    let foreign = BlobId([2; 32]);
    for change in [
        DataChange::Isolate(true),
        DataChange::Hold { node: "agent".parse().unwrap(), blobs: vec![(own, 5), (foreign, 5)] },
        DataChange::Grant { scope: pool::scope("lab:gpu").unwrap(), blobs: vec![own] },
    ] {
        bench.apply(Command::ChangeData(change)).expect("changed");
    }
    let (work_id, token) = bench.claim_as(claim(OURS, &["lab:gpu"]))[0];
    let runner = Principal { name: OURS.parse().unwrap(), role: Role::Runner, queue: None };
    let report = |outputs| {
        let node = OURS.parse().unwrap();
        let report = AttemptReport::FailedOutputs(outputs).into();
        Command::Provenance(ProvenanceChange::Report { work_id, node, report })
    };
    for blob in [own, foreign] {
        let checkpoint = Some(Checkpoint { tree: blob, sequence: 1, is_whole: true });
        for command in [
            Command::Keep { work_id, artifact: Artifact::Checkpoint { token, checkpoint } },
            report(FailedOutputs { matching: Some(blob), named: None }),
            report(FailedOutputs { matching: Some(own), named: Some(blob) }),
        ] {
            let checked = bench.machine.check_rights(&runner, &command);
            assert_eq!(checked.is_ok(), blob == own, "{command:?}: {checked:?}");
        }
    }
}

#[test]
fn the_backlog_of_a_pool_learns_the_time_of_its_tasks_and_respects_the_queue() {
    let mut bench = two_tenants();
    let backlog = |bench: &Bench| bench.machine.backlogs()["lab:gpu"];
    assert_eq!(
        (backlog(&bench).runs, backlog(&bench).slots, backlog(&bench).slots_untimed),
        (1, 10, 10)
    );
    let first = bench.claim_as(Claim { limit: 1, ..claim(OURS, &["lab:gpu"]) })[0];
    bench.start(first).expect("started");
    bench.now += 2_000;
    bench.complete(first).expect("completed");
    assert_eq!(
        (backlog(&bench).slots, backlog(&bench).slots_untimed, backlog(&bench).work.0),
        (10, 0, 99 * 2_000)
    );
    let settings = QueueSettings { max_running: Some(3), ..QueueSettings::default() };
    bench.apply(Command::SetQueue { queue: QueueName::default(), settings }).expect("set");
    assert_eq!(backlog(&bench).slots, 3);
}

#[test]
fn an_item_of_a_pool_waits_with_the_obstacle_of_that_pool() {
    let bench = two_tenants();
    let obstacle = Obstacle { word: "ImagePullFailed".into(), message: "no such image".into() };
    let explainer =
        bench.machine.explain(&[]).with_obstacles(Arc::new([("lab:gpu".into(), obstacle)].into()));
    let told = |number| explainer.why(WorkId(number))[0].to_string();
    assert_eq!(told(1), "the pool lab:gpu lacks runners: no such image");
    assert_eq!(told(11), "it waits for the first runner of the pool other:gpu");
}

fn offer(node: &str) -> Command {
    let capacity = Capacity { cpu_milli: 1_000, ..Capacity::default() };
    Command::SetCapacity {
        node: node.parse().unwrap(),
        capacity: Some(capacity),
        by: ReportedBy::Agent,
    }
}

#[test]
fn an_item_waits_for_a_runner_that_has_not_claimed_yet() {
    let mut bench = two_tenants();
    bench.apply(offer(OURS)).expect("offered");
    let of_agent = Claimer {
        node: "agent".parse().unwrap(),
        capabilities: [].into(),
        labels: [].into(),
        work_types: [].into(),
    };
    let told = bench.machine.explain(&[of_agent]).why(WorkId(1))[0].to_string();
    assert_eq!(told, "it waits for the first runner of the pool lab:gpu");
}

#[test]
fn a_namespace_gets_only_its_share_of_runners_and_sessions() {
    let mut bench = two_tenants();
    let runner =
        |name: &str| Principal { name: name.parse().unwrap(), role: Role::Runner, queue: None };
    for number in 0..limits::NAMESPACE_RUNNERS_MAX {
        bench.apply(offer(&alloc::format!("pool:lab:invented:{number}"))).expect("offered");
    }
    for _ in 0..limits::NAMESPACE_SESSIONS_MAX {
        bench.apply(Command::OpenSession.by(&runner(OURS).name)).expect("opened");
    }
    for (name, is_allowed) in [(OURS, false), ("pool:other:gpu:x2xkq", true)] {
        for command in [offer(name), Command::OpenSession] {
            assert_eq!(
                bench.machine.check_rights(&runner(name), &command).is_ok(),
                is_allowed,
                "{name}: {command:?}"
            );
        }
    }
}

#[test]
fn work_that_is_too_large_for_its_pool_asks_for_one_runner() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let RunSpec::Job(mut spec) = job_of("lab:gpu") else { panic!("a Job") };
    spec.needs.demand.cpu_milli = 2_000;
    bench.apply(submit("large", RunSpec::Job(spec), &[])).expect("submitted");
    bench.plan("large");
    assert_eq!(bench.machine.backlogs()["lab:gpu"].slots, 10);
    bench.apply(offer(OURS)).expect("offered");
    assert_eq!(bench.machine.backlogs()["lab:gpu"].slots, 1);
}

#[test]
fn the_session_of_a_runner_keeps_one_reply() {
    let mut bench = two_tenants();
    let runner = Principal { name: OURS.parse().unwrap(), role: Role::Runner, queue: None };
    let Ok(crate::command::Reply::SessionOpened(session)) =
        bench.apply(Command::OpenSession.by(&runner.name))
    else {
        panic!("no session")
    };
    let allows = |acknowledged| {
        let command = Command::Claim(claim(OURS, &["lab:gpu"])).into();
        bench
            .machine
            .check_rights(&runner, &Command::InSession { session, seq: 5, acknowledged, command })
            .is_ok()
    };
    assert!(allows(5) && !allows(4));
}
