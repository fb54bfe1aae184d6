//! Tenants' queues, and what nodes have.

use std::collections::BTreeSet;
use std::ops::RangeBounds;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::access::Role;
use ringrift_core::command::{Command, Reply};
use ringrift_core::id::{NodeId, QueueName};
use ringrift_core::machine::Machine;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::pool;
use ringrift_core::queue::tenant;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::tenancy::{
    Capacity, CapacityQuery, Drain, DrainedNode, NO_PRIORITY_CAP, NodeCapacity, Nodes, NodesQuery,
    Queue, QueueSettings, Queues, Set, SetOutcome, SourceQuery,
};

use super::isolation::{may_see, own_namespace};
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// All queues with their settings and what they hold.
#[utoipa::path(
    get, path = "/queues", operation_id = "queues", tag = "queues",
    responses((status = 200, body = Queues), (status = "default", body = Problem))
)]
pub(crate) async fn queues(State(requests): State<Arc<Requests>>) -> Answer<Queues> {
    let queues = requests.view(|machine| {
        let mut queues = all_queues(machine);
        if own_namespace().is_some() {
            let used = BTreeSet::from_iter(
                machine
                    .runs()
                    .filter(|run| may_see(machine, &run.id))
                    .map(|run| run.queue.as_str()),
            );
            queues.retain(|it| used.contains(it.name.as_str()));
        }
        queues
    });
    Ok(Json(Queues { queues: queues.await? }))
}

pub(crate) fn all_queues(machine: &Machine) -> Vec<Queue> {
    let queues = machine.queues().into_iter();
    queues
        .map(|(name, (settings, load))| {
            let tenant::QueueSettings {
                weight,
                max_running,
                max_queued,
                max_gpu_milli,
                max_priority,
            } = settings;
            Queue {
                name: name.to_string(),
                settings: QueueSettings {
                    weight,
                    max_running,
                    max_queued,
                    max_gpu_milli,
                    max_priority: None,
                },
                max_priority: max_priority.map(u32::from),
                queued: load.queued,
                held: load.held,
                gpu_milli: load.gpu_milli,
            }
        })
        .collect()
}

/// Makes a queue or changes its settings.
#[utoipa::path(
    put, path = "/queues/{name}", operation_id = "queue_set", tag = "queues",
    params(("name" = String, Path, description = "The queue.")),
    request_body = QueueSettings,
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn set_queue(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    JsonBody(settings): JsonBody<QueueSettings>,
) -> Answer<Set> {
    let QueueSettings { weight, max_running, max_queued, max_gpu_milli, max_priority } = settings;
    let queue: QueueName = convert::id("name", &name)?;
    let max_priority = match max_priority {
        // Released clients write back the settings that they read, which lack the cap.
        None => requests.view(|machine| machine.queues().get(&queue)?.0.max_priority).await?,
        Some(NO_PRIORITY_CAP) => None,
        // The machine refuses a cap that is too large, and names the range.
        Some(cap) => Some(u8::try_from(cap).unwrap_or(u8::MAX)),
    };
    let settings =
        tenant::QueueSettings { weight, max_running, max_queued, max_gpu_milli, max_priority };
    set(&requests, Command::SetQueue { queue, settings }, name, SetOutcome::Set).await
}

/// Removes a queue that holds nothing.
#[utoipa::path(
    delete, path = "/queues/{name}", operation_id = "queue_remove", tag = "queues",
    params(("name" = String, Path, description = "The queue.")),
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn remove_queue(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
) -> Answer<Set> {
    let queue = convert::id("name", &name)?;
    set(&requests, Command::RemoveQueue { queue }, name, SetOutcome::Removed).await
}

/// Nodes of which is known what they have, with what is reserved of it.
#[utoipa::path(
    get, path = "/nodes", operation_id = "nodes", tag = "nodes",
    params(NodesQuery),
    responses((status = 200, body = Nodes), (status = "default", body = Problem))
)]
pub(crate) async fn nodes(
    State(requests): State<Arc<Requests>>,
    UrlQuery(NodesQuery { node_id }): UrlQuery<NodesQuery>,
) -> Answer<Nodes> {
    // A tenant does not learn of the runners of others.
    let runner = caller::current().filter(|caller| caller.role == Role::Runner);
    let node_id = runner.map(|runner| runner.name.to_string()).or(node_id);
    let only = node_id.map(|name| convert::id::<NodeId>("node_id", &name)).transpose()?;
    let nodes = requests.view(|machine| match &only {
        // Every agent asks for itself twice a minute, so this must not read the other nodes.
        Some(node) => Nodes {
            nodes: capacities_in(machine, node..=node),
            drained: Vec::from_iter(drain_of(machine, node)),
        },
        None => Nodes { nodes: capacities(machine), drained: drained(machine) },
    });
    let mut found = nodes.await?;
    if let Some(own) = own_namespace() {
        found.nodes.retain(|it| pool::is_in(&own, pool::of_runner(&it.node_id)));
        found.drained.retain(|it| pool::is_in(&own, pool::of_runner(&it.node_id)));
    }
    Ok(Json(found))
}

pub(crate) fn drained(machine: &Machine) -> Vec<DrainedNode> {
    machine.drains().filter_map(|(node, _)| drain_of(machine, node)).collect()
}

fn drain_of(machine: &Machine, node: &NodeId) -> Option<DrainedNode> {
    machine.drain_of(node).map(|drain| DrainedNode {
        node_id: node.to_string(),
        reason: drain.request.reason.clone(),
        since: convert::unix_seconds(drain.since),
        said_by: convert::capacity::teller(drain.by),
        deadline: drain.ends().map(convert::unix_seconds),
        leave: drain.request.leave,
        held: machine.held_by(node).count() as u64,
    })
}

/// Gives a node no new work. What it holds goes on.
#[utoipa::path(
    put, path = "/nodes/{node_id}/drain", operation_id = "node_drain", tag = "nodes",
    params(("node_id" = String, Path, description = "The node."), SourceQuery),
    request_body = Drain,
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn drain(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    UrlQuery(SourceQuery { by }): UrlQuery<SourceQuery>,
    JsonBody(Drain { reason, deadline_seconds, leave }): JsonBody<Drain>,
) -> Answer<Set> {
    let deadline = deadline_seconds.map(|it| convert::span("deadline_seconds", it)).transpose()?;
    let drain = Some(DrainRequest { reason, deadline, leave });
    let node: NodeId = convert::id("node_id", &name)?;
    // A pod may be drained before its runner has reported.
    let is_pod =
        pool::of_runner(&name).is_some() && caller::current().is_none_or(|it| !it.role.is_node());
    if !is_pod && node != requests.node_id && requests.gossip.member(&node).is_none() {
        let text = format!("no agent has the name {node}; `ringrift nodes` lists them");
        return Err(Failure::problem(Code::NotFound, text).at("node_id"));
    }
    let by = convert::capacity::said_by(by);
    set(&requests, Command::DrainNode { node, drain, by }, name, SetOutcome::Set).await
}

/// Lets a drained node take work again.
#[utoipa::path(
    delete, path = "/nodes/{node_id}/drain", operation_id = "node_undrain", tag = "nodes",
    params(("node_id" = String, Path, description = "The node."), SourceQuery),
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn undrain(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    UrlQuery(SourceQuery { by }): UrlQuery<SourceQuery>,
) -> Answer<Set> {
    let node = convert::id("node_id", &name)?;
    let by = convert::capacity::said_by(by);
    set(&requests, Command::DrainNode { node, drain: None, by }, name, SetOutcome::Removed).await
}

/// The known capacity of each node, and what is reserved of it.
pub(crate) fn capacities(machine: &Machine) -> Vec<NodeCapacity> {
    capacities_in(machine, ..)
}

fn capacities_in(machine: &Machine, names: impl RangeBounds<NodeId>) -> Vec<NodeCapacity> {
    let nodes = machine.capacities_in(names).map(|(node, stated, reserved)| NodeCapacity {
        node_id: node.to_string(),
        capacity: convert::capacity::told(&stated.capacity),
        said_by: convert::capacity::teller(stated.by),
        reserved_cpu_milli: reserved.cpu_milli,
        reserved_memory_mib: reserved.memory_mib,
        reserved_gpu_milli: reserved.gpus.values().copied().map(u64::from).sum(),
        held: Some(machine.held_by(node).count() as u64),
        restarts_within_seconds: stated.capacity.restarts_within.map(convert::seconds),
    });
    nodes.collect()
}

/// Says what a node has. Claims that no longer fit end, newest first. An operator's word stands until
/// it is removed; the node's own agent changes nothing meanwhile.
#[utoipa::path(
    put, path = "/nodes/{node_id}/capacity", operation_id = "node_capacity", tag = "nodes",
    params(("node_id" = String, Path, description = "The node."), CapacityQuery),
    request_body = Capacity,
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn set_capacity(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    UrlQuery(CapacityQuery { by, restarts_within_seconds }): UrlQuery<CapacityQuery>,
    JsonBody(capacity): JsonBody<Capacity>,
) -> Answer<Set> {
    let restarts_within =
        restarts_within_seconds.map(convert::capacity::restarts_within).transpose()?;
    let capacity = Some(convert::capacity::capacity(&capacity, restarts_within));
    let node = convert::id("node_id", &name)?;
    set(
        &requests,
        Command::SetCapacity { node, capacity, by: convert::capacity::said_by(by) },
        name,
        SetOutcome::Set,
    )
    .await
}

/// Forgets what a node has. Claims that reserve something there end. The node's own agent, when it
/// runs, says within a minute again what there is.
#[utoipa::path(
    delete, path = "/nodes/{node_id}/capacity", operation_id = "node_gone", tag = "nodes",
    params(("node_id" = String, Path, description = "The node."), SourceQuery),
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn remove_capacity(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    UrlQuery(SourceQuery { by }): UrlQuery<SourceQuery>,
) -> Answer<Set> {
    let node = convert::id("node_id", &name)?;
    let command = Command::SetCapacity { node, capacity: None, by: convert::capacity::said_by(by) };
    set(&requests, command, name, SetOutcome::Removed).await
}

async fn set(
    requests: &Requests,
    command: Command,
    name: String,
    status: SetOutcome,
) -> Answer<Set> {
    match requests.commit(command).await.map_err(convert::wire_field)? {
        Reply::Done => Ok(Json(Set { status, name })),
        other => Err(Failure::unexpected(&other)),
    }
}
