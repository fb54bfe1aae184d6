//! The common parts of the demo and the tests of the built product: real agents as processes, and the
//! checks of their results.

pub mod agents;
pub mod apiserver;
pub mod cluster;
pub mod demo;
pub mod documents;
pub mod evidence;
pub mod program;
