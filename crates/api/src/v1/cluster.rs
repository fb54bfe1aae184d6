//! Newcomers ask here to be taken in, and operators to change who takes part.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_cluster::membership::{Link, State as MemberState};
use ringrift_cluster::voters::Tenure;
use ringrift_consensus::{Consensus, Member, MembershipError, Part, TransferError};
use ringrift_core::access::Role;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_net::reachability;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{caller, convert};
use ringrift_node::settings::config::is_host_and_port;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::status::{
    self, Join, Joined, Reach, RemoveQuery, Removed, Snapshotted, Transfer, Transferred,
};
use ringrift_wire::tenure::JoinQuery;

use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::forward;
use crate::middleware::reply::Answer;

/// Seeds that a newcomer is told: any one would do.
const SEEDS_TOLD_MAX: usize = 16;

/// Takes an agent in. Asking again is harmless, and tells the leader of a changed address.
#[utoipa::path(
    post, path = "/cluster/join", operation_id = "cluster_join", tag = "cluster",
    params(JoinQuery),
    request_body = Join,
    responses((status = 200, body = Joined), (status = "default", body = Problem))
)]
pub(crate) async fn join(
    State(app): State<AppState>,
    UrlQuery(JoinQuery { temporary }): UrlQuery<JoinQuery>,
    JsonBody(Join { node_id, http_address, swim_address, raft_address }): JsonBody<Join>,
) -> Answer<Joined> {
    caller::must_be(&node_id)?;
    let node_id = convert::id("node_id", &node_id)?;
    host_and_port("http_address", &http_address)?;
    let swim: SocketAddr = convert::id("swim_address", &swim_address)?;
    // Proposing through the log shows that this agent leads and that the name is applied.
    let cluster_id = app.requests.view(|machine: &Machine| machine.cluster_id().to_owned()).await?;
    must_be_free(&app, &node_id, &http_address).await?;
    // A node with an identity never gets the log.
    let is_node = caller::current().is_some_and(|caller| caller.role == Role::Node);
    let raft_address = if is_node { None } else { raft_address };
    let taken_as = match raft_address {
        None => part(Part::Client),
        Some(raft_address) => {
            host_and_port("raft_address", &raft_address)?;
            // It is asked where it stands.
            let member = Member { node_id, raft_address, http_address, zone: None };
            tracing::info!(node_id = %member.node_id, raft_address = member.raft_address, "taking in");
            let tenure = if temporary { Tenure::Temporary } else { Tenure::Lasting };
            part(app.requests.replica()?.add_newcomer(member, tenure).await.map_err(refused)?)
        }
    };
    let mut seeds = app.requests.gossip.members();
    seeds.retain(|member| member.state == MemberState::Alive && member.swim_address != swim);
    seeds.retain(|member| matches!(member.link, Link::Udp | Link::Tcp));
    let own = app.requests.gossip.advertised_address();
    // The one who answers is surely there.
    seeds.sort_by_key(|member| member.swim_address != own);
    let swim_seeds =
        seeds.iter().take(SEEDS_TOLD_MAX).map(|member| member.swim_address.to_string());
    if swim != own {
        app.requests.gossip.announce(swim).await;
    }
    Ok(Json(Joined {
        part: taken_as,
        cluster_id,
        swim_seeds: swim_seeds.collect(),
        voters_wanted: app.requests.consensus.as_ref().map(wanted),
    }))
}

/// Tries to call an agent that is about to join, so that it knows whether it is behind NAT.
#[utoipa::path(
    post, path = "/cluster/reach", operation_id = "cluster_reach", tag = "cluster",
    request_body = Join,
    responses((status = 200, body = Reach), (status = "default", body = Problem))
)]
pub(crate) async fn reach(
    State(app): State<AppState>,
    JsonBody(Join { node_id, http_address, swim_address: _, raft_address: _ }): JsonBody<Join>,
) -> Answer<Reach> {
    caller::must_be(&node_id)?;
    let node_id = convert::id("node_id", &node_id)?;
    host_and_port("http_address", &http_address)?;
    let reachable = reachability::can_call(&app.port.authenticator, &node_id, &http_address).await;
    Ok(Json(Reach { reachable: reachable.map_err(|error| Failure::internal(error.to_string()))? }))
}

/// Refuses a name while another agent bears it. An agent that started again at another address no
/// longer answers at its old one.
async fn must_be_free(app: &AppState, node_id: &NodeId, http_address: &str) -> Result<(), Failure> {
    let bearer = app.requests.gossip.member(node_id);
    let bearer = bearer.filter(|it| it.link != Link::Relay && it.http_address != http_address);
    // Gossip may be behind, so the bearer itself is asked.
    let place = match bearer {
        Some(bearer) if forward::answers_at(app, node_id, &bearer.http_address).await => {
            format!("at {}", bearer.http_address)
        }
        _ if app.port.relay.replies(node_id).await => "behind NAT".to_owned(),
        Some(_) | None => return Ok(()),
    };
    let text = format!(
        "node_id {node_id} is the name of the agent {place}; start this one with another --node-id and another --data-dir, or with --reset-if-cloned if its disk is a clone"
    );
    Err(Failure::conflict(text).at("node_id"))
}

/// Hands leadership over. When the voter does not take it at once, somebody leads nevertheless.
#[utoipa::path(
    post, path = "/cluster/transfer", operation_id = "cluster_transfer", tag = "cluster",
    request_body = Transfer,
    responses((status = 200, body = Transferred), (status = "default", body = Problem))
)]
pub(crate) async fn transfer(
    State(app): State<AppState>,
    JsonBody(Transfer { to }): JsonBody<Transfer>,
) -> Answer<Transferred> {
    let to: NodeId = convert::id("to", &to)?;
    let leader = app.requests.replica()?.transfer(Some(&to)).await.map_err(not_transferred)?;
    Ok(Json(Transferred { leader_id: leader.node_id.to_string() }))
}

/// Removes an agent from the cluster for good: it returns with a fresh data directory only.
#[utoipa::path(
    delete, path = "/cluster/members/{node_id}", operation_id = "cluster_remove", tag = "cluster",
    params(("node_id" = String, Path, description = "The agent."), RemoveQuery),
    responses((status = 200, body = Removed), (status = "default", body = Problem))
)]
pub(crate) async fn remove(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    UrlQuery(RemoveQuery { force }): UrlQuery<RemoveQuery>,
) -> Answer<Removed> {
    let node_id: NodeId = convert::id("node_id", &node_id)?;
    let replica = app.requests.replica()?;
    let removed = if force {
        replica.remove_member_by_force(&node_id).await
    } else {
        replica.remove_member(&node_id).await
    };
    removed.map_err(refused)?;
    let voters = replica.status().voters;
    let mut voters: Vec<String> = voters.iter().map(|voter| voter.node_id.to_string()).collect();
    voters.sort();
    tracing::info!(%node_id, "removed from the cluster");
    Ok(Json(Removed { node_id: node_id.to_string(), voters }))
}

/// Writes a snapshot on the agent that is asked, and drops the log before it.
#[utoipa::path(
    post, path = "/cluster/snapshot", operation_id = "cluster_snapshot", tag = "cluster",
    responses((status = 200, body = Snapshotted), (status = "default", body = Problem))
)]
pub(crate) async fn snapshot(State(app): State<AppState>) -> Answer<Snapshotted> {
    let replica = app.requests.consensus.as_ref().ok_or_else(|| {
        let text = "this agent takes no part in Raft and has no snapshot; ask a voter";
        Failure::conflict(text)
    })?;
    replica.compact().await?;
    let index = replica.status().snapshot.map_or(0, |position| position.index);
    Ok(Json(Snapshotted { node_id: app.requests.node_id.to_string(), index }))
}

/// The part that an agent got, as callers see it.
pub(crate) const fn part(part: Part) -> status::Part {
    match part {
        Part::Voter => status::Part::Voter,
        Part::Learner => status::Part::Learner,
        Part::Client => status::Part::Client,
    }
}

pub(crate) fn not_transferred(error: TransferError) -> Failure {
    let text = error.to_string();
    match error {
        TransferError::Propose(error) => error.into(),
        TransferError::NoHeir { .. } => Failure::conflict(text).at("to"),
        TransferError::Refused { .. } => Failure::problem(Code::Unavailable, text).retry_after(1),
    }
}

fn host_and_port(field: &str, text: &str) -> Result<(), Failure> {
    if is_host_and_port(text) {
        Ok(())
    } else {
        Err(Failure::invalid(field, format!("is {text:?}, not host:port")))
    }
}

pub(crate) fn refused(error: MembershipError) -> Failure {
    let text = error.to_string();
    let conflict = || Failure::conflict(text.clone());
    let later = || Failure::problem(Code::Unavailable, text.clone()).retry_after(1);
    match error {
        MembershipError::Propose(error) => error.into(),
        MembershipError::Unreachable { .. } => {
            let text = format!("{text}; an agent that takes no connections needs --behind-nat");
            Failure::conflict(text).at("raft_address")
        }
        MembershipError::Foreign { .. } => Failure::problem(Code::OtherCluster, text).at("node_id"),
        MembershipError::Impostor { .. }
        | MembershipError::Doubled { .. }
        | MembershipError::Outdated { .. }
        | MembershipError::WipedVoter { .. } => conflict().at("node_id"),
        MembershipError::Retired { .. } => {
            Failure::problem(Code::MemberRetired, text).at("node_id")
        }
        MembershipError::Late { .. } | MembershipError::Raft { .. } | MembershipError::Changed => {
            later()
        }
        MembershipError::Unknown { .. } => Failure::problem(Code::NotFound, text).at("node_id"),
        MembershipError::LastVoter { .. }
        | MembershipError::Leads { .. }
        | MembershipError::Needed { .. } => conflict().at("node_id"),
        // This comes of founding a cluster only.
        MembershipError::Initialized { .. } => Failure::internal(text),
    }
}

/// Up to how many voters there shall be while this agent leads.
pub(crate) fn wanted(replica: &Consensus) -> u32 {
    u32::try_from(replica.voter_policy().wanted.get()).unwrap_or(u32::MAX)
}
