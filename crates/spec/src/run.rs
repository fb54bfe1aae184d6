//! A run as the log has it: a Job, a gauntlet or a tournament. Trainings and Optimizations make such runs.

mod data;
pub mod matchup;
pub mod pins;
pub mod program;
pub mod stored;
pub mod validate;
