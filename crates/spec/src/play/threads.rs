//! The CPUs that a pair reserves for the threads of its engines.

use serde::{Deserialize, Serialize};

/// Without one of these, a run that has a CPU for each thread gets fewer if no node has that many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ThreadCpus {
    /// The user has asked for them, so the run waits for such a node.
    Required,
    /// It has got fewer than these thousandths.
    ReducedFrom(u32),
}
