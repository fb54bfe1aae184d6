//! The capacities and drains of nodes.

use std::ops::RangeBounds;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::access::Role;
use ringrift_core::command::Command;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::pool;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::tenancy::{
    Capacity, CapacityQuery, Drain, DrainedNode, NodeCapacity, Nodes, NodesQuery, Set, SetOutcome,
    SourceQuery,
};

use super::commit_setting;
use super::isolation::own_namespace;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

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
    commit_setting(&requests, Command::DrainNode { node, drain, by }, name, SetOutcome::Set).await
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
    commit_setting(
        &requests,
        Command::DrainNode { node, drain: None, by },
        name,
        SetOutcome::Removed,
    )
    .await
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
        price: machine.price(node).map(convert::usage::money),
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
    commit_setting(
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
    commit_setting(&requests, command, name, SetOutcome::Removed).await
}
