//! The blobs that are in the object store, and so are not lost without a holder.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Blob, BlobId, BlobSet, Catalog, Safety};
use crate::id::NodeId;
use crate::limits;
use crate::time::Moment;

/// The cluster's record of its object store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreRecord {
    /// Its URL or path, so that a leader without one can say what it lacks.
    pub location: Option<String>,
    /// The blobs of the catalog that it has.
    pub blobs: BlobSet,
    /// The clusters that this one was restored from, the latest first. Their blobs may be read.
    pub ancestors: Vec<String>,
}

impl Catalog {
    /// The record of the object store.
    #[must_use]
    pub const fn store(&self) -> &StoreRecord {
        &self.retention.store
    }

    /// The number of blobs that only nodes have.
    #[must_use]
    pub fn unstored(&self) -> usize {
        self.blobs.len().saturating_sub(self.lost.len() + self.store().blobs.len())
    }

    /// The records of the blobs that it lacks. The others cost no time.
    pub fn outside_store(&self) -> impl Iterator<Item = (&BlobId, &Blob)> {
        self.blobs.outside(&self.store().blobs)
    }

    /// The times of the backups that this cluster has announced, as far as they may still be in the store.
    #[must_use]
    pub const fn own_backups(&self) -> &BTreeSet<Moment> {
        &self.own_backups
    }

    pub(super) fn announce_backup(&mut self, created: Moment, kept_from: Moment) {
        self.own_backups.retain(|backup| *backup >= kept_from);
        self.own_backups.insert(created);
        if self.own_backups.len() > limits::OWN_BACKUPS_MAX {
            self.own_backups.pop_first();
        }
    }

    pub(super) fn set_store(&mut self, location: Option<&String>) {
        self.retention.store.location = location.cloned();
        if location.is_none() {
            self.safety.pinned = BlobSet::default();
            self.set_stored(&Vec::from_iter(self.store().blobs.iter().copied()), false);
        }
    }

    pub(super) fn set_stored(&mut self, blobs: &[BlobId], is_stored: bool) {
        for id in blobs {
            let Some(blob) = self.blobs.get(id) else { continue };
            include(&mut self.retention.store.blobs, *id, is_stored);
            include(&mut self.lost, *id, !is_stored && blob.holders.is_empty());
        }
    }

    pub(crate) fn descend_from(&mut self, cluster_id: String) {
        self.own_backups.clear();
        let ancestors = &mut self.retention.store.ancestors;
        ancestors.insert(0, cluster_id);
        ancestors.truncate(limits::CLUSTER_ANCESTORS_MAX);
    }

    pub(crate) fn relocate(
        &mut self,
        node: &NodeId,
        on_disk: &BTreeSet<BlobId>,
        stored: &BTreeSet<BlobId>,
    ) {
        self.safety = Safety::default();
        for (id, blob) in self.blobs.iter_mut() {
            blob.holders = on_disk.contains(id).then(|| node.clone()).into_iter().collect();
        }
        self.rebuild_index();
        let (present, absent): (Vec<BlobId>, Vec<BlobId>) =
            self.blobs.keys().partition(|id| stored.contains(id));
        self.set_stored(&present, true);
        self.set_stored(&absent, false);
    }
}

fn include(set: &mut BlobSet, id: BlobId, is_member: bool) {
    if is_member {
        set.insert(id);
    } else {
        set.remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{CatalogLimits, DataChange};
    use crate::time::Moment;

    #[test]
    fn a_blob_is_lost_only_when_neither_a_node_nor_the_store_has_it() {
        let mut catalog = Catalog::default();
        let id = BlobId([1; 32]);
        let unknown = BlobId([2; 32]);
        let node: NodeId = "a".parse().unwrap();
        let stored = |is_stored| DataChange::SetStored { blobs: vec![id, unknown], is_stored };
        for (change, expected) in [
            (DataChange::Hold { node: node.clone(), blobs: vec![(id, 5)] }, [1, 0, 0]),
            (stored(true), [0, 1, 0]),
            (DataChange::Lose { node, blobs: vec![id] }, [0, 1, 0]),
            (stored(false), [0, 0, 1]),
            (stored(true), [0, 1, 0]),
            (DataChange::SetStore { location: None }, [0, 0, 1]),
            (stored(true), [0, 1, 0]),
            (DataChange::Forget { blobs: vec![id], unused_since: Moment(2) }, [0, 0, 0]),
        ] {
            catalog.apply(&change, Moment(1), CatalogLimits::REAL).unwrap();
            let counts = [catalog.unstored(), catalog.store().blobs.len(), catalog.lost().len()];
            assert_eq!(counts, expected, "{change:?}");
        }
    }
}
