//! Distributed locks.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, RawQuery, State};
use axum::http::HeaderMap;
use ringrift_core::command::{Command, FORMAT_10, Reply};
use ringrift_core::id::{LockName, Token};
use ringrift_core::machine::Machine;
use ringrift_core::queue::lock::{Lock, Waiter};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::lock::{self, LockRequest};
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::lock::{
    AcquireLock, AcquiredLock, LockStatus, LockWaiter, ReleaseLock, ReleasedLock,
};
use ringrift_wire::problem::{Code, Problem};

use crate::middleware::body::JsonBody;
use crate::middleware::forward;
use crate::middleware::reply::Answer;

/// Agents before format 10 give this owner to all callers that name none. Any agent releases its locks.
const SHARED_OWNER: &str = "default";

/// The owner of a request that names none.
fn default_owner(requests: &Requests, headers: &HeaderMap) -> String {
    forward::asked_agent(headers, &requests.node_id)
        .map_or_else(|| SHARED_OWNER.to_owned(), |agent| agent.to_string())
}

/// Whether a request without an owner acts as [`SHARED_OWNER`]. A hold must stay renewable if an older
/// agent granted it, or may become the leader.
fn is_shared(machine: &Machine, name: &LockName) -> bool {
    machine.format() < FORMAT_10
        || machine.lock(name).is_some_and(|lock| lock.owner == SHARED_OWNER)
}

/// Takes a lock, or renews it for the same owner, who keeps its fencing token. With `wait_seconds`
/// the request stands in line while another owner holds the lock.
#[utoipa::path(
    post, path = "/raft/lock/{name}", operation_id = "lock_acquire", tag = "locks",
    params(("name" = String, Path, description = "The lock.")),
    request_body = AcquireLock,
    responses((status = 200, body = AcquiredLock), (status = "default", body = Problem))
)]
pub(crate) async fn acquire(
    State(requests): State<Arc<Requests>>,
    Path(lock_name): Path<String>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    JsonBody(AcquireLock { owner, ttl_seconds, wait_seconds }): JsonBody<AcquireLock>,
) -> Answer<AcquiredLock> {
    // With `?owner=anna` and no body, the caller would be the default owner without knowing it.
    if query.is_some() {
        return Err(Failure::invalid(
            "query",
            r#"must be absent; send a body such as {"owner": "anna"}"#,
        ));
    }
    let name = convert::id("name", &lock_name)?;
    let ttl = convert::span("ttl_seconds", ttl_seconds)?;
    let wait = convert::wait("wait_seconds", wait_seconds)?;
    let owner = match owner {
        Some(owner) => owner,
        None if requests.view(|machine| is_shared(machine, &name)).await? => {
            SHARED_OWNER.to_owned()
        }
        None => default_owner(&requests, &headers),
    };
    let asker = requests.locks.asker();
    let request = LockRequest { name, owner: owner.clone(), ttl, asker };
    let (token, expires) =
        lock::take(&requests, request, wait).await.map_err(convert::wire_field)?;
    Ok(Json(AcquiredLock {
        acquired: true,
        lock_name,
        holder: owner,
        token: token.to_string(),
        expires_at: convert::unix_seconds(expires),
    }))
}

/// The holder of a lock, and the owners that wait for it.
#[utoipa::path(
    get, path = "/raft/lock/{name}", operation_id = "lock_status", tag = "locks",
    params(("name" = String, Path, description = "The lock.")),
    responses((status = 200, body = LockStatus), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(requests): State<Arc<Requests>>,
    Path(lock_name): Path<String>,
) -> Answer<LockStatus> {
    let name: LockName = convert::id("name", &lock_name)?;
    let held = requests.view(|machine| machine.lock(&name).cloned()).await?;
    Ok(Json(status(lock_name, held.as_ref())))
}

fn status(lock_name: String, held: Option<&Lock>) -> LockStatus {
    let waiters = held.into_iter().flat_map(|held| &held.waiters).enumerate();
    let waiters = waiters.map(|(position, waiter)| {
        let Waiter { owner, until, ttl: _ } = waiter;
        LockWaiter { owner: owner.clone(), position, until: convert::unix_seconds(*until) }
    });
    LockStatus {
        lock_name,
        held: held.is_some(),
        holder: held.map(|held| held.owner.clone()),
        acquired_at: held.map(|held| convert::unix_seconds(held.acquired)),
        expires_at: held.map(|held| convert::unix_seconds(held.expires)),
        waiters: waiters.collect(),
    }
}

/// Frees a lock that is held under the token. Who waits first gets it in the same step.
#[utoipa::path(
    delete, path = "/raft/lock/{name}", operation_id = "lock_release", tag = "locks",
    params(("name" = String, Path, description = "The lock.")),
    request_body = ReleaseLock,
    responses((status = 200, body = ReleasedLock), (status = "default", body = Problem))
)]
pub(crate) async fn release(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    headers: HeaderMap,
    JsonBody(ReleaseLock { token }): JsonBody<ReleaseLock>,
) -> Answer<ReleasedLock> {
    let lock_name = name.clone();
    let name = convert::id("name", &name)?;
    let token = match token {
        Some(token) => convert::id("token", &token)?,
        None => token_of(&requests, &name, &default_owner(&requests, &headers)).await?,
    };
    match requests.commit(Command::LockRelease { name, token }).await? {
        Reply::Done => Ok(Json(ReleasedLock { released: true, lock_name })),
        other => Err(Failure::unexpected(&other)),
    }
}

async fn token_of(requests: &Requests, name: &LockName, owner: &str) -> Result<Token, Failure> {
    let text = match requests.view(|machine| machine.lock(name).cloned()).await? {
        Some(lock) if lock.owner == owner || lock.owner == SHARED_OWNER => return Ok(lock.token),
        Some(lock) => {
            format!("lock {name} is held by {}; send its token to release it", lock.owner)
        }
        None => format!("lock {name} is not held"),
    };
    Err(Failure::problem(Code::LockNotHeld, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_of_an_older_format_keeps_the_shared_owner() {
        assert!(is_shared(&Machine::default(), &"deploy".parse().unwrap()));
    }
}
