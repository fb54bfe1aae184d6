//! Pools of pods: their work, the causes for which they lack runners, and the keys that sign their tokens.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::access::AccessChange;
use ringrift_core::command::{Command, FORMAT_11};
use ringrift_core::data::DataChange;
use ringrift_core::machine::Machine;
use ringrift_core::queue::pool::{self, Backlog, Obstacle};
use ringrift_node::requests::Requests;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::pool::{PodKeys, PoolLoad, PoolObstacle, PoolObstacles, Pools};
use ringrift_wire::problem::Problem;

use crate::AppState;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// The obstacles that the end of other pods may remove.
const NO_ROOM: [&str; 3] = ["PodsUnschedulable", "PodsRefused", "KueueWaiting"];

/// The pools that have an active run or a runner.
#[utoipa::path(
    get, path = "/pools", operation_id = "pool_list", tag = "nodes",
    responses((status = 200, body = Pools), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(requests): State<Arc<Requests>>) -> Answer<Pools> {
    let obstacles = Arc::clone(&requests.obstacles.borrow());
    let lacks_room = |obstacle: &Obstacle| NO_ROOM.contains(&obstacle.word.as_str());
    let is_crowded = obstacles.values().any(lacks_room);
    Ok(Json(requests.view(|machine| pools(machine, is_crowded)).await?))
}

fn pools(machine: &Machine, is_crowded: bool) -> Pools {
    let mut all = Pools {
        cluster_id: machine.cluster_id().to_owned(),
        self_service: machine.catalog().isolates(),
        ..Pools::default()
    };
    for (name, Backlog { runs, slots, slots_untimed, work }) in machine.backlogs() {
        all.pools.insert(
            name.to_owned(),
            PoolLoad { runs, slots, slots_untimed, work_ms: work.0, ..PoolLoad::default() },
        );
    }
    for name in machine.warm_pools() {
        all.pools.entry(name.to_owned()).or_default().is_warm = !is_crowded;
    }
    for (name, node, held) in machine.runners() {
        let load = all.pools.entry(name.to_owned()).or_default();
        load.runners.insert(node.to_string(), held as u64);
        load.without_image.extend(machine.lacks_image(node).then(|| node.to_string()));
        let Some(capacity) = machine.capacity(node) else { continue };
        let faults = if capacity.gpu_devices == 0 {
            &mut load.gpu_faults
        } else {
            &mut load.partial_gpu_faults
        };
        faults.extend(capacity.gpu_faults.first().map(|fault| (node.to_string(), fault.clone())));
    }
    for (name, node) in
        machine.drains().filter_map(|(node, _)| Some((pool::of_runner(node.as_str())?, node)))
    {
        all.pools.entry(name.to_owned()).or_default().drained.push(node.to_string());
    }
    all
}

/// Tells why pools lack runners, and returns the pools; from the controller.
#[utoipa::path(
    put, path = "/pools", operation_id = "pool_report", tag = "nodes",
    request_body = PoolObstacles,
    responses((status = 200, body = Pools), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(app): State<AppState>,
    JsonBody(PoolObstacles { obstacles }): JsonBody<PoolObstacles>,
) -> Answer<Pools> {
    let obstacle =
        |(name, PoolObstacle { reason, message })| (name, Obstacle { word: reason, message });
    let requests = &app.requests;
    requests.obstacles.send_replace(Arc::new(obstacles.into_iter().map(obstacle).collect()));
    let Json(pools) = list(State(Arc::clone(requests))).await?;
    let unconfirmed = requests.view_own(|machine| app.port.unconfirmed.due(machine))?;
    Ok(Json(Pools { unconfirmed, ..pools }))
}

/// Replaces the keys with which agents check the tokens of pods; from the controller.
#[utoipa::path(
    put, path = "/pools/keys", operation_id = "pool_trust", tag = "access",
    request_body = PodKeys,
    responses((status = 200, body = PodKeys), (status = "default", body = Problem))
)]
pub(crate) async fn trust(
    State(app): State<AppState>,
    JsonBody(keys): JsonBody<PodKeys>,
) -> Answer<PodKeys> {
    let requests = &app.requests;
    let text = serde_json::to_string(&keys)
        .map_err(|error| Failure::invalid("keys", error.to_string()))?;
    let in_force = requests.view(|machine| machine.access().pod_keys().to_owned()).await?;
    app.port.pod_cluster.note_keys(&in_force, &keys.keys, requests.clock.monotonic());
    // The controller sends them again and again, and a cluster at rest writes no log entries.
    if in_force != text {
        requests.commit(Command::ChangeAccess(AccessChange::TrustPods(text))).await?;
    }
    let is_on = keys.user_audience.is_some();
    if requests.view_own(|it| it.format() >= FORMAT_11 && it.catalog().isolates() != is_on)? {
        requests.commit(Command::ChangeData(DataChange::Isolate(is_on))).await?;
    }
    Ok(Json(keys))
}
