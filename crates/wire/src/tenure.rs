//! How long agents stay, as they report it to the leader.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How long an agent expects to stay.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Tenure {
    /// It knows of no end.
    #[default]
    Lasting,
    /// It has `--until` or `--exit-when-idle`.
    Temporary,
    /// It is about to leave for good.
    Leaving,
}

/// Query of `POST /cluster/join`. Older leaders ignore it, while they would refuse a new field in the body.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct JoinQuery {
    /// Whether the agent has a known end.
    pub temporary: bool,
}

/// Body of `POST /nodes/{node_id}/tenure`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TenureReport {
    /// How long the agent expects to stay.
    pub tenure: Tenure,
    /// Whether it is a client that could become a learner.
    pub standby: bool,
    /// Its zone.
    pub zone: Option<String>,
}

/// Reply of `POST /nodes/{node_id}/tenure`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TenureReply {
    /// Whether the agent is a voter.
    pub votes: bool,
    /// Whether it should join as a learner.
    pub invited: bool,
    /// Whether it gets no new work.
    pub drained: bool,
    /// Whether an operator has told it to leave.
    pub leave: bool,
    /// Whether it holds claims.
    pub has_work: bool,
    /// Whether it does not count as idle, because the lock `keep.NODE_ID` is held.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
}

/// The lock that suspends a node's `--exit-when-idle`. It expires, so the rental ends if its holder is gone.
#[must_use]
pub fn keep_lock(node_id: &str) -> String {
    format!("keep.{node_id}")
}
