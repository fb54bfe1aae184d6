//! Tests of one queue and priority share the slots.

use super::changes::submit;
use super::{Bench, claimer, gauntlet, pair_result, task};
use crate::command::{Claim, Command};
use crate::id::{Token, WorkId};
use crate::queue::resources::{Capacity, ReportedBy};
use crate::run::{Openings, Play, RunSpec, Stop};
use crate::time::Span;

const TICKS: u64 = 360;

/// A gauntlet whose pairs take this many ticks.
#[derive(Clone, Copy)]
struct Test {
    ticks: u64,
    parallelism: u32,
    cpus: u32,
}

fn test(ticks: u64, parallelism: u32) -> Test {
    Test { ticks, parallelism, cpus: 1 }
}

impl Bench {
    fn submit_test(&mut self, number: usize, test: Test) {
        let RunSpec::Gauntlet(mut spec) = gauntlet() else { panic!("a gauntlet") };
        spec.baselines.truncate(1);
        spec.stop = Stop { pairs_min: 100_000, pairs_max: 100_000, ..spec.stop };
        let openings = Openings::Numbered(100_000);
        spec.play =
            Play { window: test.parallelism, runner: vec!["pair".into()], openings, ..spec.play };
        spec.play.demand.cpu_milli = 1_000 * test.cpus;
        self.apply(submit(&number.to_string(), RunSpec::Gauntlet(spec), &[])).unwrap();
        self.plan(&number.to_string());
    }

    fn with_cpus(cpus: u32) -> Self {
        let mut bench = Self::with_nodes(&[]);
        let capacity = Some(Capacity { cpu_milli: 1_000 * cpus, ..Capacity::default() });
        let node = "n".parse().unwrap();
        bench.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).unwrap();
        bench
    }

    fn claim_all(&mut self) -> Vec<(WorkId, Token)> {
        self.claim_as(Claim { limit: 32, lease: Span::seconds(600), ..claimer("n") })
    }

    fn test_of(&self, id: WorkId) -> Option<usize> {
        self.machine.item(id)?.origin()?.run.as_str().parse().ok()
    }
}

struct Played {
    /// The percentage of the used CPU time that each test got.
    shares: Vec<u64>,
    /// Pairs that did not follow one of their own test, and so had to start their engines.
    starts: usize,
}

fn shares(cpus: u32, tick: Span, head_start: u64, tests: &[Test]) -> Vec<u64> {
    play(cpus, tick, head_start, tests).shares
}

/// Plays the tests on one node. The first one has waited for `head_start` seconds.
fn play(cpus: u32, tick: Span, head_start: u64, tests: &[Test]) -> Played {
    let mut bench = Bench::with_cpus(cpus);
    for (number, test) in tests.iter().enumerate() {
        bench.submit_test(number, *test);
        bench.now = 1_000 * head_start;
    }
    let mut playing = Vec::new();
    let mut used = vec![0; tests.len()];
    let mut starts = 0;
    for at in 0..TICKS {
        let mut loaded = vec![0; tests.len()];
        for (_end, number, held) in playing.extract_if(.., |(end, _, _)| *end == at) {
            bench.complete_with(held, Some(pair_result(true))).unwrap();
            bench.plan(&format!("{number}"));
            loaded[number] += 1;
        }
        for held in bench.claim_all() {
            let number = bench.test_of(held.0).unwrap();
            if loaded[number] > 0 {
                loaded[number] -= 1;
            } else {
                starts += 1;
            }
            bench.start(held).unwrap();
            playing.push((at + tests[number].ticks, number, held));
        }
        playing.iter().for_each(|(_, number, _)| used[*number] += u64::from(tests[*number].cpus));
        bench.now += tick.0;
    }
    let all: u64 = used.iter().sum();
    Played { shares: used.iter().map(|own| 100 * own / all).collect(), starts }
}

#[test]
fn tests_that_outnumber_the_slots_take_turns_of_many_pairs() {
    let Played { shares, starts } = play(4, Span(100), 0, &[test(1, 8); 6]);
    assert!(shares.iter().all(|share| (15..=18).contains(share)), "{shares:?}");
    assert!(starts < 100, "{starts} of 1,440 pairs started their engines");
}

#[test]
fn tests_get_equal_time_whatever_their_games_their_parallelism_and_their_age() {
    for cpus in [1, 2, 4, 5] {
        let shares = shares(cpus, Span::seconds(1), 900, &[test(6, 64), test(3, 8), test(1, 8)]);
        assert!(shares.iter().all(|share| (30..=36).contains(share)), "{cpus} CPUs: {shares:?}");
    }
}

#[test]
fn a_test_leaves_to_the_others_what_its_parallelism_cannot_use() {
    let shares = shares(6, Span::seconds(1), 0, &[test(2, 1), test(6, 16), test(1, 16)]);
    assert_eq!(shares[0], 16);
    assert!(shares[1].abs_diff(shares[2]) <= 9, "{shares:?}");
}

#[test]
fn a_test_with_many_threads_gets_its_share_of_the_cpus() {
    for head_start in [0, 900] {
        let shares =
            shares(4, Span::seconds(1), head_start, &[test(2, 64), Test { cpus: 4, ..test(3, 8) }]);
        assert!((40..=60).contains(&shares[1]), "{shares:?}");
    }
}

#[test]
fn a_test_that_needs_the_whole_node_gets_its_share_beside_two_small_ones() {
    let tests = [test(2, 8), test(1, 8), Test { cpus: 4, ..test(1, 2) }];
    let shares = shares(4, Span::seconds(60), 0, &tests);
    assert!(shares.iter().all(|share| (28..=38).contains(share)), "{shares:?}");
}

#[test]
fn no_pair_passes_an_older_item() {
    let mut bench = Bench::with_cpus(100);
    bench.submit_test(0, test(1, 2));
    bench.now += 1;
    bench.enqueue(vec![task("training")]);
    bench.now += 1;
    bench.submit_test(1, test(1, 4));
    let claimed = bench.claim_all();
    let order = Vec::from_iter(claimed.iter().map(|(id, _)| bench.test_of(*id)));
    assert_eq!(order, [Some(0), None, Some(1), Some(0), Some(1), Some(1), Some(1)]);
}
