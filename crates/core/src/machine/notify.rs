//! Notes, and the steps of [notifications](crate::notify).

use alloc::boxed::Box;
use alloc::format;

use super::{Machine, clip, invalid};
use crate::command::{Refusal, Reply};
use crate::event::Event;
use crate::id::ReceiverName;
use crate::notify::{
    Deliveries, Delivery, DeliveryStep, NotifyChange, Outgoing, QUIET_MAX, RECEIVERS_MAX,
};

impl Machine {
    /// The progress of notifications.
    #[must_use]
    pub const fn deliveries(&self) -> &Deliveries {
        &self.facts.deliveries
    }

    pub(super) fn notify(&mut self, change: &NotifyChange) -> Result<Reply, Refusal> {
        match change {
            NotifyChange::Send(note) => {
                note.check().map_err(|error| invalid(error.field, error.problem))?;
                self.record(Event::Note(Box::new(note.clone())));
            }
            NotifyChange::Quiet(span) if *span > QUIET_MAX => {
                return Err(invalid(
                    "seconds",
                    format!("must be at most {QUIET_MAX}, but is {span}"),
                ));
            }
            NotifyChange::Quiet(span) => {
                self.facts.deliveries.quiet_until = self.facts.now.after(*span)
            }
            NotifyChange::Add(receiver) => self.add_receiver(receiver),
            NotifyChange::Step { receiver, seen: (done, tries), step } => {
                self.step_delivery(receiver, *done, *tries, step)?
            }
        }
        Ok(Reply::Done)
    }

    fn add_receiver(&mut self, receiver: &ReceiverName) {
        let done = self.facts.events.last;
        let receivers = &mut self.facts.deliveries.receivers;
        if receivers.len() >= 2 * RECEIVERS_MAX && !receivers.contains_key(receiver) {
            let oldest =
                receivers.iter().min_by_key(|(_, it)| it.done).map(|(name, _)| name.clone());
            receivers.retain(|name, _| Some(name) != oldest.as_ref());
        }
        receivers.entry(receiver.clone()).or_insert(Delivery { done, ..Delivery::default() });
    }

    fn step_delivery(
        &mut self,
        receiver: &ReceiverName,
        seen_done: u64,
        seen_tries: u32,
        step: &DeliveryStep,
    ) -> Result<(), Refusal> {
        let now = self.facts.now;
        let last = self.facts.events.last;
        let stale =
            || invalid("receiver", format!("{receiver} is not where this step has seen it"));
        let delivery = self.facts.deliveries.receivers.get_mut(receiver);
        let delivery = delivery
            .filter(|delivery| delivery.done == seen_done && delivery.tries() == seen_tries)
            .ok_or_else(stale)?;
        match (step, &mut delivery.outgoing) {
            (DeliveryStep::Skip(up_to), None) => {
                delivery.done = (*up_to).min(last).max(delivery.done)
            }
            (DeliveryStep::Begin(up_to), outgoing) => {
                let new = Outgoing {
                    up_to: (*up_to).min(last).max(seen_done),
                    since: now,
                    ..Outgoing::default()
                };
                outgoing.get_or_insert(new).tries = seen_tries.saturating_add(1);
            }
            (DeliveryStep::Delivered, Some(outgoing)) => {
                *delivery =
                    Delivery { done: outgoing.up_to, delivered_at: Some(now), outgoing: None };
            }
            (DeliveryStep::Failed { error, is_refused, pause }, Some(outgoing)) => {
                outgoing.refused = outgoing.refused.saturating_add(u32::from(*is_refused));
                outgoing.error = Some(clip(error));
                outgoing.retry_at = now.after(*pause);
            }
            (DeliveryStep::GiveUp, Some(outgoing)) => {
                let events = [seen_done.saturating_add(1), outgoing.up_to];
                let error = outgoing.error.take();
                delivery.done = events[1];
                delivery.outgoing = None;
                let error = error.unwrap_or_else(|| "no reply came".into());
                self.record(Event::ReceiverFailed { receiver: receiver.clone(), events, error });
            }
            (DeliveryStep::Skip(_), Some(_))
            | (
                DeliveryStep::Delivered | DeliveryStep::Failed { .. } | DeliveryStep::GiveUp,
                None,
            ) => return Err(stale()),
        }
        Ok(())
    }
}
