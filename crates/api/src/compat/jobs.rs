//! Runs as jobs, for programs that want few of their fields. `runs` does the work.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::Refusal;
use ringrift_core::id::RunId;
use ringrift_core::run::Run;
use ringrift_core::run::report::RunKind;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::job::{
    CancelledJob, JobList, JobState, JobStatus, JobSummary, JobsQuery, SubmitJob, SubmittedJob,
};
use ringrift_wire::problem::Problem;
use ringrift_wire::run::{self as wire, RunStatus};

use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;
use crate::v1::runs;

/// Jobs of one list.
pub(crate) const LIST_MAX: u32 = 1_000;

/// Submits a run of any kind. Without an id it gets a new one.
#[utoipa::path(
    post, path = "/api/jobs/submit", operation_id = "job_submit", tag = "jobs",
    request_body = SubmitJob,
    responses((status = 200, body = SubmittedJob), (status = "default", body = Problem))
)]
pub(crate) async fn submit(
    State(requests): State<Arc<Requests>>,
    JsonBody(SubmitJob { job_id, queue, spec }): JsonBody<SubmitJob>,
) -> Answer<SubmittedJob> {
    let id = runs::id_or_new("job_id", job_id, "job")?;
    let spec = convert::run::spec("spec", &id, spec)?;
    let accepted = runs::submit_alone(&requests, id.clone(), &queue, spec, "spec").await;
    let Json(_) = accepted.map_err(job_field)?;
    let state = runs::submitted(&requests, &id, convert::job::state).map_err(job_field)?;
    let JobState { success, job, message } = state;
    let JobSummary { job_id, job_type, status, assigned_to: _, created_at: _ } = job;
    Ok(Json(SubmittedJob { success, job_id, job_type, status, message }))
}

pub(crate) fn unknown(id: &RunId) -> Failure {
    job_field(Refusal::UnknownRun(id.clone()).into())
}

/// Here the id of a run is that of a job.
pub(crate) fn job_field(failure: Failure) -> Failure {
    failure.rename(|field| if field == "run_id" { "job_id" } else { field }.to_owned())
}

/// Runs of all kinds, newest first.
#[utoipa::path(
    get, path = "/api/jobs", operation_id = "job_list", tag = "jobs",
    params(JobsQuery),
    responses((status = 200, body = JobList), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    UrlQuery(JobsQuery { job_type, status, limit }): UrlQuery<JobsQuery>,
) -> Answer<JobList> {
    let most = convert::page("limit", limit, LIST_MAX)?;
    if let Some(wire::RunKind::Unknown(word)) = &job_type {
        let problem = format!("is {word:?}, not one of job, gauntlet, tournament");
        return Err(Failure::invalid("type", problem));
    }
    if let Some(JobStatus::Unknown(word)) = &status {
        let known = "pending, running, completed, failed, cancelled";
        return Err(Failure::invalid("status", format!("is {word:?}, not one of {known}")));
    }
    let list = requests.view(|machine| {
        let fits = |run: &&Run| {
            job_type
                .as_ref()
                .is_none_or(|wanted| *wanted == convert::words::run_kind(RunKind::of(&run.spec)))
                && status.as_ref().is_none_or(|it| *it == convert::job::status(machine, run))
        };
        let mut fitting = machine.runs().filter(fits);
        let shown = fitting.by_ref().take(most).map(|run| convert::job::summary(machine, run));
        let jobs: Vec<_> = shown.collect();
        let total = jobs.len() + fitting.count();
        JobList { success: true, jobs, total }
    });
    Ok(Json(list.await?))
}

/// A run of any kind, in short.
#[utoipa::path(
    get, path = "/api/jobs/{job_id}", operation_id = "job_get", tag = "jobs",
    params(("job_id" = String, Path, description = "The run.")),
    responses((status = 200, body = JobState), (status = "default", body = Problem))
)]
pub(crate) async fn get(
    State(requests): State<Arc<Requests>>,
    Path(job_id): Path<String>,
) -> Answer<JobState> {
    let id: RunId = convert::id("job_id", &job_id)?;
    let job = requests
        .view(|machine| machine.run(&id).map(|run| convert::job::state(machine, run)))
        .await?;
    Ok(Json(job.ok_or_else(|| unknown(&id))?))
}

/// Cancels a run of any kind.
#[utoipa::path(
    post, path = "/api/jobs/{job_id}/cancel", operation_id = "job_cancel", tag = "jobs",
    params(("job_id" = String, Path, description = "The run.")),
    responses((status = 200, body = CancelledJob), (status = "default", body = Problem))
)]
pub(crate) async fn cancel(
    State(requests): State<Arc<Requests>>,
    Path(job_id): Path<String>,
) -> Answer<CancelledJob> {
    let cancelled = runs::cancel(State(requests), Path(job_id)).await.map_err(job_field)?;
    let Json(RunStatus { message, .. }) = cancelled;
    Ok(Json(CancelledJob { success: true, message }))
}
