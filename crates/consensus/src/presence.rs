//! Running time: the time during which the cluster had a leader.
//!
//! Example: the old leader was last heard at 5 s, and a new leader was first heard at 8 s. The running time
//! is 5 s at both moments. A lease that had 10 s left when the old leader died still has 10 s when the new
//! one starts.
//!
//! Without a leader no lease can be renewed, so this time must not count against the holders. Replicated
//! time stands still from the last message of the old leader to the first one of the new leader. No lease
//! is extended or checked for it. Afterwards, steering slowly brings replicated time back to the wall
//! clock.

use std::time::Duration;

use crate::type_config::LeaderId;

/// The leaders that one agent has heard. All times are from its monotonic clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Presence {
    /// The last leader that was heard; `None` since the start.
    leader: Option<LeaderId>,
    /// The time at which that leader was first heard.
    since: Duration,
    heard_at: Duration,
    /// Total time without a leader, until `heard_at`.
    absent: Duration,
}

impl Presence {
    /// Begins at `start`, without any leader heard.
    pub(super) fn new(start: Duration) -> Self {
        Self { leader: None, since: start, heard_at: start, absent: start }
    }

    /// Records a message of a leader at `at`. A leader hears itself. The time before the first message of a
    /// new leader counts as absence. Silence of the same leader does not: it was still the leader, but
    /// unreachable.
    pub(super) fn hear(&mut self, leader: LeaderId, at: Duration) {
        match self.leader {
            // The message was delayed, or its sender does not know yet that it was replaced.
            Some(known) if leader < known => return,
            Some(known) if leader == known => {}
            Some(_) | None => {
                self.absent = self.absent.saturating_add(at.saturating_sub(self.heard_at));
                self.since = at;
            }
        }
        self.leader = Some(leader);
        self.heard_at = self.heard_at.max(at);
    }

    /// Returns when the last heard leader was first heard, and when it was last heard; the start for both
    /// if there was none.
    pub(super) fn contact(&self) -> (Duration, Duration) {
        (self.since, self.heard_at)
    }

    /// Returns the total time with a leader, until the last message of one. It never decreases.
    pub(super) fn running(&self) -> Duration {
        self.heard_at.saturating_sub(self.absent)
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;
    use ringrift_core::time::Moment;

    use super::*;
    use crate::stamp::{Anchor, Stamper};

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn leader(term: u64) -> LeaderId {
        LeaderId::new(term, 1)
    }

    /// A follower that heard leader 1 from 1 s to 5 s, twice a second.
    fn follower() -> Presence {
        let mut presence = Presence::new(ms(1_000));
        for beat in 2..=10 {
            presence.hear(leader(1), ms(beat * 500));
        }
        presence
    }

    #[test]
    fn time_runs_by_the_heartbeats_of_a_leader_and_stands_without() {
        let presence = follower();
        // Counted from the first heartbeat.
        assert_eq!(presence.running(), ms(4_000));
    }

    #[test]
    fn the_gap_between_two_leaders_does_not_pass() {
        let mut presence = follower();
        presence.hear(leader(2), ms(65_000));
        assert_eq!(presence.running(), ms(4_000), "a minute without a leader");
        presence.hear(leader(2), ms(65_400));
        assert_eq!(presence.running(), ms(4_400));
        presence.hear(leader(3), ms(70_000));
        presence.hear(leader(3), ms(70_001));
        assert_eq!(presence.running(), ms(4_401), "gaps add up");
    }

    #[test]
    fn the_silence_of_the_same_leader_passes() {
        let mut presence = follower();
        presence.hear(leader(1), ms(65_000));
        assert_eq!(presence.running(), ms(64_000));
    }

    #[test]
    fn a_deposed_leader_is_not_listened_to() {
        let mut presence = follower();
        presence.hear(leader(2), ms(6_000));
        presence.hear(leader(1), ms(9_000));
        assert_eq!(presence.running(), ms(4_000));
    }

    #[test]
    fn words_out_of_order_do_not_turn_time_back() {
        let mut presence = follower();
        presence.hear(leader(1), ms(4_700));
        assert_eq!(presence.running(), ms(4_000));
    }

    /// The stamps of a follower that becomes leader at `elected`, at once and after each further second.
    /// The last batch was stamped and applied at 5 s, when the wall clock agreed with it.
    fn stamps(mut presence: Presence, elected: u64, seconds: u64) -> Vec<u64> {
        let wall = |at: u64| Moment(1_000_000 + at - 5_000);
        let applied = Anchor { moment: wall(5_000), at: presence.running() };
        let mut stamper = Stamper::default();
        // While there is no leader, time stands still.
        let before = stamper.stamp(applied, presence.running(), wall(elected));
        assert_eq!(before, wall(5_000));
        let mut stamp = |at: u64| {
            presence.hear(leader(2), ms(at));
            stamper.stamp(applied, presence.running(), wall(at)).0
        };
        (0..=seconds).map(|second| stamp(elected + 1_000 * second)).collect()
    }

    #[test]
    fn a_new_leader_goes_on_where_the_old_one_fell_silent_and_catches_up_by_a_tenth() {
        let stamps = stamps(follower(), 7_000, 25);
        assert_eq!(stamps[0], 1_000_000, "two seconds without a leader");
        assert_eq!(stamps[1], 1_001_100);
        assert_eq!(stamps[10], 1_011_000);
        assert_eq!(stamps[20], 1_022_000, "the wall clock is reached");
        assert_eq!(stamps[25], 1_027_000, "and not passed");
    }

    #[test]
    fn an_idle_leader_lets_time_pass_and_its_followers_know() {
        // The last batch came at 2 s, the last heartbeat at 5 s.
        let mut presence = follower();
        let mut stamper = Stamper::default();
        let applied = Anchor { moment: Moment(1_000_000), at: ms(1_000) };
        presence.hear(leader(2), ms(5_900));
        let stamp = stamper.stamp(applied, presence.running(), Moment(1_003_900));
        // The 3 s of heartbeats count, plus a tenth towards the wall clock. The 900 ms without a leader do
        // not count.
        assert_eq!(stamp, Moment(1_003_300));
    }

    #[test]
    fn a_cluster_that_slept_for_hours_goes_on_where_it_stopped() {
        let start = ms(3);
        let mut presence = Presence::new(start);
        let restored = Anchor { moment: Moment(1_000_000), at: presence.running() };
        let hours_later = Moment(1_000_000 + 4 * 3_600_000);
        presence.hear(leader(9), ms(900));
        let mut stamper = Stamper::default();
        let first = stamper.stamp(restored, presence.running(), hours_later);
        assert_eq!(first, Moment(1_000_000));
        presence.hear(leader(9), ms(1_900));
        let second = stamper.stamp(restored, presence.running(), hours_later);
        assert_eq!(second, Moment(1_001_100));
    }
}
