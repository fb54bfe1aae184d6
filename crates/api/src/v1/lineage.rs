//! Old manifests of Trainings. Only their changes are kept, so one is put together again when somebody asks for its digest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_blobs::data::{DataError, Source};
use ringrift_core::data::BlobId;
use ringrift_core::id::QueueName;
use ringrift_core::machine::Machine;
use ringrift_core::training::{Training, WindowLines};
use ringrift_node::requests::failure::Failure;
use ringrift_wire::run::RunSpec;

use super::isolation;
use crate::AppState;

/// Small blobs that are fetched at once.
const READS_AT_ONCE_MAX: usize = 8;

/// A manifest that the catalog has forgotten.
struct Forgotten {
    training: Arc<Training>,
    generation: u32,
}

/// [`restore`] for the blobs that a spec names.
pub(super) async fn restore_inputs(app: &AppState, spec: &RunSpec) -> Result<(), Failure> {
    if app.requests.view_own(|machine| machine.trainings().is_empty())? {
        return Ok(());
    }
    let text = serde_json::to_string(spec).map_err(|error| Failure::internal(error.to_string()))?;
    restore(app, BlobId::all_in(&text), isolation::own_queue().as_ref()).await
}

/// Stores those of the blobs again that are forgotten manifests which the queue may see. Like uploads, they then stay for ten
/// minutes.
pub(super) async fn restore(
    app: &AppState,
    blobs: impl IntoIterator<Item = BlobId>,
    queue: Option<&QueueName>,
) -> Result<(), Failure> {
    for (id, forgotten) in app.requests.view_own(|machine| find(machine, blobs, queue))? {
        Box::pin(store_again(app, id, forgotten)).await?;
    }
    Ok(())
}

fn find(
    machine: &Machine,
    blobs: impl IntoIterator<Item = BlobId>,
    queue: Option<&QueueName>,
) -> BTreeMap<BlobId, Forgotten> {
    let mut unknown = BTreeSet::from_iter(blobs);
    unknown.retain(|id| !machine.catalog().blobs().contains_key(id));
    let mut found = BTreeMap::new();
    if unknown.is_empty() {
        return found;
    }
    for training in machine.trainings().values() {
        if queue.is_some_and(|queue| !machine.has_run_in(queue, &training.id)) {
            continue;
        }
        for (generation, id) in training.manifests().filter(|(_, id)| unknown.contains(id)) {
            found.insert(id, Forgotten { training: Arc::clone(training), generation });
        }
    }
    found
}

async fn store_again(app: &AppState, id: BlobId, forgotten: Forgotten) -> Result<(), Failure> {
    let Forgotten { training, generation } = forgotten;
    let data = &app.port.data;
    let texts =
        futures::stream::iter(training.lineage(generation)).map(|(_, blob)| data.text(blob));
    let texts: Vec<String> = texts.buffered(READS_AT_ONCE_MAX).boxed().try_collect().await?;
    let manifest = app.requests.compute(move || joined(&texts)).await?;
    let manifest = manifest.ok_or(DataError::Unknown(id))?;
    data.store(manifest.as_bytes(), Source::Upload(Some(&id.to_string()))).await?;
    isolation::grant(&app.requests, training.spec.pools().next(), vec![id]).await
}

/// From a whole manifest and the changes after it.
fn joined(texts: &[String]) -> Option<String> {
    let (whole, changes) = texts.split_first()?;
    let mut lines = WindowLines::of(whole)?;
    changes.iter().try_for_each(|changes| lines.apply(changes))?;
    Some(lines.text())
}
