//! The leader stamps each batch of commands with a moment of replicated time. Leases and deadlines use this
//! time.
//!
//! Example: the last batch has the stamp 1,000,000 ms, and the next one follows a second later by the
//! leader's monotonic clock. If the wall clock agrees, its stamp is 1,001,000 ms. If the wall clock has
//! jumped ahead by an hour, it is 1,001,100 ms: the stamp moves towards the wall clock by a tenth of the
//! elapsed time only.
//!
//! So a jump of the wall clock, or the hours for which a stopped cluster slept, do not end all leases at
//! once: a worker that renews in time keeps its work. For the same reason the times here are running times,
//! which stand still while there is no leader (see [`presence`](super::presence)).
//!
//! A leader whose wall clock is outvoted steers towards that of the voters: see [`ringrift_cluster::clocks`].

use std::time::Duration;

use ringrift_core::limits::CLOCK_STEP_MAX;
use ringrift_core::time::{Moment, Span};

/// Steering changes the elapsed time by at most one part in this many. A worker stops a tenth of its lease
/// before the lease ends by its own clock, so steering never exceeds that margin.
const STEERING_DIVISOR: u64 = 10;

/// Lifetime of an anchor. It is long, because each change of the anchor loses a rounding error, and these
/// errors would add up. It is short enough for smooth steering.
const ANCHOR_LIFE: Duration = Duration::from_secs(1);

/// A moment of replicated time and the running time that belongs to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Anchor {
    pub(super) moment: Moment,
    pub(super) at: Duration,
}

impl Anchor {
    fn elapsed(self, at: Duration) -> Span {
        let elapsed = at.saturating_sub(self.at).as_millis();
        Span(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }
}

/// Stamps batches.
#[derive(Debug, Default)]
pub(super) struct Stamper {
    /// The anchor from which the next stamp is counted, and the last stamp; `None` before the first stamp.
    own: Option<(Anchor, Moment)>,
}

impl Stamper {
    /// Returns the stamp of a batch that is proposed at running time `at`. `applied` is the last batch that
    /// was applied here, and `wall` is the wall clock. The result increases with `at`.
    ///
    /// The stamp is counted from this leader's own last stamps, not from applied ones: a batch is applied a
    /// little later than it was stamped, so each batch would lose that time. If an applied batch is later
    /// than every own stamp, it came from another leader, and the stamp is counted from it.
    pub(super) fn stamp(&mut self, applied: Anchor, at: Duration, wall: Moment) -> Moment {
        let own = self.own.filter(|(_, last)| *last >= applied.moment);
        let anchor = own.map_or(applied, |(anchor, _)| anchor);
        if anchor.moment == Moment::default() {
            // This is the first batch of the cluster: replicated time begins at the wall clock.
            self.own = Some((Anchor { moment: wall, at }, wall));
            return wall;
        }
        let moment = steer(anchor.moment, anchor.elapsed(at), wall);
        let expired = at.saturating_sub(anchor.at) >= ANCHOR_LIFE;
        let anchor = if expired { Anchor { moment, at } } else { anchor };
        self.own = Some((anchor, moment));
        moment
    }

    /// Returns the present moment, for a reader. Only a leader that knows the cluster's time keeps its
    /// steering: any other agent would drift to its own wall clock, and impose that when it is elected.
    pub(super) fn read(
        &mut self,
        leads: bool,
        applied: Anchor,
        at: Duration,
        wall: Moment,
    ) -> Moment {
        if leads && applied.moment != Moment::default() {
            return self.stamp(applied, at, wall);
        }
        Self { own: self.own }.stamp(applied, at, wall)
    }
}

/// Returns the moment `elapsed` after `last`, moved towards `wall` by at most a tenth of `elapsed` and by
/// at most [`CLOCK_STEP_MAX`].
fn steer(last: Moment, elapsed: Span, wall: Moment) -> Moment {
    let steady = last.after(elapsed);
    let steering = Span((elapsed.0 / STEERING_DIVISOR).min(CLOCK_STEP_MAX.0));
    if wall > steady {
        steady.after(wall.since(steady).min(steering))
    } else {
        Moment(steady.0.saturating_sub(steady.since(wall).min(steering).0))
    }
}

/// Returns the earliest time on the wall clock at which replicated time, which is `now`, can reach `moment`.
///
/// Example: after a stop of 60 hours, `now` is 60 hours behind `wall`. It gains a tenth while it catches up,
/// so a moment 22 hours after `now` may come 20 hours after `wall`.
pub(super) fn on_wall_clock(moment: Moment, now: Moment, wall: Moment) -> Moment {
    let Span(left) = moment.since(now);
    moment.max(wall.after(Span(left - left.div_ceil(STEERING_DIVISOR + 1))))
}

/// Largest time between two looks at the wall clock that can show a jump. Over a longer time, a clock that
/// is adjusted slowly moves as far as a jump.
const LOOKS_APART_MAX: Duration = Duration::from_secs(60);

/// The wall clock moved by more than [`CLOCK_STEP_MAX`] against the monotonic clock between two looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Jump {
    pub(super) ahead: bool,
    pub(super) by: Span,
}

/// Finds jumps of the wall clock. Replicated time follows them only slowly, but operators should know of
/// them.
#[derive(Debug, Default)]
pub(super) struct Jumps {
    last: Option<(Duration, Moment)>,
    ahead: u64,
    back: u64,
}

impl Jumps {
    /// Compares the wall clock with the monotonic clock.
    pub(super) fn look(&mut self, at: Duration, wall: Moment) -> Option<Jump> {
        let (last_at, last_wall) = self.last.replace((at, wall))?;
        let elapsed = at.saturating_sub(last_at);
        if elapsed > LOOKS_APART_MAX {
            return None;
        }
        let expected = last_wall.after(Span::from(elapsed));
        let ahead = wall > expected;
        let by = if ahead { wall.since(expected) } else { expected.since(wall) };
        if by <= CLOCK_STEP_MAX {
            return None;
        }
        let count = if ahead { &mut self.ahead } else { &mut self.back };
        *count = count.saturating_add(1);
        Some(Jump { ahead, by })
    }

    /// Returns the number of jumps ahead and back since the last call.
    pub(super) fn take(&mut self) -> (u64, u64) {
        (std::mem::take(&mut self.ahead), std::mem::take(&mut self.back))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jumps_of_the_wall_clock_are_seen_and_slewing_is_not() {
        let mut jumps = Jumps::default();
        assert_eq!(jumps.look(ms(0), Moment(1_000_000)), None);
        assert_eq!(jumps.look(ms(1_000), Moment(1_001_400)), None, "slewed");
        let hour = Jump { ahead: true, by: Span::seconds(3_600) };
        assert_eq!(jumps.look(ms(2_000), Moment(4_602_400)), Some(hour));
        assert_eq!(jumps.look(ms(3_000), Moment(4_603_400)), None, "told once");
        let back = Jump { ahead: false, by: Span::seconds(3_600) };
        assert_eq!(jumps.look(ms(4_000), Moment(1_004_400)), Some(back));
        // This agent was not the leader for a while.
        assert_eq!(jumps.look(ms(100_000), Moment(1_002_000)), None);
        assert_eq!((jumps.take(), jumps.take()), ((1, 1), (0, 0)));
    }

    const LAST: Moment = Moment(1_000_000);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn anchor(moment: u64, at_ms: u64) -> Anchor {
        Anchor { moment: Moment(moment), at: ms(at_ms) }
    }

    #[test]
    fn time_follows_the_monotonic_clock_when_the_wall_clock_agrees() {
        assert_eq!(steer(LAST, Span(250), Moment(1_000_250)), Moment(1_000_250));
    }

    #[test]
    fn a_wall_clock_far_ahead_is_approached_by_a_tenth() {
        assert_eq!(steer(LAST, Span(100), Moment(9_000_000)), Moment(1_000_110));
    }

    #[test]
    fn a_moment_comes_on_the_wall_clock_when_steering_reaches_it() {
        let moment = LAST.after(Span(1_100));
        assert_eq!(on_wall_clock(moment, LAST, Moment(9_000_000)), Moment(9_001_000));
        assert_eq!(steer(LAST, Span(1_000), Moment(9_001_000)), moment);
        for wall in [Moment(5), LAST, LAST.after(Span(100))] {
            assert_eq!(on_wall_clock(moment, LAST, wall), moment);
        }
    }

    #[test]
    fn a_wall_clock_a_little_ahead_is_reached_not_passed() {
        assert_eq!(steer(LAST, Span(100), Moment(1_000_103)), Moment(1_000_103));
    }

    #[test]
    fn a_wall_clock_far_behind_slows_time_but_never_turns_it() {
        assert_eq!(steer(LAST, Span(100), Moment(5)), Moment(1_000_090));
        assert_eq!(steer(LAST, Span(0), Moment(5)), LAST);
    }

    #[test]
    fn one_step_never_gains_more_than_its_bound() {
        let hour = Span::seconds(3_600);
        let ahead = steer(LAST, hour, Moment(u64::MAX));
        assert_eq!(ahead, LAST.after(hour).after(CLOCK_STEP_MAX));
    }

    #[test]
    fn the_end_of_time_saturates() {
        let end = Moment(u64::MAX);
        assert_eq!(steer(end, Span(u64::MAX), end), end);
    }

    #[test]
    fn a_cluster_without_history_begins_at_the_wall_clock_and_counts_from_there() {
        let mut stamper = Stamper::default();
        let nothing = anchor(0, 3);
        assert_eq!(stamper.stamp(nothing, ms(3), Moment(5_000)), Moment(5_000));
        assert_eq!(stamper.stamp(nothing, ms(53), Moment(5_050)), Moment(5_050));
    }

    #[test]
    fn stamps_grow_with_the_monotonic_clock_whatever_the_wall_clock_says() {
        for wall in [0, 999_000, 1_000_400, 1_002_000, u64::MAX] {
            let mut stamper = Stamper::default();
            let stamps: Vec<_> = (0..9_000)
                .map(|at| stamper.stamp(anchor(LAST.0, 0), ms(at), Moment(wall)))
                .collect();
            assert!(stamps.is_sorted(), "wall {wall}");
        }
    }

    #[test]
    fn quick_batches_that_are_applied_late_lose_no_time() {
        // A batch every 300 microseconds, each applied 5 ms after it was stamped, for 10 s.
        let mut stamper = Stamper::default();
        let mut applied = anchor(1_000_000, 0);
        let mut last = LAST;
        for step in 0..33_333_u64 {
            let at = Duration::from_micros(300 * step);
            let wall = Moment(1_000_000 + u64::try_from(at.as_millis()).unwrap());
            last = stamper.stamp(applied, at, wall);
            applied = Anchor { moment: last, at: at + ms(5) };
        }
        assert!((1_009_990..=1_010_000).contains(&last.0), "{last:?}");
    }

    #[test]
    fn a_new_leader_goes_on_from_what_it_applied() {
        let mut stamper = Stamper::default();
        stamper.stamp(anchor(0, 0), ms(0), Moment(1_000));
        // Another leader, whose wall clock was far ahead, wrote the last batch.
        let applied = anchor(900_000, 60_000);
        let stamp = stamper.stamp(applied, ms(61_000), Moment(61_000));
        assert_eq!(stamp, Moment(900_900), "a second later, steered back by a tenth");
    }

    #[test]
    fn a_follower_with_a_fast_clock_gains_no_time_by_reading_it() {
        let mut stamper = Stamper::default();
        let wall = |at: u64| Moment(LAST.0 + 600_000 + at);
        for leads in [false, true] {
            stamper.read(leads, anchor(0, 0), ms(0), wall(0));
        }
        for at in (0..100_000).step_by(1_000) {
            stamper.read(false, anchor(LAST.0 + at, at), ms(at), wall(at));
        }
        let applied = anchor(LAST.0 + 100_000, 100_000);
        assert_eq!(stamper.stamp(applied, ms(100_000), wall(100_000)), applied.moment);
    }

    #[test]
    fn the_sleep_of_a_stopped_cluster_does_not_pass_at_once() {
        let mut stamper = Stamper::default();
        let hour_later = Moment(1_000_000 + 3_600_000);
        let restarted = anchor(1_000_000, 0);
        assert_eq!(stamper.stamp(restarted, ms(0), hour_later), LAST);
        assert_eq!(stamper.stamp(restarted, ms(1_000), hour_later), Moment(1_001_100));
    }
}
