//! Contestants, and how they play their games.

pub mod batch;
pub mod book;
pub mod go;
pub mod http;
pub mod manifest;
pub mod opening;
pub mod rules;
pub mod runner_option;
pub mod seats;
pub mod stored;
pub mod threads;
