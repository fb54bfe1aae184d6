//! The runner's one door to the clock: deadlines and the time that an engine took.

use std::time::{Instant, SystemTime};

/// The present moment of the monotonic clock.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the runner's only reader of the clock")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// The date and time in UTC: `2026-01-31T12:00:00.000Z`.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the runner's only reader of the calendar")]
pub(crate) fn timestamp() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string()
}

/// The date in UTC: `2026-01-31`.
#[must_use]
pub(crate) fn today() -> String {
    timestamp().chars().take_while(|letter| *letter != 'T').collect()
}
