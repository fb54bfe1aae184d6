//! The curves of a training step: from the trainer's node while it runs, and from a blob afterwards.

use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::Method;
use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::machine::TaskState;
use ringrift_core::training::{Generation, Stage, Training};
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::Problem;
use ringrift_wire::training::{Curves, CurvesQuery, StepCurves};

use super::trainings::find;
use crate::AppState;
use crate::middleware::body::UrlQuery;
use crate::middleware::forward;
use crate::middleware::reply::Answer;

/// A page must not wait long for a node that is gone.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);
/// More than the longest curves take. A tenant controls its runners, and may send anything.
const CURVES_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The numbers that the trainer of a generation has logged, by step, also while it runs.
#[utoipa::path(
    get, path = "/trainings/{training_id}/curves", operation_id = "training_curves", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), CurvesQuery),
    responses((status = 200, body = StepCurves), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(CurvesQuery { generation }): UrlQuery<CurvesQuery>,
) -> Answer<StepCurves> {
    let id = convert::id("training_id", &id)?;
    app.requests.replica()?.barrier().await?;
    of_training(&app, &id, generation).await.map(Json)
}

/// From this agent's copy. Without a generation: the running trainer's curves if it has any, else the last stored ones.
pub(crate) async fn of_training(
    app: &AppState,
    id: &RunId,
    generation: Option<u32>,
) -> Result<StepCurves, Failure> {
    let training = app.requests.view_own(|machine| find(machine, id))??;
    let may_have_curves = |(number, entry): &(u32, &Generation)| match entry.model {
        Some(model) => model.curves.is_some(),
        None => entry.lesson.is_some() && *number > training.settled,
    };
    let known =
        Vec::from_iter(training.numbered().filter(may_have_curves).map(|(number, _)| number));
    let tried = generation
        .map_or_else(|| known.iter().rev().take(2).copied().collect(), |asked| vec![asked]);
    let mut found = StepCurves::default();
    for generation in tried {
        let (model, lesson) = training
            .generation(generation)
            .map(|entry| (entry.model, entry.lesson))
            .unwrap_or_default();
        let read = async {
            match model {
                Some(model) => {
                    stored(app, model.curves.filter(|blob| is_readable(app, &training, *blob))?)
                        .await
                }
                None => live(app, &training, generation).await,
            }
        };
        let curves = tokio::time::timeout(NODE_TIMEOUT, read).await.ok().flatten();
        // A reader must come back for a blob that is on its way.
        let is_late = curves.is_none()
            && model
                .and_then(|model| model.curves)
                .is_some_and(|blob| is_readable(app, &training, blob));
        found = StepCurves {
            generation,
            at: convert::unix_seconds(lesson.map_or(training.started, |lesson| lesson.begun)),
            is_final: !is_late && (model.is_some() || generation <= training.settled),
            curves: curves.unwrap_or_default(),
            next: known.iter().copied().find(|number| *number > generation),
        };
        if !found.curves.is_empty() {
            break;
        }
    }
    Ok(found)
}

fn is_readable(app: &AppState, training: &Training, blob: BlobId) -> bool {
    let found = app.requests.view_own(|machine| {
        let catalog = machine.catalog();
        catalog.is_available(blob)
            && !machine.withholds_from(&training.id, &blob)
            && catalog.blobs().get(&blob).is_some_and(|it| it.bytes <= CURVES_BYTES_MAX as u64)
    });
    found.unwrap_or(false)
}

async fn stored(app: &AppState, blob: BlobId) -> Option<Curves> {
    let path = app.port.data.fetch(blob).await.ok()?;
    Some(serde_json::from_slice(&tokio::fs::read(path).await.ok()?).unwrap_or_default())
}

async fn live(app: &AppState, training: &Training, generation: u32) -> Option<Curves> {
    let run = Stage::Train.run(&training.id, generation)?;
    let running = app.requests.view_own(|machine| {
        let task = machine.task(&run, 0).filter(|it| it.state == TaskState::Running)?;
        Some((task.work_id?, task.node?.clone()))
    });
    let (item, node) = running.ok()??;
    if node == app.requests.node_id {
        return Some(ringrift_worker::curves::of_running(&app.port.spool, item).await);
    }
    let reply = forward::ask_node(app, &node, Method::GET, &format!("/spool/{item}/curves"), None)
        .await
        .ok()?;
    serde_json::from_slice(&axum::body::to_bytes(reply.into_body(), CURVES_BYTES_MAX).await.ok()?)
        .ok()
}
