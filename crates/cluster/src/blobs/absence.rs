//! Gives up the holders that stay away. They report their blobs again when they return.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::command::FORMAT_11;
use ringrift_core::data::{BlobId, Catalog, DataChange};
use ringrift_core::id::NodeId;

/// Time between two looks. A holder is given up if it is away at two in a row.
pub const LOOK_PERIOD: Duration = Duration::from_secs(60);

/// The changes for all holders that were `seen` at neither look.
#[must_use]
pub fn give_up(catalog: &Catalog, seen: &BTreeSet<NodeId>, format: u16) -> Vec<DataChange> {
    if catalog.holders().all(|node| seen.contains(node)) {
        return Vec::new();
    }
    let mut absent = BTreeMap::<&NodeId, Vec<BlobId>>::new();
    for (id, blob) in catalog.blobs().iter() {
        for node in blob.holders.iter().filter(|node| !seen.contains(*node)) {
            absent.entry(node).or_default().push(*id);
        }
    }
    let mut changes = Vec::new();
    for (node, held) in absent {
        for blobs in super::batches(&held) {
            let node = node.clone();
            if format >= FORMAT_11 {
                changes.push(DataChange::GiveUp { node, blobs });
            } else {
                changes.push(DataChange::Lose { node, blobs });
            }
        }
    }
    changes
}
