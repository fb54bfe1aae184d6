//! The cluster's object store.

use std::fmt;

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
    /// The work that fails, with the reasons. The leader keeps trying.
    pub problem: Option<String>,
    /// True if there is a problem that holds up neither uploads nor backups, such as a refused deletion. Otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backups_continue: bool,
    /// Whether a copy of this cluster has written backups under the same id. The leader then deletes nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_second_writer: bool,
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
    /// The damaged copies that were found in the last 24 hours, by node and place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<DamagedCopies>,
}

/// The place of a damaged copy: the file of a blob on a node, a directory that a node has unpacked, or the object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DamagePlace {
    /// A blob on a node.
    File,
    /// An unpacked directory.
    Directory,
    /// An object.
    Store,
}

/// Copies that did not match their digests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DamagedCopies {
    /// The node that has found them.
    pub node_id: String,
    /// Their place.
    pub place: DamagePlace,
    /// One of them.
    pub digest: String,
    /// Their number.
    pub copies: u32,
}

impl fmt::Display for DamagedCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node_id, place, digest, copies } = self;
        let (one, several) = match place {
            DamagePlace::File => ("damaged file", "damaged files"),
            DamagePlace::Directory => ("changed input directory", "changed input directories"),
            DamagePlace::Store => ("damaged object in the store", "damaged objects in the store"),
        };
        match copies {
            1 => write!(f, "{node_id} found 1 {one}: {digest}"),
            _ => write!(f, "{node_id} found {copies} {several}, such as {digest}"),
        }
    }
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
    /// Spares the leader the search for needed blobs: `at_risk` and `damaged` are absent, and `pending` counts skipped blobs too.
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
