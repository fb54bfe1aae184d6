//! Sessions: a request that is sent again is answered as the first time.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Reply};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::Problem;
use ringrift_wire::tenancy::{Session, SessionStatus};

use crate::middleware::reply::Answer;

/// Opens a session. It ends when nothing was heard of it for ten minutes.
#[utoipa::path(
    post, path = "/sessions", operation_id = "session_open", tag = "sessions",
    responses((status = 200, body = Session), (status = "default", body = Problem))
)]
pub(crate) async fn open(State(requests): State<Arc<Requests>>) -> Answer<Session> {
    match requests.commit(Command::OpenSession).await? {
        Reply::SessionOpened(id) => {
            Ok(Json(Session { status: SessionStatus::Open, session_id: id.to_string() }))
        }
        other => Err(Failure::unexpected(&other)),
    }
}

/// Closes a session and forgets its answers.
#[utoipa::path(
    delete, path = "/sessions/{id}", operation_id = "session_close", tag = "sessions",
    params(("id" = String, Path, description = "The session.")),
    responses((status = 200, body = Session), (status = "default", body = Problem))
)]
pub(crate) async fn close(
    State(requests): State<Arc<Requests>>,
    Path(session_id): Path<String>,
) -> Answer<Session> {
    let session = convert::id("id", &session_id)?;
    match requests.commit(Command::CloseSession { session }).await? {
        Reply::Done => Ok(Json(Session { status: SessionStatus::Closed, session_id })),
        other => Err(Failure::unexpected(&other)),
    }
}
