//! Failures as HTTP responses, and sessions from HTTP headers. Only the crate of a type can implement axum's traits for it.

use axum::Json;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use ringrift_wire::problem::Code;
use ringrift_wire::{ACKNOWLEDGED_HEADER, SEQ_HEADER, SESSION_HEADER};

use super::convert;
use super::failure::Failure;
use super::session::SessionSlot;

/// Marks a response whose request nothing has touched: it may be sent to the leader.
#[derive(Debug, Clone, Copy)]
pub struct Untouched;

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let problem = match self {
            Self::Problem(problem) => problem,
            Self::NotLeader => {
                let failure = Self::leaderless("this agent does not lead at present");
                let mut response = failure.into_response();
                response.extensions_mut().insert(Untouched);
                return response;
            }
        };
        let status =
            StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let retry_after = problem.retry_after_seconds;
        let unauthorized = problem.code == Code::Unauthorized;
        let mut response = (status, Json(problem)).into_response();
        if let Some(seconds) = retry_after {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if unauthorized {
            let scheme = HeaderValue::from_static("Bearer");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
        }
        response
    }
}

impl<S: Sync> FromRequestParts<S> for SessionSlot {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Failure> {
        let Some(session) = text(&parts.headers, SESSION_HEADER)? else {
            return Ok(Self::default());
        };
        let session = convert::id(SESSION_HEADER, session)?;
        let Some(seq) = number(&parts.headers, SEQ_HEADER)? else {
            let problem = format!("is missing, but {SESSION_HEADER} is there");
            return Err(Failure::invalid(SEQ_HEADER, problem));
        };
        let acknowledged = number(&parts.headers, ACKNOWLEDGED_HEADER)?.unwrap_or(0);
        Ok(Self::new(session, seq, acknowledged))
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, Failure> {
    let value = headers.get(name).map(|value| value.to_str());
    value.transpose().map_err(|_not_ascii| Failure::invalid(name, "must be plain text"))
}

fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>, Failure> {
    text(headers, name)?.map(|value| convert::id(name, value)).transpose()
}
