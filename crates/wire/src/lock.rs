//! Distributed locks.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Body of `POST /raft/lock/{name}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcquireLock {
    /// The owner that wants the lock. If it holds the lock already, the lock is renewed and the token stays
    /// the same. The default is the name of the agent that was asked, so callers of one agent need
    /// owners to exclude each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// Seconds after which the lock is released automatically, from 0.1 to a day.
    #[serde(default = "ttl_seconds")]
    pub ttl_seconds: f64,
    /// Seconds to wait while another owner holds the lock, at most 60. Waiting owners get the lock in the
    /// order of their requests, and `ttl_seconds` counts from that moment. An owner that asks again before
    /// its wait ends keeps its place.
    #[serde(default)]
    pub wait_seconds: f64,
}

const fn ttl_seconds() -> f64 {
    300.0
}

/// Reply of `POST /raft/lock/{name}`. If another owner holds the lock, the reply is a problem body with
/// status 409 and code `LOCK_HELD`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AcquiredLock {
    /// Always true; a refusal has a problem body instead.
    pub acquired: bool,
    /// The lock.
    pub lock_name: String,
    /// The owner that holds the lock.
    pub holder: String,
    /// Fencing token: pass it to the resource that the lock protects.
    pub token: String,
    /// Unix time at which the lock is released automatically.
    pub expires_at: f64,
}

/// Reply of `GET /raft/lock/{name}`. It has no token, since a token is enough to release the lock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LockStatus {
    /// The lock.
    pub lock_name: String,
    /// Whether an owner holds the lock.
    pub held: bool,
    /// The owner that holds the lock.
    pub holder: Option<String>,
    /// Unix time at which the owner got the lock.
    pub acquired_at: Option<f64>,
    /// Unix time at which the lock is released automatically, or goes to the first waiting owner.
    pub expires_at: Option<f64>,
    /// The waiting owners, in the order in which they will get the lock.
    pub waiters: Vec<LockWaiter>,
}

/// An owner that waits for a lock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LockWaiter {
    /// The waiting owner.
    pub owner: String,
    /// Number of owners that get the lock before this one.
    pub position: usize,
    /// Unix time at which its wait ends.
    pub until: f64,
}

/// Body of `DELETE /raft/lock/{name}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseLock {
    /// The token from the reply that granted the lock. Without one, the lock is released only if its
    /// owner is the agent that was asked, or `default`.
    #[serde(default)]
    pub token: Option<String>,
}

/// Reply of `DELETE /raft/lock/{name}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReleasedLock {
    /// Always true; a refusal has a problem body instead.
    pub released: bool,
    /// The lock.
    pub lock_name: String,
}
