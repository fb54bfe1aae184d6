//! Until when a process tree may live.

use std::time::Duration;

use tokio::sync::watch;

/// The moment at which a supervisor kills its tree, even if the agent hangs. It changes when the lease is
/// renewed.
#[derive(Debug, Clone)]
pub struct Deadline {
    until: watch::Receiver<Duration>,
    margin: Duration,
}

impl Deadline {
    /// `margin` before what `until` holds, which is time [since boot](ringrift_system::clock::since_boot).
    #[must_use]
    pub fn new(until: watch::Receiver<Duration>, margin: Duration) -> Self {
        Self { until, margin }
    }

    /// The moment, as far as it is known now.
    pub(super) fn at(&mut self) -> Duration {
        self.until.borrow_and_update().saturating_sub(self.margin)
    }

    /// Waits until the moment has changed; for ever if its source was dropped.
    pub(super) async fn moved(&mut self) -> Duration {
        match self.until.changed().await {
            Ok(()) => self.at(),
            Err(_nobody) => std::future::pending().await,
        }
    }
}
