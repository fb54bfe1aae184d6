//! Records what runs run, and shows it.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Refusal};
use ringrift_core::id::RunId;
use ringrift_core::provenance::{AttemptReport, FailedOutputs, ProvenanceChange};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::pool::RunnerImages;
use ringrift_wire::problem::Problem;
use ringrift_wire::provenance::{AttemptNews, Provenance, ReportAttempt, SnapshotSource};
use ringrift_wire::work::{Change, Changed};

use super::isolation::own_queue;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

#[derive(serde::Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ProvenanceQuery {
    /// Leaves the long values of `spec` whole. A Job's variables are `env.NAME` there.
    #[serde(default)]
    whole: bool,
}

/// The snapshots and commits that a run has used, and the environments of its nodes.
#[utoipa::path(
    get, path = "/runs/{run_id}/provenance", operation_id = "run_provenance", tag = "runs",
    params(("run_id" = String, Path, description = "The run."), ProvenanceQuery),
    responses((status = 200, body = Provenance), (status = "default", body = Problem))
)]
pub(crate) async fn get(
    State(requests): State<Arc<Requests>>,
    Path(run_id): Path<String>,
    UrlQuery(ProvenanceQuery { whole }): UrlQuery<ProvenanceQuery>,
) -> Answer<Provenance> {
    let id: RunId = convert::id("run_id", &run_id)?;
    let found = requests.view(|machine| {
        let spec = convert::provenance::settings(machine, &id)?;
        Some(Provenance { spec, ..convert::provenance::of_run(machine, &id) })
    });
    let mut found = found.await?.ok_or(Refusal::UnknownRun(id))?;
    if !whole {
        found.spec.values_mut().for_each(convert::provenance::shorten);
    }
    Ok(Json(found))
}

/// Tells the origin of a snapshot, for the runs that are submitted with it from now on.
#[utoipa::path(
    put, path = "/data/{digest}/source", operation_id = "data_describe", tag = "data",
    params(("digest" = String, Path, description = "The snapshot.")),
    request_body = SnapshotSource,
    responses((status = 200, body = SnapshotSource), (status = "default", body = Problem))
)]
pub(crate) async fn describe(
    State(requests): State<Arc<Requests>>,
    Path(digest): Path<String>,
    JsonBody(source): JsonBody<SnapshotSource>,
) -> Answer<SnapshotSource> {
    let snapshot = convert::id("digest", &digest)?;
    let queue = own_queue();
    commit(
        &requests,
        ProvenanceChange::Describe { snapshot, queue, source: source.clone().into() },
    )
    .await?;
    Ok(Json(source))
}

/// For agents and runners: the setup, the environment or the remaining files of an attempt.
#[utoipa::path(
    post, path = "/work/report", operation_id = "work_report", tag = "work",
    request_body = ReportAttempt,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(requests): State<Arc<Requests>>,
    JsonBody(ReportAttempt { work_id, node_id, report }): JsonBody<ReportAttempt>,
) -> Answer<Changed> {
    let report = Box::new(match report {
        AttemptNews::SettingUp => AttemptReport::SettingUp,
        AttemptNews::Environment { environment, git } => {
            AttemptReport::Environment(environment, git)
        }
        AttemptNews::FailedOutputs { matching, named } => {
            AttemptReport::FailedOutputs(FailedOutputs { matching, named })
        }
    });
    let id = convert::id("work_id", &work_id)?;
    let node = convert::id("node_id", &node_id)?;
    commit(&requests, ProvenanceChange::Report { work_id: id, node, report }).await?;
    Ok(Json(Changed { status: Change::Kept, work_id, retry_at: None }))
}

/// Tells the images of the runners that `GET /pools` asks for; from the controller.
#[utoipa::path(
    put, path = "/pools/images", operation_id = "pool_images", tag = "nodes",
    request_body = RunnerImages,
    responses((status = 200, body = RunnerImages), (status = "default", body = Problem))
)]
pub(crate) async fn images(
    State(requests): State<Arc<Requests>>,
    JsonBody(body): JsonBody<RunnerImages>,
) -> Answer<RunnerImages> {
    let mut commits = Vec::new();
    for (node, image) in body.images.clone() {
        commits.push(commit(
            &requests,
            ProvenanceChange::Image { node: convert::id("images", &node)?, image },
        ));
    }
    futures::future::try_join_all(commits).await?;
    Ok(Json(body))
}

async fn commit(requests: &Requests, change: ProvenanceChange) -> Result<(), Failure> {
    requests.commit(Command::Provenance(change)).await.map(drop)
}
