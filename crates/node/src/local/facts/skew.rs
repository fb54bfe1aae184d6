//! Compares this agent's wall clock with those of the voters.

use futures::future::join_all;
use ringrift_cluster::clocks;
use ringrift_net::peers::Peers;
use ringrift_wire::status::Health;

use crate::requests::{Requests, convert};

/// Measures the seconds by which this clock is ahead, and keeps them out of cluster time. `None` on a client,
/// whose clock never sets that time.
pub(super) async fn correct(requests: &Requests, peers: &Peers) -> Option<i64> {
    let consensus = requests.consensus.as_ref()?;
    let wall = || convert::unix_seconds(requests.clock.wall());
    let voters = consensus.status().voters;
    let mut alive = requests.replicas_alive();
    alive.retain(|member| voters.iter().any(|voter| voter.node_id == member.node_id));
    let offsets = join_all(alive.into_iter().map(|voter| async move {
        if voter.node_id == requests.node_id {
            return Some(0.0);
        }
        let sent = wall();
        let health: Health = peers.ask(&voter.http_address, "/health").await?;
        Some(health.now? - f64::midpoint(sent, wall()))
    }));
    let offsets = offsets.await.into_iter().flatten().collect();
    let seconds =
        clocks::skew_seconds(offsets, convert::unix_seconds(consensus.next_moment()) - wall());
    match (consensus.replace_clock_skew(seconds) != 0, seconds != 0) {
        (false, true) => tracing::warn!(
            ahead_seconds = seconds,
            "clock skew: this machine's clock differs from the voters'; check its time synchronization"
        ),
        (true, false) => tracing::info!("no clock skew is measured any more"),
        (false, false) | (true, true) => {}
    }
    Some(seconds)
}
