//! A note, and each step of a receiver.

use ringrift_core::command::Command;
use ringrift_core::event::{Note, Severity};
use ringrift_core::id::ReceiverName;
use ringrift_core::notify::{DeliveryStep, NotifyChange};
use ringrift_core::time::Span;

use super::Story;

impl Story {
    pub(super) fn notifications(&mut self) {
        let receiver: ReceiverName = "slack".parse().unwrap();
        let note = Note {
            event_type: "training_complete".to_owned(),
            title: "Trained".to_owned(),
            message: "It took 2 h".to_owned(),
            severity: Severity::Error,
            details: [("elo".to_owned(), "15".to_owned())].into(),
        };
        self.act(Command::Notify(NotifyChange::Add(receiver.clone())));
        self.act(Command::Notify(NotifyChange::Quiet(Span::seconds(60))));
        let begin = DeliveryStep::Begin(u64::MAX);
        let failed = DeliveryStep::Failed {
            error: "429".to_owned(),
            is_refused: true,
            pause: Span::seconds(5),
        };
        let steps = [
            DeliveryStep::Skip(u64::MAX),
            begin.clone(),
            DeliveryStep::Delivered,
            begin.clone(),
            DeliveryStep::GiveUp,
            begin,
            failed,
        ];
        for step in steps {
            self.act(Command::Notify(NotifyChange::Send(note.clone())));
            let delivery = &self.machine.deliveries().receivers[&receiver];
            let receiver = receiver.clone();
            let seen = (delivery.done, delivery.tries());
            self.act(Command::Notify(NotifyChange::Step { receiver, seen, step }));
        }
    }
}
