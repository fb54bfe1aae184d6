//! No object is looked at twice within a second, however fast it or its run changes. A look writes at
//! most one status, so this bounds the writes to the API server as well.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The shortest time between two looks at one object.
pub(super) const PERIOD_MIN: Duration = Duration::from_secs(1);
/// The shortest time between two new messages of a run that waits for the same reason, and between two of any such runs.
/// Their forecasts change each second, and thousands may wait.
const REWORDING_PERIOD_MIN: Duration = Duration::from_secs(60);
const ANY_REWORDING_PERIOD_MIN: Duration = Duration::from_millis(100);
/// Objects whose last look is remembered. Beyond it all are forgotten, which costs one look each.
const OBJECTS_MAX: usize = 20_000;

/// Lets each object be handled once in a period.
#[derive(Debug)]
pub(crate) struct Pace {
    period: Duration,
    last: Mutex<HashMap<String, Duration>>,
}

impl Pace {
    pub(super) fn new(period: Duration) -> Self {
        Self { period, last: Mutex::default() }
    }

    /// Returns `None` if the object may be handled now, and records that. Otherwise returns how long it
    /// must wait.
    pub(super) fn take(&self, uid: &str, now: Duration) -> Option<Duration> {
        let mut looks = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = looks.get(uid) {
            let wait = self.period.saturating_sub(now.saturating_sub(*last));
            if !wait.is_zero() {
                return Some(wait);
            }
        }
        if looks.len() >= OBJECTS_MAX {
            looks.clear();
        }
        looks.insert(uid.to_owned(), now);
        None
    }

    /// The object was deleted.
    pub(super) fn forget(&self, uid: &str) {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).remove(uid);
    }
}

/// Bounds the writes that change only the message of a waiting run.
#[derive(Debug)]
pub(crate) struct Rewordings {
    each: Pace,
    all: Pace,
}

impl Rewordings {
    pub(super) fn new() -> Self {
        Self { each: Pace::new(REWORDING_PERIOD_MIN), all: Pace::new(ANY_REWORDING_PERIOD_MIN) }
    }

    /// Returns whether the message of the object may be written now, and records that.
    pub(super) fn take(&self, uid: &str, now: Duration) -> bool {
        if self.each.take(uid, now).is_some() {
            return false;
        }
        let has_turn = self.all.take("", now).is_none();
        if !has_turn {
            self.each.forget(uid);
        }
        has_turn
    }

    pub(super) fn forget(&self, uid: &str) {
        self.each.forget(uid);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_looked_at_once_a_second() {
        let pace = Pace::new(PERIOD_MIN);
        let at = Duration::from_millis;
        assert_eq!(pace.take("a", at(0)), None);
        assert_eq!(pace.take("a", at(300)), Some(at(700)));
        assert_eq!(pace.take("b", at(300)), None, "each has its own pace");
        assert_eq!(pace.take("a", at(1_000)), None);
        pace.forget("a");
        assert_eq!(pace.take("a", at(1_001)), None);
    }

    #[test]
    fn the_memory_is_bounded() {
        let pace = Pace::new(PERIOD_MIN);
        for n in 0..=OBJECTS_MAX {
            assert_eq!(pace.take(&n.to_string(), Duration::ZERO), None);
        }
        assert!(pace.last.lock().unwrap().len() <= OBJECTS_MAX);
    }

    #[test]
    fn a_message_is_renewed_once_a_minute_and_ten_of_all_in_a_second() {
        let rewordings = Rewordings::new();
        let turns = [("a", 0), ("b", 50), ("b", 100), ("a", 59_000), ("a", 60_000)];
        let taken = turns.map(|(uid, at)| rewordings.take(uid, Duration::from_millis(at)));
        assert_eq!(taken, [true, false, true, false, true]);
    }
}
