//! Ends the programs of cancelled items at once.
//!
//! The next heartbeat tells of them too, but seconds later, and their slots would be of no use until then.

use std::time::Duration;

use ringrift_client::ClientError;
use ringrift_spec::id::WorkId;
use ringrift_wire::work::Stops;

use super::lease::Cause;
use super::{TaskOutput, Worker};

/// Pause between two requests. An item is named again until its program has ended.
const STOPS_PAUSE: Duration = Duration::from_millis(500);

impl Worker {
    /// While this node holds items, one request waits until one of them is cancelled.
    pub(super) fn ask_for_stops(&mut self) {
        let now = self.clock.since_boot();
        if self.asking_for_stops.is_some() || self.held.is_empty() || now < self.stops_at {
            return;
        }
        let node = &self.config.node_id;
        let wait = self.timing.claim_wait().as_secs_f64();
        let path = format!("/nodes/{node}/stops?wait_seconds={wait}");
        let client = self.client.clone();
        let asking = async move { TaskOutput::Stops(client.get(&path).await) };
        self.asking_for_stops = Some(self.tasks.spawn(asking));
    }

    pub(super) fn settle_stops(&mut self, reply: Result<Stops, ClientError>) {
        self.asking_for_stops = None;
        let now = self.clock.since_boot();
        let claims = match reply {
            Ok(Stops { claims }) => claims,
            // Heartbeats tell of cancelled items meanwhile. An agent of an earlier version does not know the request.
            Err(error) => {
                tracing::debug!(%error, "cannot ask for cancelled items; will try again");
                self.stops_at = now.saturating_add(self.timing.renew_period());
                return;
            }
        };
        self.stops_at = now.saturating_add(STOPS_PAUSE);
        for claim in claims {
            let work_id = claim.work_id.parse::<WorkId>().ok();
            let lease = work_id.and_then(|work_id| self.held.get_mut(&work_id));
            if let Some(lease) = lease.filter(|lease| lease.token() == claim.token)
                && lease.stop_at().is_some()
            {
                tracing::debug!(
                    work_id = claim.work_id,
                    "the item was cancelled; stopping the attempt"
                );
                lease.stop(Cause::Cancelled);
            }
        }
    }
}
