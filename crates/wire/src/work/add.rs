//! Adding work items.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::id::DEFAULT_QUEUE;
use ringrift_spec::limits;
pub use ringrift_spec::resources::http::Resources;
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::seconds;
use crate::exact::ExactJson;

/// Body of `POST /work/add`, and one item of `POST /work/add_batch`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Add {
    /// Idempotency key within the queue. If an item with this key exists, it is returned and none is added.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Work type of the item.
    pub work_type: String,
    /// The queue; `default` always exists.
    pub queue: String,
    /// Priority, 0 to 100; larger numbers run first. It rises while the item waits.
    pub priority: u8,
    /// The payload. With the work type `process`, agents run `{"argv": [...], "env": {...}}` as a process.
    /// With any other type, your own workers get the payload as it is.
    #[schema(value_type = Object)]
    pub config: ExactJson,
    /// Seconds that one attempt may take, from its start. An agent sends SIGTERM to a process when a tenth
    /// of this time is left, but at most 4 s before the end. It sends SIGKILL after three quarters of the
    /// rest.
    pub timeout_seconds: f64,
    /// Number of attempts after which the item fails permanently.
    pub max_attempts: u32,
    /// Seconds within which the item must be claimed for the first time, or it fails permanently.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_timeout_seconds: Option<f64>,
    /// Seconds within which the item must end, including all attempts and pauses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_timeout_seconds: Option<f64>,
    /// Seconds before the item can be claimed.
    pub delay_seconds: f64,
    /// Workers hold at most one item of a group at a time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Items that must end before this one can be claimed, at most 64.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<After>,
    /// Resources that a claim reserves on its node.
    pub resources: Resources,
    /// Capabilities that a node must have to claim the item.
    pub capabilities: BTreeSet<String>,
    /// Labels that a node must have to claim the item.
    pub labels: BTreeMap<String, String>,
    /// Whether `GET /events` reports its end. Meant for few, long items: thousands of short ones a second
    /// would push rare events out. Not allowed for arrays.
    pub notify: bool,
}

impl Default for Add {
    fn default() -> Self {
        Self {
            key: None,
            queue: DEFAULT_QUEUE.to_owned(),
            work_type: "selfplay".to_owned(),
            priority: 50,
            config: serde_json::json!({}).into(),
            timeout_seconds: seconds(limits::ATTEMPT_TIMEOUT_DEFAULT),
            max_attempts: limits::ATTEMPTS_DEFAULT,
            pending_timeout_seconds: None,
            total_timeout_seconds: None,
            delay_seconds: 0.0,
            group: None,
            after: Vec::new(),
            resources: Resources::default(),
            capabilities: BTreeSet::new(),
            labels: BTreeMap::new(),
            notify: false,
        }
    }
}

/// An item that must end first. Give exactly one of `work_id` and `earlier`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct After {
    /// The item.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work_id: Option<String>,
    /// Its position in the same batch, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<u32>,
    /// How the item must end.
    #[serde(default)]
    pub condition: Condition,
}

/// How an item must end for the items that depend on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// It must succeed. If it does not, the items that depend on it fail permanently.
    #[default]
    Ok,
    /// It may end in any way.
    Any,
}

/// Body of `POST /work/add_array`: many items that differ only in their index. When one is claimed, its
/// `config` gets the field `array_index`; one with `argv` gets the variable `RINGRIFT_INDEX` instead.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddArray {
    /// The template of all items. It must have no group, dependencies or deadlines.
    pub item: Add,
    /// Number of items, 1 to 10,000,000.
    pub count: u32,
}

/// Reply of `POST /work/add_array`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AddedArray {
    /// `added`, or `exists` if an item with this key existed before.
    pub status: AddOutcome,
    /// The array's id: the id of its first item. The other items have the following numbers.
    pub array_id: String,
    /// Number of items.
    pub count: u32,
}

words! {
    /// Result of adding items.
    pub enum AddOutcome {
        /// The items were added.
        Added = "added",
        /// An item with the same key existed before; it was returned.
        Exists = "exists",
    }
}

/// Reply of `POST /work/add`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Added {
    /// `added`, or `exists` if an item with this key existed before.
    pub status: AddOutcome,
    /// The item.
    pub work_id: String,
    /// As in the request.
    pub work_type: String,
    /// As in the request.
    pub priority: u8,
}

/// Body of `POST /work/add_batch`: all items are added, or none.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddBatch {
    /// 1 to 1,000 items.
    pub items: Vec<Add>,
}

/// Reply of `POST /work/add_batch`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AddedBatch {
    /// `added`.
    pub status: AddOutcome,
    /// Number of items.
    pub count: usize,
    /// The items, in the order of the request.
    pub work_ids: Vec<String>,
}
