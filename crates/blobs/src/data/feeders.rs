//! Arranges the nodes that fetch a large blob together in a tree, so that the links of its holders do not limit them.
//!
//! Example: a to f ask one holder, in this order. a and b fetch from the holders. a feeds c and d, and b feeds e and f.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use axum::http::Method;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{Link, Member, State};
use ringrift_net::peers::ASK_TIMEOUT;
use ringrift_wire::data::Feeder;

use super::Data;
use super::blocks::Blocks;

/// With one, a slow node would hold up all that came later.
const FANOUT: usize = 2;
/// A smaller blob is not worth the request.
const BLOCKS_MIN: u64 = 4;
/// A node that comes later than this after the first begins a new tree.
const TREE_TTL: Duration = Duration::from_secs(60);

/// For each blob, the time of the first question and the nodes in order of arrival.
#[derive(Debug, Default)]
pub(super) struct FeedTrees(BTreeMap<BlobId, (Duration, Vec<NodeId>)>);

impl FeedTrees {
    /// A node that asks again keeps its place, so it never gets one of its own descendants.
    fn join(&mut self, id: BlobId, node: &NodeId, now: Duration) -> Option<&NodeId> {
        self.0.retain(|_, (since, _)| now < *since + TREE_TTL);
        let (_, nodes) = self.0.entry(id).or_insert((now, Vec::new()));
        let place = nodes.iter().position(|it| it == node).unwrap_or_else(|| {
            nodes.push(node.clone());
            nodes.len() - 1
        });
        nodes.get((place / FANOUT).checked_sub(1)?)
    }
}

impl Data {
    /// The node from which another should fetch a blob of this one; `None` for the holders.
    pub fn feeder_for(&self, id: BlobId, node: &NodeId) -> Option<NodeId> {
        self.0.store.bytes(id).and(self.reachable(node))?;
        let mut trees = self.0.feed_trees.lock().unwrap_or_else(PoisonError::into_inner);
        trees.join(id, node, self.now()).cloned()
    }

    /// A node with a limited rate would hold others up. Holders of earlier releases refuse the question.
    pub(super) async fn find_feeder(&self, blocks: &Blocks, holders: &[Member]) -> Option<Member> {
        if blocks.count() < BLOCKS_MIN || self.0.pace.is_some() {
            return None;
        }
        let holder = holders.first()?;
        let path = format!("/data/{}/fetchers/{}", blocks.id(), self.node_id());
        let reply = tokio::time::timeout(ASK_TIMEOUT, self.ask(holder, Method::POST, &path));
        let Feeder { node_id } = serde_json::from_slice(&reply.await.ok()?.ok()?).ok()?;
        self.reachable(&node_id?.parse().ok()?)
    }

    fn reachable(&self, node: &NodeId) -> Option<Member> {
        self.connections()
            .gossip
            .member(node)
            .filter(|it| it.state == State::Alive && it.link != Link::Relay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_feeds_two_later_ones_until_the_tree_is_old() {
        let mut trees = FeedTrees::default();
        let mut join = |name: char, now| {
            let feeder = trees.join(BlobId([0; 32]), &name.to_string().parse().unwrap(), now);
            feeder.map_or("-".to_owned(), ToString::to_string)
        };
        assert_eq!(
            String::from_iter("abcdefgac".chars().map(|it| join(it, Duration::ZERO))),
            "--aabbc-a"
        );
        assert_eq!(join('h', TREE_TTL), "-");
    }
}
