//! The HTTP surface of real agents: shapes, errors, life cycles, forwarding.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on stops"
)]

mod access;
mod addresses;
mod admin;
mod capacity;
mod champions;
mod cluster;
mod doors;
mod events;
mod failover;
mod faults;
mod format_0;
mod guarantees;
mod harness;
mod jobs;
mod killed;
mod legacy;
mod locks;
mod membership;
mod modes;
mod multiplex;
mod notify;
mod own_worker;
mod pages;
mod pending;
mod pools;
mod recorded;
mod runs;
mod stream;
mod tenancy;
mod trainings;
mod turnover;
mod usage;
mod views;
mod work;
