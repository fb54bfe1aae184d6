//! A tournament: every player against every other.

pub mod http;
pub mod manifest;
pub mod stored;
