//! The [copies of pairs](crate::run::copies): which are due, and what their results mean.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::command::{Command, FORMAT_11, FORMAT_WITH_REACTIONS, Refusal, Reply};
use crate::event::Event;
use crate::id::{NodeId, RunId, WorkId};
use crate::machine::items::admission::Source;
use crate::machine::{Machine, invalid};
use crate::plan::pair_item;
use crate::queue::item::{Item, Origin};
use crate::queue::pool;
use crate::run::copies::{OF_MATCHUP_MAX, PAIRS_PER_COMPARISON, PairCopies, REPLAY};
use crate::run::{Ending, Run, ScoredGame};
use crate::time::{Moment, Span};
use crate::{limits, preference};

/// Copies of one look. The next look finds the others.
const COPIES_AT_ONCE_MAX: usize = 64;
/// The newest pairs that give the usual time of a pair, and the fewest that do.
const TIMED_MAX: usize = 64;
const TIMED_MIN: usize = 5;
/// A pair is slow after so many times the median.
const SLOW_FACTOR: u64 = 3;

impl Machine {
    /// The copies of a run's pairs; `None` if it has had none.
    #[must_use]
    pub fn copies_of(&self, run: &RunId) -> Option<&PairCopies> {
        self.facts.copies.get(run)
    }

    /// The commands for the copies that are due. A run needs two nodes for them.
    #[must_use]
    pub fn next_copies(&self, now: Moment) -> Vec<Command> {
        let mut nodes = BTreeMap::<_, u32>::new();
        for node in self.facts.capacities.keys() {
            *nodes.entry(pool::of_runner(node.as_str())).or_default() += 1;
        }
        let may_have_some = |run: &&Run| {
            // The planner must find room for all its own items beside the copies.
            let items =
                run.spec.matchups() as u64 * (u64::from(run.spec.parallelism()) + OF_MATCHUP_MAX);
            self.facts.format >= FORMAT_WITH_REACTIONS
                && (1..=u64::from(limits::RUN_OUTSTANDING_MAX) / 2).contains(&items)
                && run.spec.play().is_some_and(|play| play.batch.is_none())
                && nodes.get(&run.spec.pool()) >= Some(&2)
                && self.copies_of(&run.id).is_none_or(|copies| copies.other == 0)
                && self.run_waits(&run.id).is_none()
                && self.index.classes < limits::CLASSES_MAX
                && self.room_for(run) > 0
        };
        let due = self.active_runs().filter(may_have_some).flat_map(|run| {
            let patience = self.patience(run);
            let open = (0..=u16::MAX).zip(&run.plan.decided).filter(|(_, it)| it.is_none());
            open.filter_map(move |(matchup, _)| {
                let slow =
                    patience.and_then(|patience| self.slow_pair(run, matchup, patience, now));
                let index = slow.or_else(|| self.pair_to_compare(run, matchup))?;
                Some(Command::CopyPair { run: run.id.clone(), matchup, index })
            })
        });
        due.take(COPIES_AT_ONCE_MAX).collect()
    }

    /// The time after which a pair is slow. It includes a hang in both games, since a copy must not excuse a contestant's fault.
    fn patience(&self, run: &Run) -> Option<Span> {
        let slow = self.usual_time_of_pair(run, TIMED_MIN)?.0.saturating_mul(SLOW_FACTOR);
        Some(Span(slow.saturating_add(2 * run.spec.play()?.reply_timeout.0)))
    }

    /// The median time of the newest pairs, with their wait for a slot; `None` for fewer than `least`.
    pub(in crate::machine) fn usual_time_of_pair(&self, run: &Run, least: usize) -> Option<Span> {
        let newest = run.ledger.pairs.iter().flat_map(|pairs| {
            let indexes = (0..pairs.last_key().map_or(0, |last| last + 1)).rev().take(TIMED_MAX);
            indexes.filter_map(|index| pairs.get(&index))
        });
        let time = |pair: &crate::run::Pair| Some(pair.at.since(self.item(pair.work_id)?.created));
        let mut times: Vec<Span> = newest.take(TIMED_MAX).filter_map(time).collect();
        if times.len() < least {
            return None;
        }
        times.sort_unstable();
        times.get(times.len() / 2).copied()
    }

    fn items_of(&self, run: &RunId, matchup: u16) -> impl Iterator<Item = (&Item, &Origin)> {
        let span = (matchup, WorkId(u64::MIN))..=(matchup, WorkId(u64::MAX));
        let ids = self.index.runs.get(run).map(|of_run| of_run.outstanding.range(span));
        ids.into_iter()
            .flatten()
            .filter_map(|(_, id)| self.item(*id))
            .filter_map(|item| Some((item, item.origin()?)))
    }

    /// The oldest pair of a match-up, if it is slow and has had no copy.
    fn slow_pair(&self, run: &Run, matchup: u16, patience: Span, now: Moment) -> Option<u32> {
        let (item, origin) = self.items_of(&run.id, matchup).find(|(_, it)| !it.is_copy())?;
        let is_slow = now.since(item.state.lease()?.started?) > patience;
        (is_slow
            && !origin.is_trial()
            && run.spec.is_repeatable(matchup)
            && self.copy_of(run, origin).is_none())
        .then_some(origin.index)
    }

    /// A match-up has one copy to compare at a time.
    fn pair_to_compare(&self, run: &Run, matchup: u16) -> Option<u32> {
        let last = self.copies_of(&run.id).and_then(|copies| copies.compared.get(&matchup));
        let index = last.map_or(PAIRS_PER_COMPARISON - 1, |last| last + PAIRS_PER_COMPARISON);
        let is_due = run.ledger.pairs.get(usize::from(matchup))?.contains_key(&index)
            && run.spec.has_fixed_effort(matchup)
            && !self.items_of(&run.id, matchup).any(|(_, it)| it.is_copy());
        is_due.then_some(index)
    }

    pub(in crate::machine) fn copy_pair(
        &mut self,
        id: &RunId,
        matchup: u16,
        index: u32,
    ) -> Result<Reply, Refusal> {
        let run = self.active_run(id)?;
        let origin = Origin { run: id.clone(), matchup, index, replay: REPLAY };
        let pairs = run.ledger.pairs.get(usize::from(matchup));
        let (pairs, mut copy) =
            pairs.zip(pair_item(run, origin)).ok_or_else(|| invalid("matchup", "is not known"))?;
        // The run may have been suspended since the leader looked.
        if self.facts.format >= FORMAT_11 && self.run_waits(id).is_some() {
            return Ok(Reply::Done);
        }
        let accepted = pairs.get(&index).map(|pair| &pair.node);
        let first = self.items_of(id, matchup).find(|(_, it)| it.index == index);
        // The first item has failed meanwhile, or its match-up is decided.
        let Some(node) = accepted.or(first.and_then(|(item, _)| item.last_node.as_ref())) else {
            return Ok(Reply::Done);
        };
        preference::add(&mut copy.needs.capabilities, [preference::not_on(node)]);
        let is_compared = accepted.is_some() && (index + 1).is_multiple_of(PAIRS_PER_COMPARISON);
        let copy = [copy];
        let has_had_one =
            copy[0].key.as_ref().is_some_and(|key| self.keyed(&run.queue, key).is_some());
        if !has_had_one {
            let admissions = self.examine(&copy, Source::Planner)?;
            let added = self.admit_all(copy, admissions);
            self.facts.totals.planned += added.iter().filter(|(_, fresh)| *fresh).count() as u64;
        }
        let copies = self.facts.copies.entry(id.clone()).or_default();
        copies.compared.extend(is_compared.then_some((matchup, index)));
        Ok(Reply::Done)
    }

    /// Cancels the other item of a pair that has its result.
    pub(super) fn cancel_twin(&mut self, origin: &Origin) {
        let twin = if origin.is_copy() {
            self.items_of(&origin.run, origin.matchup)
                .find(|(_, it)| it.index == origin.index && !it.is_copy())
                .map(|(item, _)| item)
        } else {
            self.copies_of(&origin.run).and_then(|_| self.copy_of(self.run(&origin.run)?, origin))
        };
        if let Some(id) = twin.filter(|item| item.state.ended().is_none()).map(|item| item.id) {
            self.mark_cancelled(id);
        }
    }

    fn copy_of(&self, run: &Run, origin: &Origin) -> Option<&Item> {
        self.keyed(&run.queue, &pair_item(run, Origin { replay: REPLAY, ..origin.clone() })?.key?)
    }

    /// Compares the result of a copy with the accepted one. A fault says nothing about the moves that would have followed.
    pub(super) fn compare_copy(&mut self, origin: &Origin, node: &NodeId, games: [ScoredGame; 2]) {
        let pairs =
            self.run(&origin.run).and_then(|run| run.ledger.pairs.get(usize::from(origin.matchup)));
        let Some(first) = pairs.and_then(|pairs| pairs.get(&origin.index)).cloned() else { return };
        let is_whole = |game: &ScoredGame| {
            !matches!(game.ending, Ending::Crash | Ending::Hang | Ending::TimeLoss)
        };
        if !first.games.iter().chain(&games).all(is_whole) {
            return;
        }
        let Some(copies) = self.facts.copies.get_mut(&origin.run) else { return };
        if first.games == games {
            // A faulty node agrees with itself.
            copies.same += u32::from(first.node != *node);
            return;
        }
        copies.other += 1;
        let Origin { run, matchup, index, replay: _ } = origin.clone();
        self.record(Event::PairDiffers { run, matchup, index, nodes: [first.node, node.clone()] });
    }
}
