//! A gauntlet: one candidate against baselines, with a sequential test for each.

pub mod http;
pub mod manifest;
pub mod stored;
