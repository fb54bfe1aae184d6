//! Tells the namespaces of Kubernetes from earlier ones of the same name.
//!
//! Pools and tokens carry only the name. So the controller reports the UID, and the data of a namespace that has gone moves to a
//! scope that no token has. Example: that of `namespace:lab` moves to `namespace:lab:5b1c09ae`.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::id::{QueueName, RunId};
use crate::limits;
use crate::queue::pool;
use crate::ratings::fingerprint;
use crate::time::Moment;

/// Characters of a UID in the id of a deleted namespace. The names of its rating pools must still fit.
const UID_CHARS: usize = 8;

/// A namespace as the controller has just read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// Its UID.
    pub uid: String,
    /// Its creation in Unix seconds, by the clock that also dates its tokens.
    pub created: u64,
    /// The Unix seconds just before the controller read it.
    pub read: u64,
    /// The UIDs of service accounts whose tokens were shown before the controller read it.
    pub accounts: Vec<String>,
}

/// A change of a namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NamespaceChange {
    /// Records which namespace has the name now. Data without a recorded UID belongs to it.
    Observe {
        /// The UID that the agents had before the reading. With another one, the reading is outdated.
        known_uid: Option<String>,
        /// `None` if there is none.
        found: Option<Sighting>,
    },
    /// Gives the data of a deleted namespace to the one that has its name now.
    HandOver,
    /// Deletes the data of a deleted namespace.
    Purge,
}

/// The namespace that has a name now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Namespace {
    pub(crate) uid: String,
    created: u64,
    /// Its first [`Sighting::read`].
    first_read: u64,
    /// The fingerprints of [`Sighting::accounts`], the oldest first.
    accounts: VecDeque<u64>,
}

impl Namespace {
    pub(crate) fn new(found: &Sighting) -> Self {
        Self {
            uid: found.uid.clone(),
            created: found.created,
            first_read: found.read,
            accounts: VecDeque::new(),
        }
    }

    pub(crate) fn add_account(&mut self, uid: &str) {
        let account = fingerprint(&uid);
        if !self.accounts.contains(&account) {
            self.accounts.push_back(account);
        }
        if self.accounts.len() > limits::NAMESPACE_ACCOUNTS_MAX {
            self.accounts.pop_front();
        }
    }
}

/// The namespace that a token of Kubernetes is from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenOrigin {
    /// The one that has the data of this name.
    Current,
    /// An earlier one.
    Deleted,
    /// Perhaps another one, which the controller has yet to read.
    Unconfirmed,
}

/// All namespaces that use the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespaces {
    /// By scope, like the next.
    pub(crate) current: BTreeMap<QueueName, Namespace>,
    /// The time at which each was found gone. Some have no data left, and stay only while their tokens may last.
    pub(crate) deleted: BTreeMap<QueueName, Moment>,
    /// The runs, Trainings and Optimizations of deleted namespaces. Some may have been forgotten.
    pub(crate) deleted_runs: BTreeMap<RunId, QueueName>,
}

impl Namespaces {
    /// The UID that is recorded for a scope.
    #[must_use]
    pub fn uid(&self, scope: &QueueName) -> Option<&str> {
        Some(&self.current.get(scope)?.uid)
    }

    /// The scopes with a recorded UID.
    pub fn scopes(&self) -> impl Iterator<Item = &QueueName> {
        self.current.keys()
    }

    /// Judges a token of this scope by the UID of its service account and by its time in Unix seconds.
    ///
    /// The controller has read the namespace after it was told of each recorded account, so none is of a later namespace. Nor is a
    /// token from before its first reading, so the pods that ran before it go on. Its creation rules out tokens of earlier ones.
    #[must_use]
    pub fn origin_of(&self, scope: &QueueName, account_uid: &str, issued: u64) -> TokenOrigin {
        match self.current.get(scope) {
            Some(known) if issued < known.created => TokenOrigin::Deleted,
            Some(known) if issued < known.first_read => TokenOrigin::Current,
            Some(known) if !known.accounts.contains(&fingerprint(&account_uid)) => {
                TokenOrigin::Unconfirmed
            }
            None if self.was_deleted(scope) => TokenOrigin::Unconfirmed,
            Some(_) | None => TokenOrigin::Current,
        }
    }

    fn was_deleted(&self, scope: &QueueName) -> bool {
        let mut ids = self.deleted.keys().filter_map(|id| id.as_str().rsplit_once(':'));
        ids.any(|(name, _uid)| name == scope.as_str())
    }
}

/// The scope for the data of a namespace that has gone. It has no UID if it went before the cluster recorded them.
pub(crate) fn deleted_scope(scope: &QueueName, uid: Option<&str>) -> Option<QueueName> {
    let letters = uid.unwrap_or("unknown").chars().filter(char::is_ascii_alphanumeric);
    format!("{scope}:{}", String::from_iter(letters.take(UID_CHARS))).parse().ok()
}

/// Whether a scope stands for the namespace that has a name now.
pub(crate) fn is_current(scope: &QueueName) -> bool {
    pool::namespace_in(scope).is_some_and(|name| !name.contains(':'))
}

/// The data that a deleted namespace has left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remains {
    /// Its scope.
    pub scope: QueueName,
    /// The time at which it was found gone.
    pub since: Moment,
    /// Its runs, Trainings and Optimizations.
    pub runs: usize,
    /// The blobs that it has uploaded or kept.
    pub uploads: usize,
    /// Their lengths together.
    pub upload_bytes: u64,
}
