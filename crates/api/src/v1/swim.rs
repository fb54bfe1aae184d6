//! Membership as this agent sees it.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_cluster::membership::{Link, Member, Mode, State as MemberState, SwimFigures};
use ringrift_node::requests::Requests;
use ringrift_wire::status::{
    Circuit, HttpSection, MembershipMode, Peer, PeerLink, PeerState, SwimConfigStatus, SwimHealth,
    SwimMember, SwimMembers, SwimStatus, SwimSummary,
};

use crate::AppState;

pub(crate) const fn mode(mode: Mode) -> MembershipMode {
    match mode {
        Mode::Swim => MembershipMode::Swim,
        Mode::Hybrid => MembershipMode::Hybrid,
        Mode::Http | Mode::BehindNat => MembershipMode::Http,
    }
}

/// The members with their facts, by name.
pub(crate) async fn peers(app: &AppState, members: &[Member]) -> BTreeMap<String, Peer> {
    let mut facts = app.port.facts.known().await;
    let mut peer = |member: &Member| Peer {
        state: state(member.state),
        http_address: member.http_address.clone(),
        swim_address: member.swim_address.to_string(),
        raft_address: member.raft_address.clone(),
        link: Some(match member.link {
            Link::Udp => PeerLink::Udp,
            Link::Tcp => PeerLink::Tcp,
            Link::Heartbeats => PeerLink::Heartbeats,
            Link::Relay => PeerLink::Relay,
        }),
        facts: facts.remove(member.node_id.as_str()),
    };
    members.iter().map(|member| (member.node_id.to_string(), peer(member))).collect()
}

pub(crate) fn http_section(app: &AppState) -> HttpSection {
    let profile = app.requests.gossip.profile();
    let health = app.requests.gossip.health();
    let circuits = app.port.peers.circuits().into_iter();
    HttpSection {
        sends_heartbeats: health.sends_heartbeats,
        heartbeat_interval: profile.heartbeat_interval.as_secs_f64(),
        peer_timeout: profile.peer_timeout.as_secs_f64(),
        heartbeats_sent: health.heartbeats_sent,
        heartbeats_received: health.heartbeats_received,
        circuits: circuits
            .map(|(address, it)| (address, Circuit { open: it.is_open(), failures: it.failures }))
            .collect(),
    }
}

/// The state of a member, as callers see it.
pub(crate) const fn state(state: MemberState) -> PeerState {
    match state {
        MemberState::Alive => PeerState::Alive,
        MemberState::Suspected => PeerState::Suspected,
        MemberState::Failed => PeerState::Failed,
    }
}

/// The members by state.
pub(crate) fn summary(members: &[Member]) -> SwimSummary {
    let mut summary = SwimSummary::default();
    for member in members {
        summary.members += 1;
        match member.state {
            MemberState::Alive => summary.alive += 1,
            MemberState::Suspected => summary.suspected += 1,
            MemberState::Failed => summary.failed += 1,
        }
    }
    summary
}

/// Settings and counts of membership.
#[utoipa::path(
    get, path = "/swim/status", operation_id = "swim_status", tag = "status",
    responses((status = 200, body = SwimStatus))
)]
pub(crate) async fn status(State(requests): State<Arc<Requests>>) -> Json<SwimStatus> {
    let profile = requests.gossip.profile();
    let health = requests.gossip.health();
    let SwimFigures { doubt, probes, probes_repeated, probes_failed, refutations } =
        health.swim.unwrap_or_default();
    let recoveries = health.recoveries;
    let problem = requests.gossip.swim_problem();
    Json(SwimStatus {
        node_id: requests.node_id.to_string(),
        swim_enabled: profile.has_swim(),
        swim_available: true,
        swim_started: health.swim.is_some(),
        membership_mode: mode(profile.mode),
        config: SwimConfigStatus {
            bind_port: requests.gossip.listen_address().port(),
            failure_timeout: profile.failure_timeout.as_secs_f64(),
            suspicion_timeout: profile.suspicion.as_secs_f64(),
            ping_interval: profile.probe_period.as_secs_f64(),
            gossip_interval: profile.gossip_period.as_secs_f64(),
        },
        summary: summary(&requests.gossip.members()),
        health: SwimHealth {
            doubt,
            probes,
            probes_repeated,
            probes_failed,
            refutations,
            recoveries,
            problem,
        },
    })
}

/// Every known member and its state.
#[utoipa::path(
    get, path = "/swim/members", operation_id = "swim_members", tag = "status",
    responses((status = 200, body = SwimMembers))
)]
pub(crate) async fn members(State(requests): State<Arc<Requests>>) -> Json<SwimMembers> {
    let members = requests.gossip.members();
    let SwimSummary { members: _, alive, suspected, failed } = summary(&members);
    let shown = members.into_iter().map(|member| SwimMember {
        id: member.node_id.to_string(),
        state: state(member.state),
        address: member.swim_address.to_string(),
    });
    Json(SwimMembers {
        node_id: requests.node_id.to_string(),
        swim_started: requests.gossip.health().swim.is_some(),
        members: shown.collect(),
        alive_count: alive,
        suspected_count: suspected,
        failed_count: failed,
    })
}
