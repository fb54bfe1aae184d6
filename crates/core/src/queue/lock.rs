//! A distributed lock, with the line of owners that wait for it.
//!
//! Example: Alice takes the lock `deploy` for 10 seconds. Bob asks for it too, and waits for up to 60
//! seconds. Alice does not renew the lock, so at second 10 it goes to Bob, with a greater token. From then
//! on Alice's old token is not valid any more.
//!
//! Step by step: `crates/core/tests/transcripts/lock.txt`.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::id::Token;
use crate::time::{Moment, Span};

/// Identifies one request of an owner among its others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// Which requests of the owner were told that it holds the lock. A waiter learns that it holds the
/// lock only by asking again, and the reply is recorded in the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notified {
    /// No request: the owner waited, got the lock, and has not asked again.
    #[default]
    Nobody,
    /// This request alone.
    Only(RequestId),
    /// More than one request.
    Several,
}

impl Notified {
    /// Adds a request.
    #[must_use]
    pub fn and(self, asker: RequestId) -> Self {
        match self {
            Self::Nobody => Self::Only(asker),
            Self::Only(known) if known == asker => self,
            Self::Only(_) | Self::Several => Self::Several,
        }
    }

    /// Whether no other request was told.
    #[must_use]
    pub fn nobody_but(self, asker: RequestId) -> bool {
        match self {
            Self::Nobody => true,
            Self::Only(known) => known == asker,
            Self::Several => false,
        }
    }
}

/// A lock that is held.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    /// The owner that holds it.
    pub owner: String,
    /// Granted when it was taken; renewing keeps it.
    pub token: Token,
    /// When it was taken.
    pub acquired: Moment,
    /// When it is freed unless the owner renews it.
    pub expires: Moment,
    /// Which requests of the owner were told.
    pub notified: Notified,
    /// The owners that wait, first come first; at most [`crate::limits::LOCK_WAITERS_MAX`].
    pub waiters: Vec<Waiter>,
}

/// An owner that waits for a lock which another one holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiter {
    /// The owner that waits.
    pub owner: String,
    /// Time to live of the lock once this owner gets it: the longest that the owner has requested.
    pub ttl: Span,
    /// End of its wait: the latest that the owner has requested.
    pub until: Moment,
}
