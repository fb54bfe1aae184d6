//! Consensus as this replica sees it; a client shows a voter's view.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_consensus::{Consensus, ConsensusStatus, Member, Role};
use ringrift_core::machine::{Counts, Machine, OTHER_TYPES};
use ringrift_core::mode::ConsensusMode;
use ringrift_core::queue::pool;
use ringrift_core::queue::waits::Waits;
use ringrift_core::time::Span;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::Problem;
use ringrift_wire::status::{
    ClusterHealth, JobStats, NodeJobs, RaftStats, RaftStatus, Readiness, WaitStats, WorkStats,
};

use super::members;
use crate::middleware::reply::Answer;

fn readiness(replica: &Consensus, status: &ConsensusStatus) -> Readiness {
    Readiness {
        // openraft goes on naming a leader that is out of reach.
        is_ready: status.leader.is_some() && replica.out_of_touch().is_none(),
        is_leader: status.role == Role::Leader,
        leader_address: status.leader.as_ref().map(|leader| leader.raft_address.clone()),
    }
}

fn names(members: &[Member]) -> Vec<String> {
    members.iter().map(|member| member.node_id.to_string()).collect()
}

/// Whether the replicated parts are ready, and how far this replica is.
#[utoipa::path(
    get, path = "/raft/status", operation_id = "raft_status", tag = "status",
    responses((status = 200, body = RaftStatus), (status = "default", body = Problem))
)]
pub(crate) async fn status(State(requests): State<Arc<Requests>>) -> Answer<RaftStatus> {
    let replica = requests.replica()?;
    let status = replica.status();
    let outlook = replica.outlook();
    let readiness = readiness(replica, &status);
    let mode = super::modes::running(&requests).modes.consensus;
    let health = match (status.initialized, &status.stopped, readiness.is_ready) {
        (false, _, _) => ClusterHealth::Disabled,
        (true, Some(_), _) | (true, None, false) => ClusterHealth::Unavailable,
        (true, None, true) => ClusterHealth::Healthy,
    };
    Ok(Json(RaftStatus {
        node_id: requests.node_id.to_string(),
        raft_enabled: mode != ConsensusMode::Bully,
        pysyncobj_available: true,
        raft_initialized: status.initialized,
        consensus_mode: convert::mode::consensus(mode),
        work_queue: readiness.clone(),
        job_assignments: readiness,
        cluster_health: health,
        leader_id: status.leader.as_ref().map(|leader| leader.node_id.to_string()),
        raft_id: Some(format!("{:016x}", replica.raft_id())),
        term: status.term,
        contact_age_seconds: replica.contact_age().as_secs_f64(),
        applied_index: status.applied.index,
        last_log_index: status.last_log_index,
        format: replica.read(Machine::format),
        voters: names(&status.voters),
        learners: names(&status.learners),
        voters_outlook: outlook.map(|outlook| members::sentence(Some(&outlook))),
    }))
}

fn stats<S>(requests: &Requests, look: impl FnOnce(&Machine) -> S) -> Answer<RaftStats<S>> {
    let replica = requests.replica()?;
    let Readiness { is_ready, is_leader, leader_address } = readiness(replica, &replica.status());
    Ok(Json(RaftStats {
        node_id: requests.node_id.to_string(),
        enabled: true,
        is_ready,
        is_leader,
        leader_address,
        stats: replica.read(look),
    }))
}

/// Work items by state, on this replica.
#[utoipa::path(
    get, path = "/raft/work", operation_id = "raft_work", tag = "status",
    responses((status = 200, body = RaftStats<WorkStats>), (status = "default", body = Problem))
)]
pub(crate) async fn work(State(requests): State<Arc<Requests>>) -> Answer<RaftStats<WorkStats>> {
    stats(&requests, |machine| {
        let counts = machine.counts();
        let Counts { delayed, blocked, ready, claimed, running, completed, dead, cancelled } =
            counts;
        WorkStats {
            pending: delayed + blocked + ready,
            claimed,
            running,
            completed,
            failed: dead,
            cancelled,
            total: counts.unfinished() + counts.finished(),
            waits: machine
                .waits()
                .map(|(name, waits)| (type_label(name), of_waits(waits)))
                .collect(),
        }
    })
}

fn of_waits(waits: &Waits) -> WaitStats {
    let seconds = |span: Option<Span>| convert::seconds(span.unwrap_or_default());
    WaitStats {
        claimed: waits.len(),
        p50_seconds: seconds(waits.quantile(500)),
        p99_seconds: seconds(waits.quantile(990)),
        longest_seconds: seconds(Some(waits.longest())),
        total_seconds: seconds(Some(waits.total())),
    }
}

/// The label of a work type in figures.
pub(crate) fn type_label(name: &str) -> String {
    if name == OTHER_TYPES { "*".to_owned() } else { name.to_owned() }
}

/// Job assignments by state and by node, on this replica.
#[utoipa::path(
    get, path = "/raft/jobs", operation_id = "raft_jobs", tag = "status",
    responses((status = 200, body = RaftStats<JobStats>), (status = "default", body = Problem))
)]
pub(crate) async fn jobs(State(requests): State<Arc<Requests>>) -> Answer<RaftStats<JobStats>> {
    stats(&requests, |machine| {
        let counts = machine.counts();
        let Counts {
            delayed: _,
            blocked: _,
            ready: _,
            claimed,
            running,
            completed,
            dead,
            cancelled: _,
        } = counts;
        // This route is open, and the names of runners tell of their tenants.
        let by_node = machine
            .node_totals()
            .into_iter()
            .filter(|(node, _)| pool::of_runner(node.as_str()).is_none());
        let by_node =
            by_node.map(|(node, (active, total))| (node.to_string(), NodeJobs { active, total }));
        JobStats {
            assigned: claimed,
            running,
            completed,
            failed: dead,
            total: claimed + running + completed + dead,
            active_runs: machine.active_runs().count() as u64,
            by_node: by_node.collect(),
        }
    })
}
