//! Nodes that are reserved for large items.

use super::{Bench, claimer, task};
use crate::command::{Claim, Command, FORMAT, FORMAT_10};
use crate::health::Absence;
use crate::id::{Token, WorkId};
use crate::queue::item::{Needs, NewItem};
use crate::queue::resources::{Capacity, Demand, ReportedBy};
use crate::queue::tenant::QueueSettings;
use crate::time::{Moment, Span};
use crate::{limits, preference};

/// CPUs, thousands of MiB, and GPUs. Each node has four of each.
type Size = [u32; 3];
const ONE_CPU: Size = [1, 0, 0];
const ALL_CPUS: Size = [4, 0, 0];

fn sized(size: Size, priority: u8) -> NewItem {
    let [cpu_milli, memory_mib, gpu_milli] = size.map(|amount| amount * 1_000);
    let demand = Demand { cpu_milli, memory_mib, gpu_milli, ..Demand::default() };
    NewItem { priority, needs: Needs { demand, ..Needs::default() }, ..task("a") }
}

fn claim(bench: &mut Bench, node: &str, limit: u32) -> Vec<(WorkId, Token)> {
    bench.claim_as(Claim { limit, lease: limits::LEASE_MAX, ..claimer(node) })
}

/// Claims far ahead, as a worker with short tasks does.
fn prefetch(bench: &mut Bench, node: &str) -> Vec<WorkId> {
    claim(bench, node, 256).into_iter().map(|(id, _)| id).collect()
}

/// Each node holds three small items of priority 10, and more of them wait.
fn busy(format: u16, nodes: &[&str], small: Size) -> (Bench, Vec<(WorkId, Token)>) {
    let mut bench = Bench::default();
    let mut held = Vec::new();
    bench.apply(Command::RaiseFormat { format }).unwrap();
    bench.enqueue(vec![sized(small, 10); 30]);
    for name in nodes {
        let capacity = Some(Capacity {
            cpu_milli: 4_000,
            memory_mib: 4_000,
            gpu_devices: 4,
            until: Some(Moment(7_200_000)),
            ..Capacity::default()
        });
        let node = name.parse().unwrap();
        bench.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).unwrap();
        held.extend(claim(&mut bench, name, 3));
    }
    (bench, held)
}

fn in_team(bench: &mut Bench, settings: QueueSettings, item: NewItem) -> NewItem {
    let item = NewItem { queue: "team".parse().unwrap(), ..item };
    bench.apply(Command::SetQueue { queue: item.queue.clone(), settings }).unwrap();
    item
}

fn reserved(bench: &Bench) -> Vec<&str> {
    bench.machine.reservations().map(|(node, _)| node.as_str()).collect()
}

#[test]
fn one_node_drains_for_a_large_item_of_any_resource() {
    for small in [ONE_CPU, [0, 1, 0], [0, 0, 1]] {
        let (mut bench, held) = busy(FORMAT, &["a", "b"], small);
        let large = bench.enqueue(vec![sized(small.map(|amount| amount * 4), 100)]);
        let why = |bench: &Bench, id| bench.machine.explain(&[]).why(id)[0].to_string();
        assert!(why(&bench, large[0]).contains("will be reserved"));
        assert!(bench.machine.claimable(&claimer("a")), "the reservation must reach the log");
        assert_eq!(prefetch(&mut bench, "a"), []);
        assert_eq!(prefetch(&mut bench, "b").len(), 1);
        assert!(why(&bench, large[0]).contains("; a is reserved for it"));
        assert!(why(&bench, WorkId(8)).contains("; a is reserved for w31"));
        for item in &held[..3] {
            assert!(!bench.machine.claimable(&claimer("a")));
            bench.complete(*item).unwrap();
        }
        assert_eq!(prefetch(&mut bench, "a"), large);
        assert!(bench.machine.facts.reservations.is_empty());
    }
}

#[test]
fn older_formats_and_work_of_one_size_reserve_no_node() {
    for (format, size) in [(FORMAT_10 - 1, ALL_CPUS), (FORMAT, ONE_CPU)] {
        let (mut bench, _) = busy(format, &["a"], ONE_CPU);
        bench.enqueue(vec![sized(size, 100); 2]);
        assert_eq!(prefetch(&mut bench, "a").len(), 1);
        assert!(reserved(&bench).is_empty() && !bench.machine.claimable(&claimer("a")));
    }
}

#[test]
fn an_item_that_could_not_start_on_the_idle_node_reserves_none() {
    let changes: [fn(&mut NewItem, &mut QueueSettings); 11] = [
        |item, _| item.needs.demand.memory_mib = 4_001,
        |item, _| item.needs.demand.disk_floor_mib = 1,
        |item, _| item.needs.demand.stay_s = 7_201,
        |item, _| item.needs.capabilities = ["cuda".into()].into(),
        |item, _| item.needs.capabilities = [preference::not_on(&claimer("a").node)].into(),
        |item, _| item.needs.labels = [("zone".into(), "b".into())].into(),
        |item, _| item.delay = Span(1),
        |item, _| item.priority = 0,
        |_, queue| queue.max_running = Some(0),
        |_, queue| queue.max_gpu_milli = Some(999),
        |_, queue| queue.max_priority = Some(0),
    ];
    for (case, change) in changes.into_iter().enumerate() {
        let (mut bench, _) = busy(FORMAT, &["a"], ONE_CPU);
        let mut large = sized([4, 0, 1], 100);
        let mut settings = QueueSettings::default();
        change(&mut large, &mut settings);
        let large = in_team(&mut bench, settings, large);
        bench.enqueue(vec![large]);
        assert_eq!(prefetch(&mut bench, "a").len(), 1, "case {case}");
    }
}

#[test]
fn a_reservation_ends_when_its_item_may_not_start_there() {
    let settings = QueueSettings { max_running: Some(0), ..QueueSettings::default() };
    for command in [
        Command::Cancel { work_id: WorkId(31) },
        Command::SetQueue { queue: "default".parse().unwrap(), settings },
        Command::SetHealth(Some(Absence { voters: 1, lost: 0, nodes: 3 })),
        Command::ExpireNode { node: claimer("a").node },
    ] {
        let (mut bench, _) = busy(FORMAT, &["a"], ONE_CPU);
        bench.enqueue(vec![sized(ALL_CPUS, 40)]);
        prefetch(&mut bench, "a");
        assert_eq!(reserved(&bench), ["a"]);
        bench.apply(command).unwrap();
        assert!(reserved(&bench).is_empty());
        prefetch(&mut bench, "a");
        assert!(bench.machine.facts.reservations.is_empty());
    }
}

#[test]
fn only_a_higher_band_or_other_resources_pass_a_reservation() {
    let (mut bench, _) = busy(FORMAT, &["a"], ONE_CPU);
    bench.enqueue(vec![sized(ALL_CPUS, 50)]);
    prefetch(&mut bench, "a");
    let underserved = in_team(&mut bench, QueueSettings::default(), sized(ONE_CPU, 59));
    bench.enqueue(vec![underserved]);
    assert_eq!(prefetch(&mut bench, "a"), []);
    let passing = bench.enqueue(vec![sized(ONE_CPU, 60), sized([0, 1, 1], 0), sized([0; 3], 0)]);
    assert_eq!(prefetch(&mut bench, "a"), passing);
}

#[test]
fn waiting_for_gpus_leaves_spare_cpus_in_use() {
    let (mut bench, _) = busy(FORMAT, &["a"], [2, 0, 4]);
    bench.enqueue(vec![sized(ONE_CPU, 0); 3]);
    assert_eq!(prefetch(&mut bench, "a").len(), 2);
}

#[test]
fn age_wins_a_reservation() {
    let (mut bench, _) = busy(FORMAT, &["a"], ONE_CPU);
    bench.enqueue(vec![sized(ALL_CPUS, 40)]);
    bench.now += limits::AGING_STEP.0;
    bench.enqueue(vec![sized(ONE_CPU, 50)]);
    assert_eq!(prefetch(&mut bench, "a"), []);
}

#[test]
fn a_long_wait_adds_a_few_nodes() {
    let nodes = ["a", "b", "c", "d"];
    let (mut bench, _) = busy(FORMAT, &nodes, ONE_CPU);
    bench.enqueue(vec![sized(ALL_CPUS, 100)]);
    for node in nodes {
        prefetch(&mut bench, node);
        bench.now += limits::RESERVATION_PATIENCE.0;
    }
    assert_eq!(reserved(&bench), ["a", "b", "c"]);
}

#[test]
fn an_array_reserves_as_many_nodes_as_its_queue_may_use() {
    let (mut bench, held) = busy(FORMAT, &["a", "b", "c"], ONE_CPU);
    let settings = QueueSettings { max_running: Some(2), ..QueueSettings::default() };
    let request = in_team(&mut bench, settings, sized(ALL_CPUS, 100));
    bench.apply(Command::EnqueueArray { request, count: 9 }).unwrap();
    assert_eq!(["a", "b", "c"].map(|node| prefetch(&mut bench, node).len()), [0, 0, 1]);
    for item in &held[3..6] {
        bench.complete(*item).unwrap();
    }
    assert_eq!(prefetch(&mut bench, "b"), [WorkId(32)]);
    assert_eq!(reserved(&bench), ["a"]);
}

#[test]
fn a_second_large_item_is_not_overtaken_later_in_the_same_claim() {
    for (format, granted, nodes) in [(FORMAT_10, 2, &["a"][..]), (FORMAT, 1, &["a", "b"])] {
        let (mut bench, held) = busy(format, &["a", "b"], ONE_CPU);
        bench.enqueue(vec![sized(ALL_CPUS, 50), sized(ONE_CPU, 50), sized(ALL_CPUS, 50)]);
        assert_eq!(prefetch(&mut bench, "a"), []);
        bench.complete(held[3]).unwrap();
        assert_eq!(prefetch(&mut bench, "b").len(), granted);
        assert_eq!(reserved(&bench), nodes);
    }
}
