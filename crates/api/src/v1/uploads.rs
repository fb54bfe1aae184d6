//! The blobs that tokens of one queue may store and read.
//!
//! Any agent takes uploads and serves contents, and only the leader knows the queue's blobs. So the agent asks it by these routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_blobs::data::DataError;
use ringrift_blobs::leader::lasting_nodes;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange, UploadUsage};
use ringrift_core::id::QueueName;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_node::requests::convert::data::blob_status;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::data::{BlobName, BlobStatus, QueueUploads, UploadQuota};
use ringrift_wire::problem::{Code, Problem};

use super::isolation::own_queue;
use super::lineage;
use crate::AppState;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// How long the outputs of a queue are remembered. Finding them again takes up to a second.
const OUTPUTS_KEPT: Duration = Duration::from_secs(60);

/// The outputs of one queue. Its requests wait for one search together, and those of other queues do not wait for it.
type QueueOutputs = Arc<tokio::sync::Mutex<BTreeSet<BlobId>>>;

/// The outputs of the queues that have asked lately, each with the time at which it is forgotten. Without them, each of 50,000
/// downloads would read all results of its Job.
#[derive(Debug, Default)]
pub(crate) struct KnownOutputs(Mutex<BTreeMap<QueueName, (Duration, QueueOutputs)>>);

impl KnownOutputs {
    fn of(&self, queue: &QueueName, now: Duration) -> QueueOutputs {
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        queues.retain(|_, (until, _)| now < *until);
        let (_, outputs) = queues
            .entry(queue.clone())
            .or_insert_with(|| (now.saturating_add(OUTPUTS_KEPT), QueueOutputs::default()));
        Arc::clone(outputs)
    }
}

/// The record of a blob. For a queue, any blob but its uploads and the outputs of its runs is unknown.
pub(super) async fn visible(
    app: &AppState,
    id: BlobId,
    queue: Option<QueueName>,
) -> Answer<BlobStatus> {
    let catalog = app.requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let mut status = blob_status(&catalog, id, queue.as_ref()).ok_or(DataError::Unknown(id))?;
    let all = catalog.with_parts([id]);
    let alive = app.port.data.alive();
    let lasting = &lasting_nodes(app.requests.replica()?) & &alive;
    status.copies = all.iter().map(|id| catalog.copies(id, &alive)).min();
    status.safe = Some(all.iter().all(|id| catalog.is_safe(id, &lasting)));
    let Some(queue) = queue.filter(|queue| !catalog.belongs_to(queue, &id)) else {
        return Ok(Json(status));
    };
    let outputs = app.port.known_outputs.of(&queue, app.requests.clock.monotonic());
    let mut known = outputs.lock().await;
    if !known.contains(&id) {
        let facts = app.requests.view_own(Machine::freeze)?;
        *known = app.requests.compute(move || facts.outputs_of(&queue)).await?;
    }
    Ok(Json(known.contains(&id).then_some(status).ok_or(DataError::Unknown(id))?))
}

/// How much the tokens of a queue have uploaded, and may upload.
#[utoipa::path(
    get, path = "/uploads/{queue}", operation_id = "uploads_get", tag = "data",
    params(("queue" = String, Path, description = "The queue.")),
    responses((status = 200, body = QueueUploads), (status = "default", body = Problem))
)]
pub(crate) async fn usage(
    State(requests): State<Arc<Requests>>,
    Path(queue): Path<String>,
) -> Answer<QueueUploads> {
    let queue: QueueName = convert::id("queue", &queue)?;
    if let Some(own) = own_queue().filter(|own| *own != queue) {
        return Err(Failure::problem(
            Code::Forbidden,
            format!("this token may use the queue {own} only"),
        ));
    }
    let UploadUsage { blobs, bytes, bytes_max } =
        requests.view(|machine| machine.catalog().usage(&queue)).await?;
    Ok(Json(QueueUploads { blobs, blobs_max: limits::QUEUE_UPLOADS_MAX, bytes, bytes_max }))
}

/// Sets how much the tokens of a queue may upload. Blobs beyond a lower quota stay.
#[utoipa::path(
    put, path = "/uploads/{queue}", operation_id = "uploads_set_quota", tag = "data",
    params(("queue" = String, Path, description = "The queue.")),
    request_body = UploadQuota,
    responses((status = 200, body = QueueUploads), (status = "default", body = Problem))
)]
pub(crate) async fn set_quota(
    State(requests): State<Arc<Requests>>,
    Path(queue): Path<String>,
    JsonBody(UploadQuota { bytes_max }): JsonBody<UploadQuota>,
) -> Answer<QueueUploads> {
    let change = DataChange::SetQuota { queue: convert::id("queue", &queue)?, bytes: bytes_max };
    requests.commit(Command::ChangeData(change)).await?;
    usage(State(requests), Path(queue)).await
}

/// For agents: the record of a blob, if the tokens of a queue may read it.
#[utoipa::path(
    get, path = "/uploads/{queue}/{digest}", operation_id = "uploads_check", tag = "data",
    params(("queue" = String, Path, description = "The queue."), ("digest" = String, Path, description = "The blob.")),
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn check(
    State(app): State<AppState>,
    Path((queue, digest)): Path<(String, String)>,
) -> Answer<BlobStatus> {
    let queue: QueueName = convert::id("queue", &queue)?;
    let blob: BlobId = convert::id("digest", &digest)?;
    lineage::restore(&app, [blob], Some(&queue)).await?;
    visible(&app, blob, Some(queue)).await
}

/// For agents: a token of a queue has uploaded a blob. Without a name, the blob keeps the one that it has.
#[utoipa::path(
    put, path = "/uploads/{queue}/{digest}", operation_id = "uploads_charge", tag = "data",
    params(("queue" = String, Path, description = "The queue."), ("digest" = String, Path, description = "The blob.")),
    request_body = BlobName,
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn charge(
    State(app): State<AppState>,
    Path((queue, digest)): Path<(String, String)>,
    JsonBody(BlobName { name }): JsonBody<BlobName>,
) -> Answer<BlobStatus> {
    let queue: QueueName = convert::id("queue", &queue)?;
    let blob: BlobId = convert::id("digest", &digest)?;
    app.requests
        .commit(Command::ChangeData(DataChange::Charge { queue: queue.clone(), blob }))
        .await?;
    if name.is_some() {
        app.requests
            .commit(Command::ChangeData(DataChange::NameInQueue {
                queue: queue.clone(),
                blob,
                name,
            }))
            .await?;
    }
    visible(&app, blob, Some(queue)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_queue_has_its_own_outputs_and_lock_for_a_while() {
        let known = KnownOutputs::default();
        let speech: QueueName = "speech".parse().unwrap();
        let vision: QueueName = "vision".parse().unwrap();
        let blob = BlobId([1; 32]);
        let has_blob = |queue: &QueueName, now: Duration| {
            let outputs = known.of(queue, now);
            let outputs = outputs.try_lock().unwrap();
            outputs.contains(&blob)
        };

        let outputs = known.of(&speech, Duration::ZERO);
        let mut search = outputs.try_lock().unwrap();
        search.insert(blob);
        assert!(!has_blob(&vision, Duration::ZERO));
        drop(search);
        assert!(has_blob(&speech, OUTPUTS_KEPT / 2));
        assert!(!has_blob(&speech, OUTPUTS_KEPT));
    }
}
