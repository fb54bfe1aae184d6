//! The submission of any kind of work.

pub mod http;
pub mod manifest;
