//! The names and uploads that keep blobs, and the forgetting of the others.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::parts::PartList;
use super::{BlobId, BlobMap, Catalog, StoreRecord};
use crate::id::QueueName;
use crate::limits;
use crate::time::Moment;

/// The part of the catalog that snapshots have from format 10 on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Retention {
    /// It has no cycle, and all of its blobs are in the catalog.
    pub(super) parts: BlobMap<PartList>,
    /// Each queue has its own names, so that it cannot release a blob that others keep.
    pub(super) uploads: BTreeMap<QueueName, BlobMap<Option<String>>>,
    /// In bytes, for the queues that do not have the default.
    quotas: BTreeMap<QueueName, u64>,
    pub(super) store: StoreRecord,
}

/// The uploads of a queue's tokens that the cluster still has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UploadUsage {
    /// Their number.
    pub blobs: usize,
    /// Their lengths together.
    pub bytes: u64,
    /// The quota.
    pub bytes_max: u64,
}

impl Catalog {
    /// Whether a token of this queue has uploaded the blob.
    #[must_use]
    pub fn is_upload_of(&self, queue: &QueueName, id: &BlobId) -> bool {
        self.retention.uploads.get(queue).is_some_and(|blobs| blobs.contains_key(id))
    }

    /// The name of a blob in one queue, or with `None` any name that it has.
    #[must_use]
    pub fn name(&self, id: &BlobId, queue: Option<&QueueName>) -> Option<&String> {
        let uploads = &self.retention.uploads;
        let of_any_queue = || uploads.values().find_map(|blobs| blobs.get(id)?.as_ref());
        match queue {
            Some(queue) => uploads.get(queue)?.get(id)?.as_ref(),
            None => self.blobs.get(id)?.name.as_ref().or_else(of_any_queue),
        }
    }

    /// The blobs that have any name, or that an object of Kubernetes names.
    pub(crate) fn named(&self) -> impl Iterator<Item = BlobId> {
        let of_cluster = self.blobs.iter().map(|(id, blob)| (id, &blob.name));
        let of_queues = self.retention.uploads.values().flat_map(BlobMap::iter);
        let named =
            of_cluster.chain(of_queues).filter(|(_, name)| name.is_some()).map(|(id, _)| id);
        named.chain(self.wanted.values().flat_map(|list| list.blobs.iter())).copied()
    }

    /// How much of its quota a queue uses.
    #[must_use]
    pub fn usage(&self, queue: &QueueName) -> UploadUsage {
        let Retention { uploads, quotas, parts: _, store: _ } = &self.retention;
        let ids = uploads.get(queue).into_iter().flat_map(BlobMap::keys);
        let lengths = ids.filter_map(|id| self.blobs.get(id)).map(|blob| blob.bytes);
        UploadUsage {
            blobs: uploads.get(queue).map_or(0, BlobMap::len),
            bytes: lengths.fold(0, u64::saturating_add),
            bytes_max: quotas.get(queue).copied().unwrap_or(limits::QUEUE_UPLOAD_BYTES_DEFAULT),
        }
    }

    /// Whether a blob has no name, object or pin, and was last used before this time.
    pub(crate) fn is_spare(&self, id: &BlobId, unused_since: Moment) -> bool {
        self.blobs.get(id).is_some_and(|blob| blob.used < unused_since)
            && self.name(id, None).is_none()
            && !self.is_wanted(id)
            && !self.pinned().contains(id)
    }

    pub(super) fn charge(&mut self, queue: &QueueName, id: BlobId) -> Result<(), String> {
        if self.is_upload_of(queue, &id) {
            return Ok(());
        }
        let blob = self.blobs.get(&id).ok_or_else(|| format!("{id} is not known"))?;
        let UploadUsage { blobs, bytes, bytes_max } = self.usage(queue);
        let most = limits::QUEUE_UPLOADS_MAX;
        if blobs >= most || bytes.saturating_add(blob.bytes) > bytes_max {
            return Err(format!(
                "exceeds the upload quota of the queue {queue}, which uses {bytes} of {bytes_max} bytes and {blobs} of {most} blobs"
            ));
        }
        self.retention.uploads.entry(queue.clone()).or_default().insert(id, None);
        Ok(())
    }

    /// Makes a blob a named upload of a queue, even beyond its quota. A name that it has there stays.
    pub(crate) fn keep_for(&mut self, queue: QueueName, id: BlobId, name: &str) {
        if self.blobs.contains_key(&id) && self.name(&id, Some(&queue)).is_none() {
            self.retention.uploads.entry(queue).or_default().insert(id, Some(name.into()));
        }
    }

    /// Names a blob in one queue or for the cluster. Removing the cluster's name removes those of all queues too.
    pub(super) fn rename(
        &mut self,
        id: &BlobId,
        queue: Option<&QueueName>,
        name: Option<&String>,
    ) -> Result<(), String> {
        let uploads = &mut self.retention.uploads;
        let known = match queue {
            Some(queue) => uploads.get_mut(queue).and_then(|blobs| blobs.get_mut(id)),
            None => self.blobs.get_mut(id).map(|blob| &mut blob.name),
        };
        *known.ok_or_else(|| format!("{id} is not known"))? = name.cloned();
        if queue.is_none() && name.is_none() {
            for blobs in uploads.values_mut() {
                if let Some(name_in_queue) = blobs.get_mut(id) {
                    *name_in_queue = None;
                }
            }
        }
        Ok(())
    }

    pub(super) fn set_quota(&mut self, queue: &QueueName, bytes: u64) -> Result<(), String> {
        let quotas = &mut self.retention.quotas;
        if bytes == limits::QUEUE_UPLOAD_BYTES_DEFAULT {
            quotas.remove(queue);
        } else if quotas.len() < limits::QUEUES_MAX || quotas.contains_key(queue) {
            quotas.insert(queue.clone(), bytes);
        } else {
            return Err(format!("may have quotas for {} queues", limits::QUEUES_MAX));
        }
        Ok(())
    }

    /// A part never goes before a blob that retains it, since that blob may have found a use after the leader looked.
    pub(crate) fn forget(&mut self, blobs: &[BlobId], unused_since: Moment) {
        let spare: BTreeSet<BlobId> =
            blobs.iter().copied().filter(|id| self.is_spare(id, unused_since)).collect();
        let mut open = Vec::from_iter(spare.iter().copied());
        while let Some(id) = open.pop() {
            if !self.is_part(&id) {
                open.extend(self.parts(&id).filter(|part| spare.contains(part)));
                self.remove(&id);
            }
        }
    }

    /// Removes every record of a blob.
    fn remove(&mut self, id: &BlobId) {
        let Some(blob) = self.blobs.remove(id) else { return };
        for node in blob.holders.iter() {
            self.holdings.remove(node);
        }
        self.lost.remove(id);
        self.safety.may_return.remove(id);
        self.retention.store.blobs.remove(id);
        self.release_parts(id);
        if let Some(grants) = &mut self.grants {
            grants.retain(|_scope, granted| {
                let was_last = granted.remove(id) && granted.is_empty();
                !was_last
            });
        }
        self.retention.uploads.retain(|_queue, uploads| {
            let was_last = uploads.remove(id).is_some() && uploads.is_empty();
            !was_last
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [BlobId; 3] = [BlobId([1; 32]), BlobId([2; 32]), BlobId([3; 32])];

    fn catalog() -> Catalog {
        let mut catalog = Catalog::default();
        catalog.hold(&"a".parse().unwrap(), &ALL.map(|id| (id, 5)), Moment(1), 3).unwrap();
        catalog
    }

    #[test]
    fn parts_stay_as_long_as_the_blob_that_retains_them() {
        let mut catalog = catalog();
        let [root, part, leaf] = ALL;
        catalog.retain(root, &[part], 2).unwrap();
        catalog.retain(part, &[leaf], 2).unwrap();
        assert!(catalog.retain(leaf, &[root], 2).unwrap_err().contains("itself"));
        assert!(catalog.retain(root, &[BlobId([9; 32])], 2).unwrap_err().contains("not known"));
        assert!(catalog.retain(root, &[leaf], 2).unwrap_err().contains("no room"));
        catalog.retain(root, &[part], 2).unwrap();
        catalog.touch(&root, Moment(5));
        catalog.forget(&ALL, Moment(5));
        assert_eq!(catalog.blobs().len(), 3);
        catalog.forget(&ALL, Moment(6));
        assert_eq!(catalog, Catalog::default());
    }

    #[test]
    fn a_queue_has_its_own_names_and_gets_room_back_when_blobs_go() {
        let mut catalog = catalog();
        let [shared, own, third] = ALL;
        let queue = QueueName::default();
        let name = String::from("kept");
        catalog.set_quota(&queue, 10).unwrap();
        let charged = [shared, own, own, third].map(|id| catalog.charge(&queue, id).is_ok());
        assert_eq!(charged, [true, true, true, false]);
        catalog.rename(&shared, None, Some(&name)).unwrap();
        catalog.rename(&shared, Some(&queue), None).unwrap();
        catalog.rename(&own, Some(&queue), Some(&name)).unwrap();
        catalog.forget(&ALL, Moment(2));
        assert_eq!(Vec::from_iter(catalog.blobs().keys()), [&shared, &own]);
        catalog.rename(&own, None, None).unwrap();
        catalog.forget(&ALL, Moment(2));
        assert_eq!(catalog.usage(&queue), UploadUsage { blobs: 1, bytes: 5, bytes_max: 10 });
    }
}
