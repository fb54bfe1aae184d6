//! Tournaments in one call. Each is a run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::id::{NodeId, RunId};
use ringrift_core::machine::Machine;
use ringrift_core::queue::{capability, work_type};
use ringrift_core::run::{self as core, Run};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::job::{
    CancelTournament, CancelledJob, StartSshTournament, StartTournament, TournamentQuery,
    TournamentState,
};
use ringrift_wire::problem::Problem;
use ringrift_wire::run::{RunSpec, TournamentSpec};

use super::jobs;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;
use crate::v1::runs;

/// Nodes that a reply names. A caller wants to know whether there are any, and which.
const WORKERS_MAX: usize = 100;
/// Tournaments of one list: each needs its ratings fitted.
const LIST_MAX: usize = 100;

/// Submits a tournament. Without an id it gets a new one.
#[utoipa::path(
    post, path = "/tournament/start", operation_id = "tournament_start", tag = "tournament",
    request_body = StartTournament,
    responses((status = 200, body = TournamentState), (status = "default", body = Problem))
)]
pub(crate) async fn start(
    State(requests): State<Arc<Requests>>,
    JsonBody(start): JsonBody<StartTournament>,
) -> Answer<TournamentState> {
    begin(&requests, start, BTreeSet::new()).await
}

/// Submits a tournament whose pairs need nodes with these capabilities.
async fn begin(
    requests: &Requests,
    start: StartTournament,
    capabilities: BTreeSet<String>,
) -> Answer<TournamentState> {
    let StartTournament { job_id, queue, contestants, play, pairs, resources } = start;
    let id = runs::id_or_new("job_id", job_id, "tournament")?;
    let spec = RunSpec::Tournament(TournamentSpec {
        contestants,
        play,
        pairs,
        gauntlet: false,
        resources,
    });
    let mut spec = convert::run::spec("", &id, spec)?;
    if let core::RunSpec::Tournament(tournament) = &mut spec {
        tournament.play.capabilities = capabilities;
    }
    let accepted = runs::submit_alone(requests, id.clone(), &queue, spec, "").await;
    let Json(_) = accepted.map_err(jobs::job_field)?;
    let state = runs::submitted(requests, &id, |machine, run| {
        convert::job::tournament(machine, run, workers(requests, machine, run))
    });
    Ok(Json(state.map_err(jobs::job_field)??))
}

/// A tournament: its progress and its table. Without `job_id`, the reply has the 100 newest tournaments by id.
#[utoipa::path(
    get, path = "/tournament/status", operation_id = "tournament_status", tag = "tournament",
    params(TournamentQuery),
    responses((status = 200, body = TournamentState), (status = "default", body = Problem))
)]
pub(crate) async fn status(
    State(requests): State<Arc<Requests>>,
    UrlQuery(TournamentQuery { job_id }): UrlQuery<TournamentQuery>,
) -> Answer<TournamentState> {
    let id: RunId = convert::id("job_id", &job_id)?;
    let state = requests.view(|machine| {
        let run = machine.run(&id).ok_or_else(|| jobs::unknown(&id))?;
        convert::job::tournament(machine, run, workers(&requests, machine, run))
    });
    Ok(Json(state.await??))
}

/// The newest tournaments, or only those that are played over SSH.
pub(super) async fn all(
    requests: &Requests,
    only_ssh: bool,
) -> Result<BTreeMap<String, TournamentState>, Failure> {
    let is_wanted = |run: &&Run| {
        matches!(&run.spec, core::RunSpec::Tournament(spec) if !spec.has_duels
            && (!only_ssh || spec.play.capabilities.iter().any(|it| it.starts_with(capability::OVER_SSH))))
    };
    let states = requests.view(|machine| {
        let state = |run| convert::job::tournament(machine, run, workers(requests, machine, run));
        let newest = machine.runs().filter(is_wanted).take(LIST_MAX);
        newest.map(|run| Ok((run.id.to_string(), state(run)?))).collect()
    });
    states.await?
}

/// Submits a tournament that is played on machines without an agent of their own: those of `ringrift-agent --ssh`.
#[utoipa::path(
    post, path = "/tournament/ssh_start", operation_id = "tournament_ssh_start", tag = "tournament",
    request_body = StartSshTournament,
    responses((status = 200, body = TournamentState), (status = "default", body = Problem))
)]
pub(crate) async fn ssh_start(
    State(requests): State<Arc<Requests>>,
    JsonBody(StartSshTournament { hosts, tournament }): JsonBody<StartSshTournament>,
) -> Answer<TournamentState> {
    let now = requests.clock.monotonic();
    let known = requests.claims.with_capability(capability::OVER_SSH, now);
    let capabilities = capability::on_ssh_hosts(&known, &chosen(&known, &hosts)?);
    begin(&requests, tournament, capabilities).await.map_err(|failure| {
        failure.rename(|field| match field {
            "hosts" | "play.capabilities" => "hosts".to_owned(),
            field => format!("tournament.{field}"),
        })
    })
}

/// A tournament that was started by `/tournament/ssh_start`, or any other.
#[utoipa::path(
    get, path = "/tournament/ssh_status", operation_id = "tournament_ssh_status", tag = "tournament",
    params(TournamentQuery),
    responses((status = 200, body = TournamentState), (status = "default", body = Problem))
)]
pub(crate) async fn ssh_status(
    requests: State<Arc<Requests>>,
    query: UrlQuery<TournamentQuery>,
) -> Answer<TournamentState> {
    status(requests, query).await
}

/// Cancels a tournament. The games that run end at once.
#[utoipa::path(
    post, path = "/tournament/ssh_cancel", operation_id = "tournament_ssh_cancel", tag = "tournament",
    request_body = CancelTournament,
    responses((status = 200, body = CancelledJob), (status = "default", body = Problem))
)]
pub(crate) async fn ssh_cancel(
    requests: State<Arc<Requests>>,
    JsonBody(CancelTournament { job_id }): JsonBody<CancelTournament>,
) -> Answer<CancelledJob> {
    jobs::cancel(requests, Path(job_id)).await
}

/// The names in a request, if all of these machines are reached now.
fn chosen(known: &BTreeSet<NodeId>, hosts: &[String]) -> Result<BTreeSet<NodeId>, Failure> {
    if known.is_empty() {
        let problem = "there is no machine yet; start an agent with --ssh USER@HOST";
        return Err(Failure::invalid("hosts", problem));
    }
    let found = |host: &String| {
        known.iter().find(|node| node.as_str() == host).cloned().ok_or_else(|| {
            let names: Vec<&str> = known.iter().map(NodeId::as_str).collect();
            let problem =
                format!("{host:?} is not reached over SSH now; these are: {}", names.join(", "));
            Failure::invalid("hosts", problem)
        })
    };
    hosts.iter().map(found).collect()
}

/// The first nodes that claim pairs of this tournament, by name.
fn workers(requests: &Requests, machine: &Machine, run: &Run) -> Vec<String> {
    let claimers = requests.claimers(machine);
    let needs = run.spec.needs().capabilities;
    let players = claimers.iter().filter(|claimer| {
        claimer.takes(work_type::PAIR) && capability::meets(&claimer.capabilities, &needs)
    });
    let nodes: BTreeSet<_> = players.map(|claimer| &claimer.node).collect();
    nodes.into_iter().take(WORKERS_MAX).map(ToString::to_string).collect()
}
