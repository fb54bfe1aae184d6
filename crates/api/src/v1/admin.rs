//! The git checkout of this node, and the reports of agents about themselves.

use std::io;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::access::{Principal, Role};
use ringrift_core::command::Command;
use ringrift_core::event::Incident;
use ringrift_core::id::CallerName;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_net::incidents;
use ringrift_node::local::checkout::Checkout;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::admin::{CheckoutStatus, CheckoutUpdated, NodeIncident};
use ringrift_wire::problem::{Code, Problem};
use serde::Deserialize;
use tokio::sync::MutexGuard;

use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// The name of a commit in a repository that uses SHA-256.
const COMMIT_BYTES_MAX: usize = 64;

/// Compares the checkout of `--admin-checkout` with its upstream branch, which is fetched for that.
#[utoipa::path(
    get, path = "/git/status", operation_id = "git_status", tag = "cluster",
    responses((status = 200, body = CheckoutStatus), (status = "default", body = Problem))
)]
pub(crate) async fn status(State(app): State<AppState>) -> Answer<CheckoutStatus> {
    to_its_end(async move { checkout(&app)?.status().await.map(Json).map_err(of_git) }).await
}

/// Moves that checkout forward to its upstream branch, after an event has recorded it. Running tasks go on.
#[utoipa::path(
    post, path = "/git/update", operation_id = "git_update", tag = "cluster",
    responses((status = 200, body = CheckoutUpdated), (status = "default", body = Problem))
)]
pub(crate) async fn update(State(app): State<AppState>) -> Answer<CheckoutUpdated> {
    to_its_end(advance(app, caller::current().map(|caller| caller.name))).await
}

/// git goes on when its caller leaves, so the checkout must stay locked until it has ended.
async fn to_its_end<T: Send + 'static>(
    work: impl Future<Output = Answer<T>> + Send + 'static,
) -> Answer<T> {
    tokio::spawn(work).await.map_err(|error| Failure::internal(error.to_string()))?
}

async fn advance(app: AppState, by: Option<CallerName>) -> Answer<CheckoutUpdated> {
    let checkout = checkout(&app)?;
    let status = checkout.status().await.map_err(of_git)?;
    let old_commit = status.local_commit;
    if !status.has_updates {
        return Ok(Json(CheckoutUpdated {
            success: true,
            new_commit: old_commit.clone(),
            old_commit,
        }));
    }
    let new_commit = status.remote_commit;
    let incident = NodeIncident::CheckoutUpdateBegan {
        old_commit: old_commit.clone(),
        new_commit: new_commit.clone(),
    };
    incidents::report(&app.port.own_client, &app.requests.node_id, &incident, by.as_ref())
        .await
        .map_err(|error| {
            let text = format!(
                "the checkout is unchanged, since the cluster cannot record the update: {error}"
            );
            Failure::problem(Code::Unavailable, text)
        })?;
    checkout.advance_to(&new_commit).await.map_err(of_git)?;
    tracing::info!(old_commit, new_commit, "updated the checkout");
    Ok(Json(CheckoutUpdated { success: true, old_commit, new_commit }))
}

fn checkout(app: &AppState) -> Result<MutexGuard<'_, Checkout>, Failure> {
    let off = "this agent has no checkout to show or update; start it with --admin-checkout PATH";
    let checkout =
        app.port.checkout.as_ref().ok_or_else(|| Failure::problem(Code::NotFound, off))?;
    let busy = |_held| {
        Failure::problem(Code::Unavailable, "another request uses the checkout now").retry_after(1)
    };
    checkout.try_lock().map_err(busy)
}

fn of_git(error: io::Error) -> Failure {
    Failure::conflict(error.to_string())
}

/// Query of [`record`].
#[derive(Deserialize)]
pub(crate) struct IncidentQuery {
    by: Option<CallerName>,
}

/// Records an event about a node; from agent to agent.
#[utoipa::path(
    post, path = "/nodes/{node_id}/incidents", operation_id = "node_incident", tag = "cluster",
    params(
        ("node_id" = String, Path, description = "The agent that reports."),
        ("by" = Option<String>, Query, description = "The caller whose request has caused the incident.")
    ),
    request_body = NodeIncident,
    responses((status = 200, body = NodeIncident), (status = "default", body = Problem))
)]
pub(crate) async fn record(
    State(requests): State<Arc<Requests>>,
    Path(node_id): Path<String>,
    UrlQuery(IncidentQuery { by }): UrlQuery<IncidentQuery>,
    session: SessionSlot,
    JsonBody(reported): JsonBody<NodeIncident>,
) -> Answer<NodeIncident> {
    let commit = |field: &str, name: &String| {
        let is_valid =
            name.len() <= COMMIT_BYTES_MAX && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_valid
            .then(|| name.clone())
            .ok_or_else(|| Failure::invalid(field, "must be the hash of a commit"))
    };
    let incident = match &reported {
        NodeIncident::SwimRecovered { recoveries } => {
            Incident::SwimRecovered { recoveries: *recoveries }
        }
        // The log would drop the report. This way it costs no entry, and its node sends it again.
        NodeIncident::GpuIdle { .. } if requests.view_own(Machine::is_training)? => {
            let text = "no GPU counts as idle while a model is trained; report it again later";
            return Err(Failure::problem(Code::Unavailable, text.to_owned()));
        }
        NodeIncident::GpuIdle { gpu } => {
            Incident::GpuIdle { gpu: gpu.chars().take(limits::NAME_BYTES_MAX).collect() }
        }
        NodeIncident::DataDamaged { place, digest, copies } => {
            convert::damage::incident(*place, *digest, *copies)
        }
        NodeIncident::CheckoutUpdateBegan { old_commit, new_commit } => {
            Incident::CheckoutUpdateBegan {
                from: commit("old_commit", old_commit)?,
                to: commit("new_commit", new_commit)?,
            }
        }
    };
    let node = convert::id("node_id", &node_id)?;
    let recorded = requests.commit_in(session, Command::RecordIncident { node, incident });
    // Only an agent with the secret may name another caller. A node with an identity could blame anybody.
    let by = if caller::current().is_none() { by } else { None };
    match by {
        Some(name) => {
            caller::on_behalf_of(Principal { name, role: Role::Operate, queue: None }, recorded)
                .await?
        }
        None => recorded.await?,
    };
    Ok(Json(reported))
}
