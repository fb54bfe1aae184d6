//! Gossip by TCP between agents, and the facts that it has brought.

use axum::Json;
use axum::extract::{Request, State};
use ringrift_node::requests::failure::Failure;
use ringrift_wire::network::KnownStates;
use ringrift_wire::problem::{Code, Problem};

use crate::AppState;
use crate::middleware::body;

/// A sealed message of membership, from agent to agent: a heartbeat, a probe, or a list of members.
#[utoipa::path(
    post, path = "/swim/call", operation_id = "swim_call", tag = "cluster",
    responses((status = 200, description = "The sealed reply."), (status = "default", body = Problem))
)]
pub(crate) async fn membership(
    State(app): State<AppState>,
    request: Request,
) -> Result<Vec<u8>, Failure> {
    if app.requests.upstream.is_some() {
        let text = "the agent that started this one over SSH gossips for it";
        return Err(Failure::problem(Code::OtherCluster, text));
    }
    let gossip = &app.requests.gossip;
    Ok(gossip.calls.seal(&gossip.reply_to(opened(&app, request).await?).await))
}

/// A sealed message about the facts of nodes, from agent to agent.
#[utoipa::path(
    post, path = "/gossip/facts", operation_id = "gossip_facts", tag = "cluster",
    responses((status = 200, description = "The sealed reply."), (status = "default", body = Problem))
)]
pub(crate) async fn facts(
    State(app): State<AppState>,
    request: Request,
) -> Result<Vec<u8>, Failure> {
    let reply = app.port.facts.reply_to(&opened(&app, request).await?).await;
    let reply =
        reply.map_err(|error| Failure::invalid("body", format!("cannot be used: {error}")))?;
    Ok(app.requests.gossip.calls.seal(&reply))
}

async fn opened(app: &AppState, request: Request) -> Result<Vec<u8>, Failure> {
    let (parts, sealed) = request.into_parts();
    let sealed = body::collect(&parts.headers, sealed, body::bytes_max(parts.uri.path())).await?;
    app.requests.gossip.calls.open(&sealed).ok_or_else(|| {
        Failure::problem(
            Code::OtherCluster,
            "the message was not sealed by an agent of this cluster, or was received before",
        )
    })
}

/// The facts that this agent has of all nodes. A body is ignored, since only a node itself states its facts.
#[utoipa::path(
    post, path = "/gossip", operation_id = "gossip", tag = "status",
    responses((status = 200, body = KnownStates), (status = "default", body = Problem))
)]
pub(crate) async fn known(State(app): State<AppState>) -> Json<KnownStates> {
    let sender = app.requests.node_id.to_string();
    let mut known_states = app.port.facts.known().await;
    Json(KnownStates { sender_state: known_states.remove(&sender), sender, known_states })
}

/// Like `POST /gossip`, but the agent first measures its node and exchanges facts with another.
#[utoipa::path(
    post, path = "/gossip/anti-entropy", operation_id = "gossip_anti_entropy", tag = "status",
    responses((status = 200, body = KnownStates), (status = "default", body = Problem))
)]
pub(crate) async fn refresh(State(app): State<AppState>) -> Json<KnownStates> {
    app.port.facts.round().await;
    known(State(app)).await
}
