//! Tells a member that has moved from a copy of its disk: the original of a copy still answers.
//!
//! The check comes before the log is opened, so a copy neither votes nor gossips.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use reqwest::Method;
use ringrift_core::id::NodeId;
use ringrift_net::peers::{Peers, collect_reply};
use ringrift_system::data_dir::DataDir;
use ringrift_wire::status::{RaftStatus, Status};
use serde::de::DeserializeOwned;

/// Earlier peers that are asked where the member is. Any living one knows.
const PEERS_ASKED: usize = 8;
/// A busy original must not pass for a dead one. A silent address delays the start by this time.
pub const TIMEOUT: Duration = Duration::from_secs(2);

/// Another agent runs with this data directory's Raft id.
#[derive(Debug, thiserror::Error)]
#[error(
    "the data directory is a clone: the agent {node_id} runs with the same one at {address}. Start this agent \
     with an empty --data-dir, or with --reset-if-cloned and --join and without that --node-id"
)]
pub struct ClonedDirectory {
    node_id: NodeId,
    address: String,
}

/// Looks for the original, if this agent has a log and starts at a new address. It must not serve HTTP
/// yet, or it could find itself under another host name.
///
/// # Errors
/// When the original answers.
pub fn refuse<'a>(
    data_dir: &'a DataDir,
    node_id: &'a NodeId,
    own_address: &'a str,
    contacts: &'a [String],
    peers: &'a Peers,
) -> BoxFuture<'a, Result<(), ClonedDirectory>> {
    Box::pin(async move {
        let earlier = data_dir.peers();
        let has_moved = earlier.first().is_some_and(|last| last != own_address);
        if !has_moved {
            return Ok(());
        }
        let Some(raft_id) = ringrift_consensus::stored_raft_id(data_dir.path()) else {
            return Ok(());
        };
        let mut asked: BTreeSet<&str> =
            earlier.iter().take(PEERS_ASKED).chain(contacts).map(String::as_str).collect();
        asked.remove(own_address);
        let views: Vec<_> =
            asked.into_iter().map(|at| ask::<Status>(peers, at, "/status")).collect();
        let mut addresses = BTreeSet::new();
        for mut view in join_all(views).await.into_iter().flatten() {
            addresses.extend(view.peers.remove(node_id.as_str()).map(|peer| peer.http_address));
        }
        addresses.remove(own_address);
        for address in addresses {
            let there = ask::<RaftStatus>(peers, &address, "/raft/status").await;
            if there.and_then(|status| status.raft_id) == Some(format!("{raft_id:016x}")) {
                return Err(ClonedDirectory { node_id: node_id.clone(), address });
            }
        }
        Ok(())
    })
}

async fn ask<T: DeserializeOwned>(peers: &Peers, address: &str, path: &str) -> Option<T> {
    let reply = peers.send(Method::GET, address, path, |it| it.timeout(TIMEOUT)).await.ok()?;
    serde_json::from_slice(&collect_reply(reply).await.ok()?).ok()
}
