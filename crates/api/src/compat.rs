//! The routes of the legacy P2P orchestrator. They only translate.
//!
//! Where a path serves both interfaces, a layer in front of its handler takes the legacy requests.

pub(crate) mod abtests;
mod call;
pub(crate) mod claims;
pub(crate) mod election;
pub(crate) mod evaluations;
pub(crate) mod gauntlet;
mod items;
pub(crate) mod jobs;
pub(crate) mod layer;
pub(crate) mod loop_views;
pub(crate) mod nodes;
mod order;
mod progress;
mod starts;
pub(crate) mod tournament;
