//! Learns Hex on 7x7 from random weights, in tasks that a cluster can run. Equal seeds give equal bits.
//!
//! The modules follow in reading order.
#![expect(
    clippy::cast_possible_truncation,
    reason = "nets round on purpose, and a board has 49 cells"
)]

pub mod net;
pub mod random;
pub mod rules;
pub mod search;

pub mod play;
pub mod solve;
pub mod train;

pub mod human;
pub mod json;
pub mod pair;
