//! The life of a work item: it is admitted, waits, is claimed, and ends.

pub(super) mod admission;
pub(super) mod arrays;
pub(super) mod artifacts;
mod checkpoints;
pub(super) mod claims;
pub(super) mod dependencies;
pub(super) mod elapse;
pub(super) mod finish;
pub(super) mod lapses;
pub(super) mod stops;
