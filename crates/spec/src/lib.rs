//! The specs that users submit: Jobs, gauntlets, tournaments, Trainings and Optimizations, with their ids and limits.
//!
//! Each concept has a module, in which its forms stand side by side:
//! - `stored` is the form in the log. It has integers only, and names the first format that can hold a value.
//! - `http` is the form of the HTTP API, and converts to the stored one.
//! - `manifest` is the form of the custom resource, with its schema, and converts to the HTTP one.
//!
//! Conversions destructure exhaustively, so a new field does not compile until each form handles it. Like the state machine
//! above it, this crate does no I/O.

pub mod access;
pub mod budget;
pub mod check;
pub mod control;
pub mod data;
pub mod engine_options;
pub mod exact;
pub mod fnv;
pub mod format;
pub mod gauntlet;
pub mod id;
pub mod job;
pub mod limits;
pub mod manifest;
pub mod optimization;
pub mod parsers;
pub mod play;
pub mod program;
pub mod provenance;
pub mod resources;
pub mod run;
pub mod submit;
pub mod texts;
pub mod time;
pub mod tournament;
pub mod training;
mod word;
