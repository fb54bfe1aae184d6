//! The events: what is recorded with a change, and what consumers read of it.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::Machine;
use crate::command::Reply;
use crate::cow_map::CowMap;
use crate::event::{Event, EventKind, Incident, Recorded};
use crate::id::NodeId;
use crate::id::WorkId;
use crate::limits;
use crate::time::Moment;

/// The newest events, numbered without gaps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Events {
    pub(super) kept: CowMap<u64, Recorded>,
    /// The number of the last one.
    pub(super) last: u64,
}

/// A page of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventPage<'a> {
    /// The matching events, in order.
    pub events: Vec<&'a Recorded>,
    /// The cursor for its next question.
    pub next: u64,
    /// The number of the first event that is kept, or that will be.
    pub first_kept: u64,
    /// Events after its cursor were forgotten: it was away for too long, and must look at the cluster
    /// itself for what it missed.
    pub gap: bool,
}

impl Events {
    fn add(&mut self, at: Moment, event: Event) {
        self.last = self.last.saturating_add(1);
        self.kept.insert(self.last, Recorded { seq: self.last, at, event });
        if self.kept.len() > limits::EVENTS_MAX {
            self.kept.pop_first();
        }
    }

    /// Begins with numbers that no cluster of an earlier epoch reaches, without its events: their
    /// numbers may mean others there by now.
    pub(super) fn begin_epoch(&mut self, mode_epoch: u32) {
        self.kept = CowMap::default();
        self.last = self.last.max(u64::from(mode_epoch).saturating_mul(limits::EVENTS_OF_EPOCH));
    }

    pub(super) fn first_kept(&self) -> u64 {
        self.kept.first_key().unwrap_or_else(|| self.last.saturating_add(1))
    }
}

impl Machine {
    pub(super) fn record_incident(&mut self, node: &NodeId, incident: &Incident) -> Reply {
        match incident {
            // A trainer leaves its GPU idle while it reads games, and the players wait for it.
            Incident::GpuIdle { .. } if self.is_training() => return Reply::Done,
            Incident::SyncCompleted { .. } => self.retry_trainings(),
            _ => {}
        }
        self.record(Event::OnNode { node: node.clone(), incident: incident.clone() });
        Reply::Done
    }

    /// Records an event of the log entry that is being applied.
    pub(super) fn record(&mut self, event: Event) {
        let at = self.facts.now;
        self.facts.events.add(at, event);
    }

    /// Records the end of an item, if its submitter wants to be told.
    pub(super) fn record_end(&mut self, id: WorkId) {
        let Some(item) = self.facts.items.get(&id).filter(|item| item.request.notify) else {
            return;
        };
        let work_type = item.request.work_type.clone();
        let status = item.status();
        self.record(Event::ItemEnded { work_id: id, work_type, status });
    }

    /// Returns the first `max` events after a number, of the given kinds, or of all kinds if there are
    /// none. A replica that is behind the consumer's cursor returns no events yet.
    #[must_use]
    pub fn events(&self, after: u64, max: usize, kinds: &BTreeSet<EventKind>) -> EventPage<'_> {
        self.events_where(after, max, |event| kinds.is_empty() || kinds.contains(&event.kind()))
    }

    /// Like [`Self::events`], with any filter.
    #[must_use]
    pub fn events_where(
        &self,
        after: u64,
        max: usize,
        is_wanted: impl Fn(&Event) -> bool,
    ) -> EventPage<'_> {
        let Events { kept, last } = &self.facts.events;
        let first_kept = self.facts.events.first_kept();
        let mut page = EventPage {
            events: Vec::new(),
            next: after.max(*last),
            first_kept,
            gap: after.saturating_add(1) < first_kept,
        };
        // Numbers have no gaps, so each has its event.
        for seq in first_kept.max(after.saturating_add(1))..=*last {
            if page.events.len() >= max {
                page.next = seq.saturating_sub(1);
                break;
            }
            page.events.extend(kept.get(&seq).filter(|recorded| is_wanted(&recorded.event)));
        }
        page
    }
}
