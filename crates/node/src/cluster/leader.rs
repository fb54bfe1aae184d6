//! The duties of the leader, off its serving path: letting time pass, stepping planners, ending what
//! nodes hold that are gone, keeping the voters alive, and raising the format after an upgrade.
//!
//! The tasks run on every agent and act only while it leads. What they propose may be lost or come
//! twice without harm: a tick only lets time pass, and a planner's step is valid for one version of
//! its run only.

mod accounts;
mod archives;
mod arrivals;
mod format;
mod health;
mod limits;
mod loops;
mod lost_nodes;
mod pairs;
mod planner;
mod reachable;
mod runners;
mod ticker;
pub mod unrunnable;
mod voters;

use std::sync::Arc;

use futures::future::BoxFuture;
pub use reachable::stay_reachable;
use ringrift_blobs::data::Data;
use ringrift_blobs::leader::Archiver;
use ringrift_consensus::Consensus;
use ringrift_net::gossip::Gossip;
use ringrift_net::relay::Relay;
use tokio_util::sync::CancellationToken;

use crate::requests::StepProblems;

/// Does the leader's duties until `stop` is cancelled.
pub fn run(
    consensus: Consensus,
    gossip: Gossip,
    relay: Arc<Relay>,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let duties = async {
            tokio::join!(
                go_on(&consensus),
                lost_nodes::expire_claims(&consensus, &gossip),
                runners::forget_gone(&consensus, |node| relay.has_stream(node)),
                voters::keep_voters(&consensus, &gossip),
                health::watch(&consensus, &gossip),
                arrivals::announce(&consensus, &gossip),
                pairs::send(&consensus),
                accounts::keep(&consensus),
                format::raise_format(&consensus)
            );
        };
        tokio::select! {
            () = stop.cancelled() => {}
            () = duties => tracing::debug!("the leader's duties ended, since consensus has stopped"),
        }
    })
}

/// Lets time pass and steps planners: the duties that look at nothing but the machine.
pub async fn go_on(consensus: &Consensus) {
    tokio::join!(ticker::tick_when_due(consensus), planner::step_runs(consensus));
}

/// The duties that need the blobs of this node, and the Optimizations. An agent without consensus has none.
pub fn keep_data_and_loops<'a>(
    consensus: Option<&'a Consensus>,
    data: &'a Data,
    archiver: &'a Archiver,
    step_problems: &'a StepProblems,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        if let Some(consensus) = consensus {
            tokio::join!(
                ringrift_blobs::leader::run(consensus, data, archiver),
                Box::pin(archives::write(consensus, data, archiver)),
                limits::watch(consensus, data.node_id()),
                loops::step(consensus, data, step_problems)
            );
        }
    })
}
