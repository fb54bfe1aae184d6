//! The decisions that keep blobs safe. `ringrift-sim data` drives them through the faults of nodes and of the object store.

pub mod absence;
pub mod archiving;
pub mod handover;
pub mod last_seen;
pub mod listing;
pub mod placement;
pub mod release;
pub mod risk;

use alloc::vec::Vec;

use ringrift_core::data::BlobId;
use ringrift_core::limits;

/// Splits blobs into the lists of single changes.
fn batches(blobs: &[BlobId]) -> impl Iterator<Item = Vec<BlobId>> {
    blobs.chunks(limits::BATCH_ITEMS_MAX).map(<[BlobId]>::to_vec)
}
