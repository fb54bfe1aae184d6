//! Decides when the next log entry is worth its cost.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ringrift_core::limits::BATCH_ITEMS_MAX;
use tokio::sync::Notify;

/// Entries on their way at once, when there is enough to fill them.
const ENTRIES_IN_FLIGHT_MAX: usize = 4;
/// If this many entries are being committed, the next one waits until it is full. An entry costs all voters
/// together about a millisecond of processor time, even if it is small.
const ENTRIES_PARTLY_FULL_MAX: usize = 2;
/// If this many items are being committed, the cluster is busy, and a second entry must be worth its cost.
const BUSY_ITEMS: usize = 16;
/// Items that are worth a second entry then: on two shared processors they come in about the time
/// that an entry takes.
const WORTHWHILE_ITEMS: usize = 32;
/// Smaller clusters have no pause between entries, since their leader has CPU time to spare.
const SPACED_NODES_MIN: usize = 64;
/// A busy node sends one or two requests a second, so an entry of 1,000 nodes gathers about 30.
const SPACING_PER_NODE: Duration = Duration::from_micros(50);
/// A slot is idle for about half of this between two tasks.
const SPACING_MAX: Duration = Duration::from_millis(20);

/// The time after an entry of so many callers in which only a full one may follow. A single caller is never slowed down.
pub(super) fn spacing(callers: usize, nodes: impl FnOnce() -> usize) -> Option<Duration> {
    let nodes = (callers > 1).then(nodes).filter(|it| *it >= SPACED_NODES_MIN)?;
    Some(SPACING_MAX.min(SPACING_PER_NODE * u32::try_from(nodes).ok()?))
}

/// How much waits in the queue.
#[derive(Default)]
pub(super) struct Backlog {
    items: AtomicUsize,
    /// The number of waiting items at which the writer wants to be woken.
    wanted: AtomicUsize,
    /// Told when there are as many.
    pub(super) enough: Notify,
}

impl Backlog {
    pub(super) fn grow(&self, items: usize) {
        let waiting = self.items.fetch_add(items, Ordering::SeqCst).saturating_add(items);
        if waiting >= self.wanted.load(Ordering::SeqCst) {
            self.enough.notify_one();
        }
    }

    pub(super) fn shrink(&self, items: usize) {
        self.items.fetch_sub(items, Ordering::SeqCst);
    }

    /// Whether this number of items waits. If not, the writer is woken when it does. The number is stored
    /// before the check, so that no item in between is missed.
    pub(super) fn has(&self, items: usize) -> bool {
        self.wanted.store(items, Ordering::SeqCst);
        self.items.load(Ordering::SeqCst) >= items
    }
}

/// Entries and items that are being committed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Load {
    entries: usize,
    items: usize,
}

impl Load {
    /// Number of items that must wait before the next entry is sent; `None` if none may be sent.
    pub(super) fn next_needs(self) -> Option<usize> {
        let Self { entries, items } = self;
        if entries >= ENTRIES_IN_FLIGHT_MAX {
            None
        } else if entries >= ENTRIES_PARTLY_FULL_MAX {
            Some(BATCH_ITEMS_MAX)
        } else if items >= BUSY_ITEMS {
            Some(WORTHWHILE_ITEMS)
        } else {
            Some(1)
        }
    }

    pub(super) fn add(&mut self, items: usize) {
        self.entries = self.entries.saturating_add(1);
        self.items = self.items.saturating_add(items);
    }

    pub(super) fn remove(&mut self, items: usize) {
        self.entries = self.entries.saturating_sub(1);
        self.items = self.items.saturating_sub(items);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needs(entries: usize, items: usize) -> Option<usize> {
        Load { entries, items }.next_needs()
    }

    #[test]
    fn an_idle_cluster_delays_nothing() {
        assert_eq!(needs(0, 0), Some(1));
        assert_eq!(needs(1, BUSY_ITEMS - 1), Some(1));
    }

    #[test]
    fn the_busier_it_is_the_more_must_wait() {
        assert_eq!(needs(1, BUSY_ITEMS), Some(WORTHWHILE_ITEMS));
        assert_eq!(needs(ENTRIES_PARTLY_FULL_MAX, 2), Some(BATCH_ITEMS_MAX));
        assert_eq!(needs(ENTRIES_IN_FLIGHT_MAX, ENTRIES_IN_FLIGHT_MAX), None);
    }

    #[tokio::test]
    async fn a_wish_is_told_when_it_is_met_and_not_before() {
        let backlog = Backlog::default();
        assert!(!backlog.has(3));
        backlog.grow(2);
        let soon = std::time::Duration::from_millis(5);
        assert!(tokio::time::timeout(soon, backlog.enough.notified()).await.is_err());
        backlog.grow(1);
        backlog.enough.notified().await;
        assert!(backlog.has(3));
        backlog.shrink(1);
        assert!(!backlog.has(3));
    }

    #[test]
    fn only_concurrent_callers_in_a_large_cluster_are_spaced() {
        let millis = |(callers, nodes)| spacing(callers, || nodes).map(|it| it.as_millis());
        assert_eq!(
            [(1, 1_000), (9, 63), (2, 100), (2, 4_000)].map(millis),
            [None, None, Some(5), Some(20)]
        );
    }
}
