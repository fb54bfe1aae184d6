//! The model's notifications. Its histories have few receivers and short notes.

use ringrift_core::event::Event;
use ringrift_core::id::ReceiverName;
use ringrift_core::notify::{Delivery, DeliveryStep, NotifyChange, Outgoing};
use ringrift_core::time::Moment;

use super::{Answer, INVALID, Model};

impl Model {
    pub(super) fn notify(&mut self, change: &NotifyChange) -> Answer {
        match change.clone() {
            NotifyChange::Send(note) if note.title.trim().is_empty() => return INVALID,
            NotifyChange::Send(note) => self.tell(Event::Note(note.into())),
            NotifyChange::Quiet(span) if span.0 > 7 * 86_400_000 => return INVALID,
            NotifyChange::Quiet(span) => self.deliveries.quiet_until = Moment(self.now + span.0),
            NotifyChange::Add(receiver) => {
                let new = Delivery { done: self.events.len() as u64, ..Delivery::default() };
                self.deliveries.receivers.entry(receiver).or_insert(new);
            }
            NotifyChange::Step { receiver, seen: (done, tries), step } => {
                return self
                    .deliver(receiver, done, tries, step)
                    .map_or(INVALID, |()| Answer::Done);
            }
        }
        Answer::Done
    }

    /// `None` if the step is stale.
    fn deliver(
        &mut self,
        receiver: ReceiverName,
        seen_done: u64,
        seen_tries: u32,
        step: DeliveryStep,
    ) -> Option<()> {
        let now = Moment(self.now);
        let last = self.events.len() as u64;
        let Delivery { done, delivered_at, outgoing } =
            self.deliveries.receivers.get_mut(&receiver)?;
        let tries = outgoing.as_ref().map_or(0, |message| message.tries);
        if seen_done != *done || seen_tries != tries {
            return None;
        }
        match step {
            DeliveryStep::Skip(_) if outgoing.is_some() => return None,
            DeliveryStep::Skip(to) => *done = to.clamp(*done, last),
            DeliveryStep::Begin(to) => {
                let new =
                    Outgoing { up_to: to.clamp(*done, last), since: now, ..Outgoing::default() };
                outgoing.get_or_insert(new).tries += 1;
            }
            DeliveryStep::Delivered => {
                *done = outgoing.take()?.up_to;
                *delivered_at = Some(now);
            }
            DeliveryStep::Failed { error, is_refused, pause } => {
                let message = outgoing.as_mut()?;
                message.refused += u32::from(is_refused);
                message.error = Some(error);
                message.retry_at = Moment(now.0 + pause.0);
            }
            DeliveryStep::GiveUp => {
                let Outgoing { up_to, error, .. } = outgoing.take()?;
                *done = up_to;
                let error = error.unwrap_or("no reply came".into());
                self.tell(Event::ReceiverFailed {
                    receiver,
                    events: [seen_done + 1, up_to],
                    error,
                });
            }
        }
        Some(())
    }
}
