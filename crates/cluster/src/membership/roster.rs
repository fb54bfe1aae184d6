//! The members as the rest of the agent sees them.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::net::SocketAddr;

use ringrift_core::id::NodeId;

use super::identity::Identity;

/// Whether a member works.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// It replies.
    Alive,
    /// Another member could not reach it. It may still prove that it is alive, so treat it as alive.
    Suspected,
    /// It did not refute, or it left.
    Failed,
}

/// The way by which the state of a member is known, the best one first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Link {
    /// SWIM.
    Udp,
    /// SWIM, whose probes reach the member only by TCP.
    Tcp,
    /// Heartbeats.
    Heartbeats,
    /// Heartbeats of a member that takes no connections.
    Relay,
}

/// The word of one detector about one member.
pub(super) type Sighting<'a> = (&'a Identity, State, Link);

/// A member as this one sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The agent.
    pub node_id: NodeId,
    /// Whether it works.
    pub state: State,
    /// How that is known.
    pub link: Link,
    /// Grows with every start of the agent.
    pub generation: u64,
    /// The gossip address.
    pub swim_address: SocketAddr,
    /// The HTTP address, as `host:port`.
    pub http_address: String,
    /// The Raft address, as `host:port`; `None` for a client.
    pub raft_address: Option<String>,
}

/// Every node once, sorted by name. A node is seen several times if it came back at another address, if two agents have one
/// name, or if both detectors know it. A sighting that works counts first, then the later generation, then the better link.
pub(super) fn best<'a>(
    sightings: impl Iterator<Item = Sighting<'a>>,
) -> BTreeMap<&'a NodeId, Sighting<'a>> {
    let rank =
        |(identity, state, link): Sighting<'a>| (state != State::Failed, identity, Reverse(link));
    let mut nodes = BTreeMap::new();
    for sighting in sightings {
        let held = nodes.entry(sighting.0.node_id()).or_insert(sighting);
        if rank(sighting) > rank(*held) {
            *held = sighting;
        }
    }
    nodes
}

/// The roster of the member `own`.
pub(super) fn of<'a>(own: Sighting<'a>, others: impl Iterator<Item = Sighting<'a>>) -> Vec<Member> {
    let mut nodes = best(others);
    nodes.insert(own.0.node_id(), own);
    nodes.into_values().map(member).collect()
}

/// A number that changes with each sighting, and not with their order: foca shuffles its members.
pub(super) fn fingerprint<'a>(sightings: impl Iterator<Item = Sighting<'a>>) -> u64 {
    let digest =
        |(identity, state, link): Sighting<'_>| identity.digest((link as u64) << 8 | state as u64);
    sightings.map(digest).fold(0, u64::wrapping_add)
}

pub(super) fn state_of(member: &foca::Member<Identity>) -> State {
    match member.state() {
        foca::State::Alive => State::Alive,
        foca::State::Suspect => State::Suspected,
        foca::State::Down => State::Failed,
    }
}

fn member((identity, state, link): Sighting<'_>) -> Member {
    Member {
        node_id: identity.node_id().clone(),
        state,
        link,
        generation: identity.generation(),
        swim_address: identity.swim_address(),
        http_address: identity.http_address().to_string(),
        raft_address: identity.raft_address().map(ToString::to_string),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(node: &str, generation: u64, port: u16) -> Identity {
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        Identity::new(node.parse().unwrap(), generation, address, "h:1".to_string(), None).unwrap()
    }

    #[test]
    fn a_node_appears_once_by_its_best_sighting() {
        use Link::{Heartbeats, Udp};
        use State::{Alive, Failed, Suspected};
        let own = identity("a", 1, 1);
        let own_past = identity("a", 0, 9);
        let old = identity("b", 1, 2);
        let new = identity("b", 2, 3);
        for (better, worse) in [
            ((&new, Suspected, Udp), (&old, Alive, Udp)),
            ((&old, Suspected, Udp), (&new, Failed, Udp)),
            ((&old, Alive, Heartbeats), (&old, Failed, Udp)),
            ((&old, Suspected, Udp), (&old, Alive, Heartbeats)),
        ] {
            let own = (&own, Alive, Udp);
            let past = (&own_past, Failed, Udp);
            for order in [[better, worse, past], [past, worse, better]] {
                assert_eq!(of(own, order.into_iter()), [member(own), member(better)]);
            }
        }
    }

    #[test]
    fn the_fingerprint_follows_states_and_not_order() {
        let b = identity("b", 1, 2);
        let c = identity("c", 1, 3);
        let of = |members: [(&Identity, State); 2]| {
            fingerprint(members.into_iter().map(|(identity, state)| (identity, state, Link::Udp)))
        };
        let both = of([(&b, State::Alive), (&c, State::Alive)]);
        assert_eq!(both, of([(&c, State::Alive), (&b, State::Alive)]));
        assert_ne!(both, of([(&b, State::Suspected), (&c, State::Alive)]));
    }
}
