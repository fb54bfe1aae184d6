//! A request on its way to its handler, and the reply on its way back.

use axum::Json;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::Request;
use axum::http::header;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::exact::{ExactJson, Fields};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::middleware::body;

/// A request whose body has been read.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) parts: Parts,
    pub(super) body: Bytes,
    next: Next,
}

impl Call {
    pub(super) async fn read(request: Request, next: Next) -> Result<Self, Failure> {
        let (parts, sent) = request.into_parts();
        let body = body::collect(&parts.headers, sent, body::bytes_max(parts.uri.path())).await?;
        Ok(Self { parts, body, next })
    }

    /// `None` unless the body is a JSON object. The handler then reports the error.
    pub(super) fn fields(&self) -> Option<Fields> {
        if body::is_json(&self.parts.headers) { body::parse(&self.body).ok() } else { None }
    }

    pub(super) async fn pass(self) -> Response {
        self.next.run(Request::from_parts(self.parts, Body::from(self.body))).await
    }

    /// Passes it on with another body.
    pub(super) async fn pass_with(mut self, fields: &Fields) -> Response {
        self.parts.headers.remove(header::CONTENT_LENGTH);
        self.body = ExactJson::of(fields).to_string().into();
        self.pass().await
    }
}

/// Reads a field. Null counts as absent.
pub(super) fn optional<T: DeserializeOwned>(
    fields: &Fields,
    name: &str,
) -> Result<Option<T>, Failure> {
    fields.get(name).map_or(Ok(None), |value| convert::json::parse_field(name, value))
}

pub(super) fn required<T: DeserializeOwned>(fields: &Fields, name: &str) -> Result<T, Failure> {
    optional(fields, name)?
        .ok_or_else(|| convert::json::of_shape("", &format!("missing field `{name}`")))
}

/// Reads a reply of this cluster, which its handler has already bounded.
pub(super) async fn read_reply<T: DeserializeOwned>(reply: Response) -> Result<T, Failure> {
    let bytes = to_bytes(reply.into_body(), usize::MAX).await;
    body::parse(&bytes.map_err(|error| Failure::internal(error.to_string()))?)
}

/// Adds fields to a successful reply, or replaces them.
pub(super) async fn amend(reply: Response, more: Value) -> Result<Response, Failure> {
    if !reply.status().is_success() {
        return Ok(reply);
    }
    let mut fields: Fields = read_reply(reply).await?;
    fields.extend(ExactJson::from(more).fields());
    Ok(Json(fields).into_response())
}
