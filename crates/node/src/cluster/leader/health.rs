//! Says when the cluster becomes [unhealthy](ringrift_core::health), and when it is healthy again.

use std::collections::BTreeMap;
use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::id::NodeId;
use ringrift_core::time::Moment;
use ringrift_net::gossip::{Gossip, State};

/// Time between two looks. The rules count in minutes.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Watches while this agent leads. Returns when consensus has stopped.
pub(super) async fn watch(consensus: &Consensus, gossip: &Gossip) {
    while leads(consensus).await {
        let leadership = consensus.leadership();
        let mut away = BTreeMap::<NodeId, Moment>::new();
        while leadership.borrow().is_leader {
            let members = gossip.members();
            let now = consensus.next_moment();
            let is_there = |node: &NodeId| {
                members.iter().any(|it| it.node_id == *node && it.state != State::Failed)
            };
            let voters = consensus.status().voters.into_iter().map(|voter| voter.node_id);
            away = voters
                .filter(|node| !is_there(node))
                .map(|node| (node.clone(), away.get(&node).copied().unwrap_or(now)))
                .collect();
            let times = Vec::from_iter(away.values().map(|since| now.since(*since)));
            if let Some(command) = consensus.read(|machine| machine.next_health(&times, now)) {
                tracing::warn!(?command, "the health of the cluster has changed");
                if let Err(error) = consensus.propose(vec![command]).await {
                    tracing::debug!(%error, "cannot record the health of the cluster");
                }
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }
}
