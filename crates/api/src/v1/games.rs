//! The stored games of a run, and the request for more of them.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_blobs::games;
use ringrift_core::command::{Command, Refusal, Reply};
use ringrift_core::id::RunId;
use ringrift_core::limits::PAGED_RESULT_BYTES_MAX;
use ringrift_core::run::Run;
use ringrift_core::run::games::KeptReport;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::any_game::REPORT_FIELD;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::games::{ExtendRun, GamesPage, GamesQuery, PairGames};
use ringrift_wire::problem::Problem;
use ringrift_wire::run::RunStatus;

use super::runs;
use super::stored::blocking;
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Pairs of one page.
pub(crate) const PAGE_PAIRS_MAX: u32 = 1_000;

/// The games of a match-up, page by page. They are kept as long as their run.
#[utoipa::path(
    get, path = "/runs/{run_id}/games", operation_id = "run_games", tag = "runs",
    params(("run_id" = String, Path, description = "The gauntlet or tournament."), GamesQuery),
    responses((status = 200, body = GamesPage), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(app): State<AppState>,
    Path(run_id): Path<String>,
    UrlQuery(query): UrlQuery<GamesQuery>,
) -> Answer<GamesPage> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let run = app.requests.view(|machine| machine.shared_run(&id)).await?;
    let run = run.ok_or(Refusal::UnknownRun(id))?;
    let (mut page, kept) = blocking(move || select(&run, query)).await?;
    let mut found = reports(&app, kept).await?;
    for pair in &mut page.pairs {
        pair.report = found.remove(&pair.index);
    }
    Ok(Json(page))
}

/// A page without its reports, and where these are.
fn select(run: &Run, query: GamesQuery) -> Result<(GamesPage, Vec<(u32, KeptReport)>), Failure> {
    let GamesQuery { matchup, from, limit, faulty } = query;
    let most = convert::page("limit", limit.unwrap_or(PAGE_PAIRS_MAX), PAGE_PAIRS_MAX)?;
    let accepted = run.ledger.pairs.get(usize::from(matchup)).ok_or_else(|| {
        let problem = format!("is {matchup}, but {} has {} match-ups", run.id, run.spec.matchups());
        Failure::invalid("matchup", problem)
    })?;
    let mut pairs = Vec::new();
    let mut kept = Vec::new();
    let mut bytes = 0;
    for (index, pair) in accepted.starting_at(from).filter(|(_, it)| !faulty || it.has_fault()) {
        if pairs.len() == most || bytes >= PAGED_RESULT_BYTES_MAX {
            return Ok((GamesPage { pairs, next: Some(index) }, kept));
        }
        if let Some(report) = run.ledger.games.report(matchup, index) {
            bytes += report.bytes();
            kept.push((index, report));
        }
        let work_id = pair.work_id.to_string();
        let node = pair.node.to_string();
        pairs.push(PairGames { index, work_id, node, report: None });
    }
    Ok((GamesPage { pairs, next: None }, kept))
}

/// The reports as their runner wrote them, by the index of their pair. Lost ones are left out.
pub(crate) async fn reports(
    app: &AppState,
    kept: Vec<(u32, KeptReport)>,
) -> Result<BTreeMap<u32, ExactJson>, Failure> {
    let (indexes, kept): (Vec<u32>, Vec<KeptReport>) = kept.into_iter().unzip();
    let texts = games::read(&app.port.data, kept).await?;
    let report = |(index, text): (u32, Option<Vec<u8>>)| {
        let result: ExactJson = serde_json::from_slice(&text?).ok()?;
        Some((index, result.get(REPORT_FIELD).unwrap_or(result)))
    };
    blocking(move || Ok(indexes.into_iter().zip(texts).filter_map(report).collect())).await
}

/// Gives an active or inconclusive gauntlet more pairs. Its error rates still hold. A repeat changes nothing.
#[utoipa::path(
    post, path = "/runs/{run_id}/extend", operation_id = "run_extend", tag = "runs",
    params(("run_id" = String, Path, description = "The gauntlet.")),
    request_body = ExtendRun,
    responses((status = 200, body = RunStatus), (status = "default", body = Problem))
)]
pub(crate) async fn extend(
    State(app): State<AppState>,
    Path(run_id): Path<String>,
    JsonBody(ExtendRun { pairs_max, owner }): JsonBody<ExtendRun>,
) -> Answer<RunStatus> {
    let run: RunId = convert::id("run_id", &run_id)?;
    let owner = owner.map(|owner| convert::id("owner", &owner)).transpose()?;
    match app.requests.commit(Command::ExtendRun { run: run.clone(), pairs_max, owner }).await? {
        Reply::Done => runs::status_of(&app.requests, run).await,
        other => Err(Failure::unexpected(&other)),
    }
}
