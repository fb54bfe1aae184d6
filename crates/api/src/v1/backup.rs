//! Backups, to a file or to the object store.

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse as _, Response};
use ringrift_blobs::backup;
use ringrift_blobs::leader::lasting_nodes;
use ringrift_cluster::blobs::archiving::Round;
use ringrift_cluster::blobs::risk;
use ringrift_consensus::BackupError;
use ringrift_core::data::Alarm;
use ringrift_node::requests::convert::damage;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::POSITION_HEADER;
use ringrift_wire::backup::{BackupQuery, BlobChoice};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::store::{BackupRequest, BlobsAtRisk, StoreQuery, StoreStatus};

use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// A consistent copy of everything, from the agent that is asked, as a stream of checksummed blocks.
#[utoipa::path(
    get, path = "/cluster/backup", operation_id = "cluster_backup", tag = "cluster",
    params(BackupQuery),
    responses(
        (status = 200, body = String, content_type = "application/octet-stream"),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn take(
    State(AppState { requests, port }): State<AppState>,
    UrlQuery(BackupQuery { blobs }): UrlQuery<BackupQuery>,
) -> Result<Response, Failure> {
    let replica = requests.consensus.as_ref().ok_or_else(|| {
        let text = "this agent takes no part in Raft and has no copy; ask a voter or a learner";
        Failure::conflict(text)
    })?;
    let blobs = blobs.unwrap_or(BlobChoice::None);
    let now = requests.clock.wall();
    let (head, content) = backup::take(replica, &port.data, blobs, now).await.map_err(not_taken)?;
    let position = format!("{}.{}", head.term, head.index);
    let mut response = Body::from_stream(content).into_response();
    let headers = response.headers_mut();
    let octets = HeaderValue::from_static("application/octet-stream");
    headers.insert(header::CONTENT_TYPE, octets);
    if let Ok(value) = HeaderValue::from_str(&position) {
        headers.insert(POSITION_HEADER, value);
    }
    Ok(response)
}

/// The object store, its newest backup, any problem with it, and the blobs at risk.
#[utoipa::path(
    get, path = "/cluster/store", operation_id = "cluster_store", tag = "cluster",
    params(StoreQuery),
    responses((status = 200, body = StoreStatus), (status = "default", body = Problem))
)]
pub(crate) async fn store(
    State(AppState { requests, port }): State<AppState>,
    UrlQuery(StoreQuery { brief }): UrlQuery<StoreQuery>,
) -> Answer<StoreStatus> {
    let (mut status, facts) =
        requests.view(|it| (port.archiver.status(it), (!brief).then(|| it.freeze()))).await?;
    let lasting = lasting_nodes(requests.replica()?);
    status.lasting = lasting.iter().map(ToString::to_string).collect();
    let Some(facts) = facts else { return Ok(Json(status)) };
    status.damaged = requests.view_own(|machine| damage::recent(machine, requests.clock.wall()))?;
    let alive = port.data.alive();
    let search = move || {
        if status.pending > 0 && status.location.is_some() {
            status.pending = Round::of(&facts).uploads.len();
        }
        let alarm @ Alarm { lost, one_copy, exposed, .. } =
            risk::survey(&facts, &alive, &lasting).into_values().collect();
        status.at_risk =
            alarm.in_words().map(|message| BlobsAtRisk { lost, one_copy, exposed, message });
        Json(status)
    };
    requests.compute(search).await
}

/// Asks for a backup to the object store. It is complete when `last_backup` has reached the requested time.
#[utoipa::path(
    post, path = "/cluster/store/backups", operation_id = "cluster_store_backup", tag = "cluster",
    request_body = BackupRequest,
    responses((status = 200, body = StoreStatus), (status = "default", body = Problem))
)]
pub(crate) async fn request(
    State(app): State<AppState>,
    JsonBody(BackupRequest { since_ms }): JsonBody<BackupRequest>,
) -> Answer<StoreStatus> {
    let status = store(State(app.clone()), UrlQuery(StoreQuery::default())).await?;
    if status.location.is_none() {
        return Err(Failure::conflict("the cluster has no store; start its agents with --store"));
    }
    app.port.archiver.request_backup(since_ms);
    Ok(status)
}

fn not_taken(error: BackupError) -> Failure {
    let text = error.to_string();
    match error {
        BackupError::OutOfStep { .. } | BackupError::Busy | BackupError::Failed { .. } => {
            Failure::problem(Code::Unavailable, text).retry_after(5)
        }
        BackupError::Snapshot(error) => error.into(),
    }
}
