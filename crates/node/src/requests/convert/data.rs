//! Blobs and checkpoints, as callers see them.

use ringrift_core::data::{Blob, BlobId, Catalog};
use ringrift_core::id::QueueName;
use ringrift_core::machine::Machine;
use ringrift_core::queue::checkpoints::{Fallback, FallbackCause, KeptCheckpoint};
use ringrift_wire::artifact::{CheckpointFallback, CheckpointStatus};
use ringrift_wire::data::{BlobParts, BlobStatus};

use super::unix_seconds;

/// The record of a known blob, with the name that it has for the tokens of `queue`.
#[must_use]
pub fn blob_status(catalog: &Catalog, id: BlobId, queue: Option<&QueueName>) -> Option<BlobStatus> {
    let Blob { bytes, holders, name: _, used: _ } = catalog.blobs().get(&id)?;
    let parts = catalog.with_parts(catalog.parts(&id));
    let lengths = parts.iter().filter_map(|part| catalog.blobs().get(part)).map(|it| it.bytes);
    Some(BlobStatus {
        digest: id.to_string(),
        bytes: *bytes,
        holders: holders.iter().map(ToString::to_string).collect(),
        stored: catalog.store().blobs.contains(&id),
        name: catalog.name(&id, queue).cloned(),
        named_by_object: queue.is_none() && catalog.is_wanted(&id),
        copies: None,
        safe: None,
        parts: (!parts.is_empty()).then(|| BlobParts {
            count: parts.len(),
            bytes: lengths.fold(0, u64::saturating_add),
            lost: parts.iter().filter(|part| catalog.lost().contains(part)).count(),
        }),
    })
}

pub(super) fn checkpoints(machine: &Machine, kept: &[KeptCheckpoint]) -> Vec<CheckpointStatus> {
    let all = kept.iter().map(|it| CheckpointStatus {
        digest: it.tree,
        stored_at: unix_seconds(it.at),
        lost: !machine.catalog().is_available(it.tree),
    });
    all.collect()
}

pub(super) fn fallback(
    Fallback { lost, to }: Fallback,
    cause: FallbackCause,
) -> CheckpointFallback {
    CheckpointFallback { lost, checkpoint: to, torn: cause == FallbackCause::Torn }
}
