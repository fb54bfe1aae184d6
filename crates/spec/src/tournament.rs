//! A tournament: every player against every other.

pub mod http;
pub mod stored;
