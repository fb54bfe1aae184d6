//! Gives up the holders that stay away. They report their blobs again when they return.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::command::FORMAT_11;
use ringrift_core::data::{Catalog, DataChange};
use ringrift_core::id::NodeId;

/// Time between two looks. A holder is given up if it is away at two in a row.
pub const LOOK_PERIOD: Duration = Duration::from_secs(60);

/// The changes for all holders that were `seen` at neither look.
#[must_use]
pub fn give_up(catalog: &Catalog, seen: &BTreeSet<NodeId>, format: u16) -> Vec<DataChange> {
    let mut absent = BTreeMap::<_, Vec<_>>::new();
    for (id, blob) in catalog.blobs() {
        blob.holders.difference(seen).for_each(|node| absent.entry(node).or_default().push(*id));
    }
    let change = |node: &NodeId, blobs| match format >= FORMAT_11 {
        true => DataChange::GiveUp { node: node.clone(), blobs },
        false => DataChange::Lose { node: node.clone(), blobs },
    };
    absent
        .iter()
        .flat_map(|(node, all)| super::batches(all).map(|blobs| change(node, blobs)))
        .collect()
}
