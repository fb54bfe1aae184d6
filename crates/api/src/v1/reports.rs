//! A run for people: its page, that page as one file, and its plots.

pub(crate) mod jobs;

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_core::machine::{Machine, TaskState};
use ringrift_core::run::report::course::Course;
use ringrift_core::run::{Run, RunSpec, SprtModel};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::pages::games::Lineup;
use ringrift_web::pages::gauntlet::Question;
use ringrift_web::pages::job::JobParts;
use ringrift_web::pages::{gauntlet, job, optimization, provenance, tournament, training};
use ringrift_web::survey::Sort;
use ringrift_web::{Chart, Made, Page};
use ringrift_wire::course::{MatchupPath, PathQuery, PlotQuery};
use ringrift_wire::optimization::OptimizationStatus;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::{LedgerPair, RunKind, RunStatus};
use ringrift_wire::task::Task;
use ringrift_wire::training::{StepCurves, TrainingStatus};
use ringrift_wire::usage::UsageOfRun;

use self::jobs::JobCopy;
use super::{curves, optimizations, runs, tasks, trainings, usage};
use crate::AppState;
use crate::middleware::body::UrlQuery;
use crate::middleware::reply::Answer;

/// The running tasks of a Job, and the last pairs of a match-up.
const ROWS_SHOWN: usize = 10;

/// The data of a run's page.
pub(crate) enum RunView {
    Job(RunStatus, JobParts),
    Games(RunStatus, MatchupPath, Option<Question>, Lineup, Vec<LedgerPair>),
    Training(RunStatus, Box<TrainingStatus>, Vec<String>, StepCurves, Box<UsageOfRun>),
    Optimization(RunStatus, Box<OptimizationStatus>),
}

/// The part of a run that a reader asks for.
#[derive(Default)]
pub(crate) struct Selection {
    /// By default the match-up that tells most.
    pub(crate) matchup: Option<u16>,
    pub(crate) sort: Sort,
    pub(crate) error: Option<u32>,
    pub(crate) page: usize,
    /// Whether the page refreshes itself, unlike a report, and so may lag behind a large active Job.
    pub(crate) is_live: bool,
}

fn question(spec: &RunSpec, matchup: u16) -> Option<Question> {
    let RunSpec::Gauntlet(spec) = spec else { return None };
    spec.sprt(matchup.into()).map(|sprt| Question {
        leads: [sprt.elo0_milli, sprt.elo1_milli].map(|milli| f64::from(milli) / 1_000.0),
        is_normalised: sprt.model == SprtModel::Normalized,
    })
}

impl RunView {
    /// From this agent's copy.
    pub(crate) async fn of(app: &AppState, id: &str, wanted: Selection) -> Result<Self, Failure> {
        let id: RunId = convert::id("run_id", id)?;
        let requests = &app.requests;
        let Selection { matchup, sort, error, page, is_live } = wanted;
        let (status, run, job) = requests.view_own(|machine| {
            let status = runs::status(requests, machine, &id)?;
            let run = if status.kind.has_games() { machine.run(&id).cloned() } else { None };
            let job = JobCopy::of(machine, &id).map(|job| (job, running(requests, machine, &id)));
            Ok::<_, Failure>((status, run, job))
        })??;
        if let Some((job, running)) = job {
            let may_lag = is_live && status.ended_at.is_none();
            let survey = app.port.surveys.get(app, job.clone(), sort, may_lag).await?;
            let mut parts = JobParts { ended: Arc::default(), survey, running, error, page };
            parts.ended = job.with_blobs(app, Some(parts.tasks_shown(!is_live))).await?.ended;
            return Ok(Self::Job(status, parts));
        }
        if status.kind == RunKind::Training {
            let training =
                trainings::status(requests, &id, Some(training::GENERATIONS_DRAWN)).await?;
            let kept = requests.view_own(|machine| {
                let runs = machine
                    .trainings()
                    .get(&id)
                    .into_iter()
                    .flat_map(|training| machine.runs_of(training));
                Vec::from_iter(runs.map(|run| run.id.to_string()))
            })?;
            let used = usage::of_run(requests, &id).await?;
            let steps = curves::of_training(app, &id, None).await?;
            return Ok(Self::Training(status, Box::new(training), kept, steps, Box::new(used)));
        }
        let Some(run) = run else {
            return Ok(Self::Optimization(status, Box::new(optimizations::status(requests, &id)?)));
        };
        let matchup = matchup.unwrap_or_else(|| gauntlet::deciding(&status));
        let unknown =
            || Failure::invalid("matchup", format!("must be below {}", status.matchups.len()));
        let question = question(&run.spec, matchup);
        let lineup = Lineup::of(&run.spec);
        let drawn = requests.compute(move || {
            Course::of(&run, matchup)
                .map(|course| convert::course::matchup_path(matchup, course))
                .map(|path| (last_pairs(&run, &path), path))
        });
        let (last, path) = drawn.await?.ok_or_else(unknown)?;
        Ok(Self::Games(status, path, question, lineup, last))
    }

    pub(crate) fn page(&self, requests: &Requests, made: Made) -> Result<Page, Failure> {
        let (Self::Job(run, ..)
        | Self::Games(run, ..)
        | Self::Training(run, ..)
        | Self::Optimization(run, _)) = self;
        let id = convert::id("run_id", &run.run_id)?;
        let record = requests.view_own(|machine| convert::provenance::of_run(machine, &id))?;
        Ok(provenance::below(self.page_of_kind(made), &record, made))
    }

    fn page_of_kind(&self, made: Made) -> Page {
        match self {
            Self::Job(run, parts) => job::page(run, parts, made),
            Self::Games(run, path, question, lineup, last) if run.kind == RunKind::Gauntlet => {
                gauntlet::page(run, path, *question, lineup, last, made)
            }
            Self::Games(run, _, _, lineup, last) => tournament::page(run, lineup, last, made),
            Self::Training(run, status, kept, steps, used) => {
                training::page(status, run, kept, steps, used, made)
            }
            Self::Optimization(run, status) => optimization::page(status, run, made),
        }
    }

    fn charts(&self) -> Vec<Chart> {
        match self {
            Self::Job(..) | Self::Optimization(..) => Vec::new(),
            Self::Games(run, path, ..) => gauntlet::charts(run, path),
            Self::Training(_, status, _, _, used) => training::charts(status, used),
        }
    }

    /// The page as one file.
    pub(crate) fn report(&self, requests: &Requests) -> Result<Response, Failure> {
        let made = Made {
            at: convert::unix_seconds(requests.clock.wall()),
            is_report: true,
            ..Made::default()
        };
        Ok(axum::response::Html(self.page(requests, made)?.html(made).map_err(unwritten)?)
            .into_response())
    }
}

pub(crate) fn unwritten(error: impl std::fmt::Display) -> Failure {
    Failure::internal(format!("a page or a plot cannot be written: {error}"))
}

fn last_pairs(run: &Run, path: &MatchupPath) -> Vec<LedgerPair> {
    let matchup = usize::from(path.matchup);
    let used = path.points.last().map_or(0, |it| it.pairs);
    let pair = |index| {
        Some(convert::run::ledger_pair(matchup, index, run.ledger.pairs.get(matchup)?.get(&index)?))
    };
    (0..used).rev().take(ROWS_SHOWN).filter_map(pair).collect()
}

/// Some running tasks of a Job.
fn running(requests: &Requests, machine: &Machine, id: &RunId) -> Vec<Task> {
    let Some(run) = machine.run(id) else { return Vec::new() };
    if machine.run_items(id).running == 0 {
        return Vec::new();
    }
    // One scan covers only a part of a large Job, so it begins near the newest tasks.
    let from = run.ledger.tasks_ended().saturating_sub(limits::TASKS_SCANNED_MAX / 2);
    tasks::tasks(requests, machine, id, tasks::first(ROWS_SHOWN, from), Some(TaskState::Running))
        .map(|page| page.tasks)
        .unwrap_or_default()
}

async fn newest(app: &AppState, id: &str, matchup: Option<u16>) -> Result<RunView, Failure> {
    app.requests.replica()?.barrier().await?;
    RunView::of(app, id, Selection { matchup, ..Selection::default() }).await
}

/// The evidence and the lead of a match-up after each of its pairs, and the probable end of its test.
#[utoipa::path(
    get, path = "/runs/{run_id}/path", operation_id = "run_path", tag = "runs",
    params(("run_id" = String, Path, description = "The gauntlet or tournament."), PathQuery),
    responses((status = 200, body = MatchupPath), (status = "default", body = Problem))
)]
pub(crate) async fn path(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(PathQuery { matchup }): UrlQuery<PathQuery>,
) -> Answer<MatchupPath> {
    match newest(&app, &id, matchup).await? {
        RunView::Games(_, path, ..) => Ok(Json(path)),
        RunView::Job(..) | RunView::Training(..) | RunView::Optimization(..) => {
            Err(Failure::invalid("run_id", format!("names {id}, which has no match-ups")))
        }
    }
}

/// The page of a run or a Training as one file, which needs no agent.
#[utoipa::path(
    get, path = "/runs/{run_id}/report", operation_id = "run_report", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), PathQuery),
    responses((status = 200, body = String, content_type = "text/html"), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(PathQuery { matchup }): UrlQuery<PathQuery>,
) -> Result<Response, Failure> {
    newest(&app, &id, matchup).await?.report(&app.requests)
}

/// One plot of a gauntlet, a tournament or a Training.
#[utoipa::path(
    get, path = "/runs/{run_id}/plot", operation_id = "run_plot", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), PlotQuery),
    responses((status = 200, content((String = "image/svg+xml"), (String = "image/png"))), (status = "default", body = Problem))
)]
pub(crate) async fn plot(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(PlotQuery { plot, format, matchup }): UrlQuery<PlotQuery>,
) -> Result<Response, Failure> {
    let charts = newest(&app, &id, matchup).await?.charts();
    let names = Vec::from_iter(charts.iter().map(|chart| chart.name.as_str())).join(", ");
    let Some(chart) =
        charts.into_iter().find(|chart| plot.as_ref().is_none_or(|name| *name == chart.name))
    else {
        let text = if names.is_empty() {
            format!(
                "{id} has no plot: gauntlets and tournaments get one with their first pair, and Trainings with their first rating or metric"
            )
        } else {
            format!("{id} has only these plots: {names}")
        };
        return Err(Failure::problem(Code::NotFound, text).at("plot"));
    };
    match format.as_deref() {
        None | Some("svg") => {
            Ok(([(header::CONTENT_TYPE, "image/svg+xml")], chart.svg().map_err(unwritten)?)
                .into_response())
        }
        Some("png") => {
            let png = app.requests.compute(move || chart.png()).await?.map_err(unwritten)?;
            Ok(([(header::CONTENT_TYPE, "image/png")], png).into_response())
        }
        Some(other) => Err(Failure::invalid("format", format!("is {other:?}, not svg or png"))),
    }
}
