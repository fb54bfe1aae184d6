//! Decides about nodes; the crate `ringrift-core` decides about work.
//!
//! - [`membership`]: which nodes are in the cluster, and which of them have failed.
//! - [`voters`]: which members of the replicated log vote.
//! - [`autoscale`]: when machines are started and stopped.
//! - [`blobs`]: where blobs are copied and uploaded, when they are at risk, and whether their node may leave.
//! - [`bully`]: which voter stands first in an election by priority.
//! - [`breaker`]: which agents are not worth a call now.
//! - [`clocks`]: whether an agent's wall clock is wrong.
//! - [`devices`]: which GPUs fail tasks that others do.
//! - [`notifying`]: which events a receiver of notifications gets, and when.
//! - [`room`]: whether the disks of the voters have room for new work.
//!
//! Like the core, this crate reads no clock, file, socket, environment or entropy. The time and the
//! seed for random choices are arguments, so the agent and a simulated cluster run the same code.
#![cfg_attr(not(test), no_std)]

extern crate alloc;

pub mod autoscale;
pub mod blobs;
pub mod breaker;
pub mod bully;
pub mod clocks;
pub mod copying;
pub mod departure;
pub mod devices;
pub mod idle;
pub mod limit_watch;
pub mod membership;
pub mod notifying;
pub mod room;
pub mod voters;
