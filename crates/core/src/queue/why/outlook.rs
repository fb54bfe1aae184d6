//! The nodes that a waiting item waits for, and when the first of them may have room.
//!
//! Example: `; busy: gpu-1, gpu-2, gpu-4 and 8 more; a task there should end in about 12 min, perhaps train/7 on gpu-2`.

use alloc::format;
use alloc::vec::Vec;
use core::fmt;

use crate::id::{NodeId, RunId};
use crate::time::Span;

/// The busy nodes that could run an item.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outlook {
    /// Their number.
    pub busy: usize,
    /// The first few of them.
    pub names: Vec<NodeId>,
    /// The task there that should end first; `None` if no end can be foreseen.
    pub first: Option<Forecast>,
}

/// The expected end of a running task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forecast {
    /// Its node.
    pub node: NodeId,
    /// Its run.
    pub run: RunId,
    /// Its index there.
    pub index: u32,
    /// The time until its end.
    pub left: Span,
    /// Whether that is its time limit. Otherwise it is judged by earlier tasks of its run.
    pub is_limit: bool,
}

/// Continues a sentence. It is empty if no node is busy.
impl fmt::Display for Outlook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { busy, names, first } = self;
        for (at, name) in names.iter().enumerate() {
            write!(f, "{}{name}", if at == 0 { "; busy: " } else { ", " })?;
        }
        if *busy > names.len() {
            write!(f, " and {} more", busy.saturating_sub(names.len()))?;
        }
        let Some(Forecast { node, run, index, left, is_limit }) = first else { return Ok(()) };
        let left = match left.0.div_ceil(1_000) {
            seconds @ ..120 => format!("{seconds} s"),
            seconds @ 120..7_200 => format!("{} min", seconds.div_ceil(60)),
            seconds => format!("{} h", seconds.div_ceil(3_600)),
        };
        if *is_limit {
            return write!(f, "; {run}/{index} on {node} ends within {left}");
        }
        // Of many tasks, one ends at about the earliest forecast, but seldom the one that it was made for.
        write!(f, "; a task there should end in about {left}, perhaps {run}/{index} on {node}")
    }
}
