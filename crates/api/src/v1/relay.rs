//! The streams of agents behind NAT, and commands for single agents.

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::Method;
use axum::response::Response;
use axum::{Extension, Json};
use ringrift_core::id::NodeId;
use ringrift_net::relay::{RELAYED_MAX, UPGRADE};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{caller, convert};
use ringrift_wire::network::{RelayCommand, RelayPeers, RelayRequest, RelayStatus};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::status::PeerLink;

use super::stream::upgrade_to;
use super::swim;
use crate::AppState;
use crate::middleware::auth::Caller;
use crate::middleware::body::JsonBody;
use crate::middleware::forward;

/// Turns the connection into a stream on which the caller serves HTTP; from agent to agent.
#[utoipa::path(
    get, path = "/relay/stream/{node_id}", operation_id = "relay_stream", tag = "cluster",
    params(("node_id" = String, Path, description = "The agent that calls.")),
    responses(
        (status = 101, description = "The connection is a stream from here on."),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn open(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    Extension(caller): Extension<Caller>,
    mut request: Request,
) -> Result<Response, Failure> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    let (upgrade, response) = upgrade_to(UPGRADE, &mut request)?;
    let relay = Arc::clone(&app.port.relay);
    let stopping = app.requests.stopping.clone();
    if relay.is_full() {
        let text =
            format!("this agent holds the streams of {RELAYED_MAX} agents behind NAT already");
        return Err(Failure::problem(Code::Unavailable, text));
    }
    let share = app.requests.stream_shares.take(caller::current().as_ref(), 1)?;
    tokio::spawn(async move {
        let _held = share;
        let end = async {
            stopping.run_until_cancelled(caller.withdrawn.cancelled()).await.unwrap_or_default()
        };
        if let Err(error) = relay.hold(node, upgrade, end).await {
            tracing::debug!(node_id, %error, "the stream of an agent behind NAT broke");
        }
    });
    Ok(response)
}

/// All agents, and how many of them are behind NAT.
#[utoipa::path(
    get, path = "/relay/peers", operation_id = "relay_peers", tag = "cluster",
    responses((status = 200, body = RelayPeers), (status = "default", body = Problem))
)]
pub(crate) async fn peers(State(app): State<AppState>) -> Json<RelayPeers> {
    let peers = swim::peers(&app, &app.requests.gossip.members()).await;
    let nat_blocked_peers =
        peers.values().filter(|peer| peer.link == Some(PeerLink::Relay)).count();
    let total_peers = peers.len();
    Json(RelayPeers {
        total_peers,
        direct_peers: total_peers - nat_blocked_peers,
        nat_blocked_peers,
        peers,
    })
}

/// The streams that are open to the leader.
#[utoipa::path(
    get, path = "/relay/status", operation_id = "relay_status", tag = "cluster",
    responses((status = 200, body = RelayStatus), (status = "default", body = Problem))
)]
pub(crate) async fn status(State(app): State<AppState>) -> Json<RelayStatus> {
    let nodes = app.port.relay.nodes();
    Json(RelayStatus {
        node_id: app.requests.node_id.to_string(),
        nat_blocked_nodes: nodes.keys().map(NodeId::to_string).collect(),
        total_pending_commands: nodes.values().sum(),
    })
}

/// Gives a command to one agent, behind NAT or not, and returns its reply.
#[utoipa::path(
    post, path = "/relay/enqueue", operation_id = "relay_enqueue", tag = "cluster",
    request_body = RelayRequest,
    responses((status = 200, description = "The reply of that agent."), (status = "default", body = Problem))
)]
pub(crate) async fn enqueue(
    State(app): State<AppState>,
    JsonBody(RelayRequest { target_node_id, command }): JsonBody<RelayRequest>,
) -> Result<Response, Failure> {
    let (method, path) = match command {
        RelayCommand::Health => (Method::GET, "/health"),
        RelayCommand::Status => (Method::GET, "/status"),
        RelayCommand::GitStatus => (Method::GET, "/git/status"),
        RelayCommand::GitUpdate => (Method::POST, "/git/update"),
        RelayCommand::Unknown(other) => {
            let problem = format!(
                "is {other:?}, not health, status, git_status or git_update; to run work there, submit it with a \
                 label of that agent"
            );
            return Err(Failure::invalid("type", problem));
        }
    };
    let node = convert::id("target_node_id", &target_node_id)?;
    forward::ask_node(&app, &node, method, path, caller::current()).await
}
