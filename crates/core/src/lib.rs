//! Decides about work: the queue, the runs, and what comes next in each of them.
//!
//! This crate only makes decisions. It reads no clock, file, socket, environment or entropy, and uses no
//! async runtime. It is `no_std`, so such code does not even compile. Time, randomness and identity are
//! arguments. The agent and the simulator run the same code.
//!
//! Reading order: [`time`], [`id`], [`limits`], [`queue`] (work items, claims, locks), [`data`] (files by digest), [`run`]
//! (what a Job, Gauntlet or Tournament is inside the agents), [`training`] (the loop of runs that improves a model),
//! [`optimization`] (the loop that tunes an engine), [`usage`] (GPU hours and their cost), [`mode`] (the protocols), [`access`] (tokens and
//! identities), [`command`] (what may be asked of the
//! machine), [`event`] (what others react to), [`machine`] (the one replicated state machine over
//! them), [`plan`] (planners). Each of them uses only those before it.
//!
//! The specs come from `ringrift-spec`. They are re-exported, since programs that use the client name them here.
//!
//! Two other crates keep the same rules. `ringrift-stats` computes how much a match result proves;
//! `ringrift-cluster` decides about nodes.
#![cfg_attr(not(test), no_std)]

extern crate alloc;

pub mod access;
mod by_name;
pub mod command;
pub mod cow_map;
pub mod data;
pub mod event;
#[doc(hidden)]
pub mod fixtures;
pub mod health;
pub mod limit_usage;
pub mod machine;
pub mod mode;
pub mod namespace;
pub mod notify;
pub mod optimization;
pub mod plan;
pub mod preference;
pub mod provenance;
pub mod queue;
pub mod ratings;
pub mod run;
pub mod training;
pub mod usage;

pub use ringrift_spec::{check, id, limits, time};
