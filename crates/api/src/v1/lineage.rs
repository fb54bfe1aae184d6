//! Old manifests of Trainings. Only their changes are kept, so one is put together again when somebody asks for its digest.

use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_blobs::data::{DataError, Source};
use ringrift_core::data::BlobId;
use ringrift_core::id::QueueName;
use ringrift_core::machine::Machine;
use ringrift_core::training::{Training, WindowLines};
use ringrift_node::requests::failure::Failure;

use super::isolation;
use crate::AppState;

/// Small blobs that are fetched at once.
const READS_AT_ONCE_MAX: usize = 8;

/// Stores a blob again if it is a forgotten manifest that the queue may see. Like an upload, it then stays for ten minutes.
pub(super) async fn restore(
    app: &AppState,
    id: BlobId,
    queue: Option<&QueueName>,
) -> Result<(), Failure> {
    if app.requests.view_own(|machine| find(machine, id, queue))?.is_none() {
        return Ok(());
    }
    // A replica that lags would restore the manifest that it is fetching, and wait for that fetch's lock.
    let forgotten = app.requests.view(|machine| find(machine, id, queue)).await?;
    let Some((training, number)) = forgotten else {
        return Ok(());
    };
    let data = &app.port.data;
    let texts = futures::stream::iter(training.lineage(number)).map(|(_, blob)| data.text(blob));
    let texts: Vec<String> = texts.buffered(READS_AT_ONCE_MAX).boxed().try_collect().await?;
    let manifest = app.requests.compute(move || joined(&texts)).await?;
    let manifest = manifest.ok_or(DataError::Unknown(id))?;
    data.store(manifest.as_bytes(), Source::Upload(Some(&id.to_string()))).await?;
    isolation::grant(&app.requests, training.spec.pools().next(), vec![id]).await
}

fn find(machine: &Machine, id: BlobId, queue: Option<&QueueName>) -> Option<(Arc<Training>, u32)> {
    if machine.catalog().blobs().contains_key(&id) {
        return None;
    }
    let is_visible = |training: &&Arc<Training>| {
        queue.is_none_or(|queue| machine.has_run_in(queue, &training.id))
    };
    machine.trainings().values().filter(is_visible).find_map(|training| {
        let (number, _) = training.manifests().find(|(_, manifest)| *manifest == id)?;
        let has_changes = training.generation(number)?.lesson?.changes.is_some();
        has_changes.then(|| (Arc::clone(training), number))
    })
}

/// From a whole manifest and the changes after it.
fn joined(texts: &[String]) -> Option<String> {
    let (whole, changes) = texts.split_first()?;
    let mut lines = WindowLines::of(whole)?;
    changes.iter().try_for_each(|changes| lines.apply(changes))?;
    Some(lines.text())
}
