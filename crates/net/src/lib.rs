//! The network between agents: gossip, calls, and the relay to agents behind NAT.
#![expect(missing_docs, reason = "items are public for the other crates of the agent alone")]

mod connect_timeout;
pub mod contacts;
pub mod detours;
pub mod gossip;
pub mod incidents;
pub mod limits;
pub mod peers;
pub mod reachability;
pub mod relay;
