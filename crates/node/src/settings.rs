//! The settings of an agent, and where they come from.

pub mod args;
pub mod cluster_file;
pub mod config;
pub mod environment;
pub mod hidden_token;
pub mod tethered;
