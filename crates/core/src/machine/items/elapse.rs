//! The passing of time: what happens when a lease, a delay or a deadline ends.
//!
//! gpu-1 holds w1 until second 30 and falls silent. The first log entry after that makes w1 ready again, and gpu-2
//! can claim it. Time comes from log entries alone, so the leader writes one whenever something is due.
//!
//! Such an entry also releases items whose dependencies have ended, hands locks on, and ends sessions.
//!
//! Step by step: `crates/core/tests/transcripts/lease_end.txt`.

use alloc::format;
use alloc::string::String;

use crate::command::FORMAT_WITH_TASKS;
use crate::id::WorkId;
use crate::limits;
use crate::machine::state::digest;
use crate::machine::state::facts::Facts;
use crate::machine::usage::AttemptEnd;
use crate::machine::{Grants, Machine};
use crate::queue::item::{Cause, Item, Lease, State};
use crate::time::{Moment, Span};

const TOOK_TOO_LONG: &str = "took longer than";

/// Whether the leader ended the last attempt at its timeout. That costs a task no attempt.
pub(in crate::machine) fn has_timed_out(item: &Item) -> bool {
    item.last_error.as_ref().is_some_and(|error| error.contains(TOOK_TOO_LONG))
}

impl Machine {
    /// Handles everything that is due, oldest first, up to a limit for each kind. Returns the number of
    /// ended leases.
    pub(in crate::machine) fn elapse(&mut self, grants: &mut Grants) -> u32 {
        let now = self.facts.now;
        let mut expired = 0;
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let Some((_, id)) = self.index.due.first().copied().filter(|(due, _)| *due <= now)
            else {
                break;
            };
            expired += u32::from(self.settle(id));
        }
        self.elapse_stops();
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let due = self.index.ranges_due.first().copied().filter(|(due, _)| *due <= now);
            let Some((_, first)) = due else {
                break;
            };
            self.open_range(first);
        }
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            if !self.tell_one() {
                break;
            }
        }
        self.elapse_locks(grants);
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let silent = |heard: Moment| heard.after(limits::SESSION_TTL) <= now;
            let heard = self.index.heard.first().copied().filter(|(heard, _)| silent(*heard));
            let Some((_, session)) = heard else {
                break;
            };
            self.drop_session(session);
        }
        expired
    }

    /// Updates one item and returns whether a lease ended. Every request with a token calls this first,
    /// because [`Self::elapse`] does a limited amount of work and may not have come to this item yet.
    pub(in crate::machine) fn settle(&mut self, id: WorkId) -> bool {
        let now = self.facts.now;
        let Some(item) = self.facts.items.get(&id) else {
            return false;
        };
        if item.due().is_none_or(|due| due > now) {
            return false;
        }
        let held = matches!(item.state, State::Claimed(_));
        if item.total_deadline().is_some_and(|deadline| deadline <= now) {
            let limit = item.request.total_timeout.unwrap_or_default();
            self.facts.totals.expired += u64::from(held);
            self.stop(id);
            self.mark_dead(id, Cause::TotalTimeout, format!("did not end within {limit}"));
            return held;
        }
        let State::Claimed(lease) = &item.state else {
            if item.pending_deadline().is_some_and(|deadline| deadline <= now) {
                let limit = item.request.pending_timeout.unwrap_or_default();
                self.mark_dead(
                    id,
                    Cause::PendingTimeout,
                    format!("was not claimed within {limit}"),
                );
            } else if let State::Delayed { until } = item.state {
                let since = Self::place_after(item, until);
                self.alter(id, |item| item.state = State::Ready { since });
            }
            return false;
        };
        let lease = Lease::clone(lease);
        self.note_lapse(id);
        self.end_lease(id, &lease);
        true
    }

    /// Ends a claim whose holder did not keep it.
    pub(in crate::machine) fn end_lease(&mut self, id: WorkId, lease: &Lease) {
        self.facts.totals.expired += 1;
        self.note_attempt_end(id, lease, AttemptEnd::Lost);
        let Some(item) = self.facts.items.get(&id) else {
            return;
        };
        let Some(started) = lease.started else {
            self.put_back(id, None);
            self.count_loss(id, lease, None);
            return;
        };
        let timeout = item.request.attempt_timeout;
        let ran_out =
            lease.due(timeout) <= self.facts.now && started.after(timeout) <= lease.deadline;
        let error = if ran_out {
            format!("attempt {} {TOOK_TOO_LONG} {timeout} on node {}", item.attempts, lease.node)
        } else if lease.deadline <= self.facts.now {
            let Lease { node, deadline, .. } = lease;
            let silence = self.facts.now.since(*deadline);
            format!("node {node} did not renew its lease, which ended {silence} ago")
        } else {
            format!("node {} is gone", lease.node)
        };
        // The holder may keep running the item until it learns of this, at the latest when its lease ends. The next
        // attempt waits for that, but not longer than the usual lease.
        let heard = lease.deadline.min(self.facts.now.after(limits::LEASE_DEFAULT));
        if item.origin().is_some() && self.facts.format >= FORMAT_WITH_TASKS {
            // An agent that lives reports the end of the time before it is over, so this one is lost. That is not
            // the fault of a task with a single attempt.
            self.take_attempt_back(id);
            if ran_out {
                self.postpone(id, error.clone(), heard);
            } else {
                self.put_back(id, Some(error.clone()));
            }
            self.count_loss(id, lease, Some(error));
        } else if self.is_exhausted(id) {
            self.mark_dead(
                id,
                if ran_out { Cause::AttemptTimeout } else { Cause::NodeLost },
                error,
            );
        } else if ran_out {
            self.postpone(id, error, heard);
        } else {
            // The node failed, not the item, so another node may take it at once. If the item itself kills
            // its nodes, the number of attempts limits the harm.
            self.put_back(id, Some(error));
        }
    }

    /// Counts a claim that was lost with its node and cost no attempt. If the item itself kills its holders, the
    /// number of such claims limits the harm. `error` says what happened to an attempt that was started.
    fn count_loss(&mut self, id: WorkId, lease: &Lease, error: Option<String>) {
        self.alter(id, |item| item.claims_lost = item.claims_lost.saturating_add(1));
        let lost = self.item(id).map_or(0, |item| u32::from(item.claims_lost));
        if lost >= self.bounds.claims_lost {
            let last = &lease.node;
            let (cause, error) = match error {
                Some(error) => (Cause::NodeLost, format!("lost {lost} nodes; {error}")),
                None => (
                    Cause::NeverStarted,
                    format!("was claimed {lost} times and never started, the last time by {last}"),
                ),
            };
            self.mark_dead(id, cause, error);
        }
    }

    /// Puts an item back with an increasing delay that ends no earlier than `earliest`. Returns the end of
    /// the delay.
    pub(in crate::machine) fn postpone(
        &mut self,
        id: WorkId,
        error: String,
        earliest: Moment,
    ) -> Moment {
        let now = self.facts.now;
        let delay = self.item(id).map_or_else(Span::default, backoff);
        let until = now.after(delay).max(earliest);
        self.alter(id, |item| {
            item.state = State::Delayed { until };
            item.last_error = Some(error.into());
        });
        until
    }

    /// Changes one item and keeps the index in step. No item of a suspended run becomes ready.
    pub(in crate::machine) fn alter(&mut self, id: WorkId, change: impl FnOnce(&mut Item)) {
        let Facts { items, changed_runs, lapsed, .. } = &mut self.facts;
        let Some(item) = items.get_mut(&id) else {
            return;
        };
        self.index.remove(item);
        let had_ended = item.state.ended().is_some();
        let had_started = item.state.lease().is_some_and(|lease| lease.started.is_some());
        let deadline = item.state.lease().map_or(Moment::NEVER, |lease| lease.deadline);
        change(item);
        if let State::Ready { .. } = item.state
            && !changed_runs.is_empty()
            && let Some(run) = item.origin().map(|origin| &origin.run)
            && changed_runs.get(run).is_some_and(|changed| changed.suspended)
        {
            item.state = State::Delayed { until: Moment::NEVER };
        }
        let has_started = item.state.lease().is_some_and(|lease| lease.started.is_some());
        if !had_started && has_started || item.state.ended().is_some() {
            lapsed.remove(&id);
        }
        match (had_ended, item.state.ended().is_some()) {
            (false, true) => self.index.remove_unfinished(item),
            (true, false) => self.index.insert_unfinished(item),
            (true, true) | (false, false) => {}
        }
        self.index.insert(item);
        if let Some(group) = crate::machine::state::index::group_of(&item.request) {
            self.index.reseat(&self.facts, &group);
        }
        self.close_holdings(id, deadline);
    }
}

/// The delay before the next attempt. It doubles with each attempt up to a maximum, and a random factor
/// between one half and one, which is the same on all replicas, applies. A claim that was given back before
/// its start is not an attempt, so in that case the number of claims counts. Otherwise an item that no node
/// can start would be claimed without a pause.
fn backoff(item: &Item) -> Span {
    let started = matches!(&item.state, State::Claimed(lease) if lease.started.is_some());
    let round = if started { item.attempts.into() } else { item.deliveries };
    let doublings = round.saturating_sub(1).min(limits::BACKOFF_DOUBLINGS_MAX);
    let whole = (limits::BACKOFF_BASE.0 << doublings).min(limits::BACKOFF_CAP.0);
    let half = whole / 2;
    let jitter = digest::chance(item.id.0, u64::from(round)) % (whole - half + 1);
    Span(half + jitter)
}

const _: () = assert!(
    limits::BACKOFF_BASE.0 << limits::BACKOFF_DOUBLINGS_MAX >= limits::BACKOFF_CAP.0
        && limits::BACKOFF_BASE.0.leading_zeros() > limits::BACKOFF_DOUBLINGS_MAX
);
