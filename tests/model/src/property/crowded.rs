//! Histories in which items of many sizes compete for a few nodes. In the general ones a node is seldom full.

use std::cell::Cell;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use ringrift_core::command::Claim;
use ringrift_core::fixtures::task;
use ringrift_core::machine::{Bounds, Machine};
use ringrift_core::queue::item::NewItem;
use ringrift_core::queue::resources::{Capacity, Demand, ReportedBy};
use ringrift_core::queue::tenant::QueueSettings;
use ringrift_core::time::Span;

use super::bug::Bug;
use super::history::{Brings, Op, claim, drain, node_id, queue, settings};
use super::{play, play_within, runner};

const NODES: usize = 4;

fn sized() -> impl Strategy<Value = NewItem> {
    let size = prop::sample::select(vec![
        [0, 0, 0],
        [1_000, 0, 0],
        [1_000, 100, 0],
        [0, 100, 0],
        [0, 0, 400],
        [1_000, 100, 1_000],
        [4_000, 0, 0],
        [0, 400, 0],
        [3_000, 0, 2_000],
    ]);
    let priority = prop::sample::select(vec![10_u8, 50, 55, 90]);
    (size, priority, queue(), 0..12_u8).prop_map(|(size, priority, queue, odd)| {
        let [cpu_milli, memory_mib, gpu_milli]: [u32; 3] = size;
        let group = (odd == 0).then(|| "red".parse().expect("a name"));
        let mut item = NewItem {
            priority,
            queue,
            group,
            ..task(if odd == 1 { "training" } else { "selfplay" })
        };
        item.needs.demand = Demand { cpu_milli, memory_mib, gpu_milli, ..Demand::default() };
        item.needs.capabilities.extend((odd == 2).then(|| "gpu".to_owned()));
        item
    })
}

pub(super) fn node(node: usize, cpus: u32) -> Op {
    let capacity = Capacity {
        cpu_milli: cpus * 1_000,
        memory_mib: 400,
        gpu_devices: 2,
        ..Capacity::default()
    };
    Op::Node { node, capacity: (cpus > 0).then_some(capacity), by: ReportedBy::Operator }
}

fn crowded_history() -> impl Strategy<Value = Vec<(u64, Vec<Op>)>> {
    let long_claim = || {
        (claim(), 0..NODES).prop_map(|(claim, node)| Claim {
            node: node_id(node),
            lease: Span::seconds(3_600),
            ..claim
        })
    };
    let cap = prop::sample::select(vec![None, Some(10), Some(50), Some(101)]);
    let set_queue = (0..3_usize, settings(), cap).prop_map(|(queue, settings, max_priority)| {
        Op::Queue { queue, settings: QueueSettings { max_priority, ..settings } }
    });
    let op = prop_oneof![
        8 => vec(sized(), 1..4).prop_map(Op::Enqueue),
        4 => (sized(), 1..5_u32).prop_map(|(request, count)| Op::Array { request, count }),
        24 => long_claim().prop_map(Op::Claim),
        16 => (0..64_usize).prop_map(|pick| Op::Complete { pick, brings: Brings::Text }),
        2 => (0..64_usize).prop_map(|pick| Op::GiveBack { pick, delay: 0 }),
        2 => (1..30_u64).prop_map(Op::Cancel),
        2 => set_queue,
        1 => (1..30_u64, long_claim()).prop_map(|(id, claim)| Op::ClaimItem(id, claim)),
        1 => (0..NODES, 0..6_u32).prop_map(|(number, cpus)| node(number, cpus)),
        1 => (0..NODES).prop_map(Op::ExpireNode),
        1 => drain(),
    ];
    let step = prop_oneof![12 => 0..1_000_u64, 1 => Just(300_000_u64)];
    vec((step, vec(op, 1..4)), 1..60).prop_map(|mut entries| {
        let queues = (1..3).map(|queue| Op::Queue { queue, settings: QueueSettings::default() });
        let nodes = (0..NODES).map(|number| node(number, 4));
        entries.insert(0, (0, [Op::RaiseFormat].into_iter().chain(queues).chain(nodes).collect()));
        entries
    })
}

#[test]
fn reservations_and_caps_are_those_of_the_model() {
    let reserved = Cell::new(0);
    let played = runner(8, 1_500).run(&(crowded_history(), 2..6_usize), |(history, most)| {
        let bounds = Bounds { array_outstanding: most, ..Bounds::REAL };
        let machine = play_within(bounds, &history)?.machine;
        reserved.set(reserved.get() + machine.reservations().count());
        let text = serde_json::to_string(&machine.freeze()).expect("a snapshot");
        let restored: Machine = serde_json::from_str(&text).expect("the same snapshot");
        // The restored machine has the real bounds, within which more reservations may count.
        let kept: Vec<_> = restored.reservations().collect();
        let is_whole = machine.reservations().all(|it| kept.contains(&it));
        prop_assert!(is_whole);
        Ok(())
    });
    if let Err(error) = played {
        panic!("{error}");
    }
    assert!(reserved.get() > 500, "histories ended with only {} reservations", reserved.get());
}

#[test]
fn the_model_catches_planted_bugs_of_scheduling() {
    for bug in [Bug::NoReservations, Bug::NoCaps] {
        let mut runner = runner(9, 0);
        let histories = crowded_history();
        let mut draw = || histories.new_tree(&mut runner).expect("a history").current();
        assert!((0..100).any(|_| play(&draw(), Some(bug)).is_err()), "{bug:?} went unseen");
    }
}
