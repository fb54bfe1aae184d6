//! The namespaces of Kubernetes, as the controller reports them and an administrator sees them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// Reply of `GET` and `PUT /namespaces/{namespace}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NamespaceUid {
    /// The UID of the namespace that has this name; null if none is recorded.
    pub uid: Option<String>,
}

/// Reply of `GET /namespaces`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Namespaces {
    /// The UIDs of those that use the cluster, by name.
    pub current: BTreeMap<String, String>,
    /// The deleted ones of which data is left.
    pub deleted: Vec<DeletedNamespace>,
}

/// The data of a namespace that has gone.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DeletedNamespace {
    /// Its name and the beginning of its UID, such as `lab:5b1c09ae`.
    pub id: String,
    /// The Unix seconds at which it was found gone.
    pub deleted_at: f64,
    /// Its runs, Trainings and Optimizations.
    pub runs: u64,
    /// The blobs that it has uploaded, and the champions of its deleted Trainings.
    pub uploads: u64,
    /// Their lengths together.
    pub upload_bytes: u64,
}

/// Body of `PUT /namespaces/{namespace}`: the namespace that has this name now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NamespaceReport {
    /// The UID that the agents had before the controller read the namespace.
    pub known_uid: Option<String>,
    /// Its UID; null if there is no such namespace.
    pub uid: Option<String>,
    /// Its creation in Unix seconds.
    #[serde(default)]
    pub created_at: u64,
    /// The Unix seconds just before the controller read it.
    #[serde(default)]
    pub read_at: u64,
    /// The UIDs of the service accounts that the agents had asked about before the controller read it.
    #[serde(default)]
    pub accounts: Vec<String>,
    /// The keys that sign the tokens of its Kubernetes cluster, as in `PUT /pools/keys`.
    #[serde(default)]
    #[schema(value_type = Vec<Object>)]
    pub keys: Vec<Value>,
}
