//! Gossip, and calls to other agents.

mod connect_timeout;
pub mod gossip;
pub mod incidents;
pub mod limits;
pub mod peers;
pub mod reachability;
