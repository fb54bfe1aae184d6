//! Keeps the error of a copy whose caller has left, for its next request. Otherwise that would start the copy again, and again.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_core::data::BlobId;

use super::{DataError, SYNC_WAIT};

/// A caller that still wants the copy asks again within this time.
const KEPT_FOR: Duration = SYNC_WAIT;

/// With the monotonic time at which each expires.
#[derive(Debug, Default)]
pub(super) struct LateFailures(Mutex<BTreeMap<BlobId, (Duration, DataError)>>);

impl LateFailures {
    fn recent(&self, now: Duration) -> MutexGuard<'_, BTreeMap<BlobId, (Duration, DataError)>> {
        let mut failures = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        failures.retain(|_, (expires, _)| now < *expires);
        failures
    }

    pub(super) fn add(&self, id: BlobId, error: DataError, now: Duration) {
        self.recent(now).insert(id, (now + KEPT_FOR, error));
    }

    pub(super) fn take(&self, id: BlobId, now: Duration) -> Option<DataError> {
        self.recent(now).remove(&id).map(|(_, error)| error)
    }
}
