//! A Job: one command, run once or many times.

pub mod blobs;
pub mod http;
pub mod manifest;
pub mod parameters;
pub mod stored;
