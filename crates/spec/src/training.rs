//! A Training: the loop of play, training and judging.

pub mod children;
pub mod gate;
pub mod http;
pub mod league;
pub mod manifest;
pub mod reactions;
pub mod stored;
