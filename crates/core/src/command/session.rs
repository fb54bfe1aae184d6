//! A client's session: the replies that are kept for retries.
//!
//! A client numbers its requests. If a request arrives again under the same number, it gets the first reply
//! again and changes nothing. The client tells up to which number it has all replies, and these are deleted
//! (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.3).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::command::{Refusal, Reply};
use crate::id::{Token, WorkId};
use crate::time::Moment;

/// A session as the machine holds it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// When it was last heard of. It ends [`crate::limits::SESSION_TTL`] later.
    pub heard: Moment,
    /// The client has received every reply with a smaller number.
    pub floor: u64,
    /// Replies by request number, at most [`crate::limits::SESSION_ANSWERS_MAX`].
    pub answers: BTreeMap<u64, Answer>,
}

impl Answer {
    /// Numbers of items in it.
    #[must_use]
    pub fn ids(&self) -> usize {
        match self {
            Self::Claimed(claims) => claims.len(),
            Self::Reply(Ok(Reply::Enqueued(ids) | Reply::Completed { then: ids })) => ids.len(),
            Self::Reply(Ok(Reply::Renewed { renewed: _, lost })) => lost.len(),
            Self::Reply(_) => 0,
        }
    }
}

/// A reply, stored in as few bytes as possible.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Claimed items by their tokens: told again from the items themselves, those of them that are
    /// still held.
    Claimed(Vec<(WorkId, Token)>),
    /// Any other.
    Reply(Result<Reply, Refusal>),
}
