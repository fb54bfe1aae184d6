//! Blobs, from the disk of a node to the object store.
//!
//! [`data`] stores, fetches and serves the blobs of this node. [`leader`] has the duties that keep each blob of the cluster
//! safe. Their rules are pure functions in `ringrift_core::data` and `ringrift_cluster::blobs`. [`backup`] encodes backups,
//! [`origin`] records the one that a cluster was restored from, and [`games`] reads packed games back.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

pub mod backup;
pub mod data;
pub mod games;
pub mod leader;
pub mod origin;
