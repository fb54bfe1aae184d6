//! Disk space of all voters. Each member reports with every reply to an append whether its disk is nearly
//! full, and the leader asks the core whether new work must be refused.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use ringrift_cluster::room::{Disk, admit};
use ringrift_core::time::Span;
use ringrift_system::clock::Clock;
use tokio::sync::Notify;

use crate::{Consensus, DiskFull, Inner, LowDisk, Member};

/// Pause between two looks at the reports if none changes. Reports grow old, and the voters change.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The last report of a member: its free bytes if its disk is nearly full, and the time of the request.
type Word = (Option<u64>, Duration);

/// The reports of the members, and the resulting decision while this agent is the leader.
pub(crate) struct Words {
    clock: Clock,
    /// By Raft id; one for each link to a member.
    last: Mutex<BTreeMap<u64, Word>>,
    view: Mutex<View>,
    /// Whether new work is refused. Every request that adds work reads this.
    refuses: AtomicBool,
    /// Notified when a disk becomes nearly full or has room again.
    pub(super) changed: Notify,
}

/// The leader's conclusion from its last look at the disks; empty on other agents.
#[derive(Debug, Default)]
struct View {
    leads: bool,
    /// The voters whose disk is nearly full, by raft id.
    low: BTreeMap<u64, LowDisk>,
    refusal: Option<DiskFull>,
}

// No code panics while it holds one of these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Words {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            last: Mutex::default(),
            view: Mutex::default(),
            refuses: AtomicBool::new(false),
            changed: Notify::new(),
        }
    }

    /// Stores the report of a follower to a request that was sent at `asked`.
    pub(crate) fn note(&self, raft_id: u64, low: Option<u64>, asked: Duration) {
        let mut last = lock(&self.last);
        let before = last.get(&raft_id).copied();
        // Replies of two connections may arrive in the wrong order.
        let latest = before.map_or(asked, |(_, before)| asked.max(before));
        last.insert(raft_id, (low, latest));
        if before.is_none_or(|(before, _)| before.is_some() != low.is_some()) {
            self.changed.notify_one();
        }
    }

    /// Returns the time since the request to which the member last replied.
    pub(crate) fn age(&self, raft_id: u64) -> Option<Duration> {
        let word = lock(&self.last).get(&raft_id).copied();
        word.map(|(_, asked)| self.clock.monotonic().saturating_sub(asked))
    }

    fn disk(&self, raft_id: u64) -> Disk {
        let word = lock(&self.last).get(&raft_id).copied();
        word.map_or(Disk::Unknown, |(low, at)| {
            let age = self.clock.monotonic().saturating_sub(at);
            Disk::said(low, Span::from(age))
        })
    }

    /// # Errors
    /// While this agent is the leader and too few voters have disk space.
    pub(crate) fn admit(&self) -> Result<(), DiskFull> {
        if !self.refuses.load(Ordering::Relaxed) {
            return Ok(());
        }
        lock(&self.view).refusal.clone().map_or(Ok(()), Err)
    }

    /// Stores a new conclusion and logs the differences.
    fn see(&self, now: View, disk: impl Fn(u64) -> Disk) {
        self.refuses.store(now.refusal.is_some(), Ordering::Relaxed);
        let before = std::mem::replace(&mut *lock(&self.view), now);
        let now = lock(&self.view);
        if !now.leads {
            return;
        }
        for (raft_id, LowDisk { node_id, free_bytes }) in &now.low {
            if !before.low.contains_key(raft_id) {
                tracing::warn!(voter = %node_id, free_bytes, "the disk of a voter is nearly full");
            }
        }
        for (raft_id, LowDisk { node_id, free_bytes: _ }) in &before.low {
            if disk(*raft_id) == Disk::Roomy {
                tracing::info!(voter = %node_id, "the disk of a voter has enough space again");
            }
        }
        match (&before.refusal, &now.refusal) {
            (None, Some(refusal)) => {
                tracing::error!(%refusal, "too few voters have disk space, new work is refused");
            }
            (Some(_), None) => tracing::info!("voters have disk space again; accepting new work"),
            (Some(_), Some(_)) | (None, None) => {}
        }
    }
}

impl Inner {
    fn disk_of(&self, raft_id: u64) -> Disk {
        if raft_id == self.raft_id {
            return Disk::said(self.room.low(), Span(0));
        }
        self.words.disk(raft_id)
    }

    /// Draws the leader's conclusion from the reports; empty on other agents.
    fn look_at_disks(&self) -> View {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.current_leader != Some(self.raft_id) || !metrics.state.is_leader() {
            return View::default();
        }
        let membership = &metrics.membership_config;
        let name = |raft_id| {
            let member = membership.get_node(&raft_id);
            member.map_or_else(|| self.this.node_id.clone(), |it: &Member| it.node_id.clone())
        };
        let low = membership.voter_ids().filter_map(|raft_id| match self.disk_of(raft_id) {
            Disk::Low { free_bytes } => {
                Some((raft_id, LowDisk { node_id: name(raft_id), free_bytes }))
            }
            Disk::Roomy | Disk::Unknown => None,
        });
        let low: BTreeMap<u64, LowDisk> = low.collect();
        let configurations = membership.membership().get_joint_config();
        let admitted = admit(configurations, |raft_id| self.disk_of(raft_id));
        let refusal = admitted.err().map(|shortage| {
            let low = low.values().cloned().collect();
            DiskFull::OfVoters { low, shortage }
        });
        View { leads: true, low, refusal }
    }
}

impl Consensus {
    /// Returns the voters whose disk is nearly full, as the leader knows them. Any other agent returns only
    /// itself.
    #[must_use]
    pub fn low_disks(&self) -> Vec<LowDisk> {
        let inner = &self.inner;
        if inner.leadership.borrow().is_leader {
            return lock(&inner.words.view).low.values().cloned().collect();
        }
        let own = |free_bytes| LowDisk { node_id: inner.this.node_id.clone(), free_bytes };
        inner.room.low().map(own).into_iter().collect()
    }
}

/// Checks the reports of the voters until consensus has stopped.
pub(crate) async fn watch(inner: Weak<Inner>) {
    loop {
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let view = inner.look_at_disks();
        inner.words.see(view, |raft_id| inner.disk_of(raft_id));
        let words = Arc::clone(&inner.words);
        drop(inner);
        // After the timeout, it looks again without a change.
        let _ = tokio::time::timeout(LOOK_INTERVAL, words.changed.notified()).await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use ringrift_cluster::room::WORD_FRESH;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_last_word_counts_until_it_is_old() {
        let clock = Clock::start();
        let words = Words::new(clock);
        assert_eq!((words.disk(7), words.age(7)), (Disk::Unknown, None));
        words.note(7, Some(40), clock.monotonic());
        assert_eq!(words.disk(7), Disk::Low { free_bytes: 40 });
        let asked = clock.monotonic();
        tokio::time::advance(Duration::from_millis(30)).await;
        words.note(7, None, asked);
        assert_eq!(words.disk(7), Disk::Roomy);
        assert_eq!(words.age(7), Some(Duration::from_millis(30)), "it may have been so ever since");
        words.note(7, None, Duration::ZERO);
        assert_eq!(words.age(7), Some(Duration::from_millis(30)), "an answer that was overtaken");
        tokio::time::advance(Duration::from_millis(WORD_FRESH.0)).await;
        assert_eq!(words.disk(7), Disk::Unknown, "it fell silent");
    }

    #[tokio::test]
    async fn a_report_is_looked_at_when_it_says_something_new() {
        let words = Words::new(Clock::start());
        let mut changes = Vec::new();
        for low in [None, None, Some(40), Some(30), None] {
            words.note(7, low, Duration::ZERO);
            changes.push(words.changed.notified().now_or_never().is_some());
        }
        assert_eq!(changes, [true, false, true, false, true]);
    }

    #[test]
    fn new_work_is_refused_by_the_last_view_and_who_is_low_is_named() {
        let words = Words::new(Clock::start());
        assert_eq!(words.admit(), Ok(()));
        let low = LowDisk { node_id: "b".parse().unwrap(), free_bytes: 40 };
        let shortage = ringrift_cluster::room::Shortage { roomy: 1, needed: 2, voters: 3 };
        let refusal = DiskFull::OfVoters { low: vec![low.clone()], shortage };
        let told = refusal.to_string();
        assert!(told.contains("1 of 3") && told.contains("b (40 bytes left)"), "{told}");
        let low = BTreeMap::from([(7, low)]);
        let view = View { leads: true, low, refusal: Some(refusal.clone()) };
        words.see(view, |_| Disk::Unknown);
        assert_eq!(words.admit(), Err(refusal));
        words.see(View::default(), |_| Disk::Roomy);
        assert_eq!(words.admit(), Ok(()));
    }
}
