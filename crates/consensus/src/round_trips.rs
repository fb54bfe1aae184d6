//! Checks whether heartbeats return in time for the chosen timing.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_system::clock::Clock;

/// Number of heartbeats that are judged together. With 20 ms and two followers, this is ten seconds.
const WINDOW: usize = 1_000;
/// Largest accepted number of slow ones among them: one in a thousand.
const SLOW_MAX: usize = 1;

/// The round trips of a leader's heartbeats, to all followers.
#[derive(Debug)]
struct RecentTrips {
    bound: Duration,
    slow: VecDeque<bool>,
}

impl RecentTrips {
    fn new(bound: Duration) -> Self {
        Self { bound, slow: VecDeque::with_capacity(WINDOW) }
    }

    /// Adds a round trip. If a full window has too many slow ones, returns their number and starts a new
    /// window.
    fn add(&mut self, trip: Duration) -> Option<usize> {
        if self.slow.len() == WINDOW {
            self.slow.pop_front();
        }
        self.slow.push_back(trip > self.bound);
        let slow = self.slow.iter().filter(|slow| **slow).count();
        if self.slow.len() < WINDOW || slow <= SLOW_MAX {
            return None;
        }
        self.slow.clear();
        Some(slow)
    }
}

/// Times heartbeats and warns when the network or the machines are too slow for the profile.
pub(super) struct HeartbeatTimer {
    clock: Clock,
    bound: Duration,
    trips: Mutex<RecentTrips>,
}

impl HeartbeatTimer {
    pub(super) fn new(clock: Clock, bound: Duration) -> Self {
        Self { clock, bound, trips: Mutex::new(RecentTrips::new(bound)) }
    }

    /// A heartbeat begins.
    pub(super) fn begin(&self) -> Duration {
        self.clock.monotonic()
    }

    /// It came back, or was given up.
    pub(super) fn end(&self, begin: Duration) {
        let trip = self.clock.monotonic().saturating_sub(begin);
        let verdict = self.trips.lock().unwrap_or_else(PoisonError::into_inner).add(trip);
        if let Some(slow) = verdict {
            tracing::warn!(
                slow,
                of = WINDOW,
                bound_ms = self.bound.as_millis(),
                "voters reply slowly: machines or network are busy; only --consensus-profile safe is made for that"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUND: Duration = Duration::from_millis(10);
    const SLOW: Duration = Duration::from_millis(11);

    #[test]
    fn one_slow_heartbeat_in_a_thousand_is_let_pass() {
        let mut trips = RecentTrips::new(BOUND);
        for number in 0..10_000 {
            let trip = if number % WINDOW == 7 { SLOW } else { BOUND };
            assert_eq!(trips.add(trip), None, "heartbeat {number}");
        }
    }

    #[test]
    fn two_are_said_once_a_window() {
        let mut trips = RecentTrips::new(BOUND);
        let verdicts: Vec<usize> = (0..3 * WINDOW)
            .filter_map(|number| trips.add(if number % WINDOW < 2 { SLOW } else { BOUND }))
            .collect();
        assert_eq!(verdicts, [2, 2, 2]);
    }

    #[test]
    fn nothing_is_said_of_a_few() {
        let mut trips = RecentTrips::new(BOUND);
        assert!((0..WINDOW - 1).all(|_| trips.add(SLOW).is_none()));
        assert_eq!(trips.add(SLOW), Some(WINDOW));
    }
}
