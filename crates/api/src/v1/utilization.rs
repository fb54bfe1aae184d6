//! The load of nodes and tasks over time. The samples lie on the node that took them.

use std::io;
use std::path::PathBuf;

use axum::Json;
use axum::body::to_bytes;
use axum::extract::{FromRef as _, Path, State};
use axum::http::Method;
use ringrift_core::command::Refusal;
use ringrift_core::id::{NodeId, WorkId};
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::usage::utilization::{Utilization, UtilizationQuery};
use ringrift_worker::usage::history;
use tokio::task::spawn_blocking;

use super::logs::Spool;
use super::tasks::{self, Named};
use crate::AppState;
use crate::middleware::body::UrlQuery;
use crate::middleware::forward;
use crate::middleware::reply::Answer;

/// Bytes of a node's reply: all samples of a node with 64 GPUs.
const REPLY_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The load of a node's GPUs, CPUs and memory, for up to 30 days.
#[utoipa::path(
    get, path = "/nodes/{node_id}/utilization", operation_id = "node_utilization", tag = "usage",
    params(("node_id" = String, Path, description = "The node."), UtilizationQuery),
    responses((status = 200, body = Utilization), (status = "default", body = Problem))
)]
pub(crate) async fn of_node(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    UrlQuery(query): UrlQuery<UtilizationQuery>,
) -> Answer<Utilization> {
    fetch(&app, &convert::id("node_id", &node_id)?, None, query).await.map(Json)
}

/// The load of an attempt's GPUs, and the CPUs and the memory of its processes. It comes from the node of the last attempt.
#[utoipa::path(
    get, path = "/work/{work_id}/utilization", operation_id = "work_utilization", tag = "usage",
    params(("work_id" = String, Path, description = "The item or task."), UtilizationQuery),
    responses((status = 200, body = Utilization), (status = "default", body = Problem))
)]
pub(crate) async fn of_item(
    State(app): State<AppState>,
    Path(name): Path<String>,
    UrlQuery(query): UrlQuery<UtilizationQuery>,
) -> Answer<Utilization> {
    let Named { id, node, .. } = tasks::named(&app.requests, &name).await?;
    let node = match node {
        Some(node) => Some(node),
        None => {
            let last =
                app.requests.view_own(|machine| Some(machine.item(id)?.last_node.clone()))?;
            last.ok_or(Refusal::UnknownWork(id))?
        }
    };
    match node {
        Some(node) => fetch(&app, &node, Some(id), query).await.map(Json),
        None => Ok(Json(Utilization::default())),
    }
}

/// Asks a node for its own samples, or for those of an item.
pub(crate) async fn fetch(
    app: &AppState,
    node: &NodeId,
    item: Option<WorkId>,
    query: UtilizationQuery,
) -> Result<Utilization, Failure> {
    if *node == app.requests.node_id {
        return read(Spool::from_ref(app).0, item, query).await;
    }
    let UtilizationQuery { attempt, last_seconds, samples } = query;
    let given = [("attempt", attempt), ("last_seconds", last_seconds), ("samples", samples)];
    let given = given.into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value?)));
    let of_item = item.map(|id| format!("/{id}")).unwrap_or_default();
    let path = format!("/spool{of_item}/utilization?{}", Vec::from_iter(given).join("&"));
    let reply = forward::ask_node(app, node, Method::GET, &path, None).await?;
    let is_success = reply.status().is_success();
    let body = to_bytes(reply.into_body(), REPLY_BYTES_MAX).await.ok().filter(|_| is_success);
    // A tenant controls its runners, so only what has the form of samples is passed on.
    body.and_then(|body| serde_json::from_slice(&body).ok()).ok_or_else(|| {
        let text = format!("{node} gives no samples; it may be gone, or have an older version");
        Failure::problem(Code::NotFound, text)
    })
}

/// The samples of this agent's node.
#[utoipa::path(
    get, path = "/spool/utilization", operation_id = "spool_node_utilization", tag = "usage",
    params(UtilizationQuery),
    responses((status = 200, body = Utilization), (status = "default", body = Problem))
)]
pub(crate) async fn of_node_here(
    State(Spool(spool)): State<Spool>,
    UrlQuery(query): UrlQuery<UtilizationQuery>,
) -> Answer<Utilization> {
    read(spool, None, query).await.map(Json)
}

/// The samples of an attempt that lie on this agent.
#[utoipa::path(
    get, path = "/spool/{work_id}/utilization", operation_id = "spool_utilization", tag = "usage",
    params(("work_id" = String, Path, description = "The item."), UtilizationQuery),
    responses((status = 200, body = Utilization), (status = "default", body = Problem))
)]
pub(crate) async fn of_item_here(
    State(Spool(spool)): State<Spool>,
    Path(work_id): Path<String>,
    UrlQuery(query): UrlQuery<UtilizationQuery>,
) -> Answer<Utilization> {
    read(spool, Some(convert::id("work_id", &work_id)?), query).await.map(Json)
}

async fn read(
    spool: PathBuf,
    item: Option<WorkId>,
    query: UtilizationQuery,
) -> Result<Utilization, Failure> {
    let read = spawn_blocking(move || history::select(&spool, item, query)).await;
    let samples = read.map_err(io::Error::from).flatten();
    let samples =
        samples.map_err(|error| Failure::internal(format!("cannot read samples: {error}")))?;
    Ok(Utilization { samples })
}
