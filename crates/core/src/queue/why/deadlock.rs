//! Tasks that wait for nested runs which cannot start before those tasks end.

use core::fmt;

use crate::id::RunId;

/// The tasks of a deadlock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deadlock {
    /// The number of tasks that hold the room.
    pub callers: usize,
    /// The run of the first of them.
    pub run: RunId,
    /// Its index there.
    pub index: u32,
    /// The run that it has submitted.
    pub nested: RunId,
}

impl fmt::Display for Deadlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { callers, run, index, nested } = self;
        write!(f, "deadlock: {run}/{index} waits for its nested run {nested}, ")?;
        match callers {
            1 => f.write_str("and itself holds the room that this needs")?,
            _ => write!(f, "and {callers} such tasks hold all the room that their runs need")?,
        }
        write!(f, "; add slots, or cancel {run} and submit it with a lower parallelism")
    }
}
