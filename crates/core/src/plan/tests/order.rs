//! No order of arrival, and no rhythm of planning, changes a verdict.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use proptest::prelude::*;
use ringrift_stats::chance::Chance;
use ringrift_stats::{Pentanomial, Status};

use super::rounds::{Reading, read};
use super::world::{Script, World};
use super::{gauntlet, tournament};
use crate::run::{RunOutcome, RunSpec, Score, Sprt, SprtModel, Verdict};

/// The verdict of one machine that plays round by round.
fn read_in_order(spec: &RunSpec, script: &Script) -> Reading {
    let RunSpec::Gauntlet(spec) = spec else { panic!("only gauntlets decide") };
    read(spec, |matchup, index| script.pair(u16::try_from(matchup).unwrap(), index))
}

fn word(outcome: &RunOutcome) -> &str {
    match outcome {
        RunOutcome::Verdict(verdict) => verdict.as_str(),
        RunOutcome::Failed { reason, message: _ } => reason,
        RunOutcome::Standings => "standings",
        RunOutcome::Succeeded => "succeeded",
        RunOutcome::Cancelled => "cancelled",
    }
}

/// Ways in which plays bring no score, all below what a run may lose: never, at times, one pair often.
const DEATHS: [fn(u16, u32) -> u16; 3] = [
    |_, _| 0,
    |matchup, index| {
        if (index + u32::from(matchup)).is_multiple_of(40) { 2 } else { 0 }
    },
    |matchup, index| {
        if matchup == 0 && index == 100 { 18 } else { 0 }
    },
];

fn scripts() -> impl Strategy<Value = Script> {
    let law = prop_oneof![
        Just([0.0159, 0.2189, 0.5303, 0.2189, 0.0159]),
        Just([0.01, 0.10, 0.50, 0.30, 0.09]),
        Just([0.09, 0.30, 0.50, 0.10, 0.01]),
        Just([0.02, 0.20, 0.46, 0.28, 0.04]),
    ];
    (law, any::<u64>(), 0..DEATHS.len()).prop_map(|(law, seed, deaths)| Script {
        law,
        seed,
        deaths: DEATHS[deaths],
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..Default::default() })]

    #[test]
    fn every_order_of_arrival_gives_the_verdict_of_one_machine(
        script in scripts(),
        baselines in 1_usize..4,
        window in 1_u32..60,
        pairs_min in 0_u32..30,
        more in 1_u32..200,
        queue_max in prop_oneof![Just(u64::MAX), 1..20_u64],
        schedules in prop::array::uniform3(any::<u64>()),
    ) {
        let spec = gauntlet(baselines, window, pairs_min, pairs_min + more);
        let expected = read_in_order(&spec, &script);
        for schedule in schedules {
            let mut world = World::new(spec.clone(), script.clone());
            world.queue_max = queue_max;
            let outcome = world.finish(schedule);
            prop_assert_eq!(word(&outcome), expected.word);
            prop_assert_eq!(&world.run.plan.decided, &expected.decided);
            prop_assert_eq!(crate::plan::plan(&world.run, u64::MAX), None, "an ended run asks for nothing");
        }
    }

    #[test]
    fn every_tournament_ends_with_all_its_pairs(
        script in scripts(),
        players in 2_usize..6,
        window in 1_u32..20,
        pairs in 1_u32..30,
        queue_max in prop_oneof![Just(u64::MAX), 1..20_u64],
        schedule in any::<u64>(),
    ) {
        let spec = tournament(players, window, pairs);
        let mut world = World::new(spec.clone(), script.clone());
        world.queue_max = queue_max;
        let outcome = world.finish(schedule);
        prop_assert_eq!(word(&outcome), "standings");
        let played: usize = world.run.ledger.pairs.iter().map(crate::run::Pairs::len).sum();
        prop_assert_eq!(played, spec.matchups() * pairs as usize);
    }
}

/// Both players are equal here, but won pairs end 2.5 times sooner, as they often do.
struct Race {
    script: Script,
    chance: Chance,
    finishes: BinaryHeap<Reverse<(u64, u32)>>,
}

impl Race {
    /// Slots that play at once: enough for the first arrivals to be mostly won ones.
    const SLOTS: u32 = 256;

    fn new(seed: u64) -> Self {
        Self {
            script: Script::equals(seed),
            chance: Chance::new(!seed),
            finishes: BinaryHeap::new(),
        }
    }

    fn start(&mut self, now: u64, index: u32) {
        let won = match self.script.pair(0, index) {
            [Score::Win, Score::Win | Score::Draw] => true,
            [Score::Win | Score::Draw | Score::Loss, _] => false,
        };
        let length = 200 + self.chance.bits() % 1_600;
        let length = if won { length * 2 / 5 } else { length };
        self.finishes.push(Reverse((now + length, index)));
    }

    fn next(&mut self) -> (u64, u32) {
        self.finishes.pop().unwrap().0
    }

    fn spec() -> RunSpec {
        let RunSpec::Gauntlet(mut spec) = gauntlet(1, Self::SLOTS, 1, 100_000) else { panic!() };
        spec.stop.sprt = Sprt {
            model: SprtModel::Normalized,
            elo0_milli: 0,
            elo1_milli: 30_000,
            alpha_ppm: 50_000,
            beta_ppm: 50_000,
        };
        RunSpec::Gauntlet(spec)
    }

    /// The real planner.
    fn in_index_order(mut self) -> bool {
        let mut world = World::new(Self::spec(), self.script.clone());
        let mut now = 0;
        let mut started = 0;
        while world.run.outcome.is_none() {
            world.plan_all();
            let asked = world.run.plan.next[0];
            (started..asked).for_each(|index| self.start(now, index));
            started = asked.max(started);
            if world.run.outcome.is_none() {
                let (finish, index) = self.next();
                now = finish;
                world.complete_index(index);
            }
        }
        world.run.outcome == Some(RunOutcome::Verdict(Verdict::Promote))
    }

    /// The behaviour of a runner that counts pairs in the order of arrival.
    fn in_arrival_order(mut self) -> bool {
        let RunSpec::Gauntlet(spec) = Self::spec() else { panic!() };
        let test = spec.test(0).unwrap();
        (0..Self::SLOTS).for_each(|index| self.start(0, index));
        let mut counts = Pentanomial::default();
        for fresh in Self::SLOTS.. {
            let (now, index) = self.next();
            counts.add(self.script.pair(0, index));
            match test.status(&counts) {
                Status::AcceptH1 => return true,
                Status::AcceptH0 => return false,
                Status::Continue => self.start(now, fresh),
            }
        }
        false
    }
}

#[test]
fn arrival_order_would_promote_equals_and_index_order_does_not() {
    const RUNS: u64 = 300;
    let share = |passes: fn(Race) -> bool| {
        (0..RUNS).filter(|seed| passes(Race::new(*seed))).count() as f64 / RUNS as f64
    };
    let index = share(Race::in_index_order);
    let arrival = share(Race::in_arrival_order);
    assert!(index <= 0.09, "index order promoted {index} of the equals");
    assert!(arrival >= 0.3, "arrival order promoted only {arrival}: the experiment is too tame");
}
