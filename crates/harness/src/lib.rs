//! Real agents as processes, and checks of their results, for tests, benchmarks and demos.

pub mod agents;
pub mod evidence;
pub mod program;
