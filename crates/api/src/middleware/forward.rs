//! Requests that another agent must answer are passed on to it as they are.
//!
//! A request that needs the leader waits a bounded time for one. It is sent again when nothing can
//! have touched it (the connection was refused, or the agent said that it does not lead), and when
//! the table of routes says that a repeat is harmless. Any other whose connection broke in between
//! is not repeated; its caller is told that the outcome is not known.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_consensus::{Consensus, Leadership};
use ringrift_core::access::Principal;
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{Link, State as MemberState};
use ringrift_net::peers::{ASK_TIMEOUT, Lost, WholeReply, answerer, whole_reply};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::over_http::Untouched;
use ringrift_wire::problem::Code;
use ringrift_wire::routes::{self, Repeat};
use ringrift_wire::{
    ACKNOWLEDGED_HEADER, AGE_HEADER, HOPS_HEADER, MIN_POSITION_HEADER, NODE_HEADER,
    POSITION_HEADER, SEQ_HEADER, SESSION_HEADER,
};
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use super::{auth, body, observe};
use crate::AppState;

/// Header of a forwarded reply: the agent that passed it on.
pub(crate) const PROXIED_BY_HEADER: &str = "x-ringrift-proxied-by";
/// Header of a request by which an open page refreshes itself.
pub(crate) const REFRESH_HEADER: &str = "hx-request";
/// The digest of the token behind a browser's login, for the next agent.
pub(crate) const LOGIN_HEADER: &str = "x-ringrift-login";
/// Header of a forwarded request: the agent that the caller sent it to.
const ASKED_HEADER: &str = "x-ringrift-asked";
/// A request passes through at most so many agents: a stale view may send it to a former leader,
/// which knows the new one; a third hop would be a circle.
const HOPS_MAX: u16 = 2;
/// How long a request waits for a leader: longer than an election, shorter than a caller's patience.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// A terabyte over a slow line.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
/// Pause between two looks for a leader, when nothing says that it changed.
const LOOK_PAUSE: Duration = Duration::from_millis(25);
/// The pause grows to so many times its length, since thousands of requests may be looking.
const LOOK_PAUSES_MAX: u32 = 10;
/// Looks for a leader by one request: its patience in pauses.
const LOOKS_MAX: u32 = 80;

const _: () = assert!(LOOK_PAUSE.as_millis() * LOOKS_MAX as u128 >= LEADER_TIMEOUT.as_millis());

/// The agent that replied to the last request that was passed on: most likely the leader.
#[derive(Debug, Default)]
pub(crate) struct LastAnswerer(Mutex<Option<NodeId>>);

impl LastAnswerer {
    fn get(&self) -> Option<NodeId> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn remember(&self, reply: &Response) {
        let name = answerer(reply.headers());
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = name;
    }
}

/// Where the leader is, as far as this agent knows.
enum Whereabouts {
    Here,
    /// `host:port` of its HTTP server, or of an agent that knows better.
    There(String),
    Unknown,
}

/// Has a request carried out by the leader.
pub(crate) async fn to_leader(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Response {
    let (parts, body) = request.into_parts();
    let answer = async {
        // A new learner forwards like a client until its log arrives, since it may be running tasks.
        if let Some(missing) = app.requests.not_joined()
            && app.requests.joining.borrow().is_some()
        {
            return Err(missing);
        }
        // A request that only reads has no body: an unfinished one would hold memory for strangers.
        let body = match parts.method {
            Method::GET | Method::HEAD => Bytes::new(),
            _ => body::collect(&parts.headers, body, body::bytes_max(parts.uri.path())).await?,
        };
        lead_to_answer(&app, parts, body, next).await
    };
    answer.await.unwrap_or_else(Failure::into_response)
}

/// Has a request carried out by any replica: here, or at a voter when this agent is a client.
pub(crate) async fn to_replica(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Response {
    if app.requests.consensus.is_some() {
        return next.run(request).await;
    }
    to_leader(State(app), request, next).await
}

/// Passes a GET on whose reply may be too large for memory. It is not repeated. `None` if this agent leads.
pub(crate) async fn download_from_leader(
    app: &AppState,
    parts: &Parts,
) -> Result<Option<Response>, Failure> {
    let mut leadership = app.requests.consensus.as_ref().map(Consensus::leadership);
    let address = match whereabouts(app, leadership.as_mut(), 0) {
        Whereabouts::Here => return Ok(None),
        Whereabouts::There(address) if hops(&parts.headers) < HOPS_MAX => address,
        Whereabouts::There(_) | Whereabouts::Unknown => {
            return Err(Failure::leaderless("no leader is known".to_owned()));
        }
    };
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let headers = onward_headers(app, parts);
    let reply = app.port.peers.send(Method::GET, &address, path, |request| {
        request.headers(headers).timeout(DOWNLOAD_TIMEOUT)
    });
    let reply = reply.await.map_err(|lost| unanswered(&address, &lost.to_string()))?;
    let status = reply.status();
    let headers = among(reply.headers(), REPLY_HEADERS);
    Ok(Some((status, headers, Body::from_stream(reply.bytes_stream())).into_response()))
}

async fn lead_to_answer(
    app: &AppState,
    parts: Parts,
    body: Bytes,
    next: Next,
) -> Result<Response, Failure> {
    let is_in_session = parts.headers.contains_key(SESSION_HEADER);
    let mut since = app.requests.clock.monotonic();
    let hops = hops(&parts.headers);
    let mut leadership = app.requests.consensus.as_ref().map(Consensus::leadership);
    let mut obstacle = "an election may be under way".to_owned();
    // A former leader passes a waiting request on to the new one. If that copy closed before its repeat arrived, the new leader
    // would take the caller for gone, and the caller would lose its place before a lock. So the copy stays open.
    let mut _earlier = None;
    for look in 0..LOOKS_MAX {
        match whereabouts(app, leadership.as_mut(), look) {
            Whereabouts::Here => {
                let request = Request::from_parts(parts.clone(), Body::from(body.clone()));
                let response = next.clone().run(request).await;
                if response.extensions().get::<Untouched>().is_none() {
                    return Ok(response);
                }
                "this agent ceased to lead".clone_into(&mut obstacle);
                // There is no other leader to look for, and this agent could go on asking for ever.
                if app.requests.missing_majority().is_some() {
                    break;
                }
                // It may have waited here for long: from here on a new leader is looked for.
                since = app.requests.clock.monotonic();
            }
            Whereabouts::There(_) if hops >= HOPS_MAX => {
                obstacle = format!("the request passed through {hops} agents");
            }
            Whereabouts::There(address) => {
                let repeat = routes::rules(parts.method.as_str(), parts.uri.path()).repeat;
                // A request that waits there waits here too.
                let waits = observe::asks_to_wait(&parts, &body);
                let _place = waits.then(|| app.requests.place_to_wait()).transpose()?;
                let mut passing = Box::pin(pass_on(app, address.clone(), &parts, &body));
                let passed = tokio::select! {
                    passed = &mut passing => passed,
                    () = another_leads(leadership.clone(), &address) => {
                        _earlier = (waits && repeat == Repeat::Harmless).then_some(passing);
                        Err(Lost::Unanswered("another agent leads now".to_owned()))
                    }
                };
                match passed {
                    Ok(response) => {
                        app.port.last_answerer.remember(&response);
                        return Ok(response);
                    }
                    Err(Lost::Refused(cause) | Lost::Unsent(cause)) => {
                        obstacle = format!("{address}: {cause}")
                    }
                    Err(Lost::Unanswered(cause)) if repeat.allows(is_in_session, &body) => {
                        obstacle = format!("{address}: {cause}");
                        // However long that took: from here on a new leader is looked for.
                        since = app.requests.clock.monotonic();
                    }
                    Err(Lost::Unanswered(cause)) => return Err(unanswered(&address, &cause)),
                }
            }
            Whereabouts::Unknown => {}
        }
        if app.requests.clock.monotonic().saturating_sub(since) > LEADER_TIMEOUT {
            break;
        }
        pause(leadership.as_mut(), LOOK_PAUSE * look.clamp(1, LOOK_PAUSES_MAX)).await;
    }
    let obstacle = app.requests.missing_majority().unwrap_or(obstacle);
    let seconds = LEADER_TIMEOUT.as_secs();
    Err(Failure::leaderless(format!("no leader answered within {seconds} s ({obstacle})")))
}

/// Completes when an agent leads that is not at this address: the one there is cut off or hangs, and
/// waiting for it helps nobody.
async fn another_leads(leadership: Option<watch::Receiver<Leadership>>, address: &str) {
    let elsewhere =
        |now: &Leadership| now.leader.as_ref().is_some_and(|leader| leader.http_address != address);
    let known = match leadership {
        Some(mut leadership) => leadership.wait_for(elsewhere).await.is_ok(),
        None => false,
    };
    if !known {
        std::future::pending::<()>().await;
    }
}

fn unanswered(address: &str, cause: &str) -> Failure {
    let text = format!(
        "the leader at {address} did not answer ({cause}); whether the request took effect is not known"
    );
    Failure::problem(Code::LeaderUnreachable, text).retry_after(1)
}

/// Waits until leadership changes, but not for long: what is known may be right and the agent there
/// only not yet up.
async fn pause(leadership: Option<&mut watch::Receiver<Leadership>>, time: Duration) {
    let Some(leadership) = leadership else {
        return tokio::time::sleep(time).await;
    };
    // Late or gone: either way the loop looks again.
    if let Ok(Err(_gone)) = tokio::time::timeout(time, leadership.changed()).await {
        tokio::time::sleep(time).await;
    }
}

fn whereabouts(
    app: &AppState,
    leadership: Option<&mut watch::Receiver<Leadership>>,
    look: u32,
) -> Whereabouts {
    let Some(leadership) = leadership else {
        return any_voter(app, look);
    };
    // Seen from here on: the pause waits for the next change.
    let leadership = leadership.borrow_and_update();
    match &leadership.leader {
        _ if leadership.is_leader => Whereabouts::Here,
        _ if !leadership.initialized => any_voter(app, look),
        Some(leader) if leader.node_id != app.requests.node_id => {
            Whereabouts::There(leader.http_address.clone())
        }
        Some(_) | None => Whereabouts::Unknown,
    }
}

/// A client knows by gossip who replicates. It prefers who answered last, then takes turns.
fn any_voter(app: &AppState, look: u32) -> Whereabouts {
    let mut alive = app.requests.replicas_alive();
    alive.retain(|member| member.node_id != app.requests.node_id);
    if alive.is_empty() {
        // In an overloaded cluster, most suspicions are wrong.
        alive = app.requests.gossip.replicas(MemberState::Suspected);
    }
    let last = app.port.last_answerer.get();
    let preferred = alive.iter().position(|member| Some(&member.node_id) == last.as_ref());
    let turn = usize::try_from(look).unwrap_or(0) + preferred.unwrap_or(0);
    match alive.get(turn % alive.len().max(1)) {
        Some(member) => Whereabouts::There(member.http_address.clone()),
        None => match &app.requests.upstream {
            Some(upstream) => Whereabouts::There(upstream.clone()),
            None => Whereabouts::Unknown,
        },
    }
}

fn hops(headers: &HeaderMap) -> u16 {
    let text = headers.get(HOPS_HEADER).and_then(|value| value.to_str().ok());
    // A number that cannot be read did not come from an agent.
    text.and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The agent that the caller sent a request to. `None` if an agent before format 10 has forwarded it.
pub(crate) fn asked_agent(headers: &HeaderMap, own: &NodeId) -> Option<NodeId> {
    if !headers.contains_key(HOPS_HEADER) {
        return Some(own.clone());
    }
    headers.get(ASKED_HEADER)?.to_str().ok()?.parse().ok()
}

/// Headers of a request that mean something to the agent that answers it. The secret is not among them:
/// this agent has checked it, and shows by its certificate that it may ask.
const REQUEST_HEADERS: [HeaderName; 8] = [
    HeaderName::from_static(LOGIN_HEADER),
    HeaderName::from_static(REFRESH_HEADER),
    header::CONTENT_TYPE,
    header::ACCEPT,
    // Without them the leader would carry a retry out again.
    HeaderName::from_static(SESSION_HEADER),
    HeaderName::from_static(SEQ_HEADER),
    HeaderName::from_static(ACKNOWLEDGED_HEADER),
    HeaderName::from_static(MIN_POSITION_HEADER),
];
/// Headers of a reply that mean something to the caller.
const REPLY_HEADERS: [HeaderName; 7] = [
    header::CONTENT_TYPE,
    header::RETRY_AFTER,
    header::ALLOW,
    header::WWW_AUTHENTICATE,
    HeaderName::from_static(NODE_HEADER),
    HeaderName::from_static(POSITION_HEADER),
    HeaderName::from_static(AGE_HEADER),
];

/// The headers that have one of these names.
fn among(headers: &HeaderMap, names: impl IntoIterator<Item = HeaderName>) -> HeaderMap {
    names.into_iter().filter_map(|name| Some((name.clone(), headers.get(name)?.clone()))).collect()
}

async fn pass_on(
    app: &AppState,
    address: String,
    parts: &Parts,
    body: &Bytes,
) -> Result<Response, Lost> {
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let method = parts.method.clone();
    let headers = onward_headers(app, parts);
    let reply = app.port.peers.forward(method, &address, path, headers, body.clone()).await?;
    Ok(pass_back(app, reply))
}

fn onward_headers(app: &AppState, parts: &Parts) -> HeaderMap {
    let mut headers = among(&parts.headers, REQUEST_HEADERS);
    // The agent at the other end of a connection over SSH only passes requests on.
    let counts = u16::from(app.requests.upstream.is_none());
    let hops = hops(&parts.headers).saturating_add(counts);
    headers.insert(HOPS_HEADER, hops.into());
    if let Some(asked) = asked_agent(&parts.headers, &app.requests.node_id)
        && let Ok(value) = HeaderValue::from_str(asked.as_str())
    {
        headers.insert(ASKED_HEADER, value);
    }
    headers.extend(parts.extensions.get().map(auth::caller_header));
    headers
}

fn pass_back(app: &AppState, reply: WholeReply) -> Response {
    let mut response = reply.map(Body::from);
    *response.headers_mut() = among(response.headers(), REPLY_HEADERS);
    if let Ok(value) = HeaderValue::from_str(app.requests.node_id.as_str()) {
        response.headers_mut().insert(HeaderName::from_static(PROXIED_BY_HEADER), value);
    }
    response
}

/// Asks a replica on behalf of a client's own view; nothing when none answers soon.
pub(crate) async fn ask_replica<T: DeserializeOwned>(app: &AppState, path: &str) -> Option<T> {
    let Whereabouts::There(address) = any_voter(app, 0) else {
        return None;
    };
    app.port.peers.ask(&address, path).await
}

/// Whether the agent of this name answers at this address now.
pub(crate) async fn answers_at(app: &AppState, node_id: &NodeId, http_address: &str) -> bool {
    let reply = app
        .port
        .peers
        .any_node()
        .send_ignoring_breaker(Method::GET, http_address, "/health", |it| it.timeout(ASK_TIMEOUT))
        .await;
    reply.is_ok_and(|reply| answerer(reply.headers()).as_ref() == Some(node_id))
}

/// Sends a request without a body to a named agent: over its stream if it is behind NAT. Without a `caller`, this agent
/// asks for itself.
pub(crate) async fn ask_node(
    app: &AppState,
    node_id: &NodeId,
    method: Method,
    path: &str,
    caller: Option<Principal>,
) -> Result<Response, Failure> {
    let member = app.requests.gossip.member(node_id);
    let unreachable = |why: &str| {
        let text = format!("agent {node_id} holds what was asked for, but {why}");
        Failure::problem(Code::NodeUnreachable, text)
    };
    let mut request = Request::new(Body::empty());
    *request.uri_mut() = path.parse().map_err(|_bad| unreachable("its path is not valid"))?;
    *request.method_mut() = method;
    // A stream sends the header as it is, and `onward_headers` makes its own from the extension.
    request.headers_mut().extend(caller.as_ref().map(auth::caller_header));
    if let Some(caller) = caller {
        request.extensions_mut().insert(caller);
    }
    let reply = match member {
        Some(member) if member.link != Link::Relay => {
            let peers = app.port.peers.any_node();
            let parts = request.into_parts().0;
            let headers = onward_headers(app, &parts);
            match peers
                .send(parts.method, &member.http_address, path, |it| it.headers(headers))
                .await
            {
                Ok(reply) => whole_reply(reply).await.map(|it| pass_back(app, it)),
                Err(lost) => Err(lost),
            }
        }
        // After a restart of this agent, the stream of a node comes before its next heartbeat.
        None if !app.port.relay.has_stream(node_id) => {
            return Err(unreachable("it is not a member now"));
        }
        Some(_) | None => app.port.relay.send(node_id, request).await.map(|mut reply| {
            let all = std::mem::take(reply.headers_mut());
            *reply.headers_mut() = among(&all, REPLY_HEADERS);
            reply
        }),
    };
    reply.map_err(|cause| unreachable(&format!("it does not answer: {cause}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hops_are_counted_and_nonsense_is_none() {
        let hops_of = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(HOPS_HEADER, value.parse().unwrap());
            hops(&headers)
        };
        assert_eq!((hops_of("2"), hops_of("-1"), hops_of("x")), (2, 0, 0));
        assert_eq!(hops(&HeaderMap::new()), 0);
    }
}
