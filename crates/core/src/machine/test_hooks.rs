//! Access for the second model (`tests/model`) only: lower limits, which a short history can reach, and
//! facts that no view shows.

use alloc::collections::BTreeMap;

use super::{Bounds, Machine};
use crate::id::{LockName, WorkId};
use crate::queue::lock::Lock;
use crate::time::Moment;

impl Machine {
    /// An empty machine with bounds of its own.
    #[doc(hidden)]
    #[must_use]
    pub fn within(bounds: Bounds) -> Self {
        Self { bounds, ..Self::default() }
    }

    /// All locks, including those whose time has ended and which the next entry frees.
    #[doc(hidden)]
    #[must_use]
    pub const fn locks(&self) -> &BTreeMap<LockName, Lock> {
        &self.facts.locks
    }

    /// The cancelled items whose holders have yet to stop them, each with the end of that time.
    #[doc(hidden)]
    pub fn stops(&self) -> impl Iterator<Item = (WorkId, Moment)> {
        self.facts.stops.iter().map(|(id, stop)| (id, stop.until))
    }
}
