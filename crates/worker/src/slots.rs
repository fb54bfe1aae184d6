//! The slots of this node, and the items that wait for one.
//!
//! A claim takes some milliseconds. If tasks are shorter, the slots would be idle half of the time. So the worker claims
//! more items than it has free slots, as many as its slots will do in a fifth of a second.
//!
//! The worker keeps separate durations for pairs and programs. Example: a node plays shards of a minute, and then a gate with pairs of 5 ms. It holds
//! 2 pairs in advance after the first one, and 40 after the twentieth. When a claim brings shards again, it keeps one for each
//! slot and gives the others back at once.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_spec::limits;
use ringrift_spec::program::work_type::PAIR;
use ringrift_supervisor::BATCH_TIME_MAX;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// Work that is held in advance, as time. A claim takes some milliseconds, and each costs all voters a log entry: one
/// that brings five items costs no more than one that brings a single item.
const HELD_AHEAD: Duration = Duration::from_millis(200);
/// Items held in advance for each slot. A persistent program can do thousands of tasks a second.
const AHEAD_OF_SLOT_MAX: u32 = 256;
/// The next claim is sent when a quarter of these items is left. That is the work of up to 50 ms, and of at least one batch.
const LOW_PART: u32 = 4;
/// Items that waited for longer are given back: the tasks before them turned out to be long.
const WAIT_MAX: Duration = Duration::from_millis(400);
/// A claim for items in advance waits this long. Work that comes later may be of another kind, with long tasks.
const AHEAD_WAIT_MAX: Duration = Duration::from_millis(500);
/// Work of one batch, as time: half of what its supervisor allows, so that most batches are done whole.
const BATCH_TIME: Duration = BATCH_TIME_MAX.checked_div(2).unwrap();
/// The most tasks in one batch. With larger ones, a node with one slot would claim only when it is idle.
const BATCH_TASKS_MAX: usize = (AHEAD_OF_SLOT_MAX / LOW_PART) as usize;
/// Attempts whose mean duration says how many items to hold.
const REMEMBERED: usize = 32;
/// After a change of the work type, each attempt that ends allows this many more items in advance.
const AHEAD_OF_ATTEMPT: u32 = 2;
/// A slot waits for the report of a pair for at most this part of a pair's time, so a slow link costs little.
const REPORT_WAIT_PART: u32 = 20;

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Slots {
    permits: Arc<Semaphore>,
    state: Arc<Mutex<State>>,
    /// Told when a place is free.
    freed: Arc<Notify>,
}

#[derive(Debug)]
struct State {
    slots: u32,
    programs: Workload,
    pairs: Workload,
    /// The work type of the last claimed item. The next claim probably brings more of it.
    newest: WorkType,
    /// The most items to hold in advance. When the work type changes, it starts at the number that was allowed until then.
    ahead_max: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WorkType {
    Process,
    Pair,
}

/// The items of one work type on this node.
#[derive(Debug, Default)]
struct Workload {
    /// Items that have a slot or wait for one.
    taken: u32,
    /// How long the last attempts took.
    took: VecDeque<Duration>,
    /// The value of [`Self::is_long`] when `took` was last cleared.
    was_long: bool,
}

/// The place of an item that waits for a slot.
#[derive(Debug)]
pub(super) struct Place {
    slots: Slots,
    work_type: WorkType,
}

/// A slot that a batch holds. If a task still runs when the batch ends, that task keeps the slot.
#[derive(Debug)]
pub(super) struct Turn {
    slots: Slots,
    work_type: WorkType,
    permit: OwnedSemaphorePermit,
}

/// The slot of an item that runs. Dropping it makes room for the next one.
#[derive(Debug)]
pub(super) struct Slot {
    place: Place,
    /// `None` if it was taken before this agent began, and there are fewer slots now.
    _permit: Option<OwnedSemaphorePermit>,
}

impl Slots {
    pub(super) fn new(slots: u32) -> Self {
        let permits = Semaphore::new(usize::try_from(slots).unwrap_or(0));
        let state = State {
            slots,
            programs: Default::default(),
            pairs: Default::default(),
            newest: WorkType::Process,
            ahead_max: u32::MAX,
        };
        Self {
            permits: Arc::new(permits),
            state: Arc::new(Mutex::new(state)),
            freed: Arc::default(),
        }
    }

    pub(super) fn add_one(&self) {
        self.state().slots += 1;
        self.permits.add_permits(1);
    }

    // No code panics while it holds this lock.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The number of items to claim now; 0 if enough wait.
    pub(super) fn wanted(&self) -> u32 {
        self.state().wanted()
    }

    /// Whether an item has a slot or waits for one.
    pub(super) fn are_used(&self) -> bool {
        self.state().taken() > 0
    }

    /// The longest time that the next claim may wait for work.
    pub(super) fn patience(&self) -> Duration {
        if self.state().ahead() > 0 { AHEAD_WAIT_MAX } else { Duration::MAX }
    }

    /// Forgets how long the last attempts took. No item is held in advance until one ends.
    pub(super) fn forget(&self) {
        let mut state = self.state();
        state.programs.forget();
        state.pairs.forget();
    }

    /// The number of items to keep from the start of a claim. If long work of another type arrives, it ends once each slot has one such item.
    pub(super) fn count_to_keep<'a>(&self, work_types: impl Iterator<Item = &'a str>) -> usize {
        let state = self.state();
        let mut count = 0;
        let mut long = 0;
        for work_type in work_types.map(WorkType::of) {
            count += 1;
            let workload = state.workload(work_type);
            if work_type != state.newest && workload.is_long() {
                long += 1;
                if workload.taken.saturating_add(long) >= state.slots {
                    break;
                }
            }
        }
        count
    }

    /// The size of the batches into which this many claimed items are divided. Each slot gets some of them.
    pub(super) fn batch_size(&self, items: usize) -> usize {
        let state = self.state();
        let fit = usize::try_from(state.programs.attempts_in(BATCH_TIME)).unwrap_or(usize::MAX);
        let share = items.div_ceil(usize::try_from(state.slots.max(1)).unwrap_or(usize::MAX));
        fit.min(share).clamp(1, BATCH_TASKS_MAX)
    }

    /// Completes when an item has left its slot.
    pub(super) async fn freed(&self) {
        self.freed.notified().await;
    }

    pub(super) fn take_place(&self, work_type: &str) -> Place {
        let mut state = self.state();
        let work_type = WorkType::of(work_type);
        if work_type != state.newest {
            state.ahead_max = state.ahead();
        }
        state.newest = work_type;
        let taken = &mut state.workload_mut(work_type).taken;
        *taken = taken.saturating_add(1);
        Place { slots: self.clone(), work_type }
    }
}

impl WorkType {
    fn of(name: &str) -> Self {
        if name == PAIR { Self::Pair } else { Self::Process }
    }
}

impl State {
    const fn workload(&self, work_type: WorkType) -> &Workload {
        match work_type {
            WorkType::Process => &self.programs,
            WorkType::Pair => &self.pairs,
        }
    }

    const fn workload_mut(&mut self, work_type: WorkType) -> &mut Workload {
        match work_type {
            WorkType::Process => &mut self.programs,
            WorkType::Pair => &mut self.pairs,
        }
    }

    const fn taken(&self) -> u32 {
        self.programs.taken.saturating_add(self.pairs.taken)
    }

    fn wanted(&self) -> u32 {
        let ahead = self.ahead();
        let room = self.slots.saturating_add(ahead).saturating_sub(self.taken());
        let is_low = self.taken() < self.slots.saturating_add(ahead / LOW_PART);
        // A claim for each item that ends would cost as much as the items.
        if is_low || u64::from(room) >= limits::CLAIM_ITEMS_MAX as u64 { room } else { 0 }
    }

    /// Example: attempts take 5 ms, so each slot ends 40 of them in 200 ms. Two slots hold 80 in advance.
    fn ahead(&self) -> u32 {
        let of_slot = self.workload(self.newest).attempts_in(HELD_AHEAD).min(AHEAD_OF_SLOT_MAX);
        self.slots.saturating_mul(of_slot).min(self.ahead_max)
    }

    /// Remembers how long each of `count` attempts took.
    fn note(&mut self, work_type: WorkType, count: u32, each: Duration) {
        let took = &mut self.workload_mut(work_type).took;
        took.extend((0..count).map(|_| each));
        took.drain(..took.len().saturating_sub(REMEMBERED));
        if work_type == self.newest {
            self.ahead_max = self.ahead_max.saturating_add(count.saturating_mul(AHEAD_OF_ATTEMPT));
        }
    }
}

impl Workload {
    /// The attempts that one slot ends in this time, judged by the last ones; 0 if none is known.
    fn attempts_in(&self, time: Duration) -> u32 {
        let took = self.took.iter().sum::<Duration>().as_micros().max(1);
        u32::try_from(time.as_micros() * self.took.len() as u128 / took).unwrap_or(u32::MAX)
    }

    /// The mean time of the last attempts; zero if none is known.
    fn mean(&self) -> Duration {
        let count = u32::try_from(self.took.len()).unwrap_or(u32::MAX);
        self.took.iter().sum::<Duration>().checked_div(count).unwrap_or_default()
    }

    /// Whether its attempts are known to take too long to be held in advance.
    fn is_long(&self) -> bool {
        if self.took.is_empty() { self.was_long } else { self.attempts_in(HELD_AHEAD) == 0 }
    }

    fn forget(&mut self) {
        self.was_long = self.is_long();
        self.took.clear();
    }
}

impl Place {
    /// Waits for a slot. `None` if that takes too long, and another node should have the item.
    pub(super) async fn slot(self) -> Option<Slot> {
        let turn = self.turn().await?;
        Some(self.into_slot(turn))
    }

    /// The same for a batch that begins with this item.
    pub(super) async fn turn(&self) -> Option<Turn> {
        let permit = Arc::clone(&self.slots.permits).acquire_owned();
        match tokio::time::timeout(WAIT_MAX, permit).await {
            Ok(permit) => Some(Turn {
                slots: self.slots.clone(),
                work_type: self.work_type,
                permit: permit.ok()?,
            }),
            Err(_elapsed) => {
                // The tasks that run now are longer than the last ones.
                self.slots.forget();
                None
            }
        }
    }

    pub(super) fn into_slot(self, turn: Turn) -> Slot {
        Slot { place: self, _permit: Some(turn.permit) }
    }

    /// The slot of a program that runs already.
    pub(super) fn of_running(self) -> Slot {
        let permit = Arc::clone(&self.slots.permits).try_acquire_owned();
        Slot { place: self, _permit: permit.ok() }
    }
}

impl Slot {
    /// The number of other slots that are free.
    pub(super) fn free_beside(&self) -> usize {
        self.place.slots.permits.available_permits()
    }

    /// Makes room for the next item, and remembers how long this one took. Returns whether no other item is
    /// here.
    pub(super) fn leave(self, took: Duration) -> bool {
        let mut state = self.place.slots.state();
        state.note(self.place.work_type, 1, took);
        state.taken() <= 1
    }

    /// Whether the next pair is claimed only when a slot is free, after one that took this long.
    pub(super) fn has_long_pairs(&self, took: Duration) -> bool {
        self.time_of_pair(took) > HELD_AHEAD
    }

    fn time_of_pair(&self, took: Duration) -> Duration {
        self.place.slots.state().pairs.mean().max(took)
    }

    /// Leaves after the `report` of a test's pair. A claim that overtook the result would count the pair as held, and the slot
    /// would go to another test.
    pub(super) async fn leave_after<T>(
        self,
        took: Duration,
        mut report: impl Future<Output = T> + Unpin,
    ) -> T {
        let wait_max = self.time_of_pair(took) / REPORT_WAIT_PART;
        let reported = tokio::time::timeout(wait_max, &mut report).await;
        self.leave(took);
        match reported {
            Ok(end) => end,
            Err(_elapsed) => report.await,
        }
    }
}

impl Turn {
    /// The number of other slots that are free.
    pub(super) fn free_beside(&self) -> usize {
        self.slots.permits.available_permits()
    }

    /// Remembers how long the `count` tasks of a batch took together.
    pub(super) fn note(&self, count: usize, took: Duration) {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.slots.state().note(self.work_type, count, took / count.max(1));
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.slots.state();
        let taken = &mut state.workload_mut(self.work_type).taken;
        *taken = taken.saturating_sub(1);
        drop(state);
        self.slots.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use ringrift_spec::program::work_type::PROCESS;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn no_claim_follows_a_pair_before_its_report_unless_that_is_slow() {
        let slots = Slots::new(1);
        for (report_takes, wanted) in [(40 * MS, 0), (60 * MS, 1)] {
            let slot = slots.take_place(PAIR).slot().await.unwrap();
            let report = std::pin::pin!(async {
                tokio::time::sleep(report_takes).await;
                slots.wanted()
            });
            assert_eq!(slot.leave_after(1_000 * MS, report).await, wanted);
            assert_eq!(slots.wanted(), 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn short_tasks_are_claimed_in_advance_and_long_ones_are_not() {
        let slots = Slots::new(2);
        assert_eq!(slots.wanted(), 2, "nothing is known yet");
        for _ in 0..REMEMBERED {
            slots.take_place(PROCESS).slot().await.unwrap().leave(5 * MS);
        }
        assert_eq!((slots.wanted(), slots.patience()), (82, AHEAD_WAIT_MAX));
        let mut places: Vec<Place> = (0..22).map(|_| slots.take_place(PROCESS)).collect();
        assert_eq!(slots.wanted(), 0, "a quarter of them still wait");
        drop(places.pop());
        assert_eq!(slots.wanted(), 61);
        places.pop().unwrap().slot().await.unwrap().leave(60_000 * MS);
        assert_eq!(slots.wanted(), 0, "one of the last was long");
        drop(places);
        assert_eq!((slots.wanted(), slots.patience()), (2, Duration::MAX));
    }

    async fn run(slots: &Slots, work_type: &str, took: Duration) {
        slots.take_place(work_type).slot().await.unwrap().leave(took);
    }

    #[tokio::test(start_paused = true)]
    async fn short_pairs_between_long_programs_are_claimed_in_advance_step_by_step() {
        let slots = Slots::new(1);
        for _gate in 0..2 {
            run(&slots, PROCESS, 60_000 * MS).await;
            let mut wanted = Vec::new();
            for _ in 0..21 {
                run(&slots, PAIR, 5 * MS).await;
                wanted.push(slots.wanted());
            }
            assert_eq!([0, 1, 19, 20].map(|at| wanted[at]), [3, 5, 41, 41]);
        }
        let shard = slots.take_place(PROCESS);
        assert_eq!(slots.wanted(), 0, "the next items are probably long too");
        drop(shard);
    }

    #[tokio::test(start_paused = true)]
    async fn a_claim_for_short_pairs_keeps_long_programs_only_for_the_slots_without_one() {
        let slots = Slots::new(2);
        let kept =
            || slots.count_to_keep([PAIR, PROCESS, PAIR, PROCESS, PAIR, PROCESS].into_iter());
        run(&slots, PAIR, MS).await;
        assert_eq!(kept(), 6, "no program is known to be long");
        run(&slots, PROCESS, 300 * MS).await;
        let shard = slots.take_place(PROCESS).slot().await.unwrap();
        run(&slots, PAIR, MS).await;
        assert_eq!(kept(), 2);
        drop(shard);
        assert_eq!(kept(), 4);
        slots.forget();
        assert_eq!(kept(), 4, "an idle time does not make programs short");
        run(&slots, PROCESS, MS).await;
        run(&slots, PAIR, MS).await;
        assert_eq!(kept(), 6);
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_between_two_short_work_types_holds_as_many_as_before() {
        let slots = Slots::new(1);
        for work_type in [PROCESS, PAIR, PROCESS] {
            run(&slots, work_type, 5 * MS).await;
            assert_eq!(slots.wanted(), 41);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_short_program_between_slower_pairs_brings_no_large_claim() {
        let slots = Slots::new(1);
        run(&slots, PAIR, 150 * MS).await;
        run(&slots, PROCESS, 5 * MS).await;
        assert_eq!(slots.wanted(), 4);
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_a_long_pair_allows_no_programs_in_advance() {
        let slots = Slots::new(2);
        run(&slots, PROCESS, MS).await;
        run(&slots, PAIR, 10_000 * MS).await;
        let pair = slots.take_place(PAIR).slot().await.unwrap();
        let _program = slots.take_place(PROCESS);
        pair.leave(10_000 * MS);
        assert_eq!(slots.wanted(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_claim_is_sent_as_soon_as_it_has_room() {
        let slots = Slots::new(2);
        slots.take_place(PROCESS).slot().await.unwrap().leave(MS / 10);
        let mut places: Vec<Place> = (0..259).map(|_| slots.take_place(PROCESS)).collect();
        assert_eq!(slots.wanted(), 0);
        drop(places.pop());
        assert_eq!(slots.wanted(), 256, "two slots hold 514");
    }

    #[tokio::test(start_paused = true)]
    async fn only_short_tasks_go_in_batches_and_each_slot_gets_one() {
        let slots = Slots::new(4);
        assert_eq!(slots.batch_size(256), 1, "no duration is known yet");
        let turn = slots.take_place(PROCESS).turn().await.unwrap();
        turn.note(REMEMBERED, 128 * MS);
        assert_eq!([256, 20, 19, 3].map(|items| slots.batch_size(items)), [10, 5, 5, 1]);
        turn.note(REMEMBERED, MS);
        assert_eq!(slots.batch_size(1_024), BATCH_TASKS_MAX);
        turn.note(1, 800 * MS);
        assert_eq!(slots.batch_size(256), 1, "one of the last was long");
    }

    #[tokio::test(start_paused = true)]
    async fn an_item_waits_for_a_slot_and_not_for_long() {
        let slots = Slots::new(1);
        slots.take_place(PROCESS).slot().await.unwrap().leave(MS / 2);
        assert_eq!(slots.wanted(), 1 + AHEAD_OF_SLOT_MAX);
        let first = slots.take_place(PROCESS).slot().await.unwrap();
        assert!(slots.take_place(PROCESS).slot().await.is_none(), "the first one is long");
        assert_eq!(slots.wanted(), 0, "what was given back is not claimed again");
        let second = tokio::spawn(slots.take_place(PROCESS).slot());
        tokio::task::yield_now().await;
        drop(first);
        slots.freed().await;
        assert!(second.await.unwrap().is_some());
    }
}
