//! Keeps two copies of each blob, and forgets holders that are gone and blobs that nothing needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use ringrift_cluster::copying::Copying;
use ringrift_consensus::{Consensus, aside};
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::event::Duty;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::machine::Machine;

use crate::cluster::leader::{leads, tell, tell_of_duty};
use crate::local::data::Data;

/// Time between two searches for blobs with too few copies.
const COPY_PERIOD: Duration = Duration::from_secs(5);
/// Copies that are on their way at once.
const COPIES_AT_ONCE_MAX: usize = 8;
/// Time between two clean-ups. A holder that is away at two of them in a row is given up; it reports its blobs when it returns.
const FORGET_PERIOD: Duration = Duration::from_secs(60);

/// Has blobs copied whose holders have gone. Returns when consensus has stopped.
pub(super) async fn copy(consensus: &Consensus, data: &Data) {
    let (mut copying, mut is_failing) = (Copying::default(), false);
    loop {
        if !consensus.leadership().borrow().is_leader {
            (copying, is_failing) = Default::default();
        }
        let (catalog, now) = match leads(consensus).await {
            true => {
                (consensus.read(|machine| Arc::clone(machine.catalog())), consensus.next_moment())
            }
            false => return,
        };
        let (alive, mut moved) = (data.alive(), std::mem::take(&mut copying));
        let look = aside(move || {
            let endangered =
                catalog.endangered(&alive).map(|(id, blob)| (*id, blob.holders.clone()));
            (Vec::from_iter(endangered), moved.note(&catalog, &alive, now), moved)
        });
        let (endangered, incident);
        (endangered, incident, copying) = look.await.unwrap_or_default();
        if let Some(incident) = incident {
            tell(consensus, data.node_id(), incident).await;
        }
        let one = |(id, holders): (BlobId, BTreeSet<NodeId>)| async move {
            let is_leader = consensus.leadership().borrow().is_leader;
            if is_leader {
                data.spread(id, &holders, 1).await.err().map(|error| format!("{id}: {error}"))
            } else {
                None
            }
        };
        let errors =
            futures::stream::iter(endangered).map(one).buffer_unordered(COPIES_AT_ONCE_MAX);
        let error = errors.fold(None, async |first, error| first.or(error)).await;
        tell_of_duty(consensus, data.node_id(), (Duty::Copier, &mut is_failing), error.as_ref())
            .await;
        tokio::time::sleep(COPY_PERIOD).await;
    }
}

/// Cleans the catalog up. Returns when consensus has stopped.
pub(super) async fn forget(consensus: &Consensus, data: &Data) {
    let mut was_alive = data.alive();
    while leads(consensus).await {
        tokio::time::sleep(FORGET_PERIOD).await;
        let (alive, catalog) =
            (data.alive(), consensus.read(|machine| Arc::clone(machine.catalog())));
        let seen = &std::mem::replace(&mut was_alive, alive.clone()) | &alive;
        // Another agent may lead by now, and it has its own view of the nodes.
        if catalog.blobs().is_empty() || !consensus.leadership().borrow().is_leader {
            continue;
        }
        let (facts, now) = (consensus.read(Machine::freeze), consensus.next_moment());
        let changes =
            aside(move || [of_absent_holders(&catalog, &seen), facts.clean_up(now)].concat());
        for change in changes.await.unwrap_or_default() {
            if let Err(error) = consensus.propose(vec![Command::ChangeData(change)]).await {
                tracing::debug!(%error, "cannot clean the catalog up");
                break;
            }
        }
    }
}

fn of_absent_holders(catalog: &Catalog, seen: &BTreeSet<NodeId>) -> Vec<DataChange> {
    let mut absent = BTreeMap::<_, Vec<_>>::new();
    for (id, blob) in catalog.blobs() {
        blob.holders.difference(seen).for_each(|node| absent.entry(node).or_default().push(*id));
    }
    let batches = absent.iter().flat_map(|(node, blobs)| {
        blobs.chunks(limits::BATCH_ITEMS_MAX).map(move |blobs| (*node, blobs))
    });
    batches
        .map(|(node, blobs)| DataChange::Lose { node: node.clone(), blobs: blobs.to_vec() })
        .collect()
}
