//! An agent's part in its cluster: it joins by its settings, offers its capacity, carries out requests, and leads when elected.
//!
//! The decisions are made in `ringrift-core` and `ringrift-cluster`. Blobs, the network and the hardware have crates of their own.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

pub mod cluster;
pub mod local;
pub mod requests;
pub mod settings;
