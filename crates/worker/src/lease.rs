//! A claim of this node, judged by its own clock.

use std::time::Duration;

use ringrift_spec::limits;
use ringrift_spec::time::Span;
use tokio::sync::watch;

use crate::process::{self, DISCONNECTED_MAX, Interruption};

/// Longest wait for work in one request.
const CLAIM_WAIT_MAX: Duration = Duration::from_secs(10);
/// A process is killed at least this long before its lease ends. Otherwise the margin is a tenth of the
/// lease, by which the cluster's time may be ahead of this clock.
const DEAD_BEFORE_MIN: Duration = Duration::from_secs(2);

/// Everything that follows from the length of a lease, so that no two settings contradict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Timing {
    lease: Duration,
}

impl Timing {
    pub(super) fn of(lease: Span) -> Self {
        let lease = lease.clamp(limits::LEASE_MIN, limits::LEASE_MAX);
        Self { lease: Duration::from_millis(lease.0) }
    }

    pub(super) fn lease(self) -> Duration {
        self.lease
    }

    /// A claim waits for work at most this long, because its lease is counted from before the wait.
    pub(super) fn claim_wait(self) -> Duration {
        (self.lease / 3).min(CLAIM_WAIT_MAX)
    }

    /// Short, so that a task survives a pause or an outage of two thirds of its lease.
    pub(super) fn renew_period(self) -> Duration {
        self.lease / 10
    }

    /// After a failed heartbeat.
    pub(super) fn renew_retry(self) -> Duration {
        self.lease / 20
    }

    /// Timeout after which a request is sent again.
    pub(super) fn request_wait(self) -> Duration {
        (self.lease / 3).min(CLAIM_WAIT_MAX)
    }

    /// A process is killed this long before its lease ends. A lease below 12 s has no room for the
    /// least that it should be, and gives a sixth.
    pub(super) fn dead_before(self) -> Duration {
        (self.lease / 10).max(DEAD_BEFORE_MIN).min(self.lease / 6)
    }

    /// A process is stopped this long before its lease ends, so that the kill too comes in time.
    pub(super) fn margin(self, interruption: Interruption) -> Duration {
        self.dead_before().saturating_add(self.grace(Cause::LeaseEnds, interruption))
    }

    /// Time that a process has to end by itself.
    pub(super) fn grace(self, cause: Cause, interruption: Interruption) -> Duration {
        let short = (self.lease / 12).min(process::STOP_GRACE);
        match cause {
            Cause::LeaseEnds if interruption.continues() => interruption.eviction_grace(),
            // Another attempt may have the item already, and another task its devices.
            Cause::LeaseEnds | Cause::Lost => short,
            Cause::Cancelled => interruption.grace().unwrap_or(short),
            Cause::GivenBack | Cause::Succession => interruption.eviction_grace(),
        }
    }
}

/// Why an item must be given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// No heartbeat got through.
    LeaseEnds,
    /// The cluster says that this node does not hold the item any more.
    Lost,
    /// The item was cancelled, so no other attempt waits for it.
    Cancelled,
    /// Another node is to have it: the agent ends, or its node is drained and the time for that is over.
    GivenBack,
    /// The agent ends, and the next one goes on with what runs.
    Succession,
}

/// The worker's side: renews and stops.
#[derive(Debug)]
pub(super) struct Lease {
    token: String,
    since: Duration,
    timing: Timing,
    pub(super) interruption: Interruption,
    /// When the task must get SIGTERM, to have its grace before the machine goes away.
    pub(super) evict_at: Duration,
    until: watch::Sender<Duration>,
    stop: watch::Sender<Option<Cause>>,
}

/// The item's side: looks.
#[derive(Debug, Clone)]
pub(super) struct Holding {
    token: String,
    /// When this node learnt of the claim.
    pub(super) since: Duration,
    pub(super) interruption: Interruption,
    until: watch::Receiver<Duration>,
    stop: watch::Receiver<Option<Cause>>,
}

impl Lease {
    /// A claim that was asked for at `sent`, and learnt of at `since`.
    pub(super) fn new(
        token: String,
        sent: Duration,
        since: Duration,
        timing: Timing,
        interruption: Interruption,
    ) -> (Self, Holding) {
        let mut lease = Self {
            token: token.clone(),
            since,
            timing,
            interruption,
            evict_at: Duration::MAX,
            until: Default::default(),
            stop: Default::default(),
        };
        lease.renew(sent, timing.lease);
        let holding = Holding {
            token,
            since,
            interruption,
            until: lease.until.subscribe(),
            stop: lease.stop.subscribe(),
        };
        (lease, holding)
    }

    pub(super) fn token(&self) -> &str {
        &self.token
    }

    /// Whether a heartbeat that was sent then spoke of this claim.
    pub(super) fn was_held_at(&self, sent: Duration) -> bool {
        self.since <= sent
    }

    /// The cluster has granted a lease of this length to a request from `sent`.
    pub(super) fn renew(&mut self, sent: Duration, length: Duration) {
        let until = sent.saturating_add(if self.interruption.continues() {
            DISCONNECTED_MAX.saturating_add(self.timing.margin(self.interruption))
        } else {
            length
        });
        self.until.send_if_modified(|held_until| {
            let is_later = until > *held_until;
            *held_until = until.max(*held_until);
            is_later
        });
    }

    /// The time at which the process must be stopped if no heartbeat succeeds; `None` after that has
    /// happened.
    pub(super) fn stop_at(&self) -> Option<Duration> {
        let until = *self.until.borrow();
        self.stop
            .borrow()
            .is_none()
            .then(|| until.saturating_sub(self.timing.margin(self.interruption)))
    }

    /// The cluster has ended the claim. That also cuts short a grace which has begun.
    pub(super) fn lose(&mut self, now: Duration) {
        let end = now.saturating_add(self.timing.margin(Interruption::default()));
        self.until.send_modify(|until| *until = end.min(*until));
        self.stop(Cause::Lost);
    }

    /// The first cause counts.
    pub(super) fn stop(&mut self, cause: Cause) {
        self.stop.send_if_modified(|stopped| {
            let is_first = stopped.is_none();
            stopped.get_or_insert(cause);
            is_first
        });
    }
}

impl Holding {
    pub(super) fn token(&self) -> &str {
        &self.token
    }

    /// Until when the task may run and report; moves with every heartbeat.
    pub(super) fn until(&self) -> Duration {
        *self.until.borrow()
    }

    /// The same for the supervisor, which kills the process earlier.
    pub(super) fn deadline(&self, timing: Timing) -> process::Deadline {
        process::Deadline::new(self.until.clone(), timing.dead_before())
    }

    pub(super) fn cause(&self) -> Option<Cause> {
        *self.stop.borrow()
    }

    /// Waits until the item must be given up.
    pub(super) async fn stopped(&self) -> Cause {
        self.stopped_for(|_any| true).await
    }

    /// Waits until the program must be stopped.
    pub(super) async fn must_end(&self) -> Cause {
        self.stopped_for(|cause| cause != Cause::Succession).await
    }

    /// Waits until the program is left to the next agent.
    pub(super) async fn left(&self) {
        self.stopped_for(|cause| cause == Cause::Succession).await;
    }

    async fn stopped_for(&self, counts: impl Fn(Cause) -> bool) -> Cause {
        let mut stop = self.stop.clone();
        match stop.wait_for(|cause| cause.is_some_and(&counts)).await.map(|cause| *cause) {
            Ok(Some(cause)) => cause,
            // The worker has ended, and its tasks end with it.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use ringrift_spec::program::process::{OnDisconnect, Sigterm};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const PLAIN: Interruption = Interruption {
        on_disconnect: OnDisconnect::Stop,
        grace_seconds: None,
        sigterm: Sigterm::All,
    };

    #[test]
    fn a_task_survives_twenty_seconds_without_contact_or_an_hour_if_it_continues() {
        let timing = Timing::of(limits::LEASE_DEFAULT);
        let lease =
            |interruption| Lease::new("t".to_owned(), Duration::ZERO, SECOND, timing, interruption);
        assert!(lease(PLAIN).0.stop_at() > Some(timing.renew_period() + 20 * SECOND));
        let (mut lease, holding) =
            lease(Interruption { on_disconnect: OnDisconnect::Continue, ..PLAIN });
        assert_eq!((lease.stop_at(), holding.until()), (Some(3_600 * SECOND), 3_633 * SECOND));
        lease.lose(100 * SECOND);
        assert_eq!(holding.until(), Duration::from_millis(105_500));
    }

    #[test]
    fn every_lease_leaves_time_for_two_heartbeats_and_the_stop() {
        for lease in
            [Span(0), Span(1_000), Span(3_000), Span::seconds(30), Span::seconds(9_999_999)]
        {
            let timing = Timing::of(lease);
            assert!(
                timing.claim_wait() + timing.renew_period() + timing.margin(PLAIN) < timing.lease()
            );
            assert!(2 * timing.renew_period() + timing.margin(PLAIN) < timing.lease());
            assert!(timing.grace(Cause::LeaseEnds, PLAIN) < timing.margin(PLAIN));
        }
        assert_eq!(Timing::of(Span(0)).lease(), SECOND, "no shorter than the shortest");
    }

    #[test]
    fn a_process_is_dead_a_tenth_of_its_lease_and_two_seconds_before_the_end() {
        for (lease, dead_before) in [(3_600, 360), (30, 3), (20, 2), (12, 2), (6, 1)] {
            let timing = Timing::of(Span::seconds(lease));
            assert_eq!(timing.dead_before(), dead_before * SECOND, "of {lease} s");
            assert_eq!(
                timing.margin(PLAIN) - timing.grace(Cause::LeaseEnds, PLAIN),
                timing.dead_before()
            );
        }
    }

    #[test]
    fn a_lease_moves_only_forward_and_stops_once() {
        let timing = Timing::of(Span::seconds(6));
        let (mut lease, holding) = Lease::new("t".to_owned(), SECOND, SECOND, timing, PLAIN);
        assert_eq!(lease.stop_at(), Some(7 * SECOND - timing.margin(PLAIN)));
        lease.renew(3 * SECOND, timing.lease());
        lease.renew(2 * SECOND, timing.lease());
        assert_eq!(holding.until(), 9 * SECOND);
        assert!(lease.was_held_at(SECOND) && !lease.was_held_at(SECOND / 2));
        lease.stop(Cause::Lost);
        lease.stop(Cause::GivenBack);
        assert_eq!((holding.cause(), lease.stop_at()), (Some(Cause::Lost), None));
    }
}
