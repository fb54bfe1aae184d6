//! Records the checkpoints and logs that workers have stored.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::command::{Command, FORMAT_12};
use ringrift_core::queue::artifact::{Artifact, Checkpoint, LogCopy};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::artifact::{KeepCheckpoint, KeepLog};
use ringrift_wire::problem::Problem;
use ringrift_wire::work::{Change, Changed};

use crate::AppState;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// For agents and runners: makes a stored directory the checkpoint of a claimed item.
#[utoipa::path(
    post, path = "/work/checkpoint", operation_id = "work_checkpoint", tag = "work",
    request_body = KeepCheckpoint,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn checkpoint(
    State(requests): State<Arc<Requests>>,
    JsonBody(body): JsonBody<KeepCheckpoint>,
) -> Answer<Changed> {
    let KeepCheckpoint { work_id, token, digest, sequence, whole, after_error } = body;
    let token = convert::id("token", &token)?;
    let checkpoint = digest.map(|tree| Checkpoint { tree, sequence, is_whole: whole });
    let artifact = match checkpoint {
        Some(checkpoint)
            if after_error && requests.view(|machine| machine.format() >= FORMAT_12).await? =>
        {
            Artifact::CheckpointAfterError { token, checkpoint }
        }
        Some(_) | None => Artifact::Checkpoint { token, checkpoint },
    };
    keep(&requests, work_id, artifact).await.map(Json)
}

/// For agents and runners: keeps the stored log of an attempt, with a copy on the leader.
#[utoipa::path(
    post, path = "/work/log_copy", operation_id = "work_log_copy", tag = "work",
    request_body = KeepLog,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn log(
    State(app): State<AppState>,
    JsonBody(KeepLog { work_id, attempt, log, switches }): JsonBody<KeepLog>,
) -> Answer<Changed> {
    let copy = LogCopy { attempt, log, switches };
    let kept = keep(&app.requests, work_id, Artifact::Log(copy)).await?;
    for blob in copy.blobs() {
        if let Err(error) = app.port.data.sync(blob, &app.requests.node_id, false).await {
            tracing::warn!(%blob, %error, "cannot copy the log of an attempt to the leader");
        }
    }
    Ok(Json(kept))
}

async fn keep(
    requests: &Requests,
    work_id: String,
    artifact: Artifact,
) -> Result<Changed, Failure> {
    requests.commit(Command::Keep { work_id: convert::id("work_id", &work_id)?, artifact }).await?;
    Ok(Changed { status: Change::Kept, work_id, retry_at: None })
}
