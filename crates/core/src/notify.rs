//! The progress of notifications. It is replicated, so a new leader goes on where the old one stopped.
//!
//! Example: the receiver `slack` is done with all events up to 17. The leader writes that it begins a message for the events
//! up to 25, sends it, and dies. The next leader finds one try without a reply. It sends the same message, marked as a repeat.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::event::Note;
use crate::id::ReceiverName;
use crate::time::{Moment, Span};

/// Receivers of one agent. The log has room for twice as many, so those that were renamed do not push out others.
pub const RECEIVERS_MAX: usize = 16;
/// A longer silence is a receiver that should be removed.
pub const QUIET_MAX: Span = Span::seconds(7 * 24 * 3_600);

/// The state of all receivers. Their addresses are secrets, so the log has only their names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deliveries {
    /// Until then only critical events are sent.
    pub quiet_until: Moment,
    /// Each receiver that a leader has had.
    pub receivers: BTreeMap<ReceiverName, Delivery>,
}

/// The state of one receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// The number of the last event that it has got, or does not want.
    pub done: u64,
    /// When it last took a message.
    pub delivered_at: Option<Moment>,
    /// The message that it has not taken yet.
    pub outgoing: Option<Outgoing>,
}

/// A message for the events after [`Delivery::done`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    /// The number of its last event.
    pub up_to: u64,
    /// The time of its first try.
    pub since: Moment,
    /// Tries that have begun.
    pub tries: u32,
    /// Those of them that the receiver has certainly not taken.
    pub refused: u32,
    /// The earliest time of the next try.
    pub retry_at: Moment,
    /// Why the last try failed.
    pub error: Option<String>,
}

impl Delivery {
    /// The tries of the outgoing message; 0 without one.
    #[must_use]
    pub fn tries(&self) -> u32 {
        self.outgoing.as_ref().map_or(0, |it| it.tries)
    }

    /// Whether the receiver may have the outgoing message already.
    #[must_use]
    pub fn may_have_arrived(&self) -> bool {
        self.outgoing.as_ref().is_some_and(|it| it.tries > it.refused)
    }
}

/// A change of the notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotifyChange {
    /// Records a note as an event.
    Send(Note),
    /// Holds back all but critical events for this time. 0 ends that.
    Quiet(Span),
    /// Adds a receiver that gets the events from now on, unless it is known.
    Add(ReceiverName),
    /// The leader's next step. It is refused unless the receiver is where the leader saw it.
    Step {
        /// The receiver.
        receiver: ReceiverName,
        /// [`Delivery::done`] and [`Delivery::tries`], as the leader saw them.
        seen: (u64, u32),
        /// The step.
        step: DeliveryStep,
    },
}

/// A step of the leader for one receiver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryStep {
    /// It wants none of the events up to this number.
    Skip(u64),
    /// A try begins. A new message has the events up to this number.
    Begin(u64),
    /// It has taken the message.
    Delivered,
    /// The try has failed.
    Failed {
        /// Why.
        error: String,
        /// Whether the receiver has certainly not taken the message.
        is_refused: bool,
        /// The time until the next try.
        pause: Span,
    },
    /// The message is given up, and an event says so.
    GiveUp,
}
