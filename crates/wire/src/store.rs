//! The cluster's object store.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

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
    /// Blobs that wait for their upload. Replaced checkpoints and blobs that nothing needs are skipped.
    pub pending: usize,
    /// The newest complete backup that the leader has seen.
    pub last_backup: Option<StoredBackup>,
    /// Why the last attempt failed. The leader keeps trying.
    pub problem: Option<String>,
    /// The leader's clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// Whether the newest backup is older than twice `--backup-every` plus 30 s.
    #[serde(default)]
    pub backup_overdue: bool,
    /// The nodes on which a copy is safe: the voters without a known end.
    #[serde(default)]
    pub lasting: Vec<String>,
    /// Absent if no needed blob is at risk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_risk: Option<BlobsAtRisk>,
}

/// The needed blobs that are not in the store and lack copies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlobsAtRisk {
    /// No living node has them.
    pub lost: u32,
    /// One has them.
    pub one_copy: u32,
    /// Several have them, but no lasting one.
    pub exposed: u32,
    /// The same in words.
    pub message: String,
}

/// Query of `GET /cluster/store`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StoreQuery {
    /// Spares the leader the search for needed blobs: `at_risk` is absent, and `pending` counts skipped blobs too.
    #[serde(default)]
    pub brief: bool,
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
