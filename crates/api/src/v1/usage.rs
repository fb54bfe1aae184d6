//! GPU hours and their cost: the totals, the use by one run, its budget, and the reports of nodes.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Refusal};
use ringrift_core::id::RunId;
use ringrift_core::queue::item::Item;
use ringrift_core::usage::UsageChange;
use ringrift_node::requests::convert::usage::{self, Selection};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::Problem;
use ringrift_wire::run::RunStatus;
use ringrift_wire::tenancy::{Set, SetOutcome};
use ringrift_wire::usage::report::NodeReport;
use ringrift_wire::usage::{Budget, IdleTasks, TotalsQuery, UsageOfRun, UsageTable};

use super::{commit_setting, isolation, runs};
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Reserved and busy GPU and CPU time with its cost. A token of one queue or namespace gets only its own.
#[utoipa::path(
    get, path = "/usage", operation_id = "usage", tag = "usage",
    params(TotalsQuery),
    responses((status = 200, body = UsageTable), (status = "default", body = Problem))
)]
pub(crate) async fn totals(
    State(requests): State<Arc<Requests>>,
    UrlQuery(query): UrlQuery<TotalsQuery>,
) -> Answer<UsageTable> {
    let selection = Selection::of(&query, isolation::own_queue())?;
    requests.replica()?.barrier().await?;
    table(&requests, selection).await.map(Json)
}

/// By this agent's copy of the log.
pub(crate) async fn table(
    requests: &Requests,
    selection: Selection,
) -> Result<UsageTable, Failure> {
    let now = requests.replica()?.next_moment();
    let accounts = requests.view_own(|machine| machine.accounts_at(now))?;
    requests.compute(move || usage::table(&accounts, &selection)).await
}

/// The use by a run, a Training or an Optimization. For a Training it also tells where the GPU time and the bytes are.
#[utoipa::path(
    get, path = "/runs/{run_id}/usage", operation_id = "run_usage", tag = "usage",
    params(("run_id" = String, Path, description = "The run.")),
    responses((status = 200, body = UsageOfRun), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
) -> Answer<UsageOfRun> {
    let id = convert::id("run_id", &run_id)?;
    requests.replica()?.barrier().await?;
    of_run(&requests, &id).await.map(Json)
}

/// By this agent's copy of the log.
pub(crate) async fn of_run(requests: &Requests, id: &RunId) -> Result<UsageOfRun, Failure> {
    let now = requests.replica()?.next_moment();
    let (used, budget, training) = requests.view_own(|machine| {
        machine.queue_and_pool(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let paying = machine.paying_run(id);
        if paying != id {
            return Err(Failure::invalid(
                "run_id",
                format!("belongs to {paying}, which has its usage"),
            ));
        }
        let used = machine.usage_of_run(id, now);
        let training =
            machine.trainings().get(id).map(|found| (Arc::clone(found), machine.freeze()));
        Ok((used, usage::budget_of(machine, id, now), training))
    })??;
    let amounts = usage::amounts(&used.total);
    let training = match training {
        Some((training, facts)) => {
            let explain =
                move || usage::of_training(&training, &used, facts.bytes_of(&training.id));
            Some(requests.compute(explain).await?)
        }
        None => None,
    };
    Ok(UsageOfRun { run_id: id.to_string(), amounts, budget, training })
}

/// Replaces the limits of a run, a Training or an Optimization. One that was paused at its budget can then be resumed.
#[utoipa::path(
    put, path = "/runs/{run_id}/budget", operation_id = "run_budget", tag = "usage",
    params(("run_id" = String, Path, description = "The run.")),
    request_body = Budget,
    responses((status = 200, body = RunStatus), (status = "default", body = Problem))
)]
pub(crate) async fn set_budget(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    JsonBody(budget): JsonBody<Budget>,
) -> Answer<RunStatus> {
    let run: RunId = convert::id("run_id", &run_id)?;
    let change = UsageChange::SetBudget { run: run.clone(), budget: usage::budget("", budget)? };
    requests.commit(Command::ChangeUsage(change)).await?;
    runs::status_of(&requests, run).await
}

/// The running tasks that have left their GPUs idle for five minutes or more.
#[utoipa::path(
    get, path = "/idle_tasks", operation_id = "idle_tasks", tag = "usage",
    responses((status = 200, body = IdleTasks), (status = "default", body = Problem))
)]
pub(crate) async fn idle_tasks(State(requests): State<Arc<Requests>>) -> Answer<IdleTasks> {
    let now = requests.replica()?.next_moment();
    let own = isolation::own_queue();
    let tasks = requests.view_own(|machine| {
        let may_see =
            |item: &Item| own.as_ref().is_none_or(|own| machine.has_item_in(own, item.id));
        usage::idle_tasks(machine, now, may_see)
    })?;
    Ok(Json(IdleTasks { tasks }))
}

/// For agents and runners: adds what a node has measured to the totals.
#[utoipa::path(
    post, path = "/nodes/{node_id}/usage", operation_id = "node_usage", tag = "usage",
    params(("node_id" = String, Path, description = "The node.")),
    request_body = NodeReport,
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    JsonBody(report): JsonBody<NodeReport>,
) -> Answer<Set> {
    let node = convert::id("node_id", &name)?;
    let change = UsageChange::Report { node, report: usage::report(report)? };
    commit_setting(&requests, Command::ChangeUsage(change), name, SetOutcome::Set).await
}
