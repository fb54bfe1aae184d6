//! Where a request stands in its session.
//!
//! A client that got no reply sends the request again with the same number, such as request 7 of session 3.
//! The machine then returns the first reply and does nothing a second time.

use ringrift_core::command::Command;
use ringrift_core::id::SessionId;
use ringrift_core::machine::Machine;

/// A request's place in a session; `None` when it is in no session.
#[derive(Debug, Clone, Copy, Default)]
pub struct SessionSlot(Option<SessionPlace>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct SessionPlace {
    session: SessionId,
    seq: u64,
    acknowledged: u64,
}

impl SessionSlot {
    /// The request with this number in a session. The client has the replies to all requests with numbers below
    /// `acknowledged`.
    pub const fn new(session: SessionId, seq: u64, acknowledged: u64) -> Self {
        Self(Some(SessionPlace { session, seq, acknowledged }))
    }

    /// Whether the request is in a session.
    pub const fn is_some(self) -> bool {
        self.0.is_some()
    }

    /// Whether the machine has carried the request out and only its reply must be sent again.
    pub fn is_answered(self, machine: &Machine) -> bool {
        self.0.is_some_and(|place| machine.has_answered(place.session, place.seq))
    }

    /// The command as the machine gets it.
    pub fn wrap(self, command: Command) -> Command {
        match self.0 {
            None => command,
            Some(SessionPlace { session, seq, acknowledged }) => {
                let command = Box::new(command);
                Command::InSession { session, seq, acknowledged, command }
            }
        }
    }
}
