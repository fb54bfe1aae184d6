//! Where work waits and where it runs: the tenants' queues, the nodes, and the members of the
//! cluster.

mod drains;
mod health;
pub(super) mod members;
mod modes;
pub(super) mod nodes;
mod reservations;
pub(super) mod tenants;
