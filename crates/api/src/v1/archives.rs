//! The files of a Training's generations, and the objects of its archive.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use ringrift_blobs::data::DataError;
use ringrift_blobs::leader::TrainingArchive;
use ringrift_core::id::RunId;
use ringrift_core::training::Training;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::training::{ArchiveQuery, FilesQuery, GenerationFile, GenerationFiles};
use tokio::io::AsyncReadExt as _;
use tokio_util::io::StreamReader;

use super::trainings;
use crate::AppState;
use crate::middleware::body::UrlQuery;
use crate::middleware::forward;
use crate::middleware::reply::Answer;

fn archive_of(app: &AppState, training: &Training) -> Result<TrainingArchive, Failure> {
    let bucket = app.port.archiver.settings().bucket.as_ref().ok_or_else(|| {
        DataError::Unavailable(format!("the leader {} has no --store", app.requests.node_id))
    })?;
    let cluster = app.requests.view_own(|machine| machine.cluster_id().to_owned())?;
    Ok(bucket.archive(&cluster, training.id.as_str(), training.started))
}

fn unreadable(path: &str, error: &io::Error) -> Failure {
    let text = format!("cannot read {path} from the archive: {error}");
    if error.kind() == io::ErrorKind::NotFound {
        Failure::problem(Code::NotFound, text)
    } else {
        DataError::Unavailable(text).into()
    }
}

/// The shards, the model and the state of a generation, as far as the cluster or the Training's archive has them.
#[utoipa::path(
    get, path = "/trainings/{training_id}/files", operation_id = "training_files", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), FilesQuery),
    responses((status = 200, body = GenerationFiles), (status = "default", body = Problem))
)]
pub(crate) async fn files(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(FilesQuery { generation }): UrlQuery<FilesQuery>,
) -> Answer<GenerationFiles> {
    let id: RunId = convert::id("training_id", &id)?;
    let (training, catalog) = app
        .requests
        .view(|machine| (trainings::find(machine, &id), Arc::clone(machine.catalog())))
        .await?;
    let training = training?;
    let not_begun = || Failure::invalid("generation", format!("g{generation} has not begun"));
    let mut archived = BTreeMap::new();
    for &batch in &training.generation(generation).ok_or_else(not_begun)?.archived {
        let directory = GenerationFile::directory(generation);
        let path = format!("{directory}/{}", TrainingArchive::index_name(batch));
        let index = read_index(&archive_of(&app, &training)?, &path).await;
        archived.insert(batch, index.map_err(|error| unreadable(&path, &error))?);
    }
    let merge = move || Json(convert::training::files(&training, generation, &catalog, archived));
    app.requests.compute(merge).await
}

/// One that its owner has deleted is empty.
async fn read_index(archive: &TrainingArchive, path: &str) -> io::Result<Vec<GenerationFile>> {
    let content = match archive.get(path).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        content => content?,
    };
    let mut text = String::new();
    StreamReader::new(content).read_to_string(&mut text).await?;
    text.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
}

/// An object of a Training's archive.
#[utoipa::path(
    get, path = "/trainings/{training_id}/archive", operation_id = "training_archive", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), ArchiveQuery),
    responses((status = 200, body = String, content_type = "application/octet-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn object(
    State(app): State<AppState>,
    Path(id): Path<String>,
    UrlQuery(ArchiveQuery { path }): UrlQuery<ArchiveQuery>,
    request: Parts,
) -> Result<Response, Failure> {
    let can_read =
        app.requests.consensus.is_some() && app.port.archiver.settings().bucket.is_some();
    if !can_read && let Some(reply) = forward::download_from_leader(&app, &request).await? {
        return Ok(reply);
    }
    let id: RunId = convert::id("training_id", &id)?;
    let training = app.requests.view_own(|machine| trainings::find(machine, &id))??;
    let content = archive_of(&app, &training)?.get(&path).await;
    let body = Body::from_stream(content.map_err(|error| unreadable(&path, &error))?);
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response())
}
