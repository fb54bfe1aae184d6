//! Why an item waits.

use super::{Bench, claimer as claims, task};
use crate::command::{Claim, Command};
use crate::id::WorkId;
use crate::machine::Claimer;
use crate::queue::capability;
use crate::queue::drain::DrainRequest;
use crate::queue::item::{Dependency, Needs, NewItem, Predecessor};
use crate::queue::resources::{Capacity, Demand, ReportedBy};
use crate::queue::tenant::QueueSettings;
use crate::queue::why::Reason;
use crate::time::Span;

fn words(bench: &Bench, id: WorkId) -> Vec<&'static str> {
    bench.machine.explain(&[]).why(id).iter().map(Reason::as_str).collect()
}

#[test]
fn every_reason_is_told_with_its_numbers() {
    let mut bench = Bench::default();
    let delayed = bench.enqueue(vec![NewItem { delay: Span::seconds(90), ..task("a") }])[0];
    let told = bench.machine.explain(&[]).why(delayed)[0].to_string();
    assert_eq!(told, "it can be claimed in 90.000 s");

    let after = [Dependency { on: Predecessor::Item(delayed), ok: true }].into();
    let blocked = bench.enqueue(vec![NewItem { after, ..task("a") }])[0];
    let told = bench.machine.explain(&[]).why(blocked)[0].to_string();
    assert_eq!(told, "other items must end first: 1 unfinished, such as w1");

    let group = || NewItem { group: Some("g".parse().expect("a name")), ..task("a") };
    let mates = bench.enqueue(vec![group(), group()]);
    assert_eq!(words(&bench, mates[1]), ["group_busy"]);
    assert_eq!(words(&bench, mates[0]), ["no_claimer"]);
    let last = bench.enqueue(vec![task("a")])[0];
    assert_eq!(
        bench.machine.explain(&[]).why(last)[0].to_string(),
        "tasks ahead of it in the queue: 1; a higher priority lets it go first (`ringrift update`)"
    );

    let full = QueueSettings { max_running: Some(0), ..QueueSettings::default() };
    let queue = crate::id::QueueName::default();
    bench.apply(Command::SetQueue { queue, settings: full }).expect("set");
    assert_eq!(
        bench.machine.explain(&[]).why(last)[0].to_string(),
        "queue default runs as many tasks as it may (0, limit 0); `ringrift queues set default --max-running N` \
         changes that"
    );
    assert!(bench.machine.explain(&[]).why(WorkId(99)).is_empty());
}

#[test]
fn room_is_missing_for_now_or_for_ever() {
    let mut bench = Bench::default();
    let demand = Demand { gpu_milli: 2_000, ..Demand::default() };
    let needs = Needs { demand, ..Needs::default() };
    let ids = bench.enqueue(vec![NewItem { needs, ..task("a") }; 2]);
    let told = |bench: &Bench| bench.machine.explain(&[]).why(ids[1])[0].to_string();
    let has = |bench: &mut Bench, node: &str, gpu_devices| {
        let capacity = Some(Capacity { gpu_devices, ..Capacity::default() });
        let node = node.parse().expect("a name");
        bench.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).expect("set");
    };
    has(&mut bench, "small", 1);
    let none = "it needs 2 GPUs, and the only node has 1";
    assert_eq!(told(&bench), none);
    has(&mut bench, "large", 2);
    assert_eq!(bench.claim("large", 1).len(), 1);
    let expected = "no node has free capacity now; 1 of 2 would be large enough; busy: large; \
                    with 1 GPU instead of 2 it would fit on small now";
    assert_eq!(told(&bench), expected);
    has(&mut bench, "other", 4);
    assert_eq!(words(&bench, ids[1]), ["no_claimer"]);
}

fn claimer(node: &str, capability: &str, label: &str) -> Claimer {
    Claimer {
        node: node.parse().expect("a name"),
        capabilities: [capability.to_owned()].into(),
        labels: [("zone".to_owned(), label.to_owned())].into(),
        work_types: ["a".to_owned()].into(),
    }
}

#[test]
fn an_item_that_nobody_could_run_says_so_wherever_it_stands() {
    let mut bench = Bench::default();
    let needs = |capability: &str, label: &str| Needs {
        capabilities: [capability.to_owned()].into(),
        labels: [("zone".to_owned(), label.to_owned())].into(),
        ..Needs::default()
    };
    let with = |needs| NewItem { needs, ..task("a") };
    let plain = bench.enqueue(vec![task("a")])[0];
    let odd = bench.enqueue(vec![
        with(needs("tpu", "x")),
        with(needs("gpu", "moon")),
        NewItem { work_type: "b".to_owned(), ..task("b") },
        with(needs("gpu", "x")),
    ]);
    let known = [claimer("n", "gpu", "x"), claimer("m", "cpu", "x")];
    let why = |bench: &Bench, known: &[Claimer], id| {
        let reasons = bench.machine.explain(known).why(id);
        assert_eq!(reasons.len(), 1, "{reasons:?}");
        (reasons[0].as_str(), reasons[0].numbers())
    };
    let numbers = |types, capabilities, labels| {
        vec![
            ("claimers", 2),
            ("other_types", types),
            ("lacking_capabilities", capabilities),
            ("lacking_labels", labels),
            ("too_small", 0),
        ]
    };
    assert_eq!(why(&bench, &known, odd[0]), ("no_capable_node", numbers(0, 2, 0)));
    assert_eq!(why(&bench, &known, odd[1]), ("no_capable_node", numbers(0, 1, 1)));
    assert_eq!(why(&bench, &known, odd[2]), ("no_capable_node", numbers(2, 0, 0)));
    assert_eq!(why(&bench, &known, odd[3]).0, "in_line");
    assert_eq!(why(&bench, &known, plain).0, "no_claimer");
    assert_eq!(why(&bench, &[], odd[0]).0, "in_line", "nothing is known of claimers");
    // A node that is not known holds something: it may be the one that can.
    assert_eq!(bench.claim("other", 1).len(), 1);
    assert_eq!(why(&bench, &known, odd[1]).0, "in_line");
}

#[test]
fn a_folder_that_no_node_has_is_named() {
    let mut bench = Bench::default();
    let capabilities = [capability::with_folder("/home/eva/exp")].into();
    let needs = Needs { capabilities, ..Needs::default() };
    let id = bench.enqueue(vec![NewItem { needs, ..task("a") }])[0];
    let lacks = |node| claimer(node, &capability::no_folder("/home/eva/exp"), "x");
    let why = |known: &[Claimer]| bench.machine.explain(known).why(id)[0].to_string();
    assert_eq!(
        why(&[lacks("n"), lacks("m")]),
        "all 2 nodes that could run it lack the directory /home/eva/exp; create it there, or send it \
         with --upload"
    );
    assert!(why(&[lacks("n"), claimer("m", "gpu", "x")]).starts_with("it waits for a free slot"));
}

#[test]
fn room_on_a_node_that_lacks_a_label_does_not_count() {
    let mut bench = Bench::default();
    let demand = Demand { gpu_milli: 1_000, ..Demand::default() };
    let labels = [("zone".to_owned(), "x".to_owned())].into();
    let needs = Needs { demand, labels, ..Needs::default() };
    let ids = bench.enqueue(vec![NewItem { needs, ..task("a") }; 2]);
    for node in ["n", "m"] {
        let capacity = Some(Capacity { gpu_devices: 1, ..Capacity::default() });
        let node = node.parse().expect("a name");
        bench.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).expect("set");
    }
    let known = [claimer("n", "gpu", "x"), claimer("m", "gpu", "y")];
    let told = |bench: &Bench| bench.machine.explain(&known).why(ids[1])[0].to_string();
    assert_eq!(
        told(&bench),
        "tasks ahead of it in the queue: 1; a higher priority lets it go first (`ringrift update`)"
    );
    let labels = [("zone".to_owned(), "x".to_owned())].into();
    assert_eq!(bench.claim_as(Claim { labels, ..claims("n") }).len(), 1);
    assert_eq!(
        told(&bench),
        "no node has free capacity now; 1 of 2 would be large enough; busy: n"
    );
}

#[test]
fn every_waiting_item_is_counted_once() {
    let mut bench = Bench::default();
    let first = bench.enqueue(vec![NewItem { delay: Span::seconds(90), ..task("a") }])[0];
    let after = [Dependency { on: Predecessor::Item(first), ok: true }].into();
    let group = || NewItem { group: Some("g".parse().expect("a name")), ..task("a") };
    let demand = Demand { gpu_milli: 1_000, ..Demand::default() };
    let large = NewItem { needs: Needs { demand, ..Needs::default() }, ..task("a") };
    bench.enqueue(vec![NewItem { after, ..task("a") }, group(), group(), group(), large]);
    let array = NewItem { work_type: "b".to_owned(), ..task("b") };
    bench.apply(Command::EnqueueArray { request: array, count: 100 }).expect("added");
    let known = [claimer("n", "gpu", "x")];
    let counts = bench.machine.explain(&known).counts();
    let expected = [
        ("delayed", 1),
        ("dependencies", 1),
        ("group_busy", 2),
        ("in_line", 1),
        ("no_capable_node", 100),
        ("no_node_large_enough", 1),
        ("suspended", 0),
    ];
    assert_eq!(counts, expected.into());
    let machine = bench.machine.counts();
    let waiting = machine.delayed + machine.blocked + machine.ready;
    assert_eq!(counts.values().sum::<u64>(), waiting);
}

#[test]
fn an_item_names_the_person_s_reason_when_all_its_nodes_are_drained() {
    let mut bench = Bench::default();
    let id = bench.enqueue(vec![task("a")])[0];
    let claimers = ["n", "m", "other"].map(|node| Claimer {
        work_types: [if node == "other" { "b" } else { "a" }.to_owned()].into(),
        ..claimer(node, "x", "y")
    });
    let told = |bench: &Bench| bench.machine.explain(&claimers).why(id)[0].to_string();
    for (node, expected) in [
        ("m", "it waits for a free slot"),
        (
            "n",
            "all 2 nodes that could run it are drained, such as m: repair. It gets work again with `ringrift undrain m`",
        ),
    ] {
        let drain = Some(DrainRequest { reason: "repair".into(), deadline: None, leave: false });
        let node = node.parse().expect("a name");
        bench.apply(Command::DrainNode { node, drain, by: ReportedBy::Operator }).expect("drained");
        assert_eq!(told(&bench), expected);
    }
}
