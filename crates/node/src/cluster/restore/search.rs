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

/// # Errors
/// If an address stays silent, and no other has a cluster.
pub(super) async fn finds_cluster(config: &Config, peers: &Peers) -> Result<bool> {
    let own = config.advertise.http_address(config.listen.port());
    let clock = peers.authenticator().clock();
    let begun = clock.monotonic();
    let mut logged = String::new();
    loop {
        let others = config.join_addresses().iter().filter(|address| **address != own);
        let replies = join_all(Vec::from_iter(others.map(|address| ask(peers, address)))).await;
        if replies.contains(&Ok(AtAddress::Cluster)) {
            return Ok(true);
        }
        let waited = clock.monotonic().saturating_sub(begun);
        let may_start = waited < RESTART_WAIT && replies.contains(&Ok(AtAddress::ClosedPort));
        let unknown = Vec::from_iter(replies.into_iter().filter_map(Result::err)).join("; ");
        if unknown.is_empty() && !may_start {
            return Ok(false);
        }
        ensure!(
            waited < SEARCH_MAX,
            "nothing was restored, since the cluster may still run ({unknown}). If those machines are gone, remove \
             them from --join, or run `ringrift-agent restore --store URL` first"
        );
        if !unknown.is_empty() && unknown != logged {
            tracing::warn!(unknown, "--restore waits, since the cluster may still run");
            logged = unknown;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn ask(peers: &Peers, address: &str) -> Result<AtAddress, String> {
    let unknown = |cause: String| format!("{address}: {cause}");
    let request =
        peers.send_ignoring_breaker(Method::GET, address, "/raft/status", |it| it.timeout(TIMEOUT));
    let body = match async { collect_reply(request.await?).await }.await {
        Err(Lost::Refused(_)) => return Ok(AtAddress::ClosedPort),
        body => body.map_err(|lost| unknown(lost.to_string()))?,
    };
    if let Ok(RaftStatus { raft_initialized, .. }) = serde_json::from_slice(&body) {
        return Ok(if raft_initialized { AtAddress::Cluster } else { AtAddress::NoCluster });
    }
    let problem: Problem =
        serde_json::from_slice(&body).map_err(|error| unknown(error.to_string()))?;
    (problem.code == Code::NoCluster)
        .then_some(AtAddress::NoCluster)
        .ok_or_else(|| unknown(problem.error))
}
