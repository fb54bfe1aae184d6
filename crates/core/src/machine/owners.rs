//! Other things that a client holds: locks, and sessions with the replies that are kept for it.

pub(super) mod locks;
pub(super) mod sessions;
