//! The cluster's object store.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Reply of `GET /cluster/store`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreStatus {
    /// Its URL or path; null if the cluster has no store.
    pub location: Option<String>,
    /// The name of this cluster's directory in the store.
    pub cluster_id: String,
    /// The clusters that this one was restored from, the latest first.
    pub ancestors: Vec<String>,
    /// Blobs that are in the store.
    pub stored: usize,
    /// Blobs that only nodes have.
    pub pending: usize,
    /// The newest complete backup that the leader has seen.
    pub last_backup: Option<StoredBackup>,
    /// Why the last attempt failed. The leader keeps trying.
    pub problem: Option<String>,
    /// The leader's clock, in milliseconds since 1970.
    pub now_ms: u64,
}

/// A backup in the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredBackup {
    /// The value for `--backup`.
    pub name: String,
    /// It has all changes up to this time, in milliseconds since 1970.
    pub created_ms: u64,
}

/// Body of `POST /cluster/store/backups`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupRequest {
    /// A backup of this time or later is enough, so that a repeat starts no second one. By default the present.
    #[serde(default)]
    pub since_ms: Option<u64>,
}
