//! Hands leadership over when the other voters cannot call this agent.
//!
//! Raft does not notice that, since the leader opens its connections. So the leader sends each voter a request that comes back
//! to it, as those of workers do.

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use reqwest::Method;
use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::id::NodeId;
use ringrift_net::peers::{Peers, collect_reply};
use ringrift_wire::problem::{Code, Problem};

/// Time between two probes, and the timeout of one. A voter looks for its leader for two seconds.
const PROBE_PERIOD: Duration = Duration::from_secs(5);
/// Only the leader replies to it. Without `brief` it would search all blobs.
const PROBE_PATH: &str = "/cluster/store?brief=true";

/// Returns when consensus has stopped.
pub fn stay_reachable<'a>(consensus: Option<&'a Consensus>, peers: &'a Peers) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let Some(consensus) = consensus else { return };
        let mut failed_in = None;
        while leads(consensus).await {
            tokio::time::sleep(PROBE_PERIOD).await;
            let status = consensus.status();
            let others = status
                .voters
                .iter()
                .filter(|voter| voter.node_id != consensus.this_member().node_id);
            let probes = others
                .map(|voter| async { (&voter.node_id, probe(peers, &voter.http_address).await) });
            let heir = heir(&join_all(Vec::from_iter(probes)).await);
            // A single failure may be the end of an election or of a partition.
            let is_repeated = failed_in == Some(status.term);
            failed_in = if heir.is_some() { Some(status.term) } else { None };
            if is_repeated && let Some(heir) = heir {
                tracing::warn!(%heir, "no voter can call this leader; handing over. Check its firewall and --advertise");
                if let Err(error) = consensus.transfer(Some(heir)).await {
                    tracing::warn!(%error, "cannot hand over leadership");
                }
            }
        }
    })
}

/// Whether a voter reaches the leader; `None` without a reply, which overload causes too.
async fn probe(peers: &Peers, address: &str) -> Option<bool> {
    let reply = peers.send(Method::GET, address, PROBE_PATH, |it| it.timeout(PROBE_PERIOD));
    let body = collect_reply(reply.await.ok()?).await.ok()?;
    let code = serde_json::from_slice::<Problem>(&body).map(|problem| problem.code);
    Some(!matches!(code, Ok(Code::LeaderUnknown | Code::LeaderUnreachable)))
}

/// While any voter reaches the leader, the fault may be that of the others.
fn heir<'a>(probes: &[(&'a NodeId, Option<bool>)]) -> Option<&'a NodeId> {
    if probes.iter().any(|(_, reaches)| *reaches == Some(true)) {
        return None;
    }
    probes.iter().find(|(_, reaches)| *reaches == Some(false)).map(|(voter, _)| *voter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_silence_nor_one_broken_link_moves_leadership() {
        let a = &"a".parse::<NodeId>().unwrap();
        let b = &"b".parse::<NodeId>().unwrap();
        assert_eq!(heir(&[(a, None), (b, None)]), None);
        assert_eq!(heir(&[(a, Some(true)), (b, Some(false))]), None);
        assert_eq!(heir(&[(a, None), (b, Some(false))]), Some(b));
    }
}
