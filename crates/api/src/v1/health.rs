//! The routes for probes, and the first page for people.

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use ringrift_consensus::Consensus;
use ringrift_core::machine::Machine;
use ringrift_node::requests::convert;
use ringrift_wire::status::{Health, Role};
use ringrift_wire::version::VERSION;

use crate::AppState;

/// Where to go from here, for people. A browser gets the overview.
#[utoipa::path(
    get, path = "/", operation_id = "index", tag = "status",
    responses((status = 200, body = String, content_type = "text/plain"))
)]
pub(crate) async fn index(State(app): State<AppState>) -> Response {
    let text = format!(
        "RingRift agent {} {VERSION}\n\n\
         GET /health          is it well\n\
         GET /status          the cluster as this agent sees it\n\
         GET /swim/members    who is there\n\
         GET /raft/status     who leads, how far this replica is\n\
         GET /work/status     the queue\n\
         GET /runs            jobs, gauntlets, tournaments\n\
         GET /metrics         for Prometheus\n\
         GET /openapi.json    everything\n",
        app.requests.node_id
    );
    text.into_response()
}

/// Whether this agent is part of a cluster with a leader, hears of it, is not stopping, and its disk
/// answers.
#[utoipa::path(
    get, path = "/health", operation_id = "health", tag = "status",
    responses((status = 200, body = Health), (status = 503, body = Health))
)]
pub(crate) async fn health(State(app): State<AppState>) -> Response {
    let (role, leader_id, has_cluster) = match &app.requests.consensus {
        Some(consensus) => {
            let leadership = consensus.leadership().borrow().clone();
            let leader_id = leadership.leader.map(|leader| leader.node_id.to_string());
            // The first leader of a new cluster names it. Before that it cannot say which cluster it is.
            let is_named = consensus.read(|machine: &Machine| !machine.cluster_id().is_empty());
            let has_cluster = leadership.initialized && leader_id.is_some() && is_named;
            (convert::role(leadership.role), leader_id, has_cluster)
        }
        None => {
            let facts = app.port.facts.known().await;
            let has_voter = app.requests.replicas_alive().iter().any(|replica| {
                facts.get(replica.node_id.as_str()).is_none_or(|peer| peer.role != Role::Learner)
            });
            (Role::Client, None, has_voter)
        }
    };
    let out_of_touch = app.requests.consensus.as_ref().and_then(Consensus::out_of_touch);
    let problem = app.requests.problem().or_else(|| {
        out_of_touch
            .map(|age| format!("it has had no contact with its cluster for {} s", age.as_secs()))
    });
    let problem = problem.or_else(|| {
        let why_not_joined = || app.requests.joining.borrow().clone();
        if has_cluster { None } else { why_not_joined() }
    });
    let healthy = has_cluster && problem.is_none();
    let status = if healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let health = Health {
        healthy,
        node_id: app.requests.node_id.to_string(),
        role,
        leader_id,
        problem,
        notice: app
            .port
            .authenticator
            .notice()
            .or_else(|| app.requests.missing_majority())
            .or_else(|| if healthy { app.requests.joining.borrow().clone() } else { None })
            .or_else(|| app.requests.warnings().into_iter().next()),
        now: Some(convert::unix_seconds(app.requests.clock.wall())),
        uptime_seconds: app.requests.clock.monotonic().as_secs_f64(),
        version: VERSION.to_owned(),
    };
    (status, Json(health)).into_response()
}

/// This document.
#[utoipa::path(
    get, path = "/openapi.json", operation_id = "openapi", tag = "status",
    responses((status = 200, body = Object))
)]
pub(crate) async fn openapi(State(app): State<AppState>) -> Response {
    let document = app.port.openapi.get().map(|it| String::clone(it)).unwrap_or_default();
    ([(header::CONTENT_TYPE, "application/json")], document).into_response()
}
