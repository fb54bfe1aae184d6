//! Around every request: a place, a count, and the headers that every reply carries.

use std::time::Duration;

use axum::extract::{MatchedPath, Query, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_consensus::Consensus;
use ringrift_core::id::Position;
use ringrift_core::machine::Machine;
use ringrift_net::limits::REQUESTS_MAX;
use ringrift_net::limits::WAITS_MAX;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::seen;
use ringrift_wire::problem::Code;
use ringrift_wire::routes;
use ringrift_wire::{AGE_HEADER, MIN_POSITION_HEADER, NODE_HEADER, POSITION_HEADER};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::AppState;

/// Places of these that only requests get that keep or end work: many more than are on their way at once.
const REQUESTS_RESERVED: usize = REQUESTS_MAX / 8;

const _: () = assert!(WAITS_MAX < REQUESTS_MAX - REQUESTS_RESERVED);

/// A replica that is well lacks what was committed for a few round trips; one that catches up with a
/// snapshot is better asked again, or another one.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Places for requests in progress.
pub(crate) struct Places {
    common: Semaphore,
    reserved: Semaphore,
}

impl Places {
    pub(crate) fn new() -> Self {
        let common = Semaphore::new(REQUESTS_MAX - REQUESTS_RESERVED);
        Self { common, reserved: Semaphore::new(REQUESTS_RESERVED) }
    }

    /// `None` when all are taken.
    fn take(&self, method: &Method, route: &str) -> Option<SemaphorePermit<'_>> {
        let common = self.common.try_acquire().ok();
        common.or_else(|| {
            routes::rules(method.as_str(), route)
                .settles
                .then(|| self.reserved.try_acquire().ok())?
        })
    }
}

/// The part of a body or a query that says so.
#[derive(serde::Deserialize)]
struct Asked {
    #[serde(default)]
    wait_seconds: f64,
}

/// Whether a request asks to wait. What cannot be read is refused where it is answered.
pub(crate) fn asks_to_wait(parts: &Parts, body: &[u8]) -> bool {
    let waits = |asked: Asked| asked.wait_seconds > 0.0;
    routes::rules(parts.method.as_str(), parts.uri.path()).waits
        && (Query::<Asked>::try_from_uri(&parts.uri).is_ok_and(|Query(asked)| waits(asked))
            || serde_json::from_slice::<Asked>(body).is_ok_and(waits))
}

/// Around every request: takes a place, counts, and names what the reply reflects.
pub(crate) async fn request(State(app): State<AppState>, request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map_or("unmatched", MatchedPath::as_str);
    let response = match app.port.places.take(request.method(), route) {
        Some(_place) if matches!(*request.method(), Method::GET | Method::HEAD) => {
            match catch_up(&app, request.headers().get(MIN_POSITION_HEADER)).await {
                Ok(()) => read(&app, request, next).await,
                Err(failure) => failure.into_response(),
            }
        }
        Some(_place) => next.run(request).await,
        None => {
            let text = format!("this agent serves {REQUESTS_MAX} requests already; retry later");
            Failure::problem(Code::Unavailable, text).retry_after(1).into_response()
        }
    };
    app.requests.metrics.count_request(route, response.status().as_u16());
    let position = app.requests.position();
    let age = app.requests.consensus.as_ref().map(Consensus::contact_age);
    with_headers(&app, position, age, response)
}

/// Serves a request that reads. Its position is never later than what it shows, and its age never less.
async fn read(app: &AppState, request: Request, next: Next) -> Response {
    // Anything read after this reflects at least as much.
    let before = app.requests.position();
    let age = app.requests.consensus.as_ref().map(Consensus::contact_age);
    let (response, seen) = seen::during(next.run(request)).await;
    with_headers(app, seen.unwrap_or(before), age, response)
}

/// Waits until the replica has what a request wants to see.
pub(crate) async fn catch_up(app: &AppState, wanted: Option<&HeaderValue>) -> Result<(), Failure> {
    let Some(wanted) = wanted else {
        return Ok(());
    };
    let wanted = wanted.to_str().ok().and_then(of_text).ok_or_else(|| {
        Failure::invalid(MIN_POSITION_HEADER, "must be a term and an index, such as 3.141")
    })?;
    let Some(consensus) = &app.requests.consensus else {
        return Ok(());
    };
    let mut applied = consensus.applied();
    let caught_up = applied.wait_for(|index| *index >= wanted.index);
    match tokio::time::timeout(CATCH_UP_TIMEOUT, caught_up).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) | Err(_) => {
            let has = consensus.read(Machine::applied).index;
            let text = format!("this agent has applied up to {has}, not {}", wanted.index);
            Err(Failure::problem(Code::Unavailable, text).retry_after(1))
        }
    }
}

fn of_text(text: &str) -> Option<Position> {
    let (term, index) = text.split_once('.')?;
    Some(Position { term: term.parse().ok()?, index: index.parse().ok()? })
}

/// A forwarded reply has these headers already, from the agent that answered; so has one that reads.
fn with_headers(
    app: &AppState,
    position: Position,
    age: Option<Duration>,
    mut response: Response,
) -> Response {
    let headers = response.headers_mut();
    if !headers.contains_key(NODE_HEADER)
        && let Ok(value) = HeaderValue::from_str(app.requests.node_id.as_str())
    {
        headers.insert(HeaderName::from_static(NODE_HEADER), value);
    }
    if !headers.contains_key(POSITION_HEADER) {
        let text = format!("{}.{}", position.term, position.index);
        if let Ok(value) = HeaderValue::from_str(&text) {
            headers.insert(HeaderName::from_static(POSITION_HEADER), value);
        }
        if let Some(age) = age {
            let age = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
            headers.insert(HeaderName::from_static(AGE_HEADER), HeaderValue::from(age));
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    #[test]
    fn a_crowd_leaves_places_for_what_keeps_or_ends_work() {
        let places = Places::new();
        let crowd = std::iter::from_fn(|| places.take(&Method::POST, "/work/add"));
        let crowd: Vec<_> = crowd.collect();
        assert_eq!(crowd.len(), REQUESTS_MAX - REQUESTS_RESERVED);
        let settling = std::iter::from_fn(|| places.take(&Method::POST, "/work/heartbeat"));
        let settling: Vec<_> = settling.collect();
        assert_eq!(settling.len(), REQUESTS_RESERVED);
        drop(settling);
        assert!(places.take(&Method::DELETE, "/raft/lock/{name}").is_some());
        assert!(places.take(&Method::POST, "/raft/lock/{name}").is_none(), "it may wait");
        drop(crowd);
        assert!(places.take(&Method::POST, "/work/add").is_some());
    }

    #[test]
    fn a_request_waits_when_its_route_may_and_it_says_so() {
        let asks = |method: Method, path: &str, body: &str| {
            let request = Request::builder().method(method).uri(path).body(Body::empty());
            let (parts, _) = request.unwrap().into_parts();
            asks_to_wait(&parts, body.as_bytes())
        };
        let claim = |body: &str| asks(Method::POST, "/work/claim", body);
        assert!(claim(r#"{"node_id":"a","wait_seconds":0.5}"#));
        assert!(asks(Method::GET, "/events?after=1&wait_seconds=3", ""));
        assert!(!asks(Method::GET, "/runs?wait_seconds=3", ""));
        for body in
            ["", "{", r#"{"node_id":"a"}"#, r#"{"wait_seconds":0}"#, r#"{"wait_seconds":"x"}"#]
        {
            assert!(!claim(body), "{body}");
        }
    }
}
