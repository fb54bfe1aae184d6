//! The agents as legacy clients read them, to find the leader and to count the living.

use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::exact::ExactJson;
use ringrift_wire::status::{Peer, PeerLink, PeerState, Status};
use serde_json::{Value, json};

use super::claims;
use crate::AppState;
use crate::v1::status;

/// This agent, its peers, membership and consensus. `self` and further fields of each peer serve legacy clients.
#[utoipa::path(
    get, path = "/status", operation_id = "status", tag = "status",
    responses((status = 200, body = Status))
)]
pub(crate) async fn agent(State(app): State<AppState>) -> Response {
    let Json(mut status) = status::status(State(app.clone())).await;
    let mut own = json!({});
    let mut peers = json!({});
    for (id, peer) in std::mem::take(&mut status.peers) {
        let mut legacy = node(&app.requests, &status, &id, &peer);
        peers[&id] = json!(peer);
        // Legacy clients add `self` to the peers that have a heartbeat, and would count this agent twice.
        if id == status.node_id {
            own = legacy;
        } else if let Some((all, more)) = peers[&id].as_object_mut().zip(legacy.as_object_mut()) {
            all.append(more);
        }
    }
    // Editing the text keeps the order of the fields, which people read.
    let text = ExactJson::of(&status).json().replacen(
        r#""peers":{}"#,
        &format!(r#""peers":{peers},"self":{own}"#),
        1,
    );
    ([(header::CONTENT_TYPE, "application/json")], text).into_response()
}

/// The leader and all agents, in the legacy orchestrator's form.
#[utoipa::path(
    get, path = "/api/cluster/status", operation_id = "cluster_status_legacy", tag = "status",
    responses((status = 200, body = Object))
)]
pub(crate) async fn cluster(State(app): State<AppState>) -> Json<Value> {
    let Json(status) = status::status(State(app.clone())).await;
    let nodes = status.peers.iter().map(|(id, peer)| node(&app.requests, &status, id, peer));
    let nodes: Vec<_> = nodes.collect();
    let (own, peers): (Vec<_>, Vec<_>) =
        nodes.iter().partition(|it| it["node_id"] == status.node_id);
    Json(json!({
        "success": true,
        "node_id": status.node_id,
        "role": role(&status, &status.node_id),
        "is_leader": status.swim_raft.raft.is_leader,
        "leader_id": status.leader_id,
        "effective_leader_id": status.leader_id,
        "voter_node_ids": status.voter_node_ids,
        "voter_quorum_size": status.voter_quorum_size,
        "voters_alive": status.voters_alive,
        "voter_quorum_ok": status.voter_quorum_ok,
        "uptime_seconds": status.uptime_seconds,
        "self": own.first(),
        "peer_count": peers.len(),
        // Each of the three lists is read by another client.
        "peers": peers,
        "nodes": nodes,
        "alive_peers": Vec::from_iter(nodes.iter().filter(|it| it["is_alive"] == true)),
    }))
}

/// Legacy clients know no learners or clients.
fn role(status: &Status, id: &str) -> &'static str {
    if status.leader_id.as_deref() == Some(id) { "leader" } else { "follower" }
}

fn node(requests: &Requests, status: &Status, id: &str, peer: &Peer) -> Value {
    let (host, port) = peer.http_address.rsplit_once(':').unwrap_or_default();
    let is_alive = peer.state != PeerState::Failed;
    // Clients compare this with a timeout of their own, so it carries the failure detector's verdict.
    let heard = if is_alive { convert::unix_seconds(requests.clock.wall()) } else { 0.0 };
    let facts = peer.facts.as_ref();
    let gpu = facts.and_then(|it| it.gpus.as_ref()?.keys().next());
    let held = |work_type: &str| {
        let holder = claims::holder(&id.parse().ok()?).ok()?;
        Some(requests.consensus.as_ref()?.read(|machine| {
            machine.held_by(&holder).filter(|item| item.request.work_type == work_type).count()
        }))
    };
    let mut node = json!({
        "node_id": id,
        "host": host,
        "port": port.parse::<u16>().ok(),
        "role": role(status, id),
        "status": if is_alive { "online" } else { "offline" },
        "is_alive": is_alive,
        "last_heartbeat": heard,
        "last_seen": heard,
        "nat_blocked": peer.link == Some(PeerLink::Relay),
        "has_gpu": gpu.is_some(),
        "gpu_name": gpu,
        "memory_percent": facts.and_then(|it| it.memory_percent),
        "disk_percent": facts.and_then(|it| it.disk_percent),
        "selfplay_jobs": held("selfplay"),
        "training_jobs": held("training"),
    });
    // Clients have defaults for absent fields, but compute with a null.
    if let Some(fields) = node.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    node
}
