//! Calls to other agents: by TLS, with bounded replies, and through a [circuit breaker](ringrift_cluster::breaker).

mod multiplex;

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use hyper::body::Bytes;
use hyper::client::conn::http2::SendRequest;
use hyper::{HeaderMap, Request};
use reqwest::{Body, ClientBuilder, Method, RequestBuilder, Response};
use ringrift_auth::Authenticator;
use ringrift_client::{Proxy, root_cause};
use ringrift_cluster::breaker::{Breakers, Circuit};
use ringrift_cluster::membership::Profile;
use ringrift_core::id::NodeId;
use ringrift_wire::NODE_HEADER;
use ringrift_wire::problem::Problem;
use serde::de::DeserializeOwned;

use self::multiplex::{ConnectionState, SharedConnections};
use super::connect_timeout::ConnectTimeout;
use super::detours::Detours;

/// A machine that vanished does not refuse a connection; it stays silent. The wait for it is a tenth of the failure timeout,
/// so that slow links need one setting, and at least this.
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_millis(500);
/// The longest request is a claim that waits 60 s for work.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(70);
/// The largest reply: 256 claimed items with full payloads, and their escapes.
pub const REPLY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The memory that a reply gets before its bytes arrive. It holds one block of a blob.
const RESERVED_BYTES_MAX: usize = 4 << 20;
/// A larger body gets a connection of its own. On a slow link, it would hold up heartbeats.
const SHARED_BODY_BYTES_MAX: usize = 256 * 1024;

/// A question that this agent asks for itself, such as for a status view.
pub const ASK_TIMEOUT: Duration = Duration::from_secs(1);
/// Before a question is repeated, so many times its duration is added to the pause. Each one may cost a slow agent a handshake.
pub const ASK_BACKOFF: u32 = 8;

/// The name of the TLS alert that refuses a new connection of a revoked node.
const REVOKED_ALERT: &str = "CertificateRevoked";
/// The field of the problem that refuses a revoked node on a connection that is open already.
pub const REVOKED_FIELD: &str = "certificate";

/// The cluster has revoked the identity of this agent.
#[derive(Debug)]
pub struct Revoked;

/// The way to other agents; cheap to clone.
#[derive(Debug, Clone)]
pub struct Peers {
    http: reqwest::Client,
    /// It accepts nodes with an identity too.
    to_any_node: reqwest::Client,
    authenticator: Authenticator,
    breakers: Arc<Mutex<Breakers>>,
    shared: Arc<SharedConnections>,
    detours: Detours,
    proxy: Option<Proxy>,
}

/// Why another agent did not reply.
#[derive(Debug, thiserror::Error)]
pub enum Lost {
    /// No program listens at the address. The request may be sent again.
    #[error("{0}")]
    Refused(String),
    /// The request never left for another reason. It may be sent again.
    #[error("{0}")]
    Unsent(String),
    /// It left, and no reply came.
    #[error("{0}")]
    Unanswered(String),
}

impl From<reqwest::Error> for Lost {
    fn from(error: reqwest::Error) -> Self {
        let causes = std::iter::successors(error.source(), |cause| (*cause).source());
        let mut kinds = causes.filter_map(|cause| cause.downcast_ref().map(io::Error::kind));
        let cause = root_cause(&error);
        match error.is_connect() {
            true if kinds.any(|kind| kind == io::ErrorKind::ConnectionRefused) => {
                Self::Refused(cause)
            }
            true => Self::Unsent(cause),
            false => Self::Unanswered(cause),
        }
    }
}

impl Peers {
    /// The JSON reply of an agent to a `GET`; `None` if it refuses, or does not reply soon.
    pub async fn ask<T: DeserializeOwned>(&self, address: &str, path: &str) -> Option<T> {
        self.ask_or_revoked(address, path).await.ok()?
    }

    /// As [`Peers::ask`], but it tells a refusal of this agent's identity from other failures.
    pub async fn ask_or_revoked<T: DeserializeOwned>(
        &self,
        address: &str,
        path: &str,
    ) -> Result<Option<T>, Revoked> {
        let asked = self.call_within(ASK_TIMEOUT, Method::GET, address, path, Bytes::new());
        let reply = match asked.await {
            Ok(reply) => reply,
            // The other agent has proved itself by then. Anybody could send an alert during the handshake.
            Err(Lost::Unanswered(cause)) if cause.ends_with(REVOKED_ALERT) => return Err(Revoked),
            Err(_) => return Ok(None),
        };
        let is_success = reply.status().is_success();
        let body = reply.into_body();
        if is_success {
            return Ok(serde_json::from_slice(&body).ok());
        }
        let field = serde_json::from_slice::<Problem>(&body).ok().and_then(|it| it.field);
        if field.as_deref() == Some(REVOKED_FIELD) { Err(Revoked) } else { Ok(None) }
    }

    /// Sends a request over the multiplexed connection if one is open, which saves a handshake. It opens none.
    pub async fn call_within(
        &self,
        timeout: Duration,
        method: Method,
        address: &str,
        path: &str,
        body: Bytes,
    ) -> Result<WholeReply, Lost> {
        if self.is_connected(address) {
            let shared = self.forward(method, address, path, HeaderMap::new(), body);
            let reply = tokio::time::timeout(timeout, shared).await;
            return reply.map_err(|elapsed| Lost::Unanswered(elapsed.to_string()))?;
        }
        whole_reply(self.send(method, address, path, |it| it.timeout(timeout).body(body)).await?)
            .await
    }

    /// Whether a question to this address needs no handshake.
    pub fn is_connected(&self, address: &str) -> bool {
        self.shared.is_open(&self.detours.resolve(address))
    }

    /// Calls with the certificate that comes from the authenticator's secret.
    ///
    /// # Errors
    /// When no TLS or TCP stack can be set up.
    pub fn new(
        authenticator: Authenticator,
        membership: Profile,
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        Self::behind(None, authenticator, membership)
    }

    /// As [`Peers::new`], through a proxy if there is one.
    pub fn behind(
        proxy: Option<Proxy>,
        authenticator: Authenticator,
        membership: Profile,
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let patience = (membership.failure_timeout / 10).max(CONNECT_TIMEOUT_MIN);
        Self::build(proxy, authenticator, patience)
    }

    /// As [`Peers::new`], with a given timeout for connecting.
    pub fn connecting_within(
        authenticator: Authenticator,
        patience: Duration,
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        Self::build(None, authenticator, patience)
    }

    fn build(
        proxy: Option<Proxy>,
        authenticator: Authenticator,
        patience: Duration,
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let build = |http: ClientBuilder| {
            ringrift_client::through(proxy.as_ref(), http)
                .connector_layer(ConnectTimeout::new(patience, authenticator.clock()))
                .timeout(CALL_TIMEOUT)
                .build()
        };
        let http = build(ringrift_client::http(Some(authenticator.trust()))?)?;
        let to_any_node = build(ringrift_client::http_to_any_node(authenticator.trust())?)?;
        let shared = Arc::new(SharedConnections::new(authenticator.trust().clone(), patience));
        Ok(Self {
            http,
            to_any_node,
            authenticator,
            breakers: Arc::default(),
            shared,
            detours: Detours::default(),
            proxy,
        })
    }

    #[must_use]
    pub fn with_detours(self, detours: Detours) -> Self {
        Self { detours, ..self }
    }

    pub const fn detours(&self) -> &Detours {
        &self.detours
    }

    pub const fn proxy(&self) -> Option<&Proxy> {
        self.proxy.as_ref()
    }

    /// Returns peers that also call nodes with an identity. Such a node may lie, so it gets no requests for the leader.
    pub fn any_node(&self) -> Self {
        Self { http: self.to_any_node.clone(), ..self.clone() }
    }

    pub fn authenticator(&self) -> &Authenticator {
        &self.authenticator
    }

    /// The addresses whose last call timed out.
    pub fn circuits(&self) -> BTreeMap<String, Circuit> {
        self.breakers().circuits(self.authenticator.clock().monotonic()).clone()
    }

    /// Sends a request, unless the circuit of the address is open. `fill` adds headers and a body.
    pub async fn send(
        &self,
        method: Method,
        address: &str,
        path: &str,
        fill: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Lost> {
        self.admit(address)?;
        self.send_ignoring_breaker(method, address, path, fill).await
    }

    /// Sends a request even if the circuit is open. Gossip does this, since it must find out which agents are alive.
    pub async fn send_ignoring_breaker(
        &self,
        method: Method,
        address: &str,
        path: &str,
        fill: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Lost> {
        let outcome = fill(self.http.request(method, self.url(address, path))).send().await;
        let timed_out = outcome.as_ref().is_err_and(reqwest::Error::is_timeout);
        self.record(address, timed_out);
        Ok(outcome?)
    }

    /// Passes a request on to an agent that holds the cluster's secret, and reads the whole reply.
    pub fn forward<'a>(
        &'a self,
        method: Method,
        address: &'a str,
        path: &'a str,
        headers: HeaderMap,
        body: Bytes,
    ) -> BoxFuture<'a, Result<WholeReply, Lost>> {
        Box::pin(async move {
            // The shared connection cannot pass a proxy.
            let sender = if body.len() <= SHARED_BODY_BYTES_MAX && self.proxy.is_none() {
                self.shared_sender(address).await?
            } else {
                None
            };
            let Some(mut sender) = sender else {
                let alone = self.send(method, address, path, |it| it.headers(headers).body(body));
                return whole_reply(Box::pin(alone).await?).await;
            };
            let request = Request::builder().method(method).uri(self.url(address, path));
            let mut request =
                request.body(body.into()).map_err(|it| Lost::Unsent(it.to_string()))?;
            *request.headers_mut() = headers;
            let call = async {
                let reply = sender.try_send_request(request).await.map_err(|mut failed| {
                    let lost = if failed.take_message().is_some() {
                        Lost::Unsent
                    } else {
                        Lost::Unanswered
                    };
                    lost(root_cause(&failed.into_error()))
                })?;
                whole_reply(reply.map(Body::wrap).into()).await
            };
            let outcome = tokio::time::timeout(CALL_TIMEOUT, call).await;
            self.record(address, outcome.is_err());
            outcome.map_err(|elapsed| Lost::Unanswered(elapsed.to_string()))?
        })
    }

    /// `None` if the agent has no HTTP/2. An open circuit only ends the wait for a connection: a slow leader lets short
    /// questions time out, and must still get the heartbeats.
    async fn shared_sender(&self, address: &str) -> Result<Option<SendRequest<Body>>, Lost> {
        let mut state = self.shared.to(&self.detours.resolve(address));
        let is_new =
            matches!(*state.borrow(), ConnectionState::Connecting | ConnectionState::Overdue);
        if is_new {
            self.admit(address)?;
        }
        match state.wait_for(|it| !matches!(it, ConnectionState::Connecting)).await.as_deref() {
            Ok(ConnectionState::Open(sender)) => Ok(Some(sender.clone())),
            Ok(ConnectionState::Unsupported) => {
                // The handshake was the one trial that a half-open circuit admits.
                if is_new {
                    self.record(address, false);
                }
                Ok(None)
            }
            Ok(ConnectionState::Failed(cause)) => Err(Lost::Unsent(cause.clone())),
            Ok(ConnectionState::Connecting | ConnectionState::Overdue) | Err(_) => {
                self.record(address, true);
                Err(Lost::Unsent("it has not accepted the connection yet".to_owned()))
            }
        }
    }

    fn url(&self, address: &str, path: &str) -> String {
        format!("https://{}{path}", self.detours.resolve(address))
    }

    fn admit(&self, address: &str) -> Result<(), Lost> {
        if self.breakers().allows(address, self.authenticator.clock().monotonic()) {
            return Ok(());
        }
        Err(Lost::Unsent("the last calls to it timed out".to_owned()))
    }

    fn record(&self, address: &str, timed_out: bool) {
        self.breakers().record(address, timed_out, self.authenticator.clock().monotonic());
    }

    fn breakers(&self) -> MutexGuard<'_, Breakers> {
        self.breakers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The agent that a reply comes from.
pub fn answerer(headers: &HeaderMap) -> Option<NodeId> {
    headers.get(NODE_HEADER)?.to_str().ok()?.parse().ok()
}

/// A reply whose body has arrived.
pub type WholeReply = hyper::Response<Vec<u8>>;

pub async fn whole_reply(mut reply: Response) -> Result<WholeReply, Lost> {
    let mut whole = WholeReply::default();
    *whole.status_mut() = reply.status();
    *whole.headers_mut() = std::mem::take(reply.headers_mut());
    *whole.body_mut() = collect_reply(reply).await?;
    Ok(whole)
}

/// The body of a reply.
pub async fn collect_reply(mut reply: Response) -> Result<Vec<u8>, Lost> {
    let announced = reply.content_length().and_then(|bytes| usize::try_from(bytes).ok());
    let mut collected = Vec::with_capacity(announced.unwrap_or(0).min(RESERVED_BYTES_MAX));
    while let Some(chunk) = reply.chunk().await? {
        if collected.len().saturating_add(chunk.len()) > REPLY_BYTES_MAX {
            return Err(Lost::Unanswered(format!("its reply exceeds {REPLY_BYTES_MAX} bytes")));
        }
        collected.extend_from_slice(&chunk);
    }
    Ok(collected)
}
