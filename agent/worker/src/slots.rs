//! The slots of this node, and the items that wait for one.
//!
//! A claim takes some milliseconds. If tasks are shorter, the slots would be idle half of the time. So the worker claims
//! more items than it has free slots, as many as its slots will do in a fifth of a second.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_core::limits;
use ringrift_leash::BATCH_TIME_MAX;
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
/// Work of one batch, as time: half of what its leash allows, so that most batches are done whole.
const BATCH_TIME: Duration = BATCH_TIME_MAX.checked_div(2).unwrap();
/// The most tasks in one batch. With larger ones, a node with one slot would claim only when it is idle.
const BATCH_TASKS_MAX: usize = (AHEAD_OF_SLOT_MAX / LOW_PART) as usize;
/// Attempts whose mean duration says how many items to hold.
const REMEMBERED: usize = 32;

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
    /// Items that have a slot or wait for one.
    taken: u32,
    /// How long the last attempts took.
    took: VecDeque<Duration>,
}

/// The place of an item that waits for a slot.
#[derive(Debug)]
pub(super) struct Place {
    slots: Slots,
}

/// A slot that a batch holds. If a task still runs when the batch ends, that task keeps the slot.
#[derive(Debug)]
pub(super) struct Turn {
    slots: Slots,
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
        let state = State { slots, taken: 0, took: VecDeque::with_capacity(REMEMBERED) };
        Self {
            permits: Arc::new(permits),
            state: Arc::new(Mutex::new(state)),
            freed: Arc::default(),
        }
    }

    // No code panics while it holds this lock.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The number of items to claim now; 0 if enough wait.
    pub(super) fn wanted(&self) -> u32 {
        self.state().wanted()
    }

    /// The longest time that the next claim may wait for work.
    pub(super) fn patience(&self) -> Duration {
        if self.state().ahead() > 0 { AHEAD_WAIT_MAX } else { Duration::MAX }
    }

    /// Forgets how long the last attempts took. No item is held in advance until one ends.
    pub(super) fn forget(&self) {
        self.state().took.clear();
    }

    /// The size of the batches into which this many claimed items are divided. Each slot gets some of them.
    pub(super) fn batch_size(&self, items: usize) -> usize {
        let state = self.state();
        let fit = usize::try_from(state.attempts_in(BATCH_TIME)).unwrap_or(usize::MAX);
        let share = items.div_ceil(usize::try_from(state.slots.max(1)).unwrap_or(usize::MAX));
        fit.min(share).clamp(1, BATCH_TASKS_MAX)
    }

    /// Completes when an item has left its slot.
    pub(super) async fn freed(&self) {
        self.freed.notified().await;
    }

    pub(super) fn take_place(&self) -> Place {
        let mut state = self.state();
        state.taken = state.taken.saturating_add(1);
        Place { slots: self.clone() }
    }
}

impl State {
    fn wanted(&self) -> u32 {
        let ahead = self.ahead();
        let room = self.slots.saturating_add(ahead).saturating_sub(self.taken);
        let is_low = self.taken < self.slots.saturating_add(ahead / LOW_PART);
        // A claim for each item that ends would cost as much as the items.
        if is_low || u64::from(room) >= limits::CLAIM_ITEMS_MAX as u64 { room } else { 0 }
    }

    /// Example: attempts take 5 ms, so each slot ends 40 of them in 200 ms. Two slots hold 80 in advance.
    fn ahead(&self) -> u32 {
        self.slots.saturating_mul(self.attempts_in(HELD_AHEAD).min(AHEAD_OF_SLOT_MAX))
    }

    /// The attempts that one slot ends in this time, judged by the last ones; 0 if none is known.
    fn attempts_in(&self, time: Duration) -> u32 {
        let took = self.took.iter().sum::<Duration>().as_micros().max(1);
        u32::try_from(time.as_micros() * self.took.len() as u128 / took).unwrap_or(u32::MAX)
    }

    /// Remembers how long each of `count` attempts took.
    fn note(&mut self, count: u32, each: Duration) {
        self.took.extend((0..count).map(|_| each));
        self.took.drain(..self.took.len().saturating_sub(REMEMBERED));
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
            Ok(permit) => Some(Turn { slots: self.slots.clone(), permit: permit.ok()? }),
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
    /// Makes room for the next item, and remembers how long this one took. Returns whether no other item is
    /// here.
    pub(super) fn leave(self, took: Duration) -> bool {
        let mut state = self.place.slots.state();
        state.note(1, took);
        state.taken <= 1
    }
}

impl Turn {
    /// Remembers how long the `count` tasks of a batch took together.
    pub(super) fn note(&self, count: usize, took: Duration) {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.slots.state().note(count, took / count.max(1));
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.slots.state();
        state.taken = state.taken.saturating_sub(1);
        drop(state);
        self.slots.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn short_tasks_are_claimed_in_advance_and_long_ones_are_not() {
        let slots = Slots::new(2);
        assert_eq!(slots.wanted(), 2, "nothing is known yet");
        for _ in 0..REMEMBERED {
            slots.take_place().slot().await.unwrap().leave(5 * MS);
        }
        assert_eq!((slots.wanted(), slots.patience()), (82, AHEAD_WAIT_MAX));
        let mut places: Vec<Place> = (0..22).map(|_| slots.take_place()).collect();
        assert_eq!(slots.wanted(), 0, "a quarter of them still wait");
        drop(places.pop());
        assert_eq!(slots.wanted(), 61);
        places.pop().unwrap().slot().await.unwrap().leave(60_000 * MS);
        assert_eq!(slots.wanted(), 0, "one of the last was long");
        drop(places);
        assert_eq!((slots.wanted(), slots.patience()), (2, Duration::MAX));
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_claim_is_sent_as_soon_as_it_has_room() {
        let slots = Slots::new(2);
        slots.take_place().slot().await.unwrap().leave(MS / 10);
        let mut places: Vec<Place> = (0..259).map(|_| slots.take_place()).collect();
        assert_eq!(slots.wanted(), 0);
        drop(places.pop());
        assert_eq!(slots.wanted(), 256, "two slots hold 514");
    }

    #[tokio::test(start_paused = true)]
    async fn only_short_tasks_go_in_batches_and_each_slot_gets_one() {
        let slots = Slots::new(4);
        assert_eq!(slots.batch_size(256), 1, "no duration is known yet");
        let turn = slots.take_place().turn().await.unwrap();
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
        slots.take_place().slot().await.unwrap().leave(MS / 2);
        assert_eq!(slots.wanted(), 1 + AHEAD_OF_SLOT_MAX);
        let first = slots.take_place().slot().await.unwrap();
        assert!(slots.take_place().slot().await.is_none(), "the first one is long");
        assert_eq!(slots.wanted(), 0, "what was given back is not claimed again");
        let second = tokio::spawn(slots.take_place().slot());
        tokio::task::yield_now().await;
        drop(first);
        slots.freed().await;
        assert!(second.await.unwrap().is_some());
    }
}
