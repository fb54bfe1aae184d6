//! The game runner: plays one pair of games between two chess engines and prints a typed result. [`gtp`] plays Go.
//!
//! A pair is the unit of evidence: two games from one opening, with sides swapped. The runner does not know
//! queues and clusters. A worker gives it a pair as JSON and gets a report back. By [`tasks`] it gives
//! one pair after the other, and the engines stay.
//!
//! Three rules always hold:
//! - **The opening follows from the pair alone** ([`opening`]), so all match-ups of a run play the same
//!   openings, and a repeated pair plays its opening again.
//! - **A contestant loses if it is at fault** ([`engine`]): a crash, a hang, a late reply, an illegal move. A
//!   fault of the machine gives no score, and another runner plays the pair again.
//! - **Engines never outlive the runner** ([`group`]), even if it is killed.
//!
//! The modules follow in reading order.

pub mod args;
pub mod spec;

pub mod reader;

pub mod book;
pub mod chess;
pub mod opening;
pub mod pgn;

pub mod group;
pub mod launcher;

pub mod engine;
pub mod pair;

pub mod tasks;

pub mod gtp;

pub mod misbehave;
pub mod own;

mod clock;
