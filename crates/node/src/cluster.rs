//! This agent's part in its cluster: joining it, following its log, and leading it.

pub mod clones;
pub mod identity;
pub mod join;
pub mod keys;
pub mod leader;
pub mod modes;
pub mod notify;
pub mod restore;
pub mod ssh;
pub mod tenure;
