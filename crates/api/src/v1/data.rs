//! Data by digest.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use futures::TryStreamExt as _;
use ringrift_blobs::data::{DataError, Source};
use ringrift_client::ClientError;
use ringrift_core::command::{Command, FORMAT_11};
use ringrift_core::data::{BlobId, Catalog, DataChange, Differences, DigestRange};
use ringrift_core::id::{NodeId, QueueName, RunId};
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::pool;
use ringrift_node::requests::convert::data::blob_status;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::data::{
    BlobName, BlobPage, BlobStatus, BlobsQuery, Compared, DataReport, Digests, Feeder, OnDisk,
    QueueUploads, Stored, SyncQuery, Synced, UploadQuery,
};
use ringrift_wire::problem::{Code, Problem};
use tokio_util::io::StreamReader;

use super::isolation::{blob_scope, own_queue};
use super::lineage;
use super::uploads::visible;
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// The rest of a refused upload is read for this long. A client that is still sending would see a broken connection, not the cause.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// Blobs of one page.
const PAGE_MAX: usize = 1_000;

pub(crate) fn digest(text: &str) -> Result<BlobId, Failure> {
    text.parse().map_err(|problem: String| Failure::invalid("digest", problem))
}

fn checked_name(name: &str) -> Result<String, Failure> {
    convert::id::<RunId>("name", name).map(String::from)
}

/// Passes on the leader's refusal of a request that this agent has made for its caller.
fn passed_on(error: ClientError) -> Failure {
    match error.problem() {
        Some(problem) => Failure::problem(problem.code, problem.error.clone()),
        None => DataError::from(error).into(),
    }
}

fn octets(body: impl Into<Body>) -> Response {
    ([(header::CONTENT_TYPE, "application/octet-stream")], body.into()).into_response()
}

/// Stores the body on this agent and on one more. With a name, it stays until that is taken away.
#[utoipa::path(
    post, path = "/data", operation_id = "data_upload", tag = "data",
    params(UploadQuery),
    request_body(content = String, content_type = "application/octet-stream"),
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn upload(
    State(app): State<AppState>,
    UrlQuery(UploadQuery { name, expect }): UrlQuery<UploadQuery>,
    body: Body,
) -> Answer<BlobStatus> {
    let name = BlobName { name: name.as_deref().map(checked_name).transpose()? };
    if expect.as_ref().is_some_and(|it| !it.starts_with("sha256:") && !it.starts_with("blake3:")) {
        return Err(Failure::invalid("expect", "must begin with sha256: or blake3:"));
    }
    let leader = &app.port.own_client;
    let queue = own_queue();
    let mut content = StreamReader::new(body.into_data_stream().map_err(io::Error::other));
    let mut source = Source::Upload(expect.as_deref());
    if let Some(queue) = &queue {
        let QueueUploads { blobs, blobs_max, bytes, bytes_max } =
            leader.get(&format!("/uploads/{queue}")).await.map_err(passed_on)?;
        let room = if blobs < blobs_max { bytes_max.saturating_sub(bytes) } else { 0 };
        source = Source::Tenant { expected: expect.as_deref(), room };
    }
    let stored = app.port.data.store(&mut content, source).await;
    if stored.is_err() {
        let _refused_anyway = tokio::time::timeout(
            DRAIN_TIMEOUT,
            tokio::io::copy_buf(&mut content, &mut tokio::io::sink()),
        )
        .await;
    }
    let id = stored?;
    let status = match (queue, &name.name) {
        (Some(queue), _) => leader.put(&format!("/uploads/{queue}/{id}"), &name).await,
        (None, Some(_)) => leader.put(&format!("/data/{id}/name"), &name).await,
        (None, None) => leader.get(&format!("/data/{id}")).await,
    };
    Ok(Json(status.map_err(DataError::from)?))
}

/// Those of the blobs that the caller must upload. The others are kept for another ten minutes.
#[utoipa::path(
    post, path = "/data/missing", operation_id = "data_missing", tag = "data",
    request_body = Digests,
    responses((status = 200, body = Digests), (status = "default", body = Problem))
)]
pub(crate) async fn missing(
    State(app): State<AppState>,
    JsonBody(Digests { mut blobs }): JsonBody<Digests>,
) -> Answer<Digests> {
    if blobs.len() > limits::BATCH_ITEMS_MAX {
        return Err(Failure::invalid(
            "blobs",
            format!("may name {} blobs", limits::BATCH_ITEMS_MAX),
        ));
    }
    let requests = &app.requests;
    let queue = own_queue();
    let alive = app.port.data.alive();
    let scope = blob_scope(requests);
    // A queue must send a blob that only others have, or knowing a digest would be enough to read it.
    let is_there = |catalog: &Catalog, id: &BlobId| {
        queue.as_ref().is_none_or(|queue| catalog.is_upload_of(queue, id))
            && scope.as_ref().is_none_or(|scope| catalog.belongs_to(scope, id))
            && catalog.copies(id, &alive) > 0
    };
    let there = requests
        .view_own(|it| blobs.iter().copied().filter(|id| is_there(it.catalog(), id)).collect())?;
    requests.commit(Command::ChangeData(DataChange::Renew { blobs: there })).await?;
    requests.view_own(|it| blobs.retain(|id| !is_there(it.catalog(), id)))?;
    Ok(Json(Digests { blobs }))
}

/// The blobs that a blob retains, at any depth.
#[utoipa::path(
    get, path = "/data/{digest}/parts", operation_id = "data_parts", tag = "data",
    params(("digest" = String, Path, description = "The blob.")),
    responses((status = 200, body = Digests), (status = "default", body = Problem))
)]
pub(crate) async fn parts(
    State(requests): State<Arc<Requests>>,
    Path(text): Path<String>,
) -> Answer<Digests> {
    let id = digest(&text)?;
    let catalog = requests.view(|machine| Arc::clone(machine.catalog())).await?;
    catalog.blobs().get(&id).ok_or(DataError::Unknown(id))?;
    Ok(Json(Digests { blobs: Vec::from_iter(catalog.with_parts(catalog.parts(&id))) }))
}

/// Lets a blob retain further blobs, which then stay as long as it does.
#[utoipa::path(
    post, path = "/data/{digest}/parts", operation_id = "data_retain", tag = "data",
    params(("digest" = String, Path, description = "The blob.")),
    request_body = Digests,
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn retain(
    State(app): State<AppState>,
    Path(text): Path<String>,
    JsonBody(Digests { blobs }): JsonBody<Digests>,
) -> Answer<BlobStatus> {
    let blob = digest(&text)?;
    app.requests.commit(Command::ChangeData(DataChange::Retain { blob, parts: blobs })).await?;
    visible(&app, blob, own_queue()).await
}

/// For runners of pools: stores an output, a checkpoint or a log on this agent and on one more. It is deleted unless a task needs it.
#[utoipa::path(
    post, path = "/nodes/{node_id}/outputs", operation_id = "data_output", tag = "data",
    params(("node_id" = String, Path, description = "The runner.")),
    request_body(content = String, content_type = "application/octet-stream"),
    responses((status = 200, body = Stored), (status = "default", body = Problem))
)]
pub(crate) async fn output(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    body: Body,
) -> Answer<Stored> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    // A voter that is behind may not know the claim. Without a leader it then says so, and the runner tries again.
    let is_expected = |machine: &Machine| machine.held_by(&node).next().is_some();
    if !app.requests.replica()?.read(is_expected) && !app.requests.view(is_expected).await? {
        return Err(Failure::problem(Code::Forbidden, format!("{node} holds no task")));
    }
    let content = StreamReader::new(body.into_data_stream().map_err(io::Error::other));
    let id = app.port.data.store(content, Source::Upload(None)).await?;
    // Only the leader knows for sure whether isolation has begun.
    if let Some(scope) = pool::of_runner(&node_id).and_then(pool::scope)
        && app.requests.replica()?.read(Machine::format) >= FORMAT_11
    {
        app.port
            .own_client
            .post::<_, Stored>(&format!("/uploads/{scope}/{id}/grant"), &())
            .await
            .map_err(passed_on)?;
    }
    Ok(Json(Stored { digest: id.to_string() }))
}

/// The blobs with a name, or all. A token of one queue sees the uploads of that queue.
#[utoipa::path(
    get, path = "/data", operation_id = "data_list", tag = "data",
    params(BlobsQuery),
    responses((status = 200, body = BlobPage), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    UrlQuery(BlobsQuery { after, all }): UrlQuery<BlobsQuery>,
) -> Answer<BlobPage> {
    let after = after.as_deref().map(digest).transpose()?;
    let catalog = requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let queue = own_queue();
    requests.compute(move || Json(page(&catalog, queue.as_ref(), after, all))).await
}

/// Its totals take a pass over the whole catalog.
fn page(
    catalog: &Catalog,
    queue: Option<&QueueName>,
    after: Option<BlobId>,
    all: bool,
) -> BlobPage {
    let is_own = |id: &BlobId| queue.is_none_or(|queue| catalog.is_upload_of(queue, id));
    let ids = catalog.blobs().range(DigestRange { after, through: None }).map(|(id, _)| *id);
    let mut wanted = ids.filter(|id| is_own(id) && (all || catalog.name(id, queue).is_some()));
    let blobs: Vec<_> =
        wanted.by_ref().take(PAGE_MAX).filter_map(|id| blob_status(catalog, id, queue)).collect();
    let next = wanted.next().and(blobs.last()).map(|last| last.digest.clone());
    let own = || catalog.blobs().iter().filter(|(id, _)| is_own(id));
    BlobPage {
        blobs,
        next,
        count: own().count(),
        bytes: own().map(|(_, blob)| blob.bytes).fold(0, u64::saturating_add),
        lost: catalog.lost().iter().filter(|id| is_own(id)).count(),
    }
}

#[derive(serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct BlobQuery {
    /// For agents: with `false`, an old manifest of a Training is not stored again.
    restore: Option<bool>,
}

/// The record of one blob.
#[utoipa::path(
    get, path = "/data/{digest}", operation_id = "data_get", tag = "data",
    params(("digest" = String, Path, description = "The blob."), BlobQuery),
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(app): State<AppState>,
    Path(text): Path<String>,
    UrlQuery(BlobQuery { restore }): UrlQuery<BlobQuery>,
) -> Answer<BlobStatus> {
    let id = digest(&text)?;
    let scope = blob_scope(&app.requests);
    if restore.unwrap_or(true) {
        lineage::restore(&app, [id], scope.as_ref()).await?;
    }
    visible(&app, id, scope).await
}

/// Gives a blob a name, or takes it away.
#[utoipa::path(
    put, path = "/data/{digest}/name", operation_id = "data_name", tag = "data",
    params(("digest" = String, Path, description = "The blob.")),
    request_body = BlobName,
    responses((status = 200, body = BlobStatus), (status = "default", body = Problem))
)]
pub(crate) async fn name(
    State(app): State<AppState>,
    Path(text): Path<String>,
    JsonBody(BlobName { name }): JsonBody<BlobName>,
) -> Answer<BlobStatus> {
    let blob = digest(&text)?;
    let name = name.as_deref().map(checked_name).transpose()?;
    lineage::restore(&app, [blob], own_queue().as_ref()).await?;
    let change = match own_queue() {
        Some(queue) => DataChange::NameInQueue { queue, blob, name },
        None => DataChange::Name { blob, name },
    };
    app.requests.commit(Command::ChangeData(change)).await?;
    visible(&app, blob, own_queue()).await
}

#[derive(serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ContentQuery {
    /// The first byte to send.
    offset: Option<u64>,
    /// The most bytes to send.
    length: Option<u64>,
}

/// The bytes of a blob. This agent keeps a copy if it has room. The stream breaks off at a damaged block.
#[utoipa::path(
    get, path = "/data/{digest}/content", operation_id = "data_content", tag = "data",
    params(("digest" = String, Path, description = "The blob."), ContentQuery),
    responses((status = 200, body = String, content_type = "application/octet-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn content(
    State(app): State<AppState>,
    Path(text): Path<String>,
    UrlQuery(ContentQuery { offset, length }): UrlQuery<ContentQuery>,
) -> Result<Response, Failure> {
    let id = digest(&text)?;
    let is_own = |scope: &_| {
        app.requests.view_own(|it| it.catalog().belongs_to(scope, &id)).unwrap_or(false)
    };
    if let Some(queue) = blob_scope(&app.requests).filter(|it| !is_own(it)) {
        app.port
            .own_client
            .get::<BlobStatus>(&format!("/uploads/{queue}/{id}"))
            .await
            .map_err(passed_on)?;
    }
    let open = async || match offset.or(length) {
        None => app.port.data.content(id).await,
        Some(_) => app.port.data.part(id, offset.unwrap_or(0), length.unwrap_or(u64::MAX)).await,
    };
    let content = match open().await {
        Err(DataError::Unknown(_)) => {
            // The leader restores an old manifest when it is asked for its record.
            let path = format!("/data/{id}");
            app.port.own_client.get::<BlobStatus>(&path).await.map_err(passed_on)?;
            open().await?
        }
        content => content?,
    };
    Ok(octets(Body::from_stream(content)))
}

/// Lets a node fetch a copy of a blob, without its parts.
#[utoipa::path(
    post, path = "/data/{digest}/sync", operation_id = "data_sync", tag = "data",
    params(("digest" = String, Path, description = "The blob."), SyncQuery),
    responses((status = 200, body = Synced), (status = "default", body = Problem))
)]
pub(crate) async fn sync(
    State(app): State<AppState>,
    Path(text): Path<String>,
    UrlQuery(SyncQuery { node_id, spare, from }): UrlQuery<SyncQuery>,
) -> Answer<Synced> {
    let node = node_id
        .map_or_else(|| Ok(app.requests.node_id.clone()), |node| convert::id("node_id", &node))?;
    let id = digest(&text)?;
    let done = match from {
        Some(_) if node != app.requests.node_id => {
            return Err(Failure::invalid("from", "cannot be given with node_id"));
        }
        Some(from) => app.port.data.take_over(id, &convert::id("from", &from)?).await?,
        None => app.port.data.sync(id, &node, spare).await?,
    };
    Ok(Json(Synced { done, leaving: node == app.requests.node_id && app.port.data.is_leaving() }))
}

#[derive(serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct VerifyQuery {
    /// The object has delivered wrong bytes, so the leader first reads it.
    #[serde(default)]
    verify: bool,
}

/// For agents: lets this one upload a blob to the object store. The leader also records it as stored.
#[utoipa::path(
    post, path = "/data/{digest}/store", operation_id = "data_store", tag = "data",
    params(("digest" = String, Path, description = "The blob."), VerifyQuery),
    responses((status = 200, body = Synced), (status = "default", body = Problem))
)]
pub(crate) async fn store(
    State(app): State<AppState>,
    Path(text): Path<String>,
    UrlQuery(VerifyQuery { verify }): UrlQuery<VerifyQuery>,
) -> Answer<Synced> {
    let id = digest(&text)?;
    if verify {
        app.port.data.verify_object(id).await;
    }
    Ok(Json(Synced { done: app.port.data.upload(id).await?, leaving: false }))
}

/// For agents: the length of a blob on this one, and the hashes of its blocks.
#[utoipa::path(
    get, path = "/data/{digest}/blocks", operation_id = "data_blocks", tag = "data",
    params(("digest" = String, Path, description = "The blob.")),
    responses((status = 200, body = String, content_type = "application/octet-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn blocks(
    State(app): State<AppState>,
    Path(text): Path<String>,
) -> Result<Response, Failure> {
    Ok(octets(app.port.data.blocks(digest(&text)?).await?))
}

/// For agents: a node begins to fetch a blob of this one, and learns from whom.
#[utoipa::path(
    post, path = "/data/{digest}/fetchers/{node_id}", operation_id = "data_feeder", tag = "data",
    params(("digest" = String, Path, description = "The blob."), ("node_id" = String, Path, description = "The node.")),
    responses((status = 200, body = Feeder), (status = "default", body = Problem))
)]
pub(crate) async fn feeder(
    State(app): State<AppState>,
    Path((text, node)): Path<(String, String)>,
) -> Answer<Feeder> {
    let feeder = app.port.data.feeder_for(digest(&text)?, &convert::id("node_id", &node)?);
    Ok(Json(Feeder { node_id: feeder.map(String::from) }))
}

#[derive(serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct BlockQuery {
    /// The caller checks the bytes, so this agent does not. It may still be fetching the blob itself.
    #[serde(default)]
    unchecked: bool,
}

/// For agents: one block of a blob on this one.
#[utoipa::path(
    get, path = "/data/{digest}/blocks/{number}", operation_id = "data_block", tag = "data",
    params(("digest" = String, Path, description = "The blob."), ("number" = u64, Path, description = "The block, from 0."), BlockQuery),
    responses((status = 200, body = String, content_type = "application/octet-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn block(
    State(app): State<AppState>,
    Path((text, number)): Path<(String, String)>,
    UrlQuery(BlockQuery { unchecked }): UrlQuery<BlockQuery>,
) -> Result<Response, Failure> {
    let number = number
        .parse()
        .map_err(|error| Failure::invalid("number", format!("is not valid: {error}")))?;
    if unchecked {
        let content = app.port.data.unchecked_block(digest(&text)?, number).await?;
        return Ok(octets(Body::from_stream(content)));
    }
    let block = app.port.data.block(digest(&text)?, number).await?;
    block.map(octets).ok_or_else(|| {
        Failure::problem(Code::NotFound, format!("the blob has no block {number}")).at("number")
    })
}

/// For agents: a node has blobs, or has lost them.
#[utoipa::path(
    post, path = "/nodes/{node_id}/data", operation_id = "data_report", tag = "data",
    params(("node_id" = String, Path, description = "The node.")),
    request_body = DataReport,
    responses((status = 200, body = DataReport), (status = "default", body = Problem))
)]
pub(crate) async fn report(
    State(requests): State<Arc<Requests>>,
    Path(node_id): Path<String>,
    JsonBody(report): JsonBody<DataReport>,
) -> Answer<DataReport> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    let held = report
        .held
        .iter()
        .map(|(text, bytes)| Ok((digest(text)?, *bytes)))
        .collect::<Result<_, Failure>>()?;
    let lost = report.lost.iter().map(|text| digest(text)).collect::<Result<_, _>>()?;
    let changes = [
        DataChange::Hold { node: node.clone(), blobs: held },
        DataChange::Lose { node, blobs: lost },
    ];
    let replies = requests.commit_each(changes.map(Command::ChangeData).into()).await?;
    replies.into_iter().try_for_each(|reply| reply.map(drop))?;
    Ok(Json(report))
}

/// For agents: compares the blobs of a node with the catalog. It changes nothing.
#[utoipa::path(
    post, path = "/nodes/{node_id}/data/compare", operation_id = "data_compare", tag = "data",
    params(("node_id" = String, Path, description = "The node.")),
    request_body = OnDisk,
    responses((status = 200, body = Compared), (status = "default", body = Problem))
)]
pub(crate) async fn compare(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    JsonBody(OnDisk { blobs, after, through }): JsonBody<OnDisk>,
) -> Answer<Compared> {
    let node = convert::id("node_id", &node_id)?;
    let catalog = app.requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let catalog_version = Some(app.port.data.records_version(&catalog));
    // Every idle node asks for the version with an empty range, which needs no turn among the long readers.
    let is_empty = blobs.is_empty() && after.is_some() && after == through;
    let compare = move || {
        let on_disk = blobs.iter().map(|text| digest(text)).collect::<Result<_, _>>()?;
        let Differences { unknown, unlisted, missing } =
            catalog.compare(&node, &on_disk, DigestRange { after, through });
        let unknown = unknown.into_iter().map(String::from).collect();
        let to_report = unlisted.into_iter().chain(missing).map(String::from).collect();
        Ok(Json(Compared { unknown, to_report, catalog_version }))
    };
    if is_empty { compare() } else { app.requests.compute(compare).await? }
}

/// For agents: a node that is short of room offers to drop its copies of blobs. The reply names those that it may delete.
#[utoipa::path(
    post, path = "/nodes/{node_id}/data/release", operation_id = "data_release", tag = "data",
    params(("node_id" = String, Path, description = "The node.")),
    request_body = Digests,
    responses((status = 200, body = Digests), (status = "default", body = Problem))
)]
pub(crate) async fn release(
    State(app): State<AppState>,
    Path(node_id): Path<String>,
    JsonBody(Digests { blobs }): JsonBody<Digests>,
) -> Answer<Digests> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    if blobs.len() > limits::BATCH_ITEMS_MAX {
        return Err(Failure::invalid(
            "blobs",
            format!("may name {} blobs", limits::BATCH_ITEMS_MAX),
        ));
    }
    let catalog = app.requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let blobs = app.port.data.confirm_spare(&node, blobs, &catalog).await;
    if !blobs.is_empty() {
        // A deposed leader cannot commit this, and so releases no copy.
        let change = DataChange::Lose { node, blobs: blobs.clone() };
        app.requests.commit(Command::ChangeData(change)).await?;
    }
    Ok(Json(Digests { blobs }))
}
