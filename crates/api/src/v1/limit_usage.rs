//! The limits that the cluster is near, with their largest users.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use ringrift_core::limit_usage::ClusterLimit;
use ringrift_core::machine::Machine;
use ringrift_node::requests::convert::near_limits::near_limit;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::limits::{NearLimit, NearLimits};
use ringrift_wire::problem::Problem;
use tokio::sync::Mutex;

use crate::AppState;
use crate::middleware::reply::Answer;

/// The users of a limit are counted again after this time. That may take seconds, and an open page asks every two.
const RECOUNT_PERIOD: Duration = Duration::from_secs(60);

/// The last count of each limit's users.
#[derive(Debug, Default)]
pub(crate) struct LimitUsers(Mutex<BTreeMap<ClusterLimit, UserCount>>);

#[derive(Debug)]
struct UserCount {
    expires: Duration,
    users: Vec<(String, u64)>,
}

/// The limits of which the cluster uses at least 80 %, with their largest users and the remedy.
#[utoipa::path(
    get, path = "/cluster/limits", operation_id = "cluster_limits", tag = "cluster",
    responses((status = 200, body = NearLimits), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(app): State<AppState>) -> Answer<NearLimits> {
    // The count goes on if the caller leaves, so that its next request finds it.
    let limits = tokio::spawn(with_users(app)).await;
    Ok(Json(NearLimits { limits: limits.map_err(|error| Failure::internal(error.to_string()))?? }))
}

/// By this agent's copy of the log.
pub(crate) async fn with_users(app: AppState) -> Result<Vec<NearLimit>, Failure> {
    let requests = &app.requests;
    let mut known = app.port.limit_users.0.lock().await;
    let mut limits = Vec::new();
    for mut usage in requests.view_own(Machine::near_limits)? {
        let limit = usage.limit;
        let now = requests.clock.monotonic();
        if known.get(&limit).is_none_or(|count| count.expires <= now) {
            let facts = requests.view_own(Machine::freeze)?;
            let users = requests.compute(move || facts.largest_users(limit)).await?;
            known.insert(limit, UserCount { expires: now + RECOUNT_PERIOD, users });
        }
        usage.users.clone_from(&known[&limit].users);
        limits.push(near_limit(&usage));
    }
    Ok(limits)
}
