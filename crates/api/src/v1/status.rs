//! The one page about an agent and its cluster.

use axum::Json;
use axum::extract::State;
use ringrift_cluster::membership::State as MemberState;
use ringrift_consensus::Consensus;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::mode::ConsensusMode;
use ringrift_node::requests::convert;
use ringrift_wire::limits::NearLimit;
use ringrift_wire::status::{
    HybridStatus, JobStats, LowDisk, RaftSection, RaftStats, RaftStatus, Role, Status, SwimRaft,
    SwimSection, SwimSummary, WorkStats,
};
use ringrift_wire::version::{ProgramBuild, VERSION};

use super::{modes, swim};
use crate::AppState;
use crate::middleware::forward;

/// The part of `/status` about consensus, from this replica or, on a client, from a voter.
struct ConsensusSummary {
    role: Role,
    leader_id: Option<String>,
    leader_address: Option<String>,
    is_leader: bool,
    initialized: bool,
    voters: Vec<String>,
    learners: Vec<String>,
    unfinished: u64,
    active_runs: u64,
    local_jobs: u64,
}

/// This agent, its peers, membership and consensus.
pub(crate) async fn status(State(app): State<AppState>) -> Json<Status> {
    let summary = match &app.requests.consensus {
        Some(_) => of_replica(&app),
        None => of_client(&app).await,
    };
    let members = app.requests.gossip.members();
    let SwimSummary { members: _, alive, suspected, failed } = swim::summary(&members);
    let is_alive = |voter: &&String| {
        let member = members.iter().find(|member| member.node_id.as_str() == voter.as_str());
        member.is_some_and(|member| member.state == MemberState::Alive)
    };
    let voters_alive = count(summary.voters.iter().filter(is_alive).count());
    let quorum = count(summary.voters.len() / 2 + 1);
    let profile = app.requests.gossip.profile();
    let health = app.requests.gossip.health();
    let mode = modes::running(&app.requests);
    Json(Status {
        node_id: app.requests.node_id.to_string(),
        role: summary.role,
        leader_id: summary.leader_id,
        alive_peers: alive,
        voter_quorum_size: quorum,
        voters_alive,
        voter_quorum_ok: !summary.voters.is_empty() && voters_alive >= quorum,
        voter_node_ids: summary.voters,
        learner_node_ids: Some(summary.learners),
        warnings: app.requests.warnings(),
        peers: swim::peers(&app, &members).await,
        http: swim::http_section(&app),
        swim_raft: SwimRaft {
            membership_mode: swim::mode(profile.mode),
            consensus_mode: convert::mode::consensus(mode.modes.consensus),
            phase: mode.modes.phase(),
            differing: modes::differing(&app).await,
            swim: SwimSection {
                enabled: profile.has_swim(),
                available: true,
                started: health.swim.is_some(),
                alive_count: alive,
                suspected_count: suspected,
                failed_count: failed,
            },
            raft: RaftSection {
                enabled: app.requests.consensus.is_some()
                    && mode.modes.consensus != ConsensusMode::Bully,
                available: true,
                initialized: summary.initialized,
                is_leader: summary.is_leader,
                leader_address: summary.leader_address,
                work_queue_size: summary.unfinished,
                pending_jobs: summary.active_runs,
            },
            hybrid_status: HybridStatus {
                swim_fallback_active: health.is_fallback,
                raft_fallback_active: mode.is_fallback,
            },
        },
        local_jobs: u32::try_from(summary.local_jobs).unwrap_or(u32::MAX),
        version: VERSION.to_owned(),
        build: Some(ProgramBuild::current()),
        format: app.requests.consensus.as_ref().map(|replica| replica.read(Machine::format)),
        uptime_seconds: app.requests.clock.monotonic().as_secs_f64(),
        joining: app.requests.joining.borrow().clone(),
        problem: app.requests.problem(),
        low_disks: app.requests.consensus.as_ref().map(low_disks).unwrap_or_default(),
        refuses_new_work: app.requests.consensus.as_ref().and_then(refuses_new_work),
        data_at_risk: app.requests.consensus.as_ref().and_then(data_at_risk),
        near_limits: app.requests.consensus.as_ref().map(near_limits).unwrap_or_default(),
    })
}

fn low_disks(consensus: &Consensus) -> Vec<LowDisk> {
    let seen = consensus.low_disks().into_iter();
    seen.map(|it| LowDisk { node_id: it.node_id.to_string(), free_bytes: it.free_bytes }).collect()
}

fn data_at_risk(consensus: &Consensus) -> Option<String> {
    consensus.read(|machine| machine.catalog().alarm()).in_words()
}

fn near_limits(consensus: &Consensus) -> Vec<NearLimit> {
    consensus.read(Machine::near_limits).iter().map(convert::near_limits::near_limit).collect()
}

fn refuses_new_work(consensus: &Consensus) -> Option<String> {
    let leads = consensus.leadership().borrow().is_leader;
    if leads { consensus.admit().err().map(|full| full.to_string()) } else { None }
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Items that a node has started, and those that it is about to.
pub(crate) fn held_by(machine: &Machine, node_id: &NodeId) -> u64 {
    machine.held_by(node_id).count() as u64
}

fn of_replica(app: &AppState) -> ConsensusSummary {
    let Some(consensus) = &app.requests.consensus else {
        return unknown();
    };
    let status = consensus.status();
    let (unfinished, active_runs, local_jobs) = consensus.read(|machine| {
        let active_runs = machine.active_runs().count() as u64;
        (machine.counts().unfinished(), active_runs, held_by(machine, &app.requests.node_id))
    });
    let is_leader = consensus.leadership().borrow().is_leader;
    ConsensusSummary {
        role: convert::role(status.role),
        leader_id: status.leader.as_ref().map(|leader| leader.node_id.to_string()),
        leader_address: status.leader.as_ref().map(|leader| leader.raft_address.clone()),
        is_leader,
        initialized: status.initialized,
        voters: status.voters.iter().map(|voter| voter.node_id.to_string()).collect(),
        learners: status.learners.iter().map(|it| it.node_id.to_string()).collect(),
        unfinished,
        active_runs,
        local_jobs,
    }
}

async fn of_client(app: &AppState) -> ConsensusSummary {
    let Some(status) = forward::ask_replica::<RaftStatus>(app, "/raft/status").await else {
        return unknown();
    };
    let work = forward::ask_replica::<RaftStats<WorkStats>>(app, "/raft/work").await;
    let unfinished = work.map(|work| work.stats.pending + work.stats.claimed + work.stats.running);
    let jobs = forward::ask_replica::<RaftStats<JobStats>>(app, "/raft/jobs").await;
    let jobs = jobs.map(|jobs| jobs.stats).unwrap_or_default();
    ConsensusSummary {
        leader_id: status.leader_id,
        leader_address: status.work_queue.leader_address,
        initialized: status.raft_initialized,
        voters: status.voters,
        learners: status.learners,
        unfinished: unfinished.unwrap_or(0),
        active_runs: jobs.active_runs,
        local_jobs: jobs.by_node.get(app.requests.node_id.as_str()).map_or(0, |own| own.active),
        ..unknown()
    }
}

fn unknown() -> ConsensusSummary {
    ConsensusSummary {
        role: Role::Client,
        leader_id: None,
        leader_address: None,
        is_leader: false,
        initialized: false,
        voters: Vec::new(),
        learners: Vec::new(),
        unfinished: 0,
        active_runs: 0,
        local_jobs: 0,
    }
}
