//! Heartbeats, and the behaviour of the worker during and after an outage.

use std::collections::BTreeSet;
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_wire::work;

use super::congestion::CongestionWindow;
use super::lease::{Cause, Lease, Timing};
use super::process::Interruption;
use super::starts::PendingStarts;
use super::{SLEEP_MAX, TaskOutput, Worker};

/// Short tasks end within this time, and need no heartbeat even if their claim has waited long.
const FIRST_RENEWAL_MIN: Duration = Duration::from_millis(100);

/// The worker's contact with the leader. Moments are times since boot.
#[derive(Debug)]
pub(super) struct Contact {
    /// The length of lease that heartbeats ask for.
    pub(super) lease_asked: Duration,
    /// When the last successful heartbeat was sent.
    pub(super) renewed_at: Duration,
    pub(super) window: CongestionWindow,
    pub(super) starts: PendingStarts,
    /// When the loop last ran.
    awake_at: Duration,
    /// Until then, other nodes may not have noticed the end of an outage.
    recovering_until: Duration,
}

impl Contact {
    pub(super) fn new(timing: Timing, now: Duration, starts: PendingStarts) -> Self {
        Self {
            lease_asked: timing.lease(),
            renewed_at: Duration::ZERO,
            window: CongestionWindow::OPEN,
            starts,
            awake_at: now,
            recovering_until: now,
        }
    }
}

impl Worker {
    /// Schedules a heartbeat for a claim from `sent` that is about to be held.
    pub(super) fn plan_first_renewal(&mut self, sent: Duration) {
        let earliest = self.clock.since_boot().saturating_add(FIRST_RENEWAL_MIN);
        let due = sent.saturating_add(self.timing.renew_period()).max(earliest);
        self.renew_at = if self.held.is_empty() { due } else { due.min(self.renew_at) };
    }

    pub(super) fn renew_if_due(&mut self) {
        let sent = self.clock.since_boot();
        let length = self.contact.lease_asked;
        if self.renewing.is_some() || self.held.is_empty() || sent < self.renew_at {
            return;
        }
        let claim = |(work_id, lease): (&WorkId, &Lease)| work::HeldClaim {
            work_id: work_id.to_string(),
            token: lease.token().to_owned(),
        };
        let (started, others): (Vec<_>, Vec<_>) =
            self.held.iter().partition(|(id, _)| self.contact.starts.has(id));
        let path = format!("/work/heartbeat?started={}", started.len());
        let heartbeat = work::Heartbeat {
            node_id: self.config.node_id.to_string(),
            claims: started.into_iter().chain(others).map(claim).collect(),
            lease_seconds: length.as_secs_f64(),
        };
        let client = self.client.clone();
        let wait = self.timing.request_wait();
        self.renewing = Some(self.tasks.spawn(async move {
            let reply = tokio::time::timeout(wait, client.post(&path, &heartbeat)).await;
            let reply = match reply {
                Ok(Ok(renewed)) => Some(renewed),
                Ok(Err(error)) => {
                    tracing::warn!(%error, "heartbeat failed");
                    None
                }
                Err(_elapsed) => {
                    tracing::warn!(?wait, "no reply to a heartbeat in time");
                    None
                }
            };
            TaskOutput::Renewed { sent, length, reply }
        }));
    }

    pub(super) fn settle_renewal(
        &mut self,
        sent: Duration,
        length: Duration,
        reply: Option<work::Renewed>,
    ) {
        self.renewing = None;
        let now = self.clock.since_boot();
        self.contact.window.note_heartbeat(
            now.saturating_sub(sent),
            reply.is_some(),
            self.held.len(),
        );
        let Some(renewed) = reply else {
            self.renew_at = now.saturating_add(self.timing.renew_retry());
            return self.note_outage();
        };
        self.contact.renewed_at = sent;
        self.contact.starts.settle(renewed.started);
        // An item that came meanwhile may have little of its lease left.
        let is_complete = self.held.values().all(|lease| lease.was_held_at(sent));
        if self.renew_at <= sent {
            let pause =
                if is_complete { self.timing.renew_period() } else { self.timing.renew_retry() };
            self.renew_at = sent.saturating_add(pause);
        }
        let parse = |ids: &[String]| -> BTreeSet<WorkId> {
            ids.iter().filter_map(|id| id.parse().ok()).collect()
        };
        let lost = parse(&renewed.lost);
        let in_grace = parse(&renewed.in_grace);
        let over_budget = parse(&renewed.over_budget);
        for (work_id, lease) in self.held.iter_mut().filter(|(_, lease)| lease.was_held_at(sent)) {
            if in_grace.contains(work_id) {
                lease.renew(sent, length);
                lease.stop(Cause::Cancelled);
            } else if lost.contains(work_id) {
                if lease.stop_at().is_some() {
                    tracing::info!(%work_id, "the claim was lost or cancelled; stopping the attempt");
                }
                lease.lose(now);
            } else {
                lease.renew(sent, length);
                if renewed.must_give_back || over_budget.contains(work_id) {
                    lease.stop(Cause::GivenBack);
                }
            }
        }
    }

    /// After a pause of the agent, a heartbeat gets its chance before a task is stopped. The supervisors keep the deadlines.
    pub(super) fn notice_pause(&mut self) {
        let now = self.clock.since_boot();
        let pause = now.saturating_sub(std::mem::replace(&mut self.contact.awake_at, now));
        if pause > 3 * SLEEP_MAX {
            // An overloaded agent pauses all the time, and its heartbeats would never be given the time to return.
            if pause > self.timing.request_wait()
                && let Some(stale) = self.renewing.take()
            {
                stale.abort();
            }
            self.renew_at = now;
            self.expires_at = self.expires_at.max(now.saturating_add(self.timing.renew_retry()));
            self.note_outage();
        }
    }

    /// Stops the tasks whose lease or machine is about to end.
    pub(super) fn stop_expiring(&mut self) {
        let now = self.clock.since_boot();
        // Usually heartbeats have moved the leases meanwhile. This loop can run thousands of times a second.
        if now < self.expires_at {
            return;
        }
        self.expires_at = Duration::MAX;
        for (work_id, lease) in &mut self.held {
            let Some(stop_at) = lease.stop_at() else { continue };
            if stop_at <= now {
                tracing::warn!(%work_id, "no heartbeat succeeded; stopping the attempt before its lease ends");
                lease.stop(Cause::LeaseEnds);
                self.contact.window.note_expiry();
            } else if lease.evict_at <= now {
                tracing::info!(%work_id, "this machine ends soon; evicting the task and taking no others");
                lease.stop(Cause::GivenBack);
                self.is_machine_ending = true;
            } else {
                self.expires_at = self.expires_at.min(stop_at).min(lease.evict_at);
            }
        }
    }

    /// A request has failed or hung just now.
    pub(super) fn note_outage(&mut self) {
        // The heartbeat of another node may have to time out and be repeated.
        self.contact.recovering_until =
            self.clock.since_boot().saturating_add(self.timing.lease() / 2);
    }

    /// Whether tasks run here whose devices the cluster may count as free. A heartbeat must then precede the next claim.
    pub(super) fn may_have_lapsed_claims(&self, now: Duration) -> bool {
        let overdue = now.saturating_sub(2 * self.timing.renew_period());
        self.contact.renewed_at < overdue
            && self
                .held
                .values()
                .any(|lease| lease.interruption.continues() && lease.was_held_at(overdue))
    }

    /// The time for which an item must not start. If this node had an outage, the item's earlier holder may have had
    /// the same one, and is about to take its claim up again.
    pub(super) fn deferral(&self, item: &work::WorkItem) -> Option<Duration> {
        item.error.as_ref()?;
        let left = self.contact.recovering_until.checked_sub(self.clock.since_boot())?;
        if Interruption::of(&item.config).continues() { Some(left) } else { None }
    }
}
