//! Moments and spans in milliseconds: arithmetic, no clock.

use core::time::Duration;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::check::SpecError;

/// An instant of replicated time: milliseconds since the Unix epoch as the leader stamped them.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Moment(pub u64);

/// A length of time in milliseconds.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Span(pub u64);

impl Span {
    /// A span of whole seconds; saturates.
    #[must_use]
    pub const fn seconds(seconds: u64) -> Self {
        Self(seconds.saturating_mul(1_000))
    }
}

impl Moment {
    /// A time that does not come.
    pub const NEVER: Self = Self(u64::MAX);

    /// The moment `span` later; saturates at the end of time.
    #[must_use]
    pub const fn after(self, span: Span) -> Self {
        Self(self.0.saturating_add(span.0))
    }

    /// The span from `earlier` to here; zero when `earlier` is in fact later.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Span {
        Span(self.0.saturating_sub(earlier.0))
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03} s", self.0 / 1_000, self.0 % 1_000)
    }
}

/// Whole milliseconds; saturates.
impl From<Duration> for Span {
    fn from(duration: Duration) -> Self {
        Self(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
    }
}

/// Reads seconds. Their bounds are the machine's business, except that a span is never negative.
pub fn span(field: &str, seconds: f64) -> Result<Span, SpecError> {
    let duration = Duration::try_from_secs_f64(seconds).map_err(|error| {
        SpecError::new(field, format!("is {seconds}, not a number of seconds: {error}"))
    })?;
    // Whole milliseconds, rounded, so that 0.3 is 300.
    Ok(duration.saturating_add(Duration::from_micros(500)).into())
}

/// Seconds.
pub fn seconds(span: Span) -> f64 {
    span.0 as f64 / 1_000.0
}
