//! A node without its routes: thin shells (gossip, consensus, disk, processes) around the core.
//!
//! A shell carries bytes, time and effects between the world and `ringrift-core`. It does not decide.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

pub mod cluster;
pub mod local;
pub mod requests;
pub mod settings;
