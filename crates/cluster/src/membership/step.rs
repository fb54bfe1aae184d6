//! The input and the effects of one step.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::net::SocketAddr;

use super::codec::{CodecError, MEMBERS_MAX};
use super::identity::Identity;
use super::profile::Mode;
use super::timers::Timer;

/// Something that happened to this member.
#[derive(Debug)]
pub enum Input<'a> {
    /// The shell has a UDP socket, so SWIM can run. It knows these members from the start.
    StartSwim(&'a [Identity]),
    /// SWIM is broken, and must not be used again before the next start.
    StopSwim,
    /// The cluster has switched to this mode.
    Switch(Mode),
    /// About a second has passed.
    Tick,
    /// A packet came by UDP.
    Datagram(&'a [u8]),
    /// A message came by TCP. Its sender waits for [`Effects::reply`].
    Called(&'a [u8]),
    /// The reply to one of [`Effects::calls`] came from this address.
    Replied(&'a str, &'a [u8]),
    /// The machine at this address refused a call, since no program listens there.
    Refused(&'a str),
    /// An agent of this cluster serves HTTP at this address: learn the members from it.
    Meet(&'a str),
    /// A timer of an earlier step is due.
    Due(Timer),
    /// Ask the agent at this address, if there is one, for admission.
    Join(SocketAddr),
    /// Tell the others that this member leaves, and stop taking part.
    Leave,
}

/// The actions that the shell must take.
#[derive(Debug, Default)]
pub struct Effects {
    /// Datagrams to send, in this order. Losing one is harmless.
    pub datagrams: Vec<(SocketAddr, Vec<u8>)>,
    /// Messages to send by TCP, each with the HTTP address of an agent. Losing one is harmless.
    pub calls: Vec<(String, Vec<u8>)>,
    /// The reply to [`Input::Called`]; it may be empty.
    pub reply: Vec<u8>,
    /// Timers to hand back when they are due. Losing one is not harmless.
    pub timers: Vec<Timer>,
    /// The changes.
    pub events: Vec<Event>,
    /// Why the input was not carried out, when it was not: mostly a packet that is not ours.
    pub fault: Option<Fault>,
}

/// A change that the shell may want to act on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A member is there.
    Up(Identity),
    /// A member failed or left.
    Down(Identity),
    /// A member came back under a later generation, or another took its address.
    Renamed {
        /// The old identity.
        before: Identity,
        /// The new identity.
        after: Identity,
    },
    /// Others had declared this member failed, so it continues under a later generation. Store the
    /// generation on disk, so that a restart uses a later one still.
    Renewed {
        /// The new generation.
        generation: u64,
    },
    /// This member replies by TCP only.
    UdpBlocked(Identity),
}

/// An input that was refused. The state is still valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The packet is malformed, too large, or names this member as its sender.
    #[error("the packet was refused: {0}")]
    Packet(String),
    /// The packet names members, and no more can be remembered.
    #[error("{MEMBERS_MAX} members are known already; the packet names more")]
    Full,
    /// A reply could not be encoded, or a timer came at an impossible time.
    #[error("the step was left unfinished: {0}")]
    Step(String),
}

impl From<CodecError> for Fault {
    fn from(error: CodecError) -> Self {
        Self::Packet(error.to_string())
    }
}

impl From<foca::Error> for Fault {
    fn from(error: foca::Error) -> Self {
        match error {
            foca::Error::Encode(_)
            | foca::Error::NotConnected
            | foca::Error::IncompleteProbeCycle => Self::Step(error.to_string()),
            foca::Error::Decode(cause) => Self::Packet(cause.to_string()),
            other => Self::Packet(other.to_string()),
        }
    }
}
