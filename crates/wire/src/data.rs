//! Data by digest. A digest is `blake3:` and 64 hexadecimal digits.

use std::collections::BTreeMap;

use ringrift_spec::data::BlobId;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The record of a blob.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlobStatus {
    /// Its digest.
    pub digest: String,
    /// Its length.
    pub bytes: u64,
    /// Nodes that have it, at most eight. It is lost without one, unless it is stored.
    pub holders: Vec<String>,
    /// Whether the object store has it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stored: bool,
    /// The name that a person gave it. A blob without one stays only while a run or a Training needs it.
    pub name: Option<String>,
    /// Whether it is kept for an object of Kubernetes. Callers who are confined to a queue are not told.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub named_by_object: bool,
    /// The blobs that it retains, such as the contents of a directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts: Option<BlobParts>,
    /// The fewest copies that it or a part has on living nodes and in the store. Absent in lists, like the next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<usize>,
    /// Whether it and all its parts are on a lasting node or in the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub safe: Option<bool>,
}

/// The blobs that a blob retains, at any depth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlobParts {
    /// Their number.
    pub count: usize,
    /// Their lengths together.
    pub bytes: u64,
    /// Those without a holder.
    pub lost: usize,
}

impl BlobStatus {
    /// Its length with those of its parts.
    #[must_use]
    pub fn total_bytes(&self) -> u64 {
        self.bytes.saturating_add(self.parts.map_or(0, |parts| parts.bytes))
    }
}

/// A list of blobs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Digests {
    /// Their digests; at most 1,000 in a request.
    #[schema(value_type = Vec<String>)]
    pub blobs: Vec<BlobId>,
}

/// The uploads of a queue's tokens that the cluster still has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueUploads {
    /// Their number.
    pub blobs: usize,
    /// The limit of that number.
    pub blobs_max: usize,
    /// Their lengths together.
    pub bytes: u64,
    /// The quota.
    pub bytes_max: u64,
}

/// Body of `PUT /uploads/{queue}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadQuota {
    /// The lengths that the uploads of the queue's tokens may have together.
    pub bytes_max: u64,
}

/// Query of `GET /data`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct BlobsQuery {
    /// Only blobs after this digest: `next` of the previous reply.
    #[serde(default)]
    pub after: Option<String>,
    /// Whether to list blobs without a name too.
    #[serde(default)]
    pub all: bool,
}

/// Reply of `GET /data`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlobPage {
    /// At most 1,000 blobs, by digest.
    pub blobs: Vec<BlobStatus>,
    /// The value of `after` for the next page; null on the last one.
    pub next: Option<String>,
    /// All blobs of the cluster.
    pub count: usize,
    /// Their lengths together, for one copy of each.
    pub bytes: u64,
    /// Those without a holder.
    pub lost: usize,
}

/// Query of `POST /data`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UploadQuery {
    /// The name of the blob: letters, digits, `-`, `_`, `.`, `:`. Several blobs may have the same.
    /// Without a name it is kept for ten minutes, and then while a run or another blob refers to it.
    #[serde(default)]
    pub name: Option<String>,
    /// The upload is refused unless it has this digest, which begins with `blake3:` or `sha256:`.
    #[serde(default)]
    pub expect: Option<String>,
}

/// Body of `PUT /data/{digest}/name`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BlobName {
    /// The name. Null lets the blob go when no run or Training needs it.
    pub name: Option<String>,
}

/// Query of `POST /data/{digest}/sync`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SyncQuery {
    /// The node that is to get a copy; by default the agent that is asked.
    #[serde(default)]
    pub node_id: Option<String>,
    /// The node refuses if it is close to its disk limit.
    #[serde(default)]
    pub spare: bool,
    /// For agents: a leaving node, from which the agent that is asked fetches the blob without a leader.
    #[serde(default)]
    pub from: Option<String>,
}

/// Reply of `POST /data/{digest}/fetchers/{node_id}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Feeder {
    /// A node that fetches the blob too, and passes its blocks on; null for the holders.
    pub node_id: Option<String>,
}

/// Reply of `POST /data/{digest}/sync` and `POST /data/{digest}/store`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Synced {
    /// False if the copy is still on its way after ten seconds. Ask again then.
    pub done: bool,
    /// The agent that was asked to fetch it for itself is about to leave, so its copy will not last.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leaving: bool,
}

/// Body and reply of `POST /nodes/{node_id}/data`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DataReport {
    /// The lengths of blobs that the node has, by digest; at most 1,000.
    pub held: BTreeMap<String, u64>,
    /// Blobs that it has lost; at most 1,000.
    pub lost: Vec<String>,
}

/// Body of `PUT /wanted/{owner}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WantedBlobs {
    /// Blobs that objects name. Other blobs in the range of the next two fields are released.
    #[schema(value_type = Vec<String>)]
    pub blobs: Vec<BlobId>,
    /// The last digest before the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub after: Option<BlobId>,
    /// The last digest of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub through: Option<BlobId>,
}

/// Body of `POST /nodes/{node_id}/data/compare`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OnDisk {
    /// All blobs that the node has, or those in the range of the next two fields.
    pub blobs: Vec<String>,
    /// The last digest before the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub after: Option<BlobId>,
    /// The last digest of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub through: Option<BlobId>,
}

/// The reply to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Compared {
    /// Blobs that the cluster does not need.
    pub unknown: Vec<String>,
    /// Blobs whose records and the disk disagree about this node.
    pub to_report: Vec<String>,
    /// While this number stays the same, so do the records of all blobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog_version: Option<u64>,
}

/// Reply of `POST /nodes/{node_id}/outputs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Stored {
    /// The digest of the body.
    pub digest: String,
}
