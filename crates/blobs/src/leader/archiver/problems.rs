//! The problems that the leader has with the store. Each stays until the same work has succeeded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Result;

/// The kinds of work that fail apart from each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Concern {
    /// Uploads and backups. They continue when any other kind fails.
    Progress,
    /// Being the only writer under the cluster's id.
    Rival,
    /// Writing, reading and deleting a test object.
    Rights,
    /// Copying the blobs of the clusters that this one was restored from.
    Ancestors,
    Deletion,
    /// Writing the archives of Trainings.
    Trainings,
}

#[derive(Debug, Default)]
pub(super) struct Problems(Mutex<BTreeMap<Concern, String>>);

impl Problems {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Concern, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note(&self, concern: Concern, outcome: Result<()>) {
        match outcome {
            Ok(()) => self.lock().remove(&concern),
            Err(error) => self.lock().insert(concern, format!("{error:#}")),
        };
    }

    pub(super) fn of(&self, concern: Concern) -> Option<String> {
        self.lock().get(&concern).cloned()
    }

    pub(super) fn concerns(&self) -> BTreeSet<Concern> {
        self.lock().keys().copied().collect()
    }

    pub(super) fn all(&self) -> Vec<String> {
        self.lock().values().cloned().collect()
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }
}
