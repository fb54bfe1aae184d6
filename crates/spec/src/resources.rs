//! The needs of work: resources, capabilities and pools.

pub mod capability;
pub mod http;
pub mod manifest;
pub mod pool;
pub mod stored;
