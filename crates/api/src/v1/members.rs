//! The members of the log, and the addition of one more.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_cluster::voters::{Change, Decision, Obstacle, Tenure};
use ringrift_consensus::{Member, MemberProgress, Outlook};
use ringrift_core::id::{NodeId, ZoneName};
use ringrift_core::machine::Machine;
use ringrift_core::time::Span;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::status::{
    AddMember, AddedMember, ClusterMember, ClusterMembers, Part, PeerState, ReplacementWait,
};
use ringrift_wire::tenure::{self as wire, TenureReply, TenureReport};

use super::cluster::{part, refused, wanted};
use super::swim;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// The members of the log, as the leader sees them: part, lag and last contact.
#[utoipa::path(
    get, path = "/cluster/members", operation_id = "cluster_members", tag = "cluster",
    responses((status = 200, body = ClusterMembers), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(requests): State<Arc<Requests>>) -> Answer<ClusterMembers> {
    let replica = requests.replica()?;
    let seen = replica.electorate().ok_or(Failure::NotLeader)?;
    let status = replica.status();
    let view = |progress: MemberProgress| {
        let MemberProgress { raft_id, member, votes, silent_for, behind } = progress;
        let known = requests.gossip.member(&member.node_id);
        let part = match (raft_id == seen.leader, votes) {
            (true, _) => Part::Leader,
            (false, true) => Part::Voter,
            (false, false) => Part::Learner,
        };
        ClusterMember {
            node_id: member.node_id.to_string(),
            part,
            state: known.map_or(PeerState::Unseen, |known| swim::state(known.state)),
            behind,
            last_contact_seconds: silent_for.as_ref().map(Duration::as_secs_f64),
            raft_id: format!("{raft_id:016x}"),
            raft_address: member.raft_address,
            http_address: member.http_address,
            zone: member.zone.as_ref().map(ToString::to_string),
        }
    };
    let mut members: Vec<ClusterMember> = seen.members.into_iter().map(view).collect();
    members.sort_by_key(|member| (member.part == Part::Learner, member.node_id.clone()));
    let now = replica.next_moment();
    let seconds = |Span(span): Span| Duration::from_millis(span).as_secs_f64();
    let (cluster_id, changed, replaced, retired) = replica.read(|machine: &Machine| {
        let facts = machine.members();
        let changed = facts.changed().map(|at| seconds(now.since(at)));
        let replaced = facts.replaced().map(|it| seconds(it.age(now)));
        (machine.cluster_id().to_owned(), changed, replaced, facts.retired() as u64)
    });
    let outlook = replica.outlook();
    let waits_for = outlook.as_ref().and_then(|outlook| match &outlook.decision {
        Decision::Wait { dead: _, obstacle } => Some(waits_for(obstacle)),
        Decision::Rest
        | Decision::Replace { .. }
        | Decision::Promote { .. }
        | Decision::Demote { .. }
        | Decision::Transfer { .. }
        | Decision::Dismiss { .. }
        | Decision::Finish => None,
    });
    Ok(Json(ClusterMembers {
        cluster_id,
        leader_id: requests.node_id.to_string(),
        term: status.term,
        last_log_index: status.last_log_index,
        voters_wanted: wanted(replica),
        voters_outlook: sentence(outlook.as_ref()),
        waits_for,
        last_change_seconds: changed,
        last_replacement_seconds: replaced,
        retired,
        members,
    }))
}

const fn waits_for(obstacle: &Obstacle) -> ReplacementWait {
    match obstacle {
        Obstacle::Off => ReplacementWait::Off,
        Obstacle::JustFailed { .. } => ReplacementWait::JustFailed,
        Obstacle::JustHeard { .. } => ReplacementWait::JustHeard,
        Obstacle::UnderWay => ReplacementWait::UnderWay,
        Obstacle::NoMajority { .. } => ReplacementWait::NoMajority,
        Obstacle::NoLearner => ReplacementWait::NoLearner,
        Obstacle::WorseSpread { .. } => ReplacementWait::WorseSpread,
        Obstacle::LearnerBehind { .. } => ReplacementWait::LearnerBehind,
    }
}

/// Takes in an agent that runs and that gossip knows, or finishes what was begun for it.
#[utoipa::path(
    post, path = "/cluster/members", operation_id = "cluster_add", tag = "cluster",
    request_body = AddMember,
    responses((status = 200, body = AddedMember), (status = "default", body = Problem))
)]
pub(crate) async fn add(
    State(requests): State<Arc<Requests>>,
    JsonBody(AddMember { node_id }): JsonBody<AddMember>,
) -> Answer<AddedMember> {
    let node_id: NodeId = convert::id("node_id", &node_id)?;
    let known = requests.gossip.member(&node_id).ok_or_else(|| {
        let text = format!("{node_id} is not known here; start it with --join first");
        Failure::problem(Code::NotFound, text).at("node_id")
    })?;
    let raft_address = known.raft_address.ok_or_else(|| {
        let text = format!(
            "{node_id} is a client and has no raft port; when the cluster can take another member, \
             restart it without --client and it asks to join"
        );
        Failure::conflict(text).at("node_id")
    })?;
    // It is asked where it stands.
    let member = Member { node_id, raft_address, http_address: known.http_address, zone: None };
    let name = member.node_id.to_string();
    let taken = requests.replica()?.add_member(member).await.map_err(refused)?;
    Ok(Json(AddedMember { node_id: name, part: part(taken) }))
}

/// For agents: reports how long one stays, and tells it whether to become a learner or to leave.
#[utoipa::path(
    post, path = "/nodes/{node_id}/tenure", operation_id = "node_tenure", tag = "cluster",
    params(("node_id" = String, Path, description = "The agent.")),
    request_body = TenureReport,
    responses((status = 200, body = TenureReply), (status = "default", body = Problem))
)]
pub(crate) async fn tenure(
    State(requests): State<Arc<Requests>>,
    Path(node_id): Path<String>,
    JsonBody(TenureReport { tenure, standby, zone }): JsonBody<TenureReport>,
) -> Answer<TenureReply> {
    caller::must_be(&node_id)?;
    let node: NodeId = convert::id("node_id", &node_id)?;
    let zone: Option<ZoneName> = zone.map(|zone| convert::id("zone", &zone)).transpose()?;
    let tenure = match tenure {
        wire::Tenure::Lasting => Tenure::Lasting,
        wire::Tenure::Temporary => Tenure::Temporary,
        wire::Tenure::Leaving => Tenure::Leaving,
    };
    let replica = requests.replica()?;
    // A node with an identity never gets the log, so it has no say in who does.
    let has_secret = caller::current().is_none_or(|caller| !caller.role.is_node());
    if has_secret {
        replica.note_tenure(&node, tenure);
    }
    let kept = wire::keep_lock(node.as_str())
        .parse()
        .is_ok_and(|name| replica.read(|machine| machine.lock(&name).is_some()));
    // The agent may exit on this reply, so it must not come from a deposed leader. And without a majority, no lock expires.
    if tenure == Tenure::Leaving || kept {
        replica.barrier().await?;
    }
    let seen = replica.electorate().ok_or(Failure::NotLeader)?;
    let member = seen.members.iter().find(|it| it.member.node_id == node);
    let (leave, has_work) = replica.read(|machine| {
        (
            machine.drain_of(&node).map(|it| it.request.leave),
            machine.held_by(&node).next().is_some(),
        )
    });
    let is_candidate = standby && has_secret && leave != Some(true);
    Ok(Json(TenureReply {
        // An uncommitted change may still give it a vote, or leave it one.
        votes: member.is_some_and(|it| it.votes || seen.change != Change::None),
        invited: is_candidate && replica.invite(tenure, zone.as_ref(), requests.clock.monotonic()),
        drained: leave.is_some(),
        leave: leave == Some(true),
        has_work,
        kept,
    }))
}

/// The leader's plan for the voters, as a sentence.
pub(crate) fn sentence(outlook: Option<&Outlook>) -> String {
    let Some(Outlook { members, decision }) = outlook else {
        return "the leader has not looked yet".to_owned();
    };
    let name = |raft_id: u64| {
        let member = members.iter().find(|member| member.raft_id == raft_id);
        member.map_or_else(|| format!("{raft_id:016x}"), |member| member.node_id.to_string())
    };
    match decision {
        Decision::Rest => "nothing to do".to_owned(),
        Decision::Wait { dead, obstacle } => format!("{dead} is not replaced yet: {obstacle}"),
        Decision::Replace { dead, by } => format!("{} is replaced by {}", name(*dead), name(*by)),
        Decision::Promote { learner } => format!("{} gets a vote", name(*learner)),
        Decision::Demote { voter, .. } => format!("{} gives up its vote", name(*voter)),
        Decision::Transfer { to } => format!("{to} takes over as the leader"),
        Decision::Dismiss { learner } => format!("{} has left and is removed", name(*learner)),
        Decision::Finish => "a change that was left half done is finished".to_owned(),
    }
}
