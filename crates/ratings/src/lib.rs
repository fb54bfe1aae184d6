//! The rating systems, tests and schedules of other programs, so that people can compare. Only `ringrift stats` uses them.

pub mod bayeselo;
pub mod history;
pub mod models;
pub mod running;
pub mod schedule;
#[cfg(test)]
mod tests;
