//! The upgrade of an HTTP connection to the binary stream.

use std::io;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::stream::UPGRADE;

use crate::AppState;
use crate::middleware::auth::Caller;
use crate::stream::STREAMS_MAX;

/// Turns the connection into a binary stream; see the protocol's own page.
#[utoipa::path(
    get, path = "/work/stream", operation_id = "work_stream", tag = "work",
    responses(
        (status = 101, description = "The connection is a stream from here on."),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn open(
    State(app): State<AppState>,
    Extension(connection): Extension<Caller>,
    mut request: Request,
) -> Result<Response, Failure> {
    let (upgrade, response) = upgrade_to(UPGRADE, &mut request)?;
    let streams = &app.port.streams;
    let Some(place) = streams.place() else {
        let text = format!("this agent holds {STREAMS_MAX} streams already; retry later");
        let failure = Failure::problem(Code::Unavailable, text);
        return Err(failure.retry_after(1));
    };
    let upgrade = async { upgrade.await.map(TokioIo::new).map_err(io::Error::other) };
    streams.serve(Arc::clone(&app.requests), upgrade, place, connection.withdrawn);
    Ok(response)
}

/// Returns the connection of a request that asks for this protocol, and the response that grants it.
pub(crate) fn upgrade_to(
    protocol: &'static str,
    request: &mut Request,
) -> Result<(OnUpgrade, Response), Failure> {
    if !asks_for(protocol, request.headers()) {
        let text = format!("this path takes HTTP/1.1 requests with `Upgrade: {protocol}` only");
        return Err(Failure::problem(Code::Unsupported, text));
    }
    let Some(upgrade) = request.extensions_mut().remove::<OnUpgrade>() else {
        let text = "this connection cannot be upgraded; use HTTP/1.1 without a proxy in between";
        return Err(Failure::problem(Code::Unsupported, text));
    };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static(protocol));
    Ok((upgrade, response))
}

fn asks_for(protocol: &str, headers: &HeaderMap) -> bool {
    let has = |name, word: &str| {
        let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).any(|it| it.trim().eq_ignore_ascii_case(word))
    };
    has(header::UPGRADE, protocol) && has(header::CONNECTION, "upgrade")
}
