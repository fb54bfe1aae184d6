//! Runs: submitting, watching and cancelling them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Refusal, Reply};
use ringrift_core::id::{Owner, RunId, WorkId};
use ringrift_core::machine::Machine;
use ringrift_core::run::change::RunChange;
use ringrift_core::run::{Run, RunSpec};
use ringrift_core::training::TrainingChange;
use ringrift_core::usage::UsageChange;
use ringrift_node::requests::convert::loops::LoopStart;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::{
    ChangeRun, DisownQuery, Disowned, IF_PROMOTED, LedgerPage, LedgerQuery, OwnedQuery, OwnedRun,
    OwnedRuns, RunList, RunQuery, RunSpec as WireSpec, RunStatus, RunsQuery, Submit, SubmitOutcome,
    Submitted,
};
use ringrift_wire::usage::Budget;

use super::{books, isolation, lineage, tables, training_specs};
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Runs of one list: each needs its figures computed.
pub(crate) const LIST_MAX: u32 = 1_000;
/// Runs of one list whose reason to wait is found out.
const EXPLAINED_MAX: usize = 100;
/// Pairs of one page of a ledger.
pub(crate) const LEDGER_PAGE_MAX: u32 = 10_000;

/// Submits a run, which may be a Training or an Optimization. The same run under the same id again is harmless.
#[utoipa::path(
    post, path = "/runs", operation_id = "run_submit", tag = "runs",
    request_body = Submit,
    responses((status = 200, body = Submitted), (status = "default", body = Problem))
)]
pub(crate) async fn submit(
    State(app): State<AppState>,
    JsonBody(submit): JsonBody<Submit>,
) -> Answer<Submitted> {
    register(app, submit, None).await
}

/// Submits a Job, gauntlet or tournament in place of the ended run with its id. That run and its results are forgotten only if
/// the new one is accepted. The new run has neither an owner nor a pool.
#[utoipa::path(
    post, path = "/runs/{run_id}/replace", operation_id = "run_replace", tag = "runs",
    params(("run_id" = String, Path, description = "The run.")),
    request_body = Submit,
    responses((status = 200, body = Submitted), (status = "default", body = Problem))
)]
pub(crate) async fn replace(
    State(app): State<AppState>,
    Path(run_id): Path<String>,
    session: SessionSlot,
    JsonBody(submit): JsonBody<Submit>,
) -> Answer<Submitted> {
    if submit.run_id != run_id {
        return Err(Failure::invalid("run_id", "must be the same in the path and in the body"));
    }
    if submit.owner.is_some() {
        return Err(Failure::invalid("owner", "is not for a run that replaces another"));
    }
    if matches!(submit.spec, WireSpec::Training(_) | WireSpec::Optimization(_)) {
        return Err(Failure::invalid("spec", "must be a Job, a gauntlet or a tournament"));
    }
    register(app, submit, Some(session)).await
}

/// `replacement` is as in [`SubmissionOrigin`].
async fn register(
    app: AppState,
    submit: Submit,
    replacement: Option<SessionSlot>,
) -> Answer<Submitted> {
    let requests = Arc::clone(&app.requests);
    let run = convert::id("run_id", &submit.run_id)?;
    let budget = budget_command(&requests, &run, submit.budget)?;
    let submitted = register_spec(app, submit, replacement).await?;
    give_budget(&requests, &run, budget).await?;
    Ok(submitted)
}

/// A repeated submission leaves a budget as it is, since somebody may have raised it.
pub(super) async fn give_budget(
    requests: &Requests,
    run: &RunId,
    command: Option<Command>,
) -> Result<(), Failure> {
    if let Some(command) = command
        && requests.view_own(|machine| machine.budget_of(run).is_none())?
    {
        requests.commit(command).await?;
    }
    Ok(())
}

/// The command that gives a new run its budget. It is checked first, so that no run starts whose budget would be refused.
pub(super) fn budget_command(
    requests: &Requests,
    run: &RunId,
    budget: Option<Budget>,
) -> Result<Option<Command>, Failure> {
    let Some(budget) = budget else { return Ok(None) };
    let budget = convert::usage::budget("budget.", budget)?;
    let command = Command::ChangeUsage(UsageChange::SetBudget { run: run.clone(), budget });
    let supported = requests.check_format(std::slice::from_ref(&command));
    supported.map_err(|text| Failure::problem(Code::Unsupported, text).at("budget"))?;
    Ok(Some(command))
}

async fn register_spec(
    app: AppState,
    mut submit: Submit,
    replacement: Option<SessionSlot>,
) -> Answer<Submitted> {
    let requests = Arc::clone(&app.requests);
    lineage::restore_inputs(&app, &submit.spec).await?;
    isolation::admit_run(&requests, &submit).await?;
    if let WireSpec::Training(spec) = &mut submit.spec
        && spec.initial.games_list.is_some()
    {
        training_specs::expand_games(&app, "spec.training.initial.games_list", &mut spec.initial)
            .await?;
        isolation::admit_run(&requests, &submit).await?;
    }
    let Submit {
        run_id,
        queue,
        owner,
        cluster_id,
        after,
        pool,
        train_pool,
        prepare_pool,
        budget: _,
        mut spec,
    } = submit;
    let run = convert::id("run_id", &run_id)?;
    let owner = owner.map(|owner| convert::id("owner", &owner)).transpose()?;
    if let Some(wanted) = cluster_id {
        // A cluster keeps its name for ever, so the answer still holds when the run is committed.
        let ours = requests.replica()?.read(|machine: &Machine| machine.cluster_id().to_owned());
        if wanted != ours {
            let text = format!("run {run_id} is for cluster {wanted}, and this is cluster {ours}");
            let problem = Failure::problem(Code::OtherCluster, text);
            return Err(problem.at("cluster_id"));
        }
    }
    let (after, tests) = awaited(&after)?;
    let is_training = matches!(spec, WireSpec::Training(_));
    for (field, own_pool) in [("train_pool", &train_pool), ("prepare_pool", &prepare_pool)] {
        if own_pool.is_some() && !is_training {
            return Err(Failure::invalid(field, "is for a Training only"));
        }
    }
    if !after.is_empty() && (is_training || matches!(spec, WireSpec::Optimization(_))) {
        return Err(Failure::invalid("after", "is not for a Training or an Optimization"));
    }
    let book = books::index_in(&app, &mut spec).await?;
    isolation::grant(&requests, pool.as_deref(), Vec::from_iter(book)).await?;
    let start = LoopStart {
        id: run,
        queue: convert::id("queue", &queue)?,
        owner,
        pool,
        train_pool,
        prepare_pool,
    };
    let command = match spec {
        WireSpec::Training(spec) => start.training(*spec)?,
        WireSpec::Optimization(spec) => start.optimization(*spec)?,
        spec @ (WireSpec::Job(_) | WireSpec::Gauntlet(_) | WireSpec::Tournament(_)) => {
            let LoopStart { id, owner, pool, .. } = start;
            let mut spec = tables::spec(&app, &id, spec).await?;
            pool.iter().try_for_each(|pool| convert::run::put_into_pool(&mut spec, pool))?;
            isolation::grant(&requests, pool.as_deref(), tables::blobs_of(&spec)).await?;
            return submit_spec(
                &requests,
                id,
                &queue,
                spec,
                SubmissionOrigin { owner, after, tests, replacement },
                "spec",
            )
            .await;
        }
    };
    if let Command::ChangeTraining { change: TrainingChange::Start { spec, .. }, .. } = &command {
        training_specs::admit_archive(&app, "spec.training.archive", spec)?;
    }
    accepted(&requests, run_id, requests.commit(command).await?)
}

/// The runs that `after` names, and those of them that must promote.
fn awaited(words: &[String]) -> Result<(Vec<RunId>, Vec<RunId>), Failure> {
    let mut after = Vec::new();
    let mut tests = Vec::new();
    for word in words {
        let (id, must_promote) = match word.strip_suffix(IF_PROMOTED) {
            Some(id) => (id, true),
            None => (word.as_str(), false),
        };
        if id.contains('=') {
            let problem = format!("must be RUN or RUN{IF_PROMOTED}, but is {word:.200?}");
            return Err(Failure::invalid("after", problem));
        }
        let id: RunId = convert::id("after", id)?;
        if must_promote {
            tests.push(id.clone());
        }
        after.push(id);
    }
    Ok((after, tests))
}

/// The words of a caller about a run, beside its spec.
#[derive(Debug, Default)]
struct SubmissionOrigin {
    /// The program that must learn how it ends.
    owner: Option<Owner>,
    /// The runs that must end first.
    after: Vec<RunId>,
    /// Those of them that must promote.
    tests: Vec<RunId>,
    /// The session of the request, if the run replaces an ended one. Without it, a repeat would replace the new run too.
    replacement: Option<SessionSlot>,
}

/// Registers a checked spec that has no owner and waits for no other run.
pub(crate) async fn submit_alone(
    requests: &Requests,
    run: RunId,
    queue: &str,
    spec: RunSpec,
    path: &str,
) -> Answer<Submitted> {
    submit_spec(requests, run, queue, spec, SubmissionOrigin::default(), path).await
}

/// Registers a checked spec. `path` is where the spec stands in the caller's body.
async fn submit_spec(
    requests: &Requests,
    run: RunId,
    queue: &str,
    spec: RunSpec,
    SubmissionOrigin { owner, after, tests, replacement }: SubmissionOrigin,
    path: &str,
) -> Answer<Submitted> {
    let run_id = run.to_string();
    if run_id.parse::<WorkId>().is_ok() {
        let problem = format!("must not be the name of a work item, such as {run_id}");
        return Err(Failure::invalid("run_id", problem));
    }
    let queue = convert::id("queue", queue)?;
    let in_spec = |failure: Failure| {
        failure.rename(|field| match (field, path) {
            ("run_id" | "queue" | "after" | "pool", _) | (_, "") => field.to_owned(),
            (field, path) => format!("{path}.{field}"),
        })
    };
    let command = match (replacement, owner) {
        (Some(session), _) => session.wrap(Command::ReplaceRun { run, queue, spec, after, tests }),
        (None, owner) if !tests.is_empty() => {
            Command::SubmitRunAfterTests { run, queue, spec, owner, after, tests }
        }
        // Older agents know the other two commands only.
        (None, owner) if !after.is_empty() => {
            Command::SubmitRunAfter { run, queue, spec, owner, after }
        }
        (None, Some(owner)) => Command::SubmitOwnedRun { run, queue, spec, owner },
        (None, None) => Command::SubmitRun { run, queue, spec },
    };
    accepted(requests, run_id, requests.commit(command).await.map_err(in_spec)?)
}

fn accepted(requests: &Requests, run_id: String, reply: Reply) -> Answer<Submitted> {
    match reply {
        Reply::RunAccepted { fresh } => Ok(Json(Submitted {
            success: true,
            node_id: requests.node_id.to_string(),
            run_id,
            status: if fresh { SubmitOutcome::Accepted } else { SubmitOutcome::Exists },
        })),
        other => Err(Failure::unexpected(&other)),
    }
}

/// Remembered runs, newest first.
#[utoipa::path(
    get, path = "/runs", operation_id = "run_list", tag = "runs",
    params(RunsQuery),
    responses((status = 200, body = RunList), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    UrlQuery(RunsQuery { limit, active, loops }): UrlQuery<RunsQuery>,
) -> Answer<RunList> {
    let lines = convert::page("limit", limit, LIST_MAX)?;
    let is_of_queue = isolation::own_queue() != isolation::own_namespace();
    let runs = requests.view(|machine| {
        let wanted = machine.runs().filter(|run| !active || run.ended.is_none());
        let wanted = wanted.filter(|run| isolation::may_see(machine, &run.id));
        if !loops || is_of_queue {
            return statuses(&requests, machine, wanted.take(lines));
        }
        let children = children_of_loops(machine);
        let others = wanted.filter(|run| !children.contains(&run.id));
        let mut all = loop_statuses(&requests, machine);
        all.retain(|it| !active || it.ended_at.is_none());
        all.extend(statuses(&requests, machine, others.take(lines)));
        all.sort_by(|a, b| b.submitted_at.total_cmp(&a.submitted_at));
        all.truncate(lines);
        all
    });
    let runs = runs.await?;
    Ok(Json(RunList { count: runs.len(), runs }))
}

/// The runs that Trainings and Optimizations have submitted.
pub(crate) fn children_of_loops(machine: &Machine) -> BTreeSet<&RunId> {
    let of_trainings = machine.trainings().values().flat_map(|it| machine.runs_of(it));
    let of_optimizations = machine.optimizations().values().filter_map(|it| machine.run_of(it));
    of_trainings.chain(of_optimizations).map(|run| &run.id).collect()
}

/// All Trainings and Optimizations as runs.
pub(crate) fn loop_statuses(requests: &Requests, machine: &Machine) -> Vec<RunStatus> {
    let ids = machine.trainings().keys().chain(machine.optimizations().keys());
    ids.filter(|id| isolation::may_see(machine, id))
        .filter_map(|id| status(requests, machine, id).ok())
        .collect()
}

/// Runs as callers see them, the first ones with the reason for which they wait.
pub(crate) fn statuses<'a>(
    requests: &Requests,
    machine: &'a Machine,
    runs: impl Iterator<Item = &'a Run>,
) -> Vec<RunStatus> {
    let claimers = requests.claimers(machine);
    let explainer = requests.explainer(machine, &claimers);
    let mut explained = 0;
    let status = |run: &Run| {
        let mut waits = match machine.why_no_items(run) {
            Some(reason) => vec![reason],
            None => {
                let first = if explained < EXPLAINED_MAX {
                    machine.first_held_up(&run.id).or_else(|| machine.first_caller(&run.id))
                } else {
                    None
                };
                explained += usize::from(first.is_some());
                first.map(|item| explainer.why(item)).unwrap_or_default()
            }
        };
        if let Some(setup) =
            machine.setting_up(&run.id, None).filter(|setup| !waits.contains(setup))
        {
            let is_cause =
                machine.run_items(&run.id).running == 0 && !machine.is_suspended(&run.id);
            waits.insert(if is_cause { 0 } else { waits.len() }, setup);
        }
        let left_out = explainer.left_out(&run.spec).iter().map(ToString::to_string).collect();
        RunStatus { left_out, ..convert::run::status(machine, run, &waits) }
    };
    runs.map(status).collect()
}

/// One run: progress, figures, outcome.
#[utoipa::path(
    get, path = "/runs/{run_id}", operation_id = "run_get", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), RunQuery),
    responses((status = 200, body = RunStatus), (status = "default", body = Problem))
)]
pub(crate) async fn get(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    UrlQuery(RunQuery { wait_seconds, settled }): UrlQuery<RunQuery>,
) -> Answer<RunStatus> {
    let id = convert::id("run_id", &run_id)?;
    let wait = convert::wait("wait_seconds", wait_seconds)?;
    if !wait.is_zero() {
        let _place = requests.place_to_wait()?;
        tokio::select! {
            ended = until_ended(&requests, &id, wait) => ended?,
            moved = until_settled(&requests, &id, settled), if settled.is_some() => moved?,
        }
    }
    status_of(&requests, id).await
}

/// Waits until the number of a Job's done and failed tasks is not the `known` one.
async fn until_settled(requests: &Requests, id: &RunId, known: Option<u64>) -> Result<(), Failure> {
    let replica = requests.replica()?;
    let count = |machine: &Machine| {
        machine.run(id).map(|it| u64::from(it.ledger.tasks_done) + it.failures_count)
    };
    let mut applied = replica.applied();
    while replica.read(count) == known && applied.changed().await.is_ok() {}
    Ok(())
}

/// Waits until a run has ended, but no longer than `wait`.
pub(crate) async fn until_ended(
    requests: &Requests,
    id: &RunId,
    wait: Duration,
) -> Result<(), Failure> {
    let replica = requests.replica()?;
    let is_active = |machine: &Machine| match machine.run(id) {
        Some(run) => run.ended.is_none(),
        None => status(requests, machine, id).is_ok_and(|it| it.ended_at.is_none()),
    };
    // The end of a run is an event.
    let mut last_event = replica.last_event();
    let ended = async { while replica.read(is_active) && last_event.changed().await.is_ok() {} };
    tokio::select! {
        () = ended => {}
        () = tokio::time::sleep(wait) => {}
        () = requests.stopping.cancelled() => {}
    }
    Ok(())
}

pub(super) async fn status_of(requests: &Requests, id: RunId) -> Answer<RunStatus> {
    Ok(Json(requests.view(|machine| status(requests, machine, &id)).await??))
}

/// One run as callers see it.
pub(crate) fn status(
    requests: &Requests,
    machine: &Machine,
    id: &RunId,
) -> Result<RunStatus, Failure> {
    let found = statuses(requests, machine, machine.run(id).into_iter()).pop();
    let of_loop = || {
        convert::loops::status(machine, id, machine.now(), requests.step_problem(id), |runs| {
            statuses(requests, machine, runs.into_iter())
        })
    };
    found.or_else(of_loop).ok_or_else(|| Refusal::UnknownRun(id.clone()).into())
}

/// The id that a caller chose, or a new one such as `job-3f0c9a61d2b87e54`.
pub(crate) fn id_or_new(field: &str, chosen: Option<String>, kind: &str) -> Result<RunId, Failure> {
    let text = match chosen {
        Some(chosen) => chosen,
        None => {
            let number = getrandom::u64().map_err(|error| {
                Failure::internal(format!("cannot draw a random number for a new id: {error}"))
            })?;
            format!("{kind}-{number:016x}")
        }
    };
    convert::id(field, &text)
}

/// Looks at a run that this agent has just submitted. Its own replica has the run, even if another agent leads by
/// now.
pub(crate) fn submitted<R>(
    requests: &Requests,
    id: &RunId,
    look: impl FnOnce(&Machine, &Run) -> R,
) -> Result<R, Failure> {
    let found = requests.replica()?.read(|machine| machine.run(id).map(|run| look(machine, run)));
    found.ok_or_else(|| Refusal::UnknownRun(id.clone()).into())
}

/// Every accepted pair, match-up by match-up in index order.
#[utoipa::path(
    get, path = "/runs/{run_id}/ledger", operation_id = "run_ledger", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), LedgerQuery),
    responses((status = 200, body = LedgerPage), (status = "default", body = Problem))
)]
pub(crate) async fn ledger(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    UrlQuery(LedgerQuery { offset, limit }): UrlQuery<LedgerQuery>,
) -> Answer<LedgerPage> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let lines = convert::page("limit", limit, LEDGER_PAGE_MAX)?;
    let page = requests
        .view(|machine| machine.run(&id).map(|run| convert::run::ledger(run, offset, lines)));
    let page = page.await?;
    Ok(Json(page.ok_or_else(|| Failure::from(Refusal::UnknownRun(id)))?))
}

/// Changes an active run: suspends it or lets it go on, or gives it another parallelism or priority.
#[utoipa::path(
    patch, path = "/runs/{run_id}", operation_id = "run_change", tag = "runs",
    params(("run_id" = String, Path, description = "The run.")),
    request_body = ChangeRun,
    responses((status = 200, body = RunStatus), (status = "default", body = Problem))
)]
pub(crate) async fn change(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    session: SessionSlot,
    JsonBody(asked): JsonBody<ChangeRun>,
) -> Answer<RunStatus> {
    let run: RunId = convert::id("run_id", &run_id)?;
    let of_loop = requests.view(|machine| convert::loops::change(machine, &run, &asked)).await?;
    let ChangeRun { version, suspended, parallelism, priority } = asked;
    let change = RunChange { suspended, parallelism, priority };
    let command =
        of_loop.unwrap_or_else(|| Ok(Command::ChangeRun { run: run.clone(), version, change }))?;
    match requests.commit_in(session, command).await? {
        Reply::Done => status_of(&requests, run).await,
        other => Err(Failure::unexpected(&other)),
    }
}

/// Ends a run as cancelled, its items with it.
#[utoipa::path(
    post, path = "/runs/{run_id}/cancel", operation_id = "run_cancel", tag = "runs",
    params(("run_id" = String, Path, description = "The run.")),
    responses((status = 200, body = RunStatus), (status = "default", body = Problem))
)]
pub(crate) async fn cancel(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
) -> Answer<RunStatus> {
    let id: RunId = convert::id("run_id", &run_id)?;
    match requests.commit(Command::CancelRun { run: id.clone() }).await? {
        Reply::Done => status_of(&requests, id).await,
        other => Err(Failure::unexpected(&other)),
    }
}

/// Says that the owner of a run needs it no longer: an active run is cancelled, an ended one may be
/// forgotten, and one that is not known can no longer be submitted. A repeat changes nothing.
#[utoipa::path(
    post, path = "/runs/{run_id}/disown", operation_id = "run_disown", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), DisownQuery),
    responses((status = 200, body = Disowned), (status = "default", body = Problem))
)]
pub(crate) async fn disown(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    UrlQuery(DisownQuery { delete_champion }): UrlQuery<DisownQuery>,
) -> Answer<Disowned> {
    let run: RunId = convert::id("run_id", &run_id)?;
    if let Some(first) = requests.view(|it| it.before_disowning(&run, delete_champion)).await? {
        requests.commit(first).await?;
    }
    match requests.commit(Command::DisownRun { run }).await? {
        Reply::Done => Ok(Json(Disowned { run_id })),
        other => Err(Failure::unexpected(&other)),
    }
}

/// The runs that are kept for their owners, active and ended: at most as many as runs are kept at all.
#[utoipa::path(
    get, path = "/owned_runs", operation_id = "run_owners", tag = "runs",
    params(OwnedQuery),
    responses((status = 200, body = OwnedRuns), (status = "default", body = Problem))
)]
pub(crate) async fn owned(
    State(requests): State<Arc<Requests>>,
    UrlQuery(query): UrlQuery<OwnedQuery>,
) -> Answer<OwnedRuns> {
    let runs = requests.view(|machine| {
        let runs = machine.owned_runs().filter(|(id, _)| query.loops || machine.run(id).is_some());
        runs.map(|(run, owner)| OwnedRun { run_id: run.to_string(), owner: owner.to_string() })
            .collect()
    });
    Ok(Json(OwnedRuns { runs: runs.await? }))
}
