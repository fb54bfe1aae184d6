//! The end of an item: completed, failed, dead or cancelled, and at last forgotten.
//!
//! Example: gpu-1 completes the training w1 and adds the rating w2 in the same step: both happen or
//! neither. The reply is lost, so gpu-1 repeats the request. It gets the same reply, and there is still
//! only one rating.
//!
//! Step by step: `crates/core/tests/transcripts/follow_up.txt`.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};

use crate::command::{Refusal, Reply, WorkResult};
use crate::event::Event;
use crate::id::{Token, WorkId};
use crate::limits;
use crate::machine::items::admission::Source;
use crate::machine::runs::tasks::{CANCELLED, begun};
use crate::machine::state::digest;
use crate::machine::state::facts::ForgottenKey;
use crate::machine::usage::AttemptEnd;
use crate::machine::{Machine, clip, invalid};
use crate::queue::item::{Cause, Completion, NewItem, State};
use crate::time::Moment;

impl Machine {
    /// Completes an item and adds follow-up items. A repeat with the same token adds none and returns the
    /// same.
    pub(in crate::machine) fn complete(
        &mut self,
        id: WorkId,
        token: Token,
        result: &WorkResult,
        then: &[NewItem],
    ) -> Result<Reply, Refusal> {
        let text = &result.text;
        if text.len() > limits::RESULT_BYTES_MAX {
            let problem =
                format!("holds {} of at most {} bytes", text.len(), limits::RESULT_BYTES_MAX);
            return Err(invalid("result", problem));
        }
        if let Some(State::Completed(first)) = self.item(id).map(|item| &item.state)
            && first.token == token
        {
            return Ok(Reply::Completed { then: first.then.to_vec() });
        }
        let lease = self.heard_from(id, token)?;
        let ended_bytes = self.item(id).map_or(0, |item| item.request.bytes());
        let admissions = self.examine(then, Source::Worker { ended_bytes })?;
        let at = self.facts.now;
        self.alter(id, |item| {
            // A completed item was started, even if the request to start it got lost.
            if lease.started.is_none() {
                item.attempts = item.attempts.saturating_add(1);
            }
            let result = text.clone();
            let node = lease.node.clone();
            let then = Box::default();
            item.state = State::Completed(Box::new(Completion { result, token, node, at, then }));
        });
        if lease.started.is_none() {
            self.facts.history.count_start(id);
        }
        self.drop_checkpoint(id);
        self.facts.totals.completed += 1;
        self.note_end(id, |ended| ended.completed = ended.completed.saturating_add(1));
        self.record_end(id);
        self.credit(id, &lease, result);
        let then = self.admit_all(then.iter().cloned(), admissions);
        // The index does not depend on this field.
        if !then.is_empty()
            && let Some(State::Completed(completion)) =
                self.facts.items.get_mut(&id).map(|item| &mut item.state)
        {
            completion.then = then.as_slice().into();
        }
        Ok(Reply::Completed { then })
    }

    /// Ends an attempt badly: another one after a delay, or none.
    pub(in crate::machine) fn fail(
        &mut self,
        id: WorkId,
        token: Token,
        error: &str,
        retry: bool,
    ) -> Result<Reply, Refusal> {
        let lease = self.heard_from(id, token)?;
        self.note_attempt_end(id, &lease, AttemptEnd::Failed);
        let error = if error.is_empty() { "no reason was given" } else { error };
        if self.reject_torn_checkpoint(id) {
            self.put_back(id, Some(clip(error)));
            if lease.started.is_some() {
                self.take_attempt_back(id);
            }
            return Ok(Reply::Failed { retry_at: Some(self.facts.now) });
        }
        let exhausted = self.is_exhausted(id);
        if exhausted || !retry {
            let cause = if retry { Cause::AttemptsFailed } else { Cause::Final };
            self.mark_dead(id, cause, clip(error));
            return Ok(Reply::Failed { retry_at: None });
        }
        Ok(Reply::Failed { retry_at: Some(self.postpone(id, clip(error), Moment::default())) })
    }

    /// Cancels an item, even if a worker holds it. A repeat changes nothing.
    pub(in crate::machine) fn cancel(&mut self, id: WorkId) -> Result<Reply, Refusal> {
        self.settle(id);
        if !self.facts.items.contains_key(&id) {
            self.check_parts(id)?;
            self.materialize(id);
        }
        let item = self.item(id).ok_or(Refusal::UnknownWork(id))?;
        match &item.state {
            State::Delayed { .. }
            | State::Blocked { .. }
            | State::Ready { .. }
            | State::Claimed(_) => {
                let begun = begun(item);
                self.mark_cancelled(id);
                // No other item will deliver this part of its run, so the planner must know.
                self.fail_part(id, begun, CANCELLED.to_string());
                Ok(Reply::Done)
            }
            State::Cancelled { .. } => Ok(Reply::Done),
            State::Completed(_) | State::Dead { .. } => {
                Err(Refusal::Ended { work_id: id, state: item.status().to_string() })
            }
        }
    }

    /// Gives a dead item all its attempts again, and as many claims. Its deliveries and its last error
    /// stay. It waits once more for what has not ended of what it waited for.
    pub(in crate::machine) fn redrive(&mut self, id: WorkId) -> Result<Reply, Refusal> {
        let item = self.item(id).ok_or(Refusal::UnknownWork(id))?;
        if !matches!(item.state, State::Dead { .. }) {
            return Err(Refusal::Ended { work_id: id, state: item.status().to_string() });
        }
        if item.origin().is_some() {
            return Err(invalid(
                "work_id",
                "is part of a run; retry the run's failed tasks instead",
            ));
        }
        let timed_out = item.total_deadline().is_some_and(|deadline| deadline <= self.facts.now);
        if timed_out {
            return Err(invalid("work_id", "is past the time in which it had to end"));
        }
        self.check_awaited(item)?;
        self.check_room(&item.request.queue, 1)?;
        let held = self.records();
        let limit = self.bounds.records;
        if held >= limit {
            return Err(Refusal::Full { held, limit });
        }
        let bytes = self.index.bytes;
        let limit = self.bounds.bytes;
        if bytes.saturating_add(item.request.bytes()) > limit {
            return Err(Refusal::TooHeavy { bytes, limit });
        }
        let open = self.open_dependencies(&item.awaited);
        let since = Self::place_after(item, self.facts.now);
        self.alter(id, |item| {
            item.attempts = 0;
            // Its first wait is over, so the deadline for its first claim no longer counts.
            item.deliveries = item.deliveries.max(1);
            item.claims_lost = 0;
            item.state =
                if open.is_empty() { State::Ready { since } } else { State::Blocked { open } };
        });
        self.facts.totals.dead = self.facts.totals.dead.saturating_sub(1);
        self.note_end(id, |ended| ended.dead = ended.dead.saturating_sub(1));
        self.facts.history.restart(id);
        self.facts.totals.redriven += 1;
        Ok(Reply::Done)
    }

    /// Makes an item dead.
    pub(in crate::machine) fn mark_dead(&mut self, id: WorkId, cause: Cause, error: String) {
        let Some(item) = self.facts.items.get(&id) else {
            return;
        };
        let work_type = item.request.work_type.clone();
        let attempts = item.attempts.into();
        let begun = begun(item);
        let at = self.facts.now;
        self.alter(id, |item| {
            item.last_error = Some(error.as_str().into());
            item.state = State::Dead { cause, error: error.as_str().into(), at };
        });
        self.facts.totals.dead += 1;
        self.note_end(id, |ended| ended.dead = ended.dead.saturating_add(1));
        self.record(Event::ItemDied { work_id: id, work_type, cause, attempts });
        self.record_end(id);
        self.fail_part(id, begun, error);
    }

    /// Marks an item as cancelled. The resources of its process stay reserved until the holder has stopped
    /// it.
    pub(in crate::machine) fn mark_cancelled(&mut self, id: WorkId) {
        let at = self.facts.now;
        self.stop(id);
        self.alter(id, |item| item.state = State::Cancelled { at });
        self.facts.totals.cancelled += 1;
        self.note_end(id, |ended| ended.cancelled = ended.cancelled.saturating_add(1));
        self.record_end(id);
    }

    /// Forgets finished items beyond the bound, oldest first, and remembers their keys; dead ones
    /// by their own bound and by age. The work is bounded by what the command has finished.
    pub(in crate::machine) fn forget_oldest(&mut self) {
        self.forget_old_run();
        while self.index.finished.len() > limits::ITEMS_FINISHED_MAX
            || self.index.finished_bytes > self.bounds.finished_bytes
        {
            let Some((_, id)) = self.index.finished.first().copied() else {
                return;
            };
            self.forget(id);
        }
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let Some((at, id)) = self.index.dead.first().copied() else {
                return;
            };
            let old = at.after(limits::DEAD_KEPT) <= self.facts.now;
            let many = self.index.dead.len() > limits::ITEMS_DEAD_MAX
                || self.index.dead_bytes > self.bounds.finished_bytes;
            if !old && !many {
                return;
            }
            self.forget(id);
        }
    }

    pub(super) fn forget(&mut self, id: WorkId) {
        self.tell_all_of(id);
        let Some(item) = self.facts.items.remove(&id) else {
            return;
        };
        self.index.remove(&item);
        self.facts.history.drop_item(id);
        if let Some(element) = item.element() {
            self.leave_array(element.array, 1);
        }
        if let Some(key) = &item.request.key {
            let queue = &item.request.queue;
            self.index.keys.remove(queue, key);
            // A planner's step is guarded by the version of its run and never repeats a key.
            if item.origin().is_none() {
                let digest = digest::of_request(&item.request, None);
                let queue = queue.clone();
                let key = key.clone();
                self.remember_forgotten(ForgottenKey { queue, key, work_id: id, digest });
            }
        }
    }

    pub(in crate::machine) fn remember_forgotten(&mut self, forgotten: ForgottenKey) {
        let number = self.facts.forgotten.last_key().map_or(0, |last| last + 1);
        self.index.forgotten.insert(&forgotten.queue, &forgotten.key, number);
        self.facts.forgotten.insert(number, forgotten);
        if self.facts.forgotten.len() > limits::KEYS_MAX
            && let Some((_, oldest)) = self.facts.forgotten.pop_first()
        {
            self.index.forgotten.remove(&oldest.queue, &oldest.key);
        }
    }
}
