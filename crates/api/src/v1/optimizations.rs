//! Optimizations: starting, watching and steering them. The original's routes for CMA-ES are views of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::Command;
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::optimization::{Method, NewRange, Optimization, OptimizationChange};
use ringrift_core::plan::optimization::OptimizationPlan;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::optimization::{
    CmaesQuery, LoopStarted, OptimizationAction, OptimizationList, OptimizationStatus,
    OptimizationSummary, SearchMethod, StartOptimization,
};
use ringrift_wire::problem::{Code, Problem};

use super::{books, runs};
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

const ID: &str = "optimization_id";

fn find(machine: &Machine, id: &RunId) -> Result<Arc<Optimization>, Failure> {
    let unknown =
        || format!("the Optimization {id} is not known; `ringrift optimization ls` lists them");
    machine
        .optimizations()
        .get(id)
        .cloned()
        .ok_or_else(|| Failure::problem(Code::RunUnknown, unknown()).at(ID))
}

async fn summary(requests: &Requests, id: &RunId) -> Answer<OptimizationSummary> {
    Ok(Json(convert::optimization::summary(&*requests.view(|machine| find(machine, id)).await??)))
}

/// An Optimization as this agent's copy has it.
pub(crate) fn status(requests: &Requests, id: &RunId) -> Result<OptimizationStatus, Failure> {
    let now = requests.replica()?.next_moment();
    let seen = requests.view_own(|machine| {
        let it = find(machine, id)?;
        let run = runs::statuses(requests, machine, machine.run_of(&it).into_iter()).pop();
        let why = match machine.plan_optimization(&it, now) {
            OptimizationPlan::Wait(reason) => Some(reason),
            OptimizationPlan::Go(_) | OptimizationPlan::Rest => None,
        };
        let why = convert::usage::exhaustion(machine, id).or(why);
        Ok::<_, Failure>((why, run, it))
    });
    let (why, run, it) = seen??;
    let why = requests.step_problem(id).or(why);
    let summary = convert::optimization::summary(&it);
    let parameters = convert::optimization::parameters(&it);
    let forfeits = it.search.forfeits;
    let forfeiter = (!it.search.forfeiter.is_empty()).then(|| it.in_words(&it.search.forfeiter));
    let warnings = convert::optimization::warnings(&it);
    Ok(OptimizationStatus { summary, why, run, forfeits, forfeiter, warnings, parameters })
}

async fn steer(
    requests: &Requests,
    session: SessionSlot,
    id: &RunId,
    change: OptimizationChange,
) -> Result<(), Failure> {
    let Err(failure) =
        requests.commit_in(session, Command::ChangeOptimization { id: id.clone(), change }).await
    else {
        return Ok(());
    };
    // The machine calls an unknown Optimization a run.
    Err(requests.view(|machine| find(machine, id).err()).await.ok().flatten().unwrap_or(failure))
}

/// Starts an Optimization. The same one under the same id again is harmless.
#[utoipa::path(
    post, path = "/optimizations", operation_id = "optimization_start", tag = "optimizations",
    request_body = StartOptimization,
    responses((status = 200, body = OptimizationSummary), (status = "default", body = Problem))
)]
pub(crate) async fn start(
    State(app): State<AppState>,
    JsonBody(StartOptimization { optimization_id, queue, budget, mut spec }): JsonBody<
        StartOptimization,
    >,
) -> Answer<OptimizationSummary> {
    let requests = Arc::clone(&app.requests);
    books::index(&app, "spec.", &mut spec.play).await?;
    let id: RunId = convert::id(ID, &optimization_id)?;
    let budget = super::runs::budget_command(&requests, &id, budget)?;
    let spec = convert::optimization::spec(&id, spec)
        .map_err(|failure| failure.rename(|field| format!("spec.{field}")))?;
    let change = OptimizationChange::Start {
        queue: convert::id("queue", &queue)?,
        spec: Box::new(spec),
        owner: None,
    };
    requests.commit(Command::ChangeOptimization { id: id.clone(), change }).await?;
    super::runs::give_budget(&requests, &id, budget).await?;
    summary(&requests, &id).await
}

/// All Optimizations.
#[utoipa::path(
    get, path = "/optimizations", operation_id = "optimization_list", tag = "optimizations",
    responses((status = 200, body = OptimizationList), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(requests): State<Arc<Requests>>) -> Answer<OptimizationList> {
    let all = |machine: &Machine| {
        let own = machine
            .optimizations()
            .values()
            .filter(|it| super::isolation::may_see(machine, &it.id));
        own.map(|it| convert::optimization::summary(it)).collect()
    };
    Ok(Json(OptimizationList { optimizations: requests.view(all).await? }))
}

/// One Optimization with the values and slopes of its parameters.
#[utoipa::path(
    get, path = "/optimizations/{optimization_id}", operation_id = "optimization_get", tag = "optimizations",
    params(("optimization_id" = String, Path, description = "The Optimization.")),
    responses((status = 200, body = OptimizationStatus), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
) -> Answer<OptimizationStatus> {
    let id = convert::id(ID, &id)?;
    requests.replica()?.barrier().await?;
    status(&requests, &id).map(Json)
}

/// Pauses or resumes an Optimization, or corrects its ranges.
#[utoipa::path(
    post, path = "/optimizations/{optimization_id}/orders", operation_id = "optimization_order", tag = "optimizations",
    params(("optimization_id" = String, Path, description = "The Optimization.")),
    request_body = OptimizationAction,
    responses((status = 200, body = OptimizationSummary), (status = "default", body = Problem))
)]
pub(crate) async fn order(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    session: SessionSlot,
    JsonBody(action): JsonBody<OptimizationAction>,
) -> Answer<OptimizationSummary> {
    let id: RunId = convert::id(ID, &id)?;
    let change = match action {
        OptimizationAction::Pause {} => OptimizationChange::Pause,
        OptimizationAction::Resume {} => OptimizationChange::Resume,
        OptimizationAction::Update { ranges } => {
            let range =
                |(name, ends): (String, [f64; 2])| NewRange { name, ends: ends.map(Into::into) };
            OptimizationChange::SetRanges(ranges.into_iter().map(range).collect())
        }
    };
    steer(&requests, session, &id, change).await?;
    summary(&requests, &id).await
}

/// Forgets an Optimization that is paused or complete, with its run.
#[utoipa::path(
    delete, path = "/optimizations/{optimization_id}", operation_id = "optimization_forget", tag = "optimizations",
    params(("optimization_id" = String, Path, description = "The Optimization.")),
    responses((status = 200, body = OptimizationList), (status = "default", body = Problem))
)]
pub(crate) async fn forget(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    session: SessionSlot,
) -> Answer<OptimizationList> {
    steer(&requests, session, &convert::id(ID, &id)?, OptimizationChange::Forget).await?;
    list(State(requests)).await
}

/// Starts an Optimization by CMA-ES.
#[utoipa::path(
    post, path = "/cmaes/start", operation_id = "cmaes_start", tag = "optimizations",
    request_body = StartOptimization,
    responses((status = 200, body = LoopStarted), (status = "default", body = Problem))
)]
pub(crate) async fn start_cmaes(
    app: State<AppState>,
    JsonBody(mut new): JsonBody<StartOptimization>,
) -> Answer<LoopStarted> {
    if *new.spec.method.get_or_insert(SearchMethod::Cmaes) != SearchMethod::Cmaes {
        return Err(Failure::invalid(
            "spec.method",
            "must be cmaes; POST /optimizations takes the others",
        ));
    }
    let Json(started) = start(app, JsonBody(new)).await?;
    Ok(Json(LoopStarted { success: true, job_id: started.optimization_id }))
}

/// The Optimizations by CMA-ES, by their ids.
#[utoipa::path(
    get, path = "/cmaes/status", operation_id = "cmaes_status", tag = "optimizations",
    params(CmaesQuery),
    responses((status = 200, body = BTreeMap<String, OptimizationSummary>), (status = "default", body = Problem))
)]
pub(crate) async fn of_cmaes(
    State(requests): State<Arc<Requests>>,
    UrlQuery(CmaesQuery { job_id }): UrlQuery<CmaesQuery>,
) -> Answer<BTreeMap<String, OptimizationSummary>> {
    let wanted: Option<RunId> = job_id.map(|id| convert::id("job_id", &id)).transpose()?;
    let found = requests.view(|machine| match &wanted {
        Some(id) => find(machine, id).map(|it| vec![it]),
        None => Ok(machine
            .optimizations()
            .values()
            .filter(|it| it.spec.method == Method::Cma)
            .cloned()
            .collect()),
    });
    Ok(Json(
        found
            .await??
            .iter()
            .map(|it| (it.id.to_string(), convert::optimization::summary(it)))
            .collect(),
    ))
}
