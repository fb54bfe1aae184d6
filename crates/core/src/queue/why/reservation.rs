//! The part that reservations play when an item has no room.

use alloc::string::{String, ToString as _};
use core::fmt;

use crate::id::{NodeId, RunId, WorkId};

/// A reservation that concerns a waiting item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reservation {
    /// Smaller items wait too, and none has been about to overtake it yet.
    NotYet,
    /// This node is reserved for it.
    Own(NodeId),
    /// It would fit, but the room is reserved for another item.
    Other {
        /// The node with that room.
        node: NodeId,
        /// The other item.
        item: WorkId,
        /// Its run.
        run: Option<RunId>,
    },
}

impl Reservation {
    pub(super) fn node(&self) -> Option<String> {
        match self {
            Self::NotYet => None,
            Self::Own(node) | Self::Other { node, .. } => Some(node.to_string()),
        }
    }
}

/// Continues a sentence.
impl fmt::Display for Reservation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotYet => {
                f.write_str("; a node will be reserved if later tasks would overtake it")
            }
            Self::Own(node) => write!(f, "; {node} is reserved for it"),
            Self::Other { node, item, run } => {
                write!(f, "; {node} is reserved for {item}")?;
                run.iter().try_for_each(|run| write!(f, " of run {run}"))
            }
        }
    }
}
