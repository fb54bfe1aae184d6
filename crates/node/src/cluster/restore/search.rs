//! Finds out whether `--join` leads to a living cluster, which a restore would fork.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::join_all;
use reqwest::Method;
use ringrift_net::peers::{Lost, Peers, collect_reply};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::status::RaftStatus;

use crate::cluster::clones::TIMEOUT;
use crate::settings::config::Config;

/// A closed port counts only after this time, since its agent may be restarting.
const RESTART_WAIT: Duration = Duration::from_secs(10);
/// The agent then ends with an error, and a service manager starts it again. The chart's liveness probe allows 50 s.
const SEARCH_MAX: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_secs(1);

#[derive(PartialEq)]
enum AtAddress {
    Cluster,
    NoCluster,
    ClosedPort,
}

/// Asks the addresses of `--join` until one has a cluster, or all are known to have none.
///
/// # Errors
/// If an address stays silent, and no other has a cluster.
pub(super) async fn finds_cluster(config: &Config, peers: &Peers) -> Result<bool> {
    let own_address = config.advertise.http_address(config.listen.port());
    let clock = peers.authenticator().clock();
    let started_at = clock.monotonic();
    let mut logged = String::new();
    loop {
        let others = config.join_addresses().iter().filter(|address| **address != own_address);
        let requests = Vec::from_iter(others.map(|address| ask(peers, address)));
        let replies = join_all(requests).await;
        if replies.contains(&Ok(AtAddress::Cluster)) {
            return Ok(true);
        }

        let waited = clock.monotonic().saturating_sub(started_at);
        let has_closed_port = replies.contains(&Ok(AtAddress::ClosedPort));
        let may_be_restarting = has_closed_port && waited < RESTART_WAIT;
        let failures = Vec::from_iter(replies.into_iter().filter_map(Result::err));
        if failures.is_empty() && !may_be_restarting {
            return Ok(false);
        }

        let unknown = failures.join("; ");
        ensure!(
            waited < SEARCH_MAX,
            "nothing was restored, since the cluster may still run ({unknown}). If those machines are gone, remove \
             them from --join, or run `ringrift-agent restore --store URL` first"
        );
        if !failures.is_empty() && unknown != logged {
            tracing::warn!(unknown, "--restore waits, since the cluster may still run");
            logged = unknown;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// An error leaves open whether there is a cluster. Its text has the address and the cause.
async fn ask(peers: &Peers, address: &str) -> Result<AtAddress, String> {
    let body = match fetch_raft_status(peers, address).await {
        Ok(body) => body,
        Err(Lost::Refused(_)) => return Ok(AtAddress::ClosedPort),
        Err(lost @ (Lost::Unsent(_) | Lost::Unanswered(_))) => {
            return Err(format!("{address}: {lost}"));
        }
    };
    if let Ok(RaftStatus { raft_initialized, .. }) = serde_json::from_slice(&body) {
        return Ok(if raft_initialized { AtAddress::Cluster } else { AtAddress::NoCluster });
    }
    match serde_json::from_slice::<Problem>(&body) {
        Ok(problem) if problem.code == Code::NoCluster => Ok(AtAddress::NoCluster),
        Ok(problem) => Err(format!("{address}: {}", problem.error)),
        Err(error) => Err(format!("{address}: {error}")),
    }
}

async fn fetch_raft_status(peers: &Peers, address: &str) -> Result<Vec<u8>, Lost> {
    let reply = peers
        .send_ignoring_breaker(Method::GET, address, "/raft/status", |request| {
            request.timeout(TIMEOUT)
        })
        .await?;
    collect_reply(reply).await
}
