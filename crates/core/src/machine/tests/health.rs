//! The health of the cluster, and the nodes that work would rather have.

use super::{Bench, job, task};
use crate::command::{Command, Reply};
use crate::data::{BlobId, DataChange, DataWord};
use crate::event::EventKind;
use crate::plan::next_command;
use crate::preference::BYTES_THAT_MATTER;
use crate::queue::item::NewItem;
use crate::run::RunSpec;
use crate::time::{Moment, Span};

impl Bench {
    /// Lets the leader look after so many seconds. Returns whether the cluster is healthy.
    fn is_healthy_after(&mut self, seconds: u64, voters_away: &[Span]) -> bool {
        self.now += 1_000 * seconds;
        let command = self.machine.next_health(voters_away, Moment(self.now));
        self.apply(command.unwrap_or(Command::Tick)).unwrap();
        self.machine.absence().is_none()
    }

    fn lose(&mut self, node: &str) {
        self.apply(Command::ExpireNode { node: node.parse().unwrap() }).unwrap();
    }
}

const ELEVEN: [&str; 11] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"];

#[test]
fn work_below_priority_50_waits_while_a_tenth_of_the_nodes_is_gone() {
    let mut bench = Bench::with_nodes(&ELEVEN);
    bench.lose("k");
    assert!(bench.is_healthy_after(60, &[]), "one of eleven is less than a tenth");
    bench.lose("j");
    assert!(bench.is_healthy_after(59, &[]));
    assert!(!bench.is_healthy_after(1, &[]));
    let ids = bench.enqueue([49, 50].map(|priority| NewItem { priority, ..task("a") }).into());
    assert_eq!(Vec::from_iter(bench.claim("a", 2).into_iter().map(|(id, _)| id)), [ids[1]]);
    bench.report("j");
    assert!(bench.is_healthy_after(0, &[]));
    assert_eq!(bench.claim("a", 2)[0].0, ids[0]);
    let kinds = [
        EventKind::NodeJoined,
        EventKind::NodeBack,
        EventKind::ClusterUnhealthy,
        EventKind::ClusterHealthy,
    ];
    assert_eq!(kinds.map(|kind| bench.count(kind)), [11, 1, 1, 1]);
}

#[test]
fn a_lost_node_is_given_up_and_a_voter_is_not() {
    let mut bench = Bench::with_nodes(&["a", "b"]);
    bench.lose("b");
    assert!(!bench.is_healthy_after(899, &[]));
    assert!(bench.is_healthy_after(1, &[]));
    assert!(bench.is_healthy_after(0, &[Span::seconds(59)]));
    assert!(!bench.is_healthy_after(0, &[Span::seconds(60)]));
    assert!(!bench.is_healthy_after(3_600, &[Span(1)]), "a new leader has just begun to watch");
    assert!(bench.is_healthy_after(0, &[]));
}

#[test]
fn the_holder_of_a_large_input_may_claim_first() {
    for (bytes, waits) in [(BYTES_THAT_MATTER, true), (BYTES_THAT_MATTER - 1, false)] {
        let mut bench = Bench::with_nodes(&["holder", "other"]);
        let blob = BlobId([7; 32]);
        let change =
            DataChange::Hold { node: "holder".parse().unwrap(), blobs: vec![(blob, bytes)] };
        bench.apply(Command::ChangeData(change)).unwrap();
        let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
        spec.task.argv.push(DataWord::Input(blob).to_string());
        spec.completions = 2;
        let submit = Command::SubmitRun {
            run: "r".parse().unwrap(),
            queue: Default::default(),
            spec: RunSpec::Job(spec),
        };
        for fresh in [true, false] {
            assert_eq!(bench.apply(submit.clone()), Ok(Reply::RunAccepted { fresh }));
        }
        let needs = bench.machine.active_runs().next().unwrap().spec.needs();
        assert_eq!(needs == job().needs(), !waits, "a small input must not make a kind of work");
        let step =
            next_command(bench.machine.active_runs().next().unwrap(), 9, bench.machine.format());
        step.into_iter().for_each(|step| drop(bench.apply(step).unwrap()));
        assert_eq!(bench.claim("holder", 1).len(), 1);
        assert_eq!(bench.claim("other", 1).is_empty(), waits, "{bytes} bytes");
        bench.now += 2_000;
        assert_eq!(bench.claim("other", 1).len(), usize::from(waits));
    }
}

#[test]
fn the_size_of_a_directory_is_that_of_its_parts() {
    let mut bench = Bench::with_nodes(&["holder", "other"]);
    let [manifest, first, second] = [1, 2, 3].map(|byte| BlobId([byte; 32]));
    let half = BYTES_THAT_MATTER / 2;
    let blobs = vec![(manifest, 100), (first, half), (second, half)];
    for change in [
        DataChange::Hold { node: "holder".parse().unwrap(), blobs },
        DataChange::Retain { blob: manifest, parts: vec![first, second] },
    ] {
        bench.apply(Command::ChangeData(change)).unwrap();
    }
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.task.argv.push(DataWord::Input(manifest).to_string());
    spec.completions = 2;
    let run = "r".parse().unwrap();
    let submit = Command::SubmitRun { run, queue: Default::default(), spec: RunSpec::Job(spec) };
    bench.apply(submit).unwrap();
    let step = next_command(bench.machine.active_runs().next().unwrap(), 9, bench.machine.format());
    bench.apply(step.unwrap()).unwrap();
    assert_eq!([bench.claim("other", 1).len(), bench.claim("holder", 1).len()], [0, 1]);
}
