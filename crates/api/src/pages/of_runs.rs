//! The pages of runs, tasks and pairs.

use axum::Extension;
use axum::body::to_bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderValue, Uri, header};
use axum::response::{IntoResponse as _, Response};
use ringrift_core::command::Refusal;
use ringrift_core::id::{NodeId, RunId, WorkId};
use ringrift_core::machine::Machine;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::Made;
use ringrift_web::pages::item::{self, ItemView, OUTPUT_BYTES_SHOWN};
use ringrift_web::pages::pair::{self, GameView};
use ringrift_web::survey::Sort;
use ringrift_wire::any_game::RunnerReport;
use ringrift_wire::pair::PairReport;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::rows::Row;
use ringrift_wire::run::RunStatus;
use ringrift_wire::task::Task;
use ringrift_wire::usage::utilization::{Utilization, UtilizationQuery};
use ringrift_wire::work::{LogsQuery, WorkItem};
use ringrift_worker::logs::Record;
use serde::Deserialize;

use super::{Shown, Unshown, has_failed, of_nodes, recent_runs, shown};
use crate::AppState;
use crate::v1::reports::jobs::JobCopy;
use crate::v1::reports::{RunView, Selection};
use crate::v1::stored::{self, JobBlobs};
use crate::v1::tasks::{self, Named};
use crate::v1::{games, logs, runs};

/// The end of a pair's output that is read if its games are not stored. Its report is the last line.
const REPORT_BYTES_MAX: u64 = 256 * 1024;

/// The queries of all these pages. Other names are passed over, since chats add some to links.
#[derive(Deserialize)]
pub(crate) struct RunsChoice {
    show: Option<String>,
    q: Option<String>,
    matchup: Option<u16>,
    sort: Option<String>,
    order: Option<String>,
    error: Option<u32>,
    page: Option<usize>,
    attempt: Option<u32>,
    game: Option<usize>,
    ply: Option<usize>,
}

/// A search for the whole name of a task or a work item opens its page.
pub(crate) async fn list(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
    Query(choice): Query<RunsChoice>,
) -> Shown {
    let search = choice.q.as_deref().unwrap_or_default().trim();
    let requests = &app.requests;
    if let Ok(view) = item_view(&app, search, None).await {
        return shown(item::page(&view, made));
    }
    let runs = requests.view_own(|machine| listed(requests, machine, search))?;
    shown(ringrift_web::pages::runs::page(
        &runs,
        choice.show.as_deref().unwrap_or("all"),
        search,
        made,
    ))
}

/// The recent runs. A Training or an Optimization stands for its runs, unless they have failed; a search finds them all.
pub(super) fn listed(requests: &Requests, machine: &Machine, search: &str) -> Vec<RunStatus> {
    let is_found = |id: &str, queue: &str| id.contains(search) || queue == search;
    let children = runs::children_of_loops(machine);
    let mut all = recent_runs(requests, machine, |run| {
        let is_folded = search.is_empty() && children.contains(&run.id) && !has_failed(run);
        is_found(run.id.as_str(), run.queue.as_str()) && !is_folded
    });
    let loops = runs::loop_statuses(requests, machine);
    all.extend(loops.into_iter().filter(|it| is_found(&it.run_id, &it.queue)));
    let time = |run: &RunStatus| run.ended_at.unwrap_or(run.submitted_at);
    all.sort_by(|a, b| time(b).total_cmp(&time(a)));
    all
}

pub(crate) async fn run(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
    Path(id): Path<String>,
    Query(RunsChoice { matchup, sort, order, error, page, .. }): Query<RunsChoice>,
) -> Shown {
    let is_descending = order.as_deref() == Some("desc");
    let sort = sort.map(|column| Sort { column, is_descending }).unwrap_or_default();
    let wanted = Selection { matchup, sort, error, page: page.unwrap_or(1), is_live: true };
    shown(RunView::of(&app, &id, wanted).await?.page(&app.requests, made)?)
}

pub(crate) async fn report(
    State(app): State<AppState>,
    Path(id): Path<String>,
) -> Result<Response, Unshown> {
    Ok(RunView::of(&app, &id, Selection::default()).await?.report(&app.requests)?)
}

pub(crate) async fn csv(
    State(app): State<AppState>,
    Path(id): Path<String>,
) -> Result<Response, Unshown> {
    let id: RunId = convert::id("run_id", &id)?;
    let job = app.requests.view_own(|machine| {
        JobCopy::of(machine, &id).ok_or_else(|| tasks::no_tasks(machine, &id))
    })??;
    let file = app.port.surveys.csv(&app, job).await?;
    Ok(([(header::CONTENT_TYPE, "text/csv; charset=utf-8")], file).into_response())
}

/// Has the browser save a report or a CSV file. It runs on the agent that the browser has called.
pub(crate) async fn as_file(Path(id): Path<String>, uri: Uri, mut response: Response) -> Response {
    let ending = if uri.path().ends_with("/report") { "html" } else { "csv" };
    let name = if response.status().is_success() { id.parse::<RunId>().ok() } else { None };
    let value = name.and_then(|name| {
        HeaderValue::try_from(format!("attachment; filename=\"{name}.{ending}\"")).ok()
    });
    response.headers_mut().extend(value.map(|value| (header::CONTENT_DISPOSITION, value)));
    response
}

pub(crate) async fn item(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
    Path(name): Path<String>,
    Query(choice): Query<RunsChoice>,
) -> Shown {
    shown(item::page(&item_view(&app, &name, choice.attempt).await?, made))
}

async fn item_view(app: &AppState, name: &str, attempt: Option<u32>) -> Result<ItemView, Failure> {
    let requests = &app.requests;
    let (mut task, mut item, run) = requests.view_own(|machine| {
        let (task, item) = find(requests, machine, name)?;
        let run = item
            .as_ref()
            .and_then(|it| it.run_id.as_deref())
            .or(name.split_once('/').map(|(run, _)| run));
        let run = run.and_then(|run| runs::status(requests, machine, &run.parse().ok()?).ok());
        Ok::<_, Failure>((task, item, run))
    })??;
    let index =
        task.as_ref().map(|it| it.index).or_else(|| Some(item.as_ref()?.row.as_ref()?.index));
    if let (Some(run), Some(index)) = (&run, index)
        && let Ok(row) = row_of(app, &run.run_id, index).await
    {
        if let Some(WorkItem { row: Some(address), config, .. }) = &mut item {
            address.fill(config, &row);
        }
        if let Some(task) = &mut task {
            task.parameters = row;
        }
    }
    let of_task = task
        .as_ref()
        .and_then(|it| Some((it.work_id.as_ref()?, it.node_id.as_ref()?, it.attempts)));
    let of_item =
        item.as_ref().and_then(|it| Some((&it.work_id, it.claimed_by.as_ref()?, it.attempts)));
    let (output, utilization) = match of_task.or(of_item) {
        Some((id, node, attempts)) => {
            let id = convert::id("work_id", id)?;
            let node: NodeId = convert::id("node_id", node)?;
            let item = Named { id, node: Some(node.clone()), attempts: Some(attempts), end: None };
            let query = UtilizationQuery { attempt, ..UtilizationQuery::default() };
            let (output, samples) = tokio::join!(
                output(app, item, attempt, OUTPUT_BYTES_SHOWN),
                of_nodes::samples(app, &node, Some(id), query)
            );
            (output, samples.unwrap_or_default())
        }
        None => (Err("It has not begun.".to_owned()), Utilization::default()),
    };
    let files = match run.as_ref().zip(index) {
        Some((run, index)) => {
            let id = convert::id("run_id", &run.run_id)?;
            requests.view_own(|machine| convert::outputs::of_task(machine, &id, index))?
        }
        None => Vec::new(),
    };
    Ok(ItemView { name: name.to_owned(), run, task, item, attempt, output, utilization, files })
}

async fn row_of(app: &AppState, run: &str, index: u32) -> Result<Row, Failure> {
    let id = convert::id("run_id", run)?;
    let mut blobs =
        JobBlobs::new(app.requests.view_own(|machine| tasks::parameters(machine, &id))?);
    blobs.fetch_row(app, index).await?;
    stored::blocking(move || Ok(blobs.read_row(index)?)).await
}

/// Reads `sweep1/13` or `w42`.
fn find(
    requests: &Requests,
    machine: &Machine,
    name: &str,
) -> Result<(Option<Task>, Option<WorkItem>), Failure> {
    let item = |id: WorkId| {
        let item = machine.find(id)?;
        let claimers = requests.claimers(machine);
        Some(WorkItem {
            why: convert::reasons(&requests.explainer(machine, &claimers).why(id)),
            ..convert::work_item(machine, &item)
        })
    };
    let Some((run, index)) = name.split_once('/') else {
        let id = convert::id("work_id", name)?;
        return Ok((None, Some(item(id).ok_or(Refusal::UnknownWork(id))?)));
    };
    let first = tasks::first(1, convert::id("task", index)?);
    let task =
        tasks::tasks(requests, machine, &convert::id("run_id", run)?, first, None)?.tasks.pop();
    let task =
        task.ok_or_else(|| Failure::problem(Code::NotFound, format!("{run} has no task {index}")))?;
    let item = task.work_id.as_ref().and_then(|id| item(id.parse().ok()?));
    Ok((Some(task), item))
}

/// The end of an attempt's output, from its node. An error is a sentence for people.
async fn output(
    app: &AppState,
    item: Named,
    attempt: Option<u32>,
    bytes: u64,
) -> Result<String, String> {
    let query = LogsQuery { attempt, from: 0, tail: Some(bytes), stream: None, setup: false };
    let reply = logs::fetch(app, item, query, Record::Output)
        .await
        .unwrap_or_else(|failure| failure.into_response());
    let is_there = reply.status().is_success();
    let body = to_bytes(reply.into_body(), usize::try_from(bytes).unwrap_or(usize::MAX))
        .await
        .map_err(|error| error.to_string())?;
    if is_there {
        return Ok(String::from_utf8_lossy(&body).into_owned());
    }
    Err(serde_json::from_slice::<Problem>(&body)
        .map_or_else(|_other| "its node does not tell".to_owned(), |problem| problem.error))
}

pub(crate) async fn pair(
    State(app): State<AppState>,
    Path((id, matchup, index)): Path<(String, usize, u32)>,
    Query(choice): Query<RunsChoice>,
) -> Shown {
    let id: RunId = convert::id("run_id", &id)?;
    let requests = &app.requests;
    let (run, pair) = requests.view_own(|machine| {
        let pair =
            machine.run(&id).and_then(|run| run.ledger.pairs.get(matchup)?.get(&index).cloned());
        (runs::status(requests, machine, &id), pair)
    })?;
    let run = run?;
    let pair = pair.ok_or_else(|| {
        Failure::problem(Code::NotFound, format!("{id} has no result of that pair"))
    })?;
    let item = Named { id: pair.work_id, node: Some(pair.node.clone()), attempts: None, end: None };
    let number = choice.game.unwrap_or(0).min(1);
    let kept = requests.view_own(|machine| {
        Some((index, machine.run(&id)?.ledger.games.report(matchup.try_into().ok()?, index)?))
    })?;
    let game = match games::reports(&app, Vec::from_iter(kept)).await?.remove(&index) {
        Some(report) => Ok(report.to_string()),
        None => output(&app, item, None, REPORT_BYTES_MAX).await,
    };
    let game = game.and_then(|output| {
        game_of(&output, number).ok_or_else(|| "the output has no report".to_owned())
    });
    shown(pair::page(
        &run,
        &convert::run::ledger_pair(matchup, index, &pair),
        number,
        game.as_ref().map_err(String::as_str),
        choice.ply,
    ))
}

fn game_of(output: &str, number: usize) -> Option<GameView> {
    let line = output.lines().rfind(|line| !line.trim().is_empty())?;
    if let Ok(PairReport { games, .. }) = serde_json::from_str(line) {
        let game = games.into_iter().nth(number)?;
        let (moves, positions) = ringrift_match::book::replay(&game.pgn);
        let ending = serde_json::json!(game.ending).as_str().unwrap_or_default().replace('_', " ");
        return Some(GameView { ending: game.detail.unwrap_or(ending), moves, positions });
    }
    let game = serde_json::from_str::<RunnerReport>(line).ok()?.games.into_iter().nth(number)?;
    Some(GameView {
        ending: game.detail.unwrap_or_default(),
        moves: game.moves,
        positions: Vec::new(),
    })
}
