//! The nodes that have each blob.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Deref;

use serde::{Deserialize, Serialize};

use super::{Blob, BlobId, BlobMap, Catalog, DigestRange};
use crate::id::NodeId;
use crate::limit_usage::SEE_STATUS;
use crate::limits;
use crate::time::Moment;

/// A few nodes in the order of their names. As a tree, they would take more memory than the rest of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Holders(Arc<[NodeId]>);

impl Holders {
    /// Those that are among these nodes.
    pub fn among<'a>(&'a self, nodes: &'a BTreeSet<NodeId>) -> impl Iterator<Item = &'a NodeId> {
        self.iter().filter(|holder| nodes.contains(*holder))
    }
}

impl Deref for Holders {
    type Target = [NodeId];

    fn deref(&self) -> &[NodeId] {
        &self.0
    }
}

impl FromIterator<NodeId> for Holders {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        let mut nodes = Vec::from_iter(nodes);
        nodes.sort_unstable();
        nodes.dedup();
        Self(nodes.into())
    }
}

/// The number of records that name each node. They all share the text of its key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Holdings(BTreeMap<NodeId, usize>);

impl Holdings {
    pub(super) fn of(blobs: &mut BlobMap<Blob>) -> Self {
        let mut holdings = Self::default();
        for (_, blob) in blobs.iter_mut() {
            blob.holders = blob.holders.iter().map(|node| holdings.add(node)).collect();
        }
        holdings
    }

    /// Returns the shared name.
    fn add(&mut self, node: &NodeId) -> NodeId {
        let entry = self.0.entry(node.clone());
        let shared = entry.key().clone();
        *entry.or_default() += 1;
        shared
    }

    pub(super) fn remove(&mut self, node: &NodeId) {
        match self.0.get_mut(node) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => drop(self.0.remove(node)),
        }
    }
}

/// The differences between the disk of a node and the catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Differences {
    /// Blobs on the disk that the catalog does not have.
    pub unknown: Vec<BlobId>,
    /// Blobs on the disk whose records lack the node, and have room for it.
    pub unlisted: Vec<BlobId>,
    /// Blobs whose records name the node, and that are not on the disk.
    pub missing: Vec<BlobId>,
}

impl Catalog {
    /// The nodes that hold any blob.
    pub fn holders(&self) -> impl Iterator<Item = &NodeId> {
        self.holdings.0.keys()
    }

    /// Compares the catalog with a node, whose disk has `on_disk` in this range.
    #[must_use]
    pub fn compare(
        &self,
        node: &NodeId,
        on_disk: &BTreeSet<BlobId>,
        range: DigestRange,
    ) -> Differences {
        let mut differences = Differences::default();
        let mut listed = 0;
        for id in on_disk {
            match self.blobs.get(id) {
                None => differences.unknown.push(*id),
                Some(blob) if blob.holders.contains(node) => listed += 1,
                Some(blob) if blob.holders.len() < limits::HOLDERS_MAX => {
                    differences.unlisted.push(*id)
                }
                Some(_) => {}
            }
        }
        // Most nodes hold a small part of the catalog, and lack nothing.
        if self.holdings.0.get(node).is_some_and(|held| listed < *held) {
            for (id, blob) in self.blobs.range(range) {
                if blob.holders.contains(node) && !on_disk.contains(id) {
                    differences.missing.push(*id);
                }
            }
        }
        differences
    }

    /// The blobs that the store lacks, and that have a copy on a node of `alive`, but too few of them.
    pub fn endangered<'a>(
        &'a self,
        alive: &'a BTreeSet<NodeId>,
    ) -> impl Iterator<Item = (&'a BlobId, &'a Blob)> {
        let too_few = 1..limits::COPIES_MIN.min(alive.len());
        self.outside_store()
            .filter(move |(_, blob)| too_few.contains(&blob.holders.among(alive).count()))
    }

    pub(super) fn hold(
        &mut self,
        node: &NodeId,
        blobs: &[(BlobId, u64)],
        now: Moment,
        most: usize,
    ) -> Result<(), String> {
        let new = blobs.iter().filter(|(id, _)| !self.blobs.contains_key(id)).count();
        if self.blobs.len() + new > most {
            return Err(format!("has no room: the cluster keeps {most} blobs. {SEE_STATUS}"));
        }
        for (id, bytes) in blobs {
            let first =
                || Blob { bytes: *bytes, holders: Holders::default(), name: None, used: now };
            let mut blob = self.blobs.get(id).cloned().unwrap_or_else(first);
            blob.used = now;
            if blob.holders.len() < limits::HOLDERS_MAX && !blob.holders.contains(node) {
                blob.holders =
                    blob.holders.iter().cloned().chain([self.holdings.add(node)]).collect();
            }
            self.blobs.insert(*id, blob);
            self.lost.remove(id);
        }
        Ok(())
    }

    pub(super) fn lose(&mut self, node: &NodeId, blobs: &[BlobId]) {
        for id in blobs {
            let Some(blob) = self.blobs.get_mut(id) else { continue };
            if !blob.holders.contains(node) {
                continue;
            }
            blob.holders = blob.holders.iter().filter(|holder| *holder != node).cloned().collect();
            self.holdings.remove(node);
            if blob.holders.is_empty() && !self.store().blobs.contains(id) {
                self.lost.insert(*id);
            }
        }
    }
}
