//! The time for elections. It stands still while this process does.
//!
//! A process that was stopped or got no processor could not hear its leader. By the system's clock the
//! leader was silent for all that time. The process would start an election before it read the heartbeat
//! that waits in its socket. If all replicas of one machine were stopped together, all of them would vote
//! for it. So [`crate::ticks`] reads the time regularly. If much more time passes between two readings, the process
//! stood still, and only the usual time between them counts. [`allow_rest`] announces a longer pause between readings.
//!
//! By this time openraft decides when to campaign, when a leader has lost its followers, and how long they
//! were silent, and it waits. No read goes by it, nor what others are told about the age of a replica.
//!
//! All cores of a process share it, and with it tokio's clock: one that a test moves must not be theirs.

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::impls::TokioRuntime;
use openraft::{AsyncRuntime, Instant as _};

use crate::runtime::chance_is_decided;

/// tokio's clock, as openraft sees it.
type Ticking = <TokioRuntime as AsyncRuntime>::Instant;

/// One value for the process, since it stands still as a whole.
static STANDSTILL: Mutex<Standstill> = Mutex::new(Standstill::NONE);

/// How much of the time that passed this process did not live through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Standstill {
    /// Longest normal time between two readings. Until it is known, no gap counts as a standstill.
    gap_max: Option<Duration>,
    looked: Option<Ticking>,
    /// The core need not read the time before this.
    rests_until: Option<Ticking>,
    lost: Duration,
}

impl Standstill {
    const NONE: Self =
        Self { gap_max: None, looked: None, rests_until: None, lost: Duration::ZERO };

    fn look(&mut self, now: Ticking) {
        let Some(gap_max) = self.gap_max else {
            return;
        };
        let looked = self.looked.unwrap_or(now);
        if self.rests_until.is_none_or(|until| now > until + gap_max) {
            let gap = now.saturating_duration_since(looked);
            self.lost = self.lost.saturating_add(gap.saturating_sub(gap_max));
        }
        self.looked = self.looked.max(Some(now));
    }
}

fn standstill() -> MutexGuard<'static, Standstill> {
    // No code panics while it holds this lock.
    STANDSTILL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Unless it may rest, the core looks at the time at least once in `interval`. With several cores in one process,
/// the slowest decides.
pub(crate) fn expect_look_every(interval: Duration) {
    let mut standstill = standstill();
    standstill.gap_max = standstill.gap_max.max(Some(interval));
}

/// The core need not read the time for `rest` from now on, so a longer gap than usual is no standstill until then.
pub(crate) fn allow_rest(rest: Duration) {
    // A simulation controls the standstills of a replica.
    if !chance_is_decided() {
        let mut standstill = standstill();
        let now = Ticking::now();
        standstill.look(now);
        standstill.rests_until = (!rest.is_zero()).then(|| now + rest);
    }
}

/// Total time for which this process stood still since the first core started, including the time between
/// two cores.
pub fn lost() -> Duration {
    standstill().lost
}

/// A point in time, as openraft sees it: that of tokio's clock, without what was lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Instant(Ticking);

impl Instant {
    /// The same instant on tokio's clock, if the process does not stand still until then.
    pub(super) fn on_tokio(self) -> Ticking {
        if chance_is_decided() { self.0 } else { self.0 + lost() }
    }
}

impl openraft::Instant for Instant {
    fn now() -> Self {
        // A simulation controls the time and the standstills of a replica.
        if chance_is_decided() {
            return Self(Ticking::now());
        }
        let mut standstill = standstill();
        // Both values come from one reading. With a second, later reading the next instant could be earlier
        // than this one.
        let now = Ticking::now();
        standstill.look(now);
        Self(now - standstill.lost)
    }

    fn checked_add(&self, time: Duration) -> Option<Self> {
        self.0.checked_add(time).map(Self)
    }

    fn checked_sub(&self, time: Duration) -> Option<Self> {
        self.0.checked_sub(time).map(Self)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, time: Duration) -> Self {
        Self(self.0 + time)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, time: Duration) {
        *self = *self + time;
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, time: Duration) -> Self {
        Self(self.0 - time)
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, time: Duration) {
        *self = *self - time;
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0 - earlier.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn of_a_gap_between_two_looks_what_is_usual_counts() {
        let begin = Ticking::now();
        let mut standstill = Standstill { gap_max: Some(20 * MS), ..Standstill::NONE };
        let mut lost_after = |at: u32| {
            standstill.look(begin + at * MS);
            standstill.lost
        };
        assert_eq!(lost_after(0), Duration::ZERO);
        assert_eq!(lost_after(20), Duration::ZERO);
        assert_eq!(lost_after(1_020), 980 * MS);
        assert_eq!(lost_after(1_015), 980 * MS, "another thread that looked earlier adds nothing");
        assert_eq!(lost_after(1_040), 980 * MS);
        assert_eq!(lost_after(1_061), 981 * MS);
    }

    #[test]
    fn a_rest_counts_and_a_standstill_beyond_it_does_not() {
        let begin = Ticking::now();
        let mut standstill = Standstill { gap_max: Some(20 * MS), ..Standstill::NONE };
        standstill.look(begin);
        standstill.rests_until = Some(begin + 500 * MS);
        standstill.look(begin + 510 * MS);
        assert_eq!(standstill.lost, Duration::ZERO, "the leader was silent for all this time");
        standstill.rests_until = Some(begin + 1_000 * MS);
        standstill.look(begin + 9_510 * MS);
        assert_eq!(standstill.lost, 8_980 * MS);
    }

    #[test]
    fn nothing_is_a_standstill_before_a_core_looks_at_the_time() {
        let begin = Ticking::now();
        let mut standstill = Standstill::NONE;
        standstill.look(begin);
        standstill.look(begin + 1_000 * MS);
        assert_eq!(standstill, Standstill::NONE);
        standstill.gap_max = Some(20 * MS);
        standstill.look(begin + 2_000 * MS);
        assert_eq!(standstill.lost, Duration::ZERO);
    }
}
