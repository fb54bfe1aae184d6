//! Finds members again that gossip does not know: the log says who takes part and where they serve HTTP,
//! and gossip can meet them there.
//!
//! An agent is told whom to gossip with when it joins. That can be nobody: when the leader that took it
//! in died before it answered, and the agent, or another that had just joined, leads next. Without this
//! such a cluster would gossip in two halves for good.
//!
//! Members that have moved meet through `--join` or an earlier peer, and consensus learns their addresses here.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_consensus::{Consensus, Member};
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{self, Gossip, State};
use tokio_util::sync::CancellationToken;

/// How often the members are compared. Gossip itself finds those out of whom it knows anybody sooner.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Earlier peers that one look tells of a move: all that are kept within half a minute.
const TOLD_PER_LOOK: usize = 16;

/// Everything that is needed to find a member again.
pub struct Rediscovery {
    consensus: Consensus,
    gossip: Gossip,
    /// The addresses of `--join`.
    contacts: Vec<String>,
    /// Earlier peers that may know only this agent's old address.
    untold: Vec<String>,
}

impl Rediscovery {
    /// `earlier_peers` are those of the data directory, which begin with this agent's last address.
    #[must_use]
    pub fn new(
        consensus: Consensus,
        gossip: Gossip,
        contacts: &[String],
        earlier_peers: Vec<String>,
    ) -> Self {
        let has_moved = earlier_peers.first() != Some(&consensus.this_member().http_address);
        let untold = if has_moved { earlier_peers } else { Vec::new() };
        Self { consensus, gossip, contacts: contacts.to_vec(), untold }
    }

    /// Looks until `stop` is cancelled.
    pub fn run(mut self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let sightings = pass_on_sightings(self.consensus.clone(), self.gossip.clone());
            let look = async {
                loop {
                    tokio::time::sleep(LOOK_INTERVAL).await;
                    self.look().await;
                }
            };
            stop.run_until_cancelled(futures::future::join(sightings, look)).await;
        })
    }

    async fn look(&mut self) {
        // Until it is admitted, this agent could take the name of another one in gossip.
        if !self.consensus.is_initialized() || self.consensus.is_returning() {
            return;
        }
        let status = self.consensus.status();
        let roster = self.gossip.members();
        let members = [status.voters, status.learners].concat();
        let own = &self.consensus.this_member().node_id;
        let told = self.untold.len().min(TOLD_PER_LOOK);
        let mut addresses: BTreeSet<String> = self.untold.drain(..told).collect();
        if !lost(members.iter().cloned(), own, &roster).is_empty() {
            // A lost member may have the former address of any other, this agent included.
            addresses.extend(members.into_iter().map(|member| member.http_address));
            addresses.extend(self.contacts.iter().cloned());
        }
        for known in roster.iter().filter(|known| known.state != State::Failed) {
            addresses.remove(&known.http_address);
        }
        for address in addresses {
            self.gossip.meet(address).await;
        }
    }
}

/// Tells consensus where gossip sees the members, until gossip ends.
async fn pass_on_sightings(consensus: Consensus, gossip: Gossip) {
    let mut changes = gossip.changes();
    loop {
        consensus.set_sightings(gossip.members().into_iter().filter_map(sighting).collect());
        if changes.changed().await.is_err() {
            return;
        }
    }
}

fn sighting(seen: gossip::Member) -> Option<Member> {
    if seen.state == State::Failed {
        return None;
    }
    let raft_address = seen.raft_address?;
    Some(Member {
        node_id: seen.node_id,
        raft_address,
        http_address: seen.http_address,
        zone: None,
    })
}

/// The members of the log, without this agent, of whom gossip knows nothing good.
fn lost(
    members: impl Iterator<Item = Member>,
    own: &NodeId,
    roster: &[gossip::Member],
) -> Vec<Member> {
    let is_there = |node_id: &NodeId| {
        roster.iter().any(|known| known.node_id == *node_id && known.state != State::Failed)
    };
    members.filter(|member| member.node_id != *own && !is_there(&member.node_id)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> NodeId {
        name.parse().unwrap()
    }

    fn known(name: &str, state: State) -> gossip::Member {
        gossip::Member {
            node_id: node(name),
            state,
            generation: 1,
            link: gossip::Link::Udp,
            swim_address: ([127, 0, 0, 1], 9).into(),
            http_address: "127.0.0.1:1".to_owned(),
            raft_address: None,
        }
    }

    #[test]
    fn lost_are_those_that_gossip_does_not_know_or_believes_failed() {
        let member = |name: &str| Member {
            node_id: node(name),
            raft_address: "127.0.0.1:2".to_owned(),
            http_address: "127.0.0.1:1".to_owned(),
            zone: None,
        };
        let members = ["own", "alive", "suspected", "failed", "unknown"].map(member);
        let roster = [
            known("alive", State::Alive),
            known("suspected", State::Suspected),
            known("failed", State::Failed),
            known("client", State::Alive),
        ];
        let lost = lost(members.into_iter(), &node("own"), &roster);
        let names: Vec<_> = lost.iter().map(|member| member.node_id.as_str()).collect();
        assert_eq!(names, ["failed", "unknown"]);
    }
}
