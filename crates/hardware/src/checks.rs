//! The checks of `ringrift doctor` that need no settings of an agent.

pub mod compute;
pub mod machine;
