//! Agents' consensus on loopback: real sockets, real logs on disk, several agents in one process.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on stops"
)]

mod backup;
mod bully;
mod claims;
mod compaction;
mod duties;
mod failover;
mod format;
mod harness;
mod members;
mod older_disk;
mod replacement;
mod replication;
mod transfer;

// The tests that `bully` runs once more take their cluster from the module above them.
use harness::cluster;
