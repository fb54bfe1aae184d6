//! The blobs that each namespace may read while namespaces are isolated.
//!
//! A namespace gets a blob by sending its bytes. A mention is not enough, since its tasks can print any digest.

use alloc::collections::BTreeMap;

use super::{BlobId, BlobSet, Catalog};
use crate::id::QueueName;

/// By [scope](ringrift_spec::resources::pool::scope), beside its uploads; `None` without isolation. All blobs are in the catalog.
pub(crate) type BlobGrants = Option<BTreeMap<QueueName, BlobSet>>;

impl Catalog {
    /// Whether the runners of a namespace may read only its own blobs.
    #[must_use]
    pub const fn isolates(&self) -> bool {
        self.grants.is_some()
    }

    /// Whether the blob was uploaded by this scope, or granted to it.
    #[must_use]
    pub fn belongs_to(&self, scope: &QueueName, id: &BlobId) -> bool {
        let granted = self.grants.as_ref().and_then(|all| all.get(scope));
        granted.is_some_and(|blobs| blobs.contains(id)) || self.is_upload_of(scope, id)
    }

    /// Whether isolation keeps the blob from the programs of this pool.
    #[must_use]
    pub fn withholds(&self, pool: Option<&str>, id: &BlobId) -> bool {
        if !self.isolates() {
            return false;
        }
        let scope = pool.and_then(ringrift_spec::resources::pool::scope);
        scope.is_some_and(|scope| !self.belongs_to(&scope, id))
    }

    /// The queues and namespaces that have uploads or grants.
    pub(crate) fn scopes(&self) -> impl Iterator<Item = &QueueName> {
        self.retention.uploads.keys().chain(self.grants.iter().flat_map(BTreeMap::keys))
    }

    /// Gives the uploads and grants of a scope to another one, even beyond its quota, or drops them. A name that a blob has there
    /// stays.
    pub(crate) fn move_scope(&mut self, from: &QueueName, to: Option<&QueueName>) {
        let uploads = self.retention.uploads.remove(from).unwrap_or_default();
        let granted = self.grants.as_mut().and_then(|all| all.remove(from)).unwrap_or_default();
        let Some(to) = to else { return };
        for (id, name) in uploads.iter() {
            if self.name(id, Some(to)).is_none() {
                self.retention.uploads.entry(to.clone()).or_default().insert(*id, name.clone());
            }
        }
        self.grant(to, granted.iter().copied());
    }

    pub(crate) fn grant(&mut self, scope: &QueueName, blobs: impl IntoIterator<Item = BlobId>) {
        let Some(grants) = &mut self.grants else { return };
        for id in blobs.into_iter().filter(|id| self.blobs.contains_key(id)) {
            grants.entry(scope.clone()).or_default().insert(id);
        }
    }
}
