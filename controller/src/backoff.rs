//! The pause before something that has failed is tried again.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

/// Doubles from `first` to `longest`. Attempts count from 1. A number that follows from the name and the attempt takes up to
/// half away, so that things that fail together do not return together.
pub(crate) fn pause(name: &str, attempt: u32, first: Duration, longest: Duration) -> Duration {
    let doublings = attempt.saturating_sub(1).min(16);
    let full = first.saturating_mul(1 << doublings).min(longest);
    let mut hasher = DefaultHasher::new();
    (name, attempt).hash(&mut hasher);
    let share = u32::from(hasher.finish().to_le_bytes()[0]);
    full - full * share / (2 * u32::from(u8::MAX))
}
