//! Finds the objects that must not wait for their turn: their run has ended, or their pool has new trouble. News that
//! this misses is found at the object's next turn.

use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _};
use kube::runtime::reflector::ObjectRef;
use ringrift_wire::event::Events;
use tracing::debug;

use super::{Cached, Kind, Runs};

/// The agents hold a request for this time, which is less than the controller waits for a reply.
const WAIT_SECONDS: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The objects of one kind whose pools get new trouble.
pub(super) fn of_pools<K: Kind>(
    runs: Arc<Runs>,
) -> impl Stream<Item = ObjectRef<Cached<K>>> + Send {
    let told = runs.context.reports.subscribe();
    let rounds = futures::stream::unfold((runs, told), async |(runs, mut told)| {
        told.changed().await.ok()?;
        let woken = runs.turns.wake_by_pools(K::NAME, &told.borrow());
        Some((woken, (runs, told)))
    });
    rounds.flat_map(futures::stream::iter).map(reference)
}

fn reference<K: Kind>((namespace, name): (String, String)) -> ObjectRef<Cached<K>> {
    ObjectRef::new(&name).within(&namespace)
}

/// The objects of one kind whose runs end, by the agents' events.
pub(super) fn ended<K: Kind>(runs: Arc<Runs>) -> impl Stream<Item = ObjectRef<Cached<K>>> + Send {
    let pages =
        futures::stream::unfold((runs, String::new(), 0), async |(runs, cluster_id, after)| {
            let path = format!(
                "/events?kinds=run_ended&max=1000&wait_seconds={WAIT_SECONDS}&after={after}"
            );
            match runs.context.agents.get::<Events>(&path).await {
                // The numbers of one cluster mean nothing in another.
                Ok(page) if after > 0 && page.cluster_id != cluster_id => {
                    Some((Vec::new(), (runs, page.cluster_id, 0)))
                }
                Ok(Events { events, next, cluster_id, .. }) => {
                    let ids = events.iter().filter_map(|event| event.data["run_id"].as_str());
                    let woken = ids
                        .filter(|id| id.starts_with(K::NAME))
                        .filter_map(|id| runs.turns.wake(id));
                    let objects = woken.map(reference).collect();
                    Some((objects, (runs, cluster_id, next)))
                }
                Err(error) => {
                    debug!(%error, "cannot read the events of the agents");
                    tokio::time::sleep(RETRY_PAUSE).await;
                    Some((Vec::new(), (runs, cluster_id, after)))
                }
            }
        });
    pages.flat_map(futures::stream::iter)
}
