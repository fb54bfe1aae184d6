//! RingRift's Kubernetes controller: turns `Job`, `Gauntlet` and `Tournament` objects into runs on the
//! agents' queue, and mirrors the runs' progress into the objects' status. It keeps the pods of each `RunnerPool`, and gives
//! the agents the queue of each `WorkQueue`.
//!
//! It has no state of its own. The specs are in the objects, and the results are with the agents. The id of
//! a run follows from its object's uid, so any replica can continue the work of another one. Tasks of a run
//! never wait for this program or for the API server.

mod agents_error;
pub mod args;
mod backoff;
mod clock;
mod context;
mod events;
mod http;
mod leadership;
mod metrics;
mod namespaces;
mod origin;
mod pools;
mod queues;
mod reconcile;
pub mod run;
mod secret;
mod server;
mod summary;
mod values;
