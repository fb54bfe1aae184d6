//! Detects a hanging disk: a leader whose own flushes do not finish must give up leadership.
//!
//! A leader can commit with its followers' disks alone, so its own hanging disk would not be noticed. Its
//! unwritten entries would pile up in memory, and a restart would lose them. The age of the oldest
//! unfinished write shows the problem. The time for which the whole process stood still does not count.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use openraft::Instant as _;

use crate::runtime::instant::Instant;
use crate::{Consensus, Inner, propose};

/// Age of a write from which the disk counts as hanging. A flush takes milliseconds, and tenths of a second
/// under the heaviest load.
pub(super) const STALL_MIN: Duration = Duration::from_secs(2);
/// Pause between two looks at a disk that hangs, or for which leadership was given up.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Writes that were handed to the disk and are not durable yet. Their bytes are bounded by the log's
/// queue, which makes further ones wait.
#[derive(Debug, Default)]
struct Unflushed {
    last: u64,
    /// Number and time of each, the oldest first.
    waiting: VecDeque<(u64, Duration)>,
}

impl Unflushed {
    fn begin(&mut self, at: Duration) -> u64 {
        self.last = self.last.saturating_add(1);
        self.waiting.push_back((self.last, at));
        self.last
    }

    /// Writes reach the disk in order: what came before this one is durable too.
    fn end(&mut self, number: u64) {
        while self.waiting.front().is_some_and(|(waiting, _)| *waiting <= number) {
            self.waiting.pop_front();
        }
    }

    fn oldest(&self, now: Duration) -> Duration {
        self.waiting.front().map_or(Duration::ZERO, |(_, at)| now.saturating_sub(*at))
    }
}

/// Keeps the times of one log's writes.
#[derive(Debug, Clone)]
pub(super) struct Flushes {
    start: Instant,
    unflushed: Arc<Mutex<Unflushed>>,
}

impl Flushes {
    pub(super) fn new() -> Self {
        Self { start: Instant::now(), unflushed: Arc::default() }
    }

    // No code panics while it holds this lock.
    fn lock(&self) -> MutexGuard<'_, Unflushed> {
        self.unflushed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the start of a write. Call the returned function when it ends.
    pub(super) fn begin(&self) -> impl FnOnce() + Send + 'static {
        let number = self.lock().begin(self.start.elapsed());
        let flushes = self.clone();
        move || flushes.lock().end(number)
    }

    /// The age of the oldest write that is not durable yet; zero if there is none.
    fn oldest(&self) -> Duration {
        self.lock().oldest(self.start.elapsed())
    }

    /// The time for which the disk has not responded, if that is too long.
    pub(super) fn stalled(&self) -> Option<Duration> {
        let age = self.oldest();
        (age >= STALL_MIN).then_some(age)
    }
}

/// The next action of the watchdog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WatchdogAction {
    Nothing,
    /// Leadership must go elsewhere.
    HandOver,
    /// The disk works again, or another leads: heartbeats may go out again.
    Resume,
}

/// The state of the watchdog.
#[derive(Debug, Default)]
struct Watchdog {
    /// The term whose leadership was given up.
    given_up: Option<u64>,
}

impl Watchdog {
    /// Decides the next action. `stalled` is whether the disk hangs, and `leads` the term in which this
    /// agent is the leader.
    fn look(&mut self, stalled: bool, leads: Option<u64>) -> WatchdogAction {
        match (stalled, leads) {
            (true, Some(term)) if self.given_up != Some(term) => {
                self.given_up = Some(term);
                WatchdogAction::HandOver
            }
            (true, Some(_)) => WatchdogAction::Nothing,
            (false, _) | (true, None) if self.given_up.take().is_some() => WatchdogAction::Resume,
            (false, _) | (true, None) => WatchdogAction::Nothing,
        }
    }

    /// Pause until the next look. No write can be too old before that. `oldest` is the age of the oldest one.
    fn pause(&self, oldest: Duration) -> Duration {
        if self.given_up.is_some() {
            return LOOK_INTERVAL;
        }
        STALL_MIN.saturating_sub(oldest).max(LOOK_INTERVAL)
    }
}

impl Consensus {
    /// The time for which this agent's disk has not responded, if that is too long.
    #[must_use]
    pub fn disk_stalled(&self) -> Option<Duration> {
        self.inner.flushes.stalled()
    }
}

/// Watches the disk until consensus has stopped.
pub(super) async fn watch(inner: Weak<Inner>) {
    let mut watchdog = Watchdog::default();
    loop {
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let consensus = Consensus { inner };
        let stalled = consensus.disk_stalled();
        let leads = propose::leads(&consensus.inner.raft).map(|leader| leader.term);
        match watchdog.look(stalled.is_some(), leads) {
            WatchdogAction::Nothing => {}
            WatchdogAction::HandOver => {
                let ms = stalled.unwrap_or_default().as_millis();
                tracing::error!(ms, "the disk does not respond; giving up leadership");
                if !consensus.hand_over().await {
                    // No voter took over. Without heartbeats, the voters will start an election.
                    consensus.inner.is_silenced.store(true, Ordering::Relaxed);
                }
            }
            WatchdogAction::Resume => {
                tracing::info!("the disk responds again; heartbeats continue");
                consensus.inner.is_silenced.store(false, Ordering::Relaxed);
            }
        }
        let pause = watchdog.pause(consensus.inner.flushes.oldest());
        drop(consensus);
        tokio::time::sleep(pause).await;
    }
}

#[cfg(test)]
mod tests;
