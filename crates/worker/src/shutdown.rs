//! The end of a worker: its tasks are evicted, or left to the next agent.

use std::future::pending;
use std::time::Duration;

use ringrift_spec::limits;
use ringrift_spec::program::process::LEFT_BEFORE;

use super::lease::Cause;
use super::process::{EVICTION_GRACE, Interruption};
use super::{TaskOutput, Worker};

/// Time after the grace for storing checkpoints and results, which may have gigabytes.
const STORING_MAX: Duration = Duration::from_secs(300);
/// Longest time that a worker takes to end.
pub const SHUTDOWN_MAX: Duration =
    Duration::from_millis(limits::TASK_GRACE_MAX.0).saturating_add(STORING_MAX);
/// Longest wait for the leader when no program runs any more.
const REPORTING_MAX: Duration = Duration::from_secs(15);
/// The same before a restart. The tasks are already waiting for the next agent, which reports what is left.
const SUCCESSION_MAX: Duration = Duration::from_secs(5);
/// Longest wait for the last heartbeat before a restart.
const EXTENSION_WAIT: Duration = Duration::from_millis(500);

impl Worker {
    /// Returns when no item is held any more, or waiting is useless.
    pub(super) async fn shut_down(&mut self) {
        if let Some(claiming) = self.claiming.take() {
            claiming.abort();
        }
        let client = self.client.clone();
        let timing = self.timing;
        let reporter = self.reporter.clone();
        let closing = std::mem::take(&mut self.claims).close(client, timing, reporter);
        self.is_closing = true;
        self.claiming = Some(self.tasks.spawn(async move {
            closing.await;
            TaskOutput::Closed
        }));
        let outlives = self.has_successor();
        self.inheritance.end(outlives);
        let grace = self.held.values().map(|lease| lease.interruption.eviction_grace()).max();
        let (cause, patience) = match grace {
            None => (Cause::GivenBack, REPORTING_MAX),
            Some(_) if outlives => {
                self.extend_leases().await;
                (Cause::Succession, SUCCESSION_MAX)
            }
            Some(grace) => {
                tracing::info!(tasks = self.held.len(), ?grace, "evicting tasks");
                (Cause::GivenBack, grace.saturating_add(STORING_MAX))
            }
        };
        self.held.values_mut().for_each(|lease| lease.stop(cause));
        let mut busy_at = self.clock.since_boot();
        let deadline = busy_at.saturating_add(patience);
        while !self.held.is_empty() || !self.items.is_empty() || self.claiming.is_some() {
            let now = self.clock.since_boot();
            busy_at =
                if self.slots.are_used() { now } else { busy_at.max(self.contact.renewed_at) };
            if now >= deadline.min(busy_at.saturating_add(REPORTING_MAX)) {
                break;
            }
            self.turn(pending()).await;
        }
    }

    /// Whether another agent will start in the place of this one.
    pub(super) fn has_successor(&self) -> bool {
        !self.config.restarts_within.is_zero() && !self.config.end.for_good.is_cancelled()
    }

    /// Asks for leases that cover the wait for the next agent, and the grace in case none comes.
    async fn extend_leases(&mut self) {
        let grace = self.held.values().map(|lease| lease.interruption.grace_without_agent()).max();
        let needed = self.config.restarts_within
            + grace.unwrap_or_default()
            + self.timing.dead_before()
            + EXTENSION_WAIT;
        self.contact.lease_asked = needed.max(self.timing.lease());
        let asked_at = self.clock.since_boot();
        self.renew_at = asked_at;
        let renewed = async {
            while self.contact.renewed_at < asked_at && !self.held.is_empty() {
                self.turn(pending()).await;
            }
        };
        let _shorter_grace = tokio::time::timeout(EXTENSION_WAIT, renewed).await;
    }

    /// When a task that arrives now must get SIGTERM for `--until`. If it is too late for its own grace, the default one
    /// counts, and after that the deadline of the node's drain.
    pub(super) fn eviction_time(&self, interruption: Interruption) -> Option<Duration> {
        let left = self.config.end.until?.since(self.clock.wall().after(LEFT_BEFORE));
        let graces = [interruption.eviction_grace(), EVICTION_GRACE];
        let wait = graces
            .into_iter()
            .find_map(|grace| Duration::from_millis(left.0).checked_sub(grace))?;
        self.clock.since_boot().checked_add(wait)
    }
}
