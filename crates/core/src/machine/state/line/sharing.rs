//! The tests of one queue and one priority are rivals, and share the slots. A test is a gauntlet, a tournament or an Optimization.
//!
//! Example: `ltc` has 500 pairs in line and plays on 7 slots. `stc` came later and plays on 1. It is served less, so its pairs go
//! first until both play on 4. A test's service is the CPU time that it has played, and an advance for each pair that it holds.
//! The advance divides the slots at once. The time decides the odd ones, and all of them if there are fewer slots than tests.
//! Those slots change hands only after a turn, since a node must then start other engines.
//!
//! Only the least served rival stands in line, with the age of its own pair. So no pair passes an older item of a Job.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::{Head, Lane};
use crate::command::FORMAT_12;
use crate::id::{QueueName, RunId, WorkId};
use crate::machine::Machine;
use crate::machine::callers::is_kept_for;
use crate::machine::state::facts::Facts;
use crate::machine::state::index::Index;
use crate::preference;
use crate::queue::item::{Lease, Needs, NewItem};
use crate::queue::resources::Demand;
use crate::queue::work_type::PAIR;
use crate::time::Span;

/// A pair counts as one CPU, or as those that it reserves.
const CPU_MILLI_MIN: u32 = 1_000;
/// The time that a held pair counts for. It is longer than most pairs, or the slots would swing from one test to another as pairs end.
const ADVANCE: Span = Span::seconds(600);
/// No test falls further behind than a pair of this length. So a pause, or a low parallelism, gives it no claim to the next days.
const LAG_MAX: Span = Span::seconds(3_600);
/// The test that has played most has had at least so many turns, so the shares are about equal at any moment.
const TURNS_MIN: u64 = 8;
/// Some starts of an engine.
const TURN_MIN: Span = Span(1 << 11);
/// About four minutes. Two turns are shorter than the advance, so a turn moves only an odd slot.
const TURN_MAX: Span = Span(1 << 18);

/// The milliseconds of CPU time that tests have played, by queue and priority. Only their differences matter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct PlayingTimes(BTreeMap<QueueName, BTreeMap<u8, Times>>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Times {
    /// The time of the test that has played most. A new one begins there.
    most: u64,
    of_test: BTreeMap<RunId, u64>,
}

impl Times {
    fn of(&self, test: &RunId) -> u64 {
        self.of_test.get(test).copied().unwrap_or(self.most)
    }

    /// The time by which a test is ordered. It falls during a turn, so the test keeps its slot, and leaps when the turn ends.
    fn in_turns(&self, test: &RunId) -> u64 {
        // With a power of two, a turn that grows still ends where a shorter one would.
        let turn = 1 << (self.most / TURNS_MIN).clamp(TURN_MIN.0, TURN_MAX.0).ilog2();
        let time = self.of(test);
        let played_in_turn = time % turn;
        let turn_end = (time - played_in_turn).saturating_add(turn);
        turn_end - played_in_turn
    }

    fn enter(&mut self, test: &RunId) {
        if !self.of_test.contains_key(test) {
            self.of_test.insert(test.clone(), self.most);
        }
    }

    fn add(&mut self, test: &RunId, time: u64, lag_max: u64) {
        let own = self.of(test).saturating_add(time);
        self.of_test.insert(test.clone(), own);
        self.most = self.most.max(own);
        for time in self.of_test.values_mut() {
            *time = (*time).max(self.most.saturating_sub(lag_max));
        }
    }
}

impl PlayingTimes {
    /// Forgets a test that has ended.
    pub(in crate::machine) fn forget(&mut self, test: &RunId) {
        self.0.retain(|_queue, priorities| {
            priorities.retain(|_priority, times| {
                times.of_test.remove(test);
                !times.of_test.is_empty()
            });
            !priorities.is_empty()
        });
    }
}

/// The test that a run is or belongs to. The matches of a Training are none: it needs the oldest one first.
fn test_of<'a>(facts: &'a Facts, run: &'a RunId) -> Option<&'a RunId> {
    facts.runs.get(run)?.spec.play()?;
    if facts.trainings.keys().any(|training| is_kept_for(training, run)) {
        return None;
    }
    Some(facts.optimizations.keys().find(|search| is_kept_for(search, run)).unwrap_or(run))
}

/// Whether these are the needs of a pair's copy. Its test waits for it, so it keeps its place in line.
pub(super) fn is_copy(needs: &Needs) -> bool {
    preference::avoids_for(&needs.capabilities, Span(0)).is_some()
}

/// The milliseconds of CPU time that a pair takes in this time.
fn cpu_time(time: Span, demand: &Demand) -> u64 {
    time.0.saturating_mul(demand.cpu_milli.max(CPU_MILLI_MIN).into()) / 1_000
}

impl Machine {
    /// Adds the time of a completed item to its test, if it has one.
    pub(in crate::machine) fn count_playing_time(&mut self, id: WorkId, lease: &Lease) {
        let Some(item) = self.facts.items.get(&id) else { return };
        let NewItem { queue, work_type, priority, needs, .. } = &item.request;
        if self.facts.format < FORMAT_12 || work_type != PAIR {
            return;
        }
        let mut all = core::mem::take(&mut self.facts.playing_times.0);
        if let Some(test) = item.origin().and_then(|origin| test_of(&self.facts, &origin.run)) {
            let times = all.entry(queue.clone()).or_default().entry(*priority).or_default();
            let mut lag_max = cpu_time(LAG_MAX, &needs.demand);
            for (rival, demand) in self.waiting_tests(queue, *priority) {
                times.enter(rival);
                lag_max = lag_max.max(cpu_time(LAG_MAX, demand));
            }
            let played = lease.started.map_or(Span(0), |started| self.facts.now.since(started));
            // Tests of the shortest pairs must take turns too.
            times.add(test, cpu_time(played.max(Span(1)), &needs.demand), lag_max);
        }
        self.facts.playing_times.0 = all;
    }

    /// The tests that have pairs in line, with the demand of those.
    fn waiting_tests(&self, queue: &QueueName, priority: u8) -> Vec<(&RunId, &Demand)> {
        let classes = self.index.types.get(PAIR).and_then(|pairs| pairs.lanes.get(queue));
        let mut tests = Vec::new();
        for (needs, class) in classes.into_iter().flatten() {
            let lines = class.by_run.keys().filter(|(own, _run)| *own == Reverse(priority));
            let waiting = lines.filter_map(|(_priority, run)| test_of(&self.facts, run.as_ref()?));
            tests.extend(waiting.map(|test| (test, &needs.demand)));
        }
        tests
    }
}

/// The heads of rivals, each with the service that its test would have with it.
pub(super) type Rivals = BTreeSet<(u64, Head)>;

/// A test during one claim.
#[derive(Debug, Clone, Copy)]
pub(super) struct Test<'a> {
    run: &'a RunId,
    priority: u8,
    /// Its pairs that nodes hold, with those of this claim.
    held: u64,
    time: u64,
}

impl<'a> Test<'a> {
    pub(super) fn of(
        facts: &'a Facts,
        index: &Index,
        run: &'a RunId,
        queue: &QueueName,
        priority: u8,
    ) -> Option<Self> {
        let test = test_of(facts, run)?;
        let times = facts.playing_times.0.get(queue).and_then(|of_queue| of_queue.get(&priority));
        let time = times.map_or(0, |times| times.in_turns(test));
        let held = index.runs.get(run).map_or(0, |of_run| of_run.claimed + of_run.running);
        Some(Self { run, priority, held, time })
    }
}

impl Lane<'_> {
    fn priority_of_test(&self, head: Head) -> Option<u8> {
        self.lines[head.line].test.map(|test| test.priority)
    }

    /// Whether both are pairs of rivals.
    pub(super) fn are_rivals(&self, one: Head, other: Head) -> bool {
        let priority = self.priority_of_test(one);
        priority.is_some() && priority == self.priority_of_test(other)
    }

    /// The same for a head and an item of this queue that is the head of no line.
    pub(super) fn is_rival(&self, facts: &Facts, head: Head, other: WorkId) -> bool {
        facts.items.get(&other).is_some_and(|item| {
            self.priority_of_test(head) == Some(item.request.priority)
                && item.request.work_type == PAIR
                && !is_copy(&item.request.needs)
                && item.origin().is_some_and(|origin| test_of(facts, &origin.run).is_some())
        })
    }

    /// The order of a pair among its rivals, if its test held `more` pairs than it does.
    pub(super) fn turn(&self, head: Head, more: u64) -> (u64, Head) {
        let line = &self.lines[head.line];
        let (held, time) = line.test.map_or((0, 0), |test| (test.held, test.time));
        (time.saturating_add((held + more + 1) * cpu_time(ADVANCE, line.demand)), head)
    }

    pub(super) fn add_head(&mut self, head: Head) {
        if let Some(priority) = self.priority_of_test(head) {
            let turn = self.turn(head, 0);
            self.change_rivals(priority, |rivals| rivals.insert(turn));
        } else {
            self.heads.insert(head);
        }
    }

    pub(super) fn pop_head(&mut self) -> Option<Head> {
        let head = self.heads.pop_first()?;
        self.remove_rival(head);
        Some(head)
    }

    fn remove_rival(&mut self, head: Head) {
        if let Some(priority) = self.priority_of_test(head) {
            let turn = self.turn(head, 0);
            self.change_rivals(priority, |rivals| rivals.remove(&turn));
        }
    }

    /// Keeps the least served of them in line.
    fn change_rivals(&mut self, priority: u8, change: impl FnOnce(&mut Rivals) -> bool) {
        let rivals = self.rivals.entry(priority).or_default();
        if let Some((_service, least)) = rivals.first() {
            self.heads.remove(least);
        }
        change(rivals);
        self.heads.extend(rivals.first().map(|(_service, least)| *least));
    }

    /// Counts an item that the claimer gets, if it is the pair of a test.
    pub(super) fn count_pair(&mut self, facts: &Facts, id: WorkId) {
        if self.rivals.is_empty() {
            return;
        }
        let Some(origin) = facts.items.get(&id).and_then(|item| item.origin()) else { return };
        let is_own = |test: &Test<'_>| *test.run == origin.run;
        let heads = self.rivals.values().flatten().map(|(_service, head)| *head);
        let own = heads.filter(|head| self.lines[head.line].test.as_ref().is_some_and(is_own));
        let own: Vec<Head> = own.collect();
        for head in &own {
            self.remove_rival(*head);
        }
        for test in self.lines.iter_mut().filter_map(|line| line.test.as_mut()) {
            test.held += u64::from(is_own(test));
        }
        for head in own {
            self.add_head(head);
        }
    }
}
