//! The limits of the whole cluster, when they are near.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Reply of `GET /cluster/limits`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NearLimits {
    /// Those of which the cluster uses at least 80 %.
    pub limits: Vec<NearLimit>,
}

/// A limit at which work will stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NearLimit {
    /// Its name, such as `blobs`.
    pub limit: String,
    /// The amount in use.
    pub used: u64,
    /// The amount at which work stops.
    pub most: u64,
    /// Whether next to no room is left, so that work stops now.
    pub reached: bool,
    /// Its largest users, counted up to a minute ago. Routes that need no token name none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<LimitUser>,
    /// All of this in one sentence.
    pub message: String,
    /// The way to make room.
    pub remedy: String,
}

impl NearLimit {
    /// The warning for people, to follow the words "a limit".
    #[must_use]
    pub fn warning(&self) -> String {
        let state = if self.reached { "reached" } else { "near" };
        format!("is {state}: {}. To make room, {}", self.message, self.remedy)
    }
}

/// A large user of a limit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LimitUser {
    /// Its kind and name, such as `Training hex`.
    pub name: String,
    /// Its amount. A blob counts for each of its users.
    pub used: u64,
}
