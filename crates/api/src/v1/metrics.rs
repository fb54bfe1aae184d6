//! Metrics: the figures of this agent at the moment of a scrape.

use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use ringrift_consensus::{Consensus, Role, standstill};
use ringrift_core::machine::{Machine, Wanted};
use ringrift_core::queue::waits::Waits;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::metrics::{Figures, ReplicaFigures};
use ringrift_telemetry::metrics::{CONTENT_TYPE, Histogram};
use ringrift_wire::problem::Problem;

use super::raft::type_label;
use super::status::held_by;
use super::{queue, swim};
use crate::AppState;

/// Metrics in Prometheus' text form.
#[utoipa::path(
    get, path = "/metrics", operation_id = "metrics", tag = "status",
    responses(
        (status = 200, body = String, content_type = "text/plain"),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn metrics(State(app): State<AppState>) -> Result<Response, Failure> {
    let requests = &*app.requests;
    let summary = swim::summary(&requests.gossip.members());
    let figures = Figures {
        uptime: requests.clock.monotonic(),
        waiting_claims: requests.claims.waiting(),
        streams: app.port.streams.open(),
        members: [
            ("alive", summary.alive),
            ("suspected", summary.suspected),
            ("failed", summary.failed),
        ],
        replica: requests.consensus.as_ref().map(|consensus| of_replica(&app, consensus)),
    };
    let text = requests.metrics.scrape(figures);
    let text = text.map_err(|error| Failure::internal(error.to_string()))?;
    Ok(([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response())
}

fn of_replica(AppState { requests, port }: &AppState, consensus: &Consensus) -> ReplicaFigures {
    let (ahead, back) = consensus.take_clock_jumps();
    let status = consensus.status();
    let is_leader = consensus.leadership().borrow().is_leader;
    let explain = |machine: &Machine| {
        let claimers = requests.claimers(machine);
        requests.explainer(machine, &claimers).counts().into_iter().collect()
    };
    // `apply` waits while the machine is read, so the longest part has a read of its own.
    let pending = if status.role == Role::Leader { consensus.read(explain) } else { Vec::new() };
    let low_disks = consensus.low_disks().len();
    let refuses_new_work = is_leader && consensus.admit().is_err();
    consensus.read(|machine| ReplicaFigures {
        clock_jumps: [("ahead", ahead), ("back", back)],
        standstill: standstill(),
        is_leader,
        low_disks,
        alarm: machine.catalog().alarm(),
        backup_age: port.archiver.backup_age(machine.catalog()),
        refuses_new_work,
        positions: [
            ("term", status.term),
            ("last_log_index", status.last_log_index),
            ("applied_index", status.applied.index),
        ],
        items: queue::by_status(machine.counts()),
        waits: machine.waits().map(of_waits).collect(),
        runs_active: machine.active_runs().count(),
        local_jobs: held_by(machine, &requests.node_id),
        pending,
        wanted: if is_leader { wanted(machine) } else { Vec::new() },
    })
}

fn wanted(machine: &Machine) -> Vec<(String, Wanted)> {
    let queues = machine.wanted().into_iter();
    queues.map(|(queue, wanted)| (queue.to_string(), wanted)).collect()
}

/// The metric for the waits of one work type.
fn of_waits((work_type, waits): (&str, &Waits)) -> Histogram {
    let mut buckets: Vec<(f64, u64)> =
        waits.cumulative().map(|(bound, sum)| (bound.0 as f64 / 1_000.0, sum)).collect();
    // The last bound is beyond all, as the text form says by itself.
    buckets.pop();
    let sum = waits.total().0 as f64 / 1_000.0;
    Histogram { label: type_label(work_type), buckets, sum, count: waits.len() }
}
