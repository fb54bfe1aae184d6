//! Limits the items that a node holds while the cluster replies slowly, as TCP's congestion window limits packets.
//!
//! An overloaded cluster would otherwise keep starting tasks whose leases it cannot renew, and finish none.

use std::time::Duration;

/// A heartbeat that takes longer delays the next one, with the default lease.
const SLOW: Duration = Duration::from_secs(3);
/// A healthy cluster replies sooner, also from another continent.
const QUICK: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct CongestionWindow(usize);

impl CongestionWindow {
    pub(super) const OPEN: Self = Self(usize::MAX);

    /// The items that a node may claim beside those it holds.
    pub(super) const fn room(&self, held: usize) -> usize {
        self.0.saturating_sub(held)
    }

    /// A claim that took long may only have waited for work.
    pub(super) fn note_claim(&mut self, took: Duration) {
        if took < QUICK {
            self.0 = self.0.saturating_mul(2);
        }
    }

    pub(super) fn note_heartbeat(&mut self, took: Duration, has_succeeded: bool, held: usize) {
        if took > SLOW {
            self.0 = (self.0.min(held) / 2).max(1);
        } else if has_succeeded && took < QUICK {
            // The node may still hold far more than the window.
            self.0 = self.0.max(held).saturating_mul(2);
        } else if has_succeeded {
            self.0 = self.0.saturating_add(1);
        }
    }

    /// A task was stopped because no heartbeat got through.
    pub(super) const fn note_expiry(&mut self) {
        self.0 = 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_heartbeats_halve_the_work_but_never_end_it() {
        let mut window = CongestionWindow::OPEN;
        for room in [4, 2, 1, 1] {
            window.note_heartbeat(2 * SLOW, true, 8);
            assert_eq!((window.room(8), window.room(0)), (0, room));
        }
        window.note_heartbeat(SLOW, true, 1);
        assert_eq!(window.room(0), 2, "a slow link recovers too");
    }

    #[test]
    fn an_election_costs_no_work_and_an_outage_a_few_claims() {
        let mut window = CongestionWindow::OPEN;
        window.note_heartbeat(Duration::from_secs(2), false, 8);
        assert_eq!(window.room(0), usize::MAX);
        window.note_expiry();
        window.note_claim(SLOW);
        assert_eq!(window.room(0), 1);
        (0..6).for_each(|_| window.note_claim(Duration::ZERO));
        assert_eq!(window.room(0), 64);
    }
}
