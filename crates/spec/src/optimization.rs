//! An Optimization: the search for the strongest values of an engine's parameters.

pub mod http;
pub mod manifest;
pub mod stored;
