//! Has the cluster record events about this node.

use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_client::{Client, ClientError};
use ringrift_core::id::{CallerName, NodeId};
use ringrift_wire::admin::NodeIncident;

use super::gossip::Gossip;

/// Tries to report a recovery of SWIM, and the pause between them: a minute, for an election or for joining.
const TRIES_MAX: u32 = 30;
const PAUSE: Duration = Duration::from_secs(2);

/// Has the cluster record an incident. `by` is the caller whose request has caused it.
pub async fn report(
    client: &Client,
    node: &NodeId,
    incident: &NodeIncident,
    by: Option<&CallerName>,
) -> Result<NodeIncident, ClientError> {
    let query = by.map(|name| format!("?by={name}")).unwrap_or_default();
    client.post(&format!("/nodes/{node}/incidents{query}"), incident).await
}

/// Reports each recovery of SWIM, until gossip has ended.
pub fn report_recoveries<'a>(
    client: &'a Client,
    node: &'a NodeId,
    gossip: &'a Gossip,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        // Each recovery begins a new generation.
        let mut generation = gossip.generation();
        let mut reported = 0;
        while generation.changed().await.is_ok() {
            let recoveries = gossip.health().recoveries;
            if std::mem::replace(&mut reported, recoveries) == recoveries {
                continue;
            }
            tracing::info!(recoveries, "swim runs again");
            for _ in 0..TRIES_MAX {
                let Err(error) =
                    report(client, node, &NodeIncident::SwimRecovered { recoveries }, None).await
                else {
                    break;
                };
                tracing::debug!(%error, "cannot report the recovery of swim");
                tokio::time::sleep(PAUSE).await;
            }
        }
    })
}
