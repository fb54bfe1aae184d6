//! Finds advertised addresses that do not work: a newcomer's, the leader's, and this agent's own.

use std::collections::BTreeSet;
use std::error::Error;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use reqwest::Method;
use ringrift_auth::Authenticator;
use ringrift_core::id::NodeId;
use ringrift_system::backoff::Backoff;
use ringrift_wire::status::ClusterMembers;

use super::gossip::Gossip;
use super::peers::{Lost, Peers, answerer};

/// Time for the leader's reply on a slow link, and the first pause after a failure.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for a connection to a newcomer: two lost packets on a slow link. Behind a firewall that drops them, joining takes so long.
const NEWCOMER_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause doubles up to this, since each failure is logged.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Time between two checks of this machine's addresses.
const ADDRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Whether the agent of this name takes connections at this address. One that is only slow to reply does.
///
/// # Errors
/// When no TLS or TCP stack can be set up.
pub async fn can_call(
    authenticator: &Authenticator,
    node: &NodeId,
    address: &str,
) -> Result<bool, Box<dyn Error + Send + Sync>> {
    let peers = Peers::connecting_within(authenticator.clone(), NEWCOMER_TIMEOUT)?.any_node();
    let reply = peers
        .send(Method::GET, address, "/health", |request| request.timeout(2 * NEWCOMER_TIMEOUT));
    Ok(match reply.await {
        Ok(reply) => answerer(reply.headers()).as_ref() == Some(node),
        Err(lost) => matches!(lost, Lost::Unanswered(_)),
    })
}

/// Waits while the agents of `--join` name a leader that this one cannot reach. A join through a mapped port
/// succeeds even if the leader advertises its inside port.
pub fn wait_for_leader<'a>(
    peers: &'a Peers,
    own: &'a NodeId,
    contacts: &'a [String],
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let mut backoff = Backoff::new(LEADER_TIMEOUT, PAUSE_MAX);
        while let Some(address) = leader_address(peers, own, contacts).await {
            let reply = peers.send_ignoring_breaker(Method::GET, &address, "/health", |it| {
                it.timeout(LEADER_TIMEOUT)
            });
            let Err(error) = reply.await else { return };
            tracing::warn!(
                address,
                %error,
                "cannot reach the leader at its advertised address; if its port is mapped, start it with --advertise HOST:PORT"
            );
            tokio::time::sleep(backoff.pause()).await;
        }
    })
}

/// The address of the leader according to the first contact that replies; `None` if no other agent leads.
async fn leader_address(peers: &Peers, own: &NodeId, contacts: &[String]) -> Option<String> {
    // `/status` would list every agent, for every agent that starts.
    let mut replies: FuturesUnordered<_> = contacts
        .iter()
        .map(|contact| peers.ask::<ClusterMembers>(contact, "/cluster/members"))
        .collect();
    loop {
        if let Some(ClusterMembers { leader_id, members, .. }) = replies.next().await? {
            let leader = members.into_iter().find(|member| member.node_id == leader_id)?;
            return (leader_id != own.as_str()).then_some(leader.http_address);
        }
    }
}

/// Logs each time that the machine loses an address that this agent listens on or advertises.
pub fn watch_own_address(gossip: &Gossip) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let mut watched =
            BTreeSet::from([gossip.listen_address().ip(), gossip.advertised_address().ip()]);
        // An address that a router translates never was this machine's.
        watched.retain(|ip| !ip.is_loopback() && !ip.is_unspecified() && is_local(*ip));
        let mut reported = None;
        while !watched.is_empty() {
            tokio::time::sleep(ADDRESS_INTERVAL).await;
            let lost = watched.iter().copied().find(|ip| !is_local(*ip));
            if let Some(address) = lost
                && lost != reported
            {
                tracing::error!(
                    %address,
                    "this machine has lost the agent's address; restart the agent with the new one in --listen or --advertise"
                );
            }
            reported = lost;
        }
    })
}

fn is_local(ip: IpAddr) -> bool {
    !UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}
