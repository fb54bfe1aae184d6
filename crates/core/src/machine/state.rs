//! The state of the machine. [`facts`] is the content of a snapshot, and [`index`] is computed from it. The
//! other modules read both: [`line`] finds the next item, and [`invariant`] lists the rules that must hold
//! after every log entry.

pub(super) mod bounds;
pub(super) mod class;
pub(super) mod digest;
pub(super) mod facts;
mod format_0;
pub(super) mod history;
pub(super) mod index;
pub(super) mod invariant;
pub(super) mod line;
pub(super) mod provenance;
pub(super) mod written;
