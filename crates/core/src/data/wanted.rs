//! The blobs that the objects of Kubernetes name, which stay although no run may use them yet.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{BlobId, BlobSet, Catalog};
use crate::id::Owner;
use crate::time::{Moment, Span};

/// The list of a controller ends after this time without news, since its installation has then been removed or replaced.
const WANTED_LIFE: Span = Span::seconds(30 * 24 * 3_600);

/// The list of one installation of the controller. All its blobs are in the catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WantedList {
    /// Its last change.
    pub renewed: Moment,
    /// The blobs.
    pub blobs: BlobSet,
}

impl WantedList {
    /// Whether the next change of any list drops it.
    #[must_use]
    pub fn has_expired(&self, now: Moment) -> bool {
        self.renewed.after(WANTED_LIFE) <= now
    }
}

impl Catalog {
    /// The lists that are not empty.
    #[must_use]
    pub const fn wanted(&self) -> &BTreeMap<Owner, WantedList> {
        &self.wanted
    }

    /// Whether an object names a blob.
    #[must_use]
    pub fn is_wanted(&self, id: &BlobId) -> bool {
        self.wanted.values().any(|list| list.blobs.contains(id))
    }

    pub(super) fn want(&mut self, owner: &Owner, blobs: &[BlobId], is_wanted: bool, now: Moment) {
        let mut list = self.wanted.remove(owner).unwrap_or_default();
        list.renewed = now;
        for id in blobs {
            if is_wanted && self.blobs.contains_key(id) {
                list.blobs.insert(*id);
            } else if list.blobs.remove(id) {
                // Its grace begins now, so an object can be deleted and created again.
                self.touch(id, now);
            }
        }
        self.wanted.insert(owner.clone(), list);
        self.wanted.retain(|_, list| !list.blobs.is_empty() && !list.has_expired(now));
    }
}
