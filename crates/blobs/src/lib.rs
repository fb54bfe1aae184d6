//! Blobs, from the disk of a node to the object store.
//!
//! [`data`] stores, fetches and serves the blobs of this node. [`leader`] has the duties that keep each blob of the cluster
//! safe, and [`backup`] puts blobs into backups. The rules that they follow are pure functions in `ringrift_core::data` and
//! `ringrift_cluster::blobs`.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

pub mod backup;
pub mod data;
pub mod games;
pub mod leader;
pub mod origin;
