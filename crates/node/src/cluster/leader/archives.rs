//! Writes the batches that wait for the archives of Trainings, one after the other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_blobs::data::Data;
use ringrift_blobs::leader::Archiver;
use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::command::Command;
use ringrift_core::data::Catalog;
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_core::training::{ArchiveBatch, ArchiveItem, Training, TrainingChange};
use ringrift_store::TrainingArchive;
use ringrift_wire::training::GenerationFile;

use crate::requests::convert;

/// Time between two looks while no batch is due, and after a failure.
const PAUSE: Duration = Duration::from_secs(1);
const FAILURE_PAUSE: Duration = Duration::from_secs(5);
/// Each holds a block or two in memory.
const OBJECTS_AT_ONCE_MAX: usize = 6;

/// The number of failures of each batch that still waits, with the last error.
type Failures = BTreeMap<(RunId, Moment), (u32, String)>;

/// Works while this agent leads. Returns when consensus has stopped.
pub(super) async fn write(consensus: &Consensus, data: &Data, archiver: &Archiver) {
    // The archiver reports a leader that lacks the cluster's store.
    let Some(bucket) = &archiver.settings().bucket else { return };
    let mut failures = Failures::new();
    while leads(consensus).await {
        let now = consensus.next_moment();
        let next = consensus.read(|machine| next(machine, &mut failures, now));
        let problem = failures.values().next().map(|(_, error)| {
            anyhow!("the archive of a Training is not up to date, so its data waits: {error}")
        });
        archiver.note_archives(problem.map_or(Ok(()), Err));
        let Some((training, batch)) = next else {
            tokio::time::sleep(PAUSE).await;
            continue;
        };
        let cluster = consensus.read(|machine| machine.cluster_id().to_owned());
        let archive = bucket.archive(&cluster, training.id.as_str(), training.started);
        if let Err(error) = write_batch(consensus, data, &archive, &training, &batch).await {
            // The state of the store needs no token, so it names no Training.
            let error = format!("{error:#}").replace(&archive.name(), "archive/...");
            let (count, last) = failures.entry((training.id.clone(), batch.id)).or_default();
            *count += 1;
            *last = error;
            tokio::time::sleep(FAILURE_PAUSE).await;
        }
    }
}

/// The oldest batch among those that have failed least often, so that one bad batch holds up no other.
fn next(
    machine: &Machine,
    failures: &mut Failures,
    now: Moment,
) -> Option<(Arc<Training>, Arc<ArchiveBatch>)> {
    failures.retain(|(id, failed), _| {
        let batches = machine.trainings().get(id).map(|training| &training.unarchived.batches);
        batches.is_some_and(|all| all.binary_search_by_key(failed, |batch| batch.id).is_ok())
    });
    let mut candidates = Vec::new();
    for (id, training) in machine.trainings() {
        for batch in &training.unarchived.batches {
            if training.is_due_for_archive(batch, machine.catalog(), now) {
                let count = failures.get(&(id.clone(), batch.id)).map_or(0, |(count, _)| *count);
                candidates.push((count, training, batch));
                if count == 0 {
                    break;
                }
            }
        }
    }
    let (_, training, batch) =
        candidates.into_iter().min_by_key(|(count, _, batch)| (*count, batch.id))?;
    Some((Arc::clone(training), Arc::clone(batch)))
}

/// The index comes last, so each of its objects is there.
async fn write_batch(
    consensus: &Consensus,
    data: &Data,
    archive: &TrainingArchive,
    training: &Training,
    batch: &ArchiveBatch,
) -> Result<()> {
    let sizes = consensus.read(|machine| {
        Vec::from_iter(batch.items.iter().map(|item| (*item, bytes_of(machine.catalog(), item))))
    });
    let lines = futures::stream::iter(sizes).map(|(item, bytes)| async move {
        let mut file = convert::training::file(training, batch, &item);
        match bytes {
            Some(bytes) => {
                file.object = Some(data.put_into(archive, file.path(), item.digest, bytes).await?)
            }
            None => file.lost = true,
        }
        anyhow::Ok(serde_json::to_string(&file)? + "\n")
    });
    let index: String = lines.buffered(OBJECTS_AT_ONCE_MAX).boxed().try_collect().await?;
    let directory = GenerationFile::directory(batch.generation);
    let path = format!("{directory}/{}", TrainingArchive::index_name(batch.id));
    let bytes = index.len() as u64;
    archive.put(&path, bytes, futures::stream::iter([Ok(index.into())]).boxed()).await?;
    let change = TrainingChange::Archived(batch.id);
    consensus
        .propose(vec![Command::ChangeTraining { training: training.id.clone(), change }])
        .await?;
    Ok(())
}

/// Those of a blob with its parts; `None` if it is lost.
fn bytes_of(catalog: &Catalog, item: &ArchiveItem) -> Option<u64> {
    let blobs = catalog.parts(&item.digest).chain([item.digest]);
    let lengths = blobs.filter_map(|id| catalog.blobs().get(&id)).map(|blob| blob.bytes);
    item.is_in(catalog).then(|| lengths.sum())
}
