//! The tasks of a simulated node, and their figures.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_system::clock::Clock;
use ringrift_worker::StandIn;
use serde::Serialize;

/// The figures of all nodes of this process.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Sample {
    /// Tasks that run now.
    pub(crate) busy: u32,
    /// Since the last sample: tasks that ended, and those that were stopped early.
    pub(crate) done: u32,
    pub(crate) stopped: u32,
    /// Seconds from the end of a task to the start of the next in its slot.
    pub(crate) claims: Vec<f64>,
}

pub(crate) fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Debug)]
pub(crate) struct Timer {
    pub(crate) length: Duration,
    /// The lengths of the first tasks. They differ, so that the fleet does not work in waves.
    pub(crate) first: Mutex<Vec<Duration>>,
    /// When the free slots became free.
    pub(crate) freed: Mutex<VecDeque<Duration>>,
    pub(crate) sample: Arc<Mutex<Sample>>,
    pub(crate) clock: Clock,
}

/// Counts a task however it ends.
struct Busy<'a> {
    timer: &'a Timer,
    ends: Duration,
}

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        let now = self.timer.clock.monotonic();
        lock(&self.timer.freed).push_back(now);
        let mut sample = lock(&self.timer.sample);
        sample.busy -= 1;
        if now < self.ends { sample.stopped += 1 } else { sample.done += 1 }
    }
}

impl StandIn for Timer {
    fn run(&self) -> BoxFuture<'_, ()> {
        let now = self.clock.monotonic();
        let length = lock(&self.first).pop().unwrap_or(self.length);
        let waited = lock(&self.freed).pop_front().map(|at| now.saturating_sub(at).as_secs_f64());
        let mut sample = lock(&self.sample);
        sample.claims.extend(waited);
        sample.busy += 1;
        let busy = Busy { timer: self, ends: now + length };
        Box::pin(async move {
            tokio::time::sleep(length).await;
            drop(busy);
        })
    }
}
