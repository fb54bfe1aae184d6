//! Views of the election, and two ways in which an operator changes the leader.
//!
//! The votes themselves travel on the connections of the log. No request here grants a vote, so none can make a second leader.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_consensus::Consensus;
use ringrift_core::command::Command;
use ringrift_core::event::{Event, EventKind, Incident};
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::time::{Moment, Span};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::mode::{
    Challenge, ChallengeReply, ChallengeWord, LeaderChange, LeaderGrant, NamedLeader,
};
use ringrift_wire::problem::Problem;

use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;
use crate::v1::cluster::not_transferred;

/// Longer than the retries of agents and clients.
const REPEATS_WITHIN: Span = Span::seconds(60);

fn voter(requests: &Requests) -> Option<&Consensus> {
    requests.consensus.as_ref().filter(|it| is_voter(it, &requests.node_id))
}

fn is_voter(consensus: &Consensus, node_id: &NodeId) -> bool {
    consensus.status().voters.iter().any(|voter| voter.node_id == *node_id)
}

/// Whether the agent that is asked goes before a candidate whose journal is as long as its own.
#[utoipa::path(
    post, path = "/election", operation_id = "election", tag = "cluster",
    request_body = Challenge,
    responses((status = 200, body = ChallengeReply), (status = "default", body = Problem))
)]
pub(crate) async fn challenge(
    State(requests): State<Arc<Requests>>,
    JsonBody(Challenge { candidate_id }): JsonBody<Challenge>,
) -> Answer<ChallengeReply> {
    let candidate: NodeId = convert::id("candidate_id", &candidate_id)?;
    let eligible = voter(&requests).is_some() && requests.missing_majority().is_none();
    let goes_first = eligible && requests.node_id > candidate;
    let response = if goes_first { ChallengeWord::Alive } else { ChallengeWord::Ok };
    Ok(Json(ChallengeReply { response, node_id: requests.node_id.to_string(), eligible }))
}

/// The leader that the voter that is asked follows, and the time that is left of its lease.
#[utoipa::path(
    get, path = "/election/grant", operation_id = "election_grant", tag = "cluster",
    responses((status = 200, body = LeaderGrant), (status = "default", body = Problem))
)]
pub(crate) async fn grant(State(requests): State<Arc<Requests>>) -> Answer<LeaderGrant> {
    let voter = voter(&requests).ok_or_else(|| {
        Failure::conflict(format!("{} is no voter; GET /status names the voters", requests.node_id))
    })?;
    let status = voter.status();
    let left = voter.lease_left().as_secs_f64();
    let leader =
        if left > 0.0 { status.leader.map(|leader| leader.node_id.to_string()) } else { None };
    let now = convert::unix_seconds(requests.clock.wall());
    let left = if leader.is_some() { left } else { 0.0 };
    Ok(Json(LeaderGrant {
        voter_id: requests.node_id.to_string(),
        granted: leader.is_some(),
        lease_id: leader.as_ref().map(|leader| format!("{leader}:{}", status.term)),
        leader_id: leader,
        now,
        lease_expires: now + left,
        lease_ttl_seconds: left,
    }))
}

/// Confirms the lease of the leader that the voter that is asked follows, and refuses every other agent.
#[utoipa::path(
    post, path = "/election/lease", operation_id = "election_lease", tag = "cluster",
    request_body = NamedLeader,
    responses((status = 200, body = LeaderGrant), (status = "default", body = Problem))
)]
pub(crate) async fn lease(
    requests: State<Arc<Requests>>,
    JsonBody(NamedLeader { leader_id }): JsonBody<NamedLeader>,
) -> Answer<LeaderGrant> {
    let granted = grant(requests).await?;
    let holder = match &granted.leader_id {
        Some(holder) if *holder == leader_id => return Ok(granted),
        Some(holder) => format!("the lease is granted to {holder}"),
        None => "the voters are electing a leader".to_owned(),
    };
    let text =
        format!("{holder}; only an election or POST /election/force_leader changes the leader");
    Err(Failure::conflict(text).at("leader_id"))
}

/// The leader records the request as an event and resigns. The voters then elect a leader, perhaps the same one.
#[utoipa::path(
    post, path = "/election/reset", operation_id = "election_reset", tag = "cluster",
    responses((status = 200, body = LeaderChange), (status = "default", body = Problem))
)]
pub(crate) async fn reset(State(requests): State<Arc<Requests>>) -> Answer<LeaderChange> {
    record(&requests, Incident::ElectionReset).await?;
    let replica = requests.replica()?;
    match replica.resign().await.map_err(Failure::from) {
        // Passing the request on would record it again, and depose the successor too.
        Ok(()) | Err(Failure::NotLeader) => {}
        Err(failure) => return Err(failure),
    }
    let is_alone = replica.status().voters.len() == 1;
    Ok(Json(changed(&requests, "reset", is_alone.then_some(&requests.node_id))))
}

/// The leader records the request as an event, and hands leadership to the named voter. That needs a majority.
#[utoipa::path(
    post, path = "/election/force_leader", operation_id = "election_force_leader", tag = "cluster",
    request_body = NamedLeader,
    responses((status = 200, body = LeaderChange), (status = "default", body = Problem))
)]
pub(crate) async fn force_leader(
    State(requests): State<Arc<Requests>>,
    JsonBody(NamedLeader { leader_id }): JsonBody<NamedLeader>,
) -> Answer<LeaderChange> {
    let to: NodeId = convert::id("leader_id", &leader_id)?;
    if !is_voter(requests.replica()?, &to) {
        let text = format!("{to} is no voter; GET /status names the voters");
        return Err(Failure::conflict(text).at("leader_id"));
    }
    // The handover itself makes agents repeat this request at the new leader, and clients repeat one that failed.
    let incident = Incident::LeaderForced { to: to.clone() };
    let now = requests.replica()?.next_moment();
    if !requests.view(|machine| is_repeat(machine, &incident, now)).await? {
        record(&requests, incident).await?;
    }
    let leader = requests.replica()?.transfer(Some(&to)).await.map_err(not_transferred)?;
    Ok(Json(changed(&requests, "leader_forced", Some(&leader.node_id))))
}

fn is_repeat(machine: &Machine, forced: &Incident, now: Moment) -> bool {
    let earlier = machine.events(0, usize::MAX, &[EventKind::LeaderForced].into()).events;
    earlier.last().is_some_and(|last| {
        now.since(last.at) < REPEATS_WITHIN
            && matches!(&last.event, Event::OnNode { incident, .. } if incident == forced)
    })
}

async fn record(requests: &Requests, incident: Incident) -> Result<(), Failure> {
    let node = requests.node_id.clone();
    requests.commit(Command::RecordIncident { node, incident }).await.map(drop)
}

fn changed(requests: &Requests, status: &str, leader: Option<&NodeId>) -> LeaderChange {
    let node_id = requests.node_id.to_string();
    let leader_id = leader.map(NodeId::to_string);
    LeaderChange { status: status.to_owned(), node_id, leader_id }
}
