//! The tasks of a Job: looking at them, collecting results, running failed ones again.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Refusal, Reply};
use ringrift_core::id::{NodeId, RunId, WorkId};
use ringrift_core::machine::{JobTask, Machine, PageBounds, TaskState};
use ringrift_core::run::{Parameters, RunSpec};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::task::{
    Forgotten, OutputPage, OutputsQuery, ResultPage, ResultsQuery, Retried, RetryTasks, TaskPage,
    TasksQuery,
};

use super::stored::{self, JobBlobs};
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Tasks of one page.
pub(crate) const PAGE_MAX: u32 = 10_000;
/// A page ends after these bytes of results and errors. One more result fits behind them.
const PAGE_BYTES: usize = 4 * 1024 * 1024;

/// The tasks of a Job, by index.
#[utoipa::path(
    get, path = "/runs/{run_id}/tasks", operation_id = "run_tasks", tag = "runs",
    params(("run_id" = String, Path, description = "The Job."), TasksQuery),
    responses((status = 200, body = TaskPage), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(app): State<AppState>,
    Path(run_id): Path<String>,
    UrlQuery(TasksQuery { status, offset, limit, parameters: shown }): UrlQuery<TasksQuery>,
) -> Answer<TaskPage> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let requests = &app.requests;
    let wanted = status.as_ref().map(convert::task::state).transpose()?;
    let bounds = bounds(offset, limit)?;
    let read = |machine: &Machine| {
        (tasks(requests, machine, &id, bounds, wanted), parameters(machine, &id))
    };
    let (page, table) = requests.view(read).await?;
    let mut page = page?;
    if shown == Some(false) {
        page.tasks.iter_mut().for_each(|task| task.parameters.clear());
    } else if table.stored.is_some() {
        page = with_stored_rows(&app, page, JobBlobs::new(table)).await?;
    }
    Ok(Json(page))
}

async fn with_stored_rows(
    app: &AppState,
    mut page: TaskPage,
    mut blobs: JobBlobs,
) -> Result<TaskPage, Failure> {
    let sizes = page.tasks.iter().map(|task| (task.index, 0)).collect();
    if let Some(next) = fetch_rows(app, &mut blobs, sizes).await? {
        page.tasks.retain(|task| task.index < next);
        page.next_offset = Some(next);
    }
    stored::blocking(move || {
        for task in &mut page.tasks {
            task.parameters = blobs.read_row(task.index)?;
        }
        Ok(page)
    })
    .await
}

/// Fetches the rows of tasks, each given with the bytes of its stored result. Returns the first task that the page has no room for.
async fn fetch_rows(
    app: &AppState,
    blobs: &mut JobBlobs,
    sizes: Vec<(u32, u64)>,
) -> Result<Option<u32>, Failure> {
    let mut bytes = 0;
    for (index, of_result) in sizes {
        if bytes >= PAGE_BYTES as u64 {
            return Ok(Some(index));
        }
        bytes += of_result + blobs.fetch_row(app, index).await? as u64;
    }
    Ok(None)
}

/// Tasks of a Job: all, or those in a state.
pub(crate) fn tasks(
    requests: &Requests,
    machine: &Machine,
    id: &RunId,
    bounds: PageBounds,
    wanted: Option<TaskState>,
) -> Result<TaskPage, Failure> {
    let page = machine.tasks(id, bounds, |state| wanted.is_none_or(|it| it == state));
    let page = page.ok_or_else(|| no_tasks(machine, id))?;
    let parameters = parameters(machine, id);
    let lag = requests.clock.wall().since(machine.now());
    let task = |task| convert::task::task(machine, id, task, &parameters, lag);
    let tasks = page.tasks.iter().map(task).collect();
    Ok(TaskPage { run_id: id.to_string(), tasks, next_offset: page.next })
}

/// The results of a Job's tasks, by index. The result of a task is the last line that its program printed,
/// if that is a JSON object.
#[utoipa::path(
    get, path = "/runs/{run_id}/results", operation_id = "run_results", tag = "runs",
    params(("run_id" = String, Path, description = "The Job."), ResultsQuery),
    responses((status = 200, body = ResultPage), (status = "default", body = Problem))
)]
pub(crate) async fn results(
    State(app): State<AppState>,
    Path(run_id): Path<String>,
    UrlQuery(ResultsQuery { offset, limit, parameters: shown }): UrlQuery<ResultsQuery>,
) -> Answer<ResultPage> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let bounds = bounds(offset, limit)?;
    let read = app.requests.view(|machine| {
        let page = machine.tasks(&id, bounds, |state| state == TaskState::Done);
        let page = page.ok_or_else(|| no_tasks(machine, &id))?;
        let records =
            page.tasks.iter().map(|it| (it.index, it.text.unwrap_or_default().to_owned()));
        Ok::<_, Failure>((Vec::from_iter(records), page.next, parameters(machine, &id)))
    });
    let (mut records, next, table) = read.await??;
    let table = if shown == Some(false) { Parameters::default() } else { table };
    let parameters = table.names.clone();
    let mut blobs = JobBlobs::new(table);
    let sizes = records
        .iter()
        .map(|(index, record)| (*index, stored::paged(record).map_or(0, |it| it.bytes)))
        .collect();
    let next_offset = fetch_rows(&app, &mut blobs, sizes).await?.or(next);
    records.retain(|(index, _)| next_offset.is_none_or(|next| *index < next));
    let wanted =
        records.iter().filter_map(|(_, record)| Some(stored::paged(record)?.blob)).collect();
    blobs.fetch_results(&app, wanted).await?;
    let results = stored::blocking(move || {
        records.iter().map(|(index, record)| Ok(blobs.read_result(*index, record)?)).collect()
    });
    Ok(Json(ResultPage { run_id, results: results.await?, parameters, next_offset }))
}

/// The files and directories that the tasks or pairs of a run, a Training or an Optimization have stored.
#[utoipa::path(
    get, path = "/runs/{run_id}/outputs", operation_id = "run_outputs", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), OutputsQuery),
    responses((status = 200, body = OutputPage), (status = "default", body = Problem))
)]
pub(crate) async fn outputs(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    UrlQuery(OutputsQuery { offset, limit, failed }): UrlQuery<OutputsQuery>,
) -> Answer<OutputPage> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let bounds = bounds(offset, limit)?;
    let list = if failed { convert::outputs::failed_page } else { convert::outputs::page };
    let page = requests.view(|machine| list(machine, &id, bounds)).await?;
    Ok(Json(page.ok_or(Refusal::UnknownRun(id))?))
}

/// The table of parameters of a Job; its rows are shared, not copied.
pub(crate) fn parameters(machine: &Machine, id: &RunId) -> Parameters {
    match machine.run(id).map(|run| &run.spec) {
        Some(RunSpec::Job(spec)) => spec.task.each.clone(),
        Some(RunSpec::Gauntlet(_) | RunSpec::Tournament(_)) | None => Parameters::default(),
    }
}

fn bounds(offset: u32, limit: u32) -> Result<PageBounds, Failure> {
    let tasks = convert::page("limit", limit, PAGE_MAX)?;
    Ok(PageBounds { from: offset, tasks, bytes: PAGE_BYTES })
}

/// The first tasks of a Job from an index on.
pub(crate) const fn first(tasks: usize, from: u32) -> PageBounds {
    PageBounds { from, tasks, bytes: PAGE_BYTES }
}

/// Runs failed tasks of a Job again: one, or all. Good ones keep their results. A Job that has ended goes on,
/// also with the tasks that its end had cancelled. So does a gauntlet or tournament that no node could play.
#[utoipa::path(
    post, path = "/runs/{run_id}/retry", operation_id = "run_retry", tag = "runs",
    params(("run_id" = String, Path, description = "The Job.")),
    request_body = RetryTasks,
    responses((status = 200, body = Retried), (status = "default", body = Problem))
)]
pub(crate) async fn retry(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    session: SessionSlot,
    JsonBody(RetryTasks { index, lost, checkpoint, upload }): JsonBody<RetryTasks>,
) -> Answer<Retried> {
    let run = convert::id("run_id", &run_id)?;
    let command = match (checkpoint, index, lost) {
        (None, _, false) => match upload {
            Some(digest) => {
                Command::RetryWith { run, index, upload: convert::id("upload", &digest)? }
            }
            None => Command::RetryRun { run, index },
        },
        _ if upload.is_some() => {
            return Err(Failure::invalid("upload", "excludes `lost` and `checkpoint`"));
        }
        (None, _, true) => Command::RetryLost { run, index },
        (Some(text), Some(index), false) => {
            let wrong = |_| Failure::invalid("checkpoint", "must be a whole digest, or `none`");
            let checkpoint = (text != "none").then(|| text.parse()).transpose().map_err(wrong)?;
            Command::RetryFrom { run, index, checkpoint }
        }
        (Some(_), ..) => {
            return Err(Failure::invalid("checkpoint", "needs `index`, and excludes `lost`"));
        }
    };
    match requests.commit_in(session, command).await? {
        Reply::RunRetried { tasks } => Ok(Json(Retried { run_id, tasks })),
        other => Err(Failure::unexpected(&other)),
    }
}

/// Forgets an ended run with its results. Its id can then be used again.
#[utoipa::path(
    post, path = "/runs/{run_id}/forget", operation_id = "run_forget", tag = "runs",
    params(("run_id" = String, Path, description = "The run.")),
    responses((status = 200, body = Forgotten), (status = "default", body = Problem))
)]
pub(crate) async fn forget(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    session: SessionSlot,
) -> Answer<Forgotten> {
    let run = convert::id("run_id", &run_id)?;
    match requests.commit_in(session, Command::ForgetRun { run }).await? {
        Reply::Done => Ok(Json(Forgotten { run_id })),
        other => Err(Failure::unexpected(&other)),
    }
}

/// A work item that a caller named, and the node that ran it if that is known.
pub(crate) struct Named {
    pub(crate) id: WorkId,
    pub(crate) node: Option<NodeId>,
    /// Its attempts; `None` if only the queue knows them.
    pub(crate) attempts: Option<u32>,
    /// The result or the error that its run keeps.
    pub(crate) end: Option<String>,
}

/// The thing that a name stands for.
pub(crate) enum Target {
    Item(Named),
    /// A task without a work item: the planner has not reached it, or it was cancelled before that.
    Unplanned {
        run: RunId,
        index: u32,
    },
}

/// Finds the item that a caller means; see [`target`].
pub(crate) async fn named(requests: &Requests, text: &str) -> Result<Named, Failure> {
    match target(requests, text).await? {
        Target::Item(item) => Ok(item),
        Target::Unplanned { run, index } => {
            let text =
                format!("{run}/{index} has not begun; `ringrift why {run}/{index}` says why");
            Err(Failure::problem(Code::InvalidValue, text).at("work_id"))
        }
    }
}

/// Reads a name: `w42`, the task `sweep1/13`, or `hello`, a run with one task.
pub(crate) async fn target(requests: &Requests, text: &str) -> Result<Target, Failure> {
    if let Ok(id) = text.parse() {
        return Ok(Target::Item(Named { id, node: None, attempts: None, end: None }));
    }
    let (run, index) = match text.split_once('/') {
        Some((run, index)) => (run, Some(convert::id::<u32>("work_id", index)?)),
        None => (text, None),
    };
    let id: RunId = convert::id("work_id", run)?;
    let task = requests.view(|machine| {
        let index = index.or_else(|| only_task(machine, &id));
        let task = index.and_then(|index| machine.task(&id, index));
        let Some(JobTask { work_id, node, index, attempts, state, text: end, .. }) = task else {
            return Err(no_such_task(machine, &id, text));
        };
        let has_ended = matches!(state, TaskState::Done | TaskState::Failed);
        let end = if has_ended { end } else { None };
        Ok(match work_id {
            Some(id) => Target::Item(Named {
                id,
                node: node.cloned(),
                attempts: Some(attempts),
                end: end.map(str::to_owned),
            }),
            None => Target::Unplanned { run: id.clone(), index },
        })
    });
    task.await?
}

fn only_task(machine: &Machine, id: &RunId) -> Option<u32> {
    match &machine.run(id)?.spec {
        RunSpec::Job(spec) if spec.completions == 1 => Some(0),
        RunSpec::Job(_) | RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => None,
    }
}

pub(crate) fn no_tasks(machine: &Machine, id: &RunId) -> Failure {
    if machine.run(id).is_none() {
        return Refusal::UnknownRun(id.clone()).into();
    }
    let text = format!(
        "{id} has pairs of games instead of tasks: `ringrift get {id}` shows its table, `ringrift games {id}` its games"
    );
    Failure::problem(Code::InvalidValue, text).at("run_id")
}

fn no_such_task(machine: &Machine, id: &RunId, text: &str) -> Failure {
    match machine.run(id).map(|run| &run.spec) {
        Some(RunSpec::Job(spec)) => {
            let count = spec.completions;
            let last = spec.completions.saturating_sub(1);
            let text =
                format!("{text} names no task: {id} has {count}, from {id}/0 to {id}/{last}");
            Failure::problem(Code::InvalidValue, text).at("work_id")
        }
        Some(_) | None => no_tasks(machine, id),
    }
}
