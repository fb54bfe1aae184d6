//! The work types that agents know. They carry out processes and pairs themselves. Items of any other type are for workers of the
//! submitter's own.

/// A program with its arguments.
pub const PROCESS: &str = "process";
/// A pair of games of a Gauntlet or a Tournament.
pub const PAIR: &str = "pair";
/// An item that trains a model. While a node holds one, no GPU counts as idle.
pub const TRAINING: &str = "training";
