//! A thin typed client, used by the controller, the CLI, the agents' workers and the tests.
//!
//! If an agent does not reply, the client asks another one, unless the request may have taken effect and a
//! repeat would not be harmless. Such requests are sent in a session of the client, if the agents offer
//! one, and can then be repeated. Without a session they are not repeated, and the caller learns that the
//! result is unknown.

mod calls;
pub mod checkpoint;
pub(crate) mod connect;
mod error;
mod network;
mod pod;
mod session;
pub mod stream;
#[cfg(test)]
mod tests;
mod upload;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
pub use connect::{OTHER_SECRET, Transport, http, http_to_any_node, root_cause};
pub use error::ClientError;
use futures::future::BoxFuture;
pub use network::{Network, Proxy, through};
use reqwest::Method;
use ringrift_trust::{Trust, TrustError};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::routes::{self, Repeat};
use ringrift_wire::tenancy::Session;
use serde::Serialize;
use serde::de::DeserializeOwned;
use session::{Fixed, Place, Sessions};
pub use upload::chunks;

/// A machine that vanished does not refuse a connection; it stays silent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A download of many gigabytes over a slow line.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Between two pieces of a download; the agent may first have to write a snapshot.
const PIECE_TIMEOUT: Duration = Duration::from_secs(60);
/// Tries of a request in a session, at least: behind one address there may be many agents.
const TRIES_IN_SESSION_MIN: usize = 2;
/// Sessions that one request is begun in: one that ended while the client was silent, and a fresh one.
const SESSIONS_OF_REQUEST_MAX: usize = 2;
/// The statuses with which a gateway says that its agent does not reply.
const AGENT_AWAY: std::ops::RangeInclusive<u16> = 502..=504;
/// The pause after a failed try of a [persistent](Client::persisting) client.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

/// A client of a cluster. It tries its addresses in turn until an agent replies, and continues with that
/// one.
#[derive(Debug, Clone)]
pub struct Client {
    http: reqwest::Client,
    transport: Option<Arc<dyn Transport>>,
    addresses: Arc<[String]>,
    preferred: Arc<AtomicUsize>,
    /// All copies of the client share it.
    token: Option<Arc<RwLock<String>>>,
    /// `None` if the client works without sessions.
    sessions: Option<Arc<Sessions>>,
    /// The place of its requests in a session that the caller keeps.
    fixed: Option<Fixed>,
    /// How often it tries each address.
    rounds: usize,
}

/// A request to an agent.
struct Request<'a> {
    method: Method,
    path: &'a str,
    body: Option<Bytes>,
    /// For the whole reply, when it is not the client's.
    patience: Option<Duration>,
}

impl<'a> Request<'a> {
    const fn get(path: &'a str) -> Self {
        Self { method: Method::GET, path, body: None, patience: None }
    }
}

/// The reply of an agent.
struct Reply {
    address: String,
    status: reqwest::StatusCode,
    bytes: Bytes,
}

impl Reply {
    fn read<R: DeserializeOwned>(self) -> Result<R, ClientError> {
        if !self.status.is_success() {
            return Err(self.into_error());
        }
        serde_json::from_slice(&self.bytes).map_err(|error| self.foreign(&error))
    }

    /// The error for a reply that is no success.
    fn into_error(self) -> ClientError {
        match serde_json::from_slice::<Problem>(&self.bytes) {
            Ok(problem) => ClientError::Refused(Box::new(problem)),
            Err(error) => self.foreign(&error),
        }
    }

    fn foreign(&self, error: &serde_json::Error) -> ClientError {
        let address = self.address.clone();
        ClientError::Foreign { address, status: self.status.as_u16(), cause: error.to_string() }
    }

    /// The code of a refusal.
    fn refusal(&self) -> Option<Code> {
        if self.status.is_success() {
            return None;
        }
        serde_json::from_slice::<Problem>(&self.bytes).ok().map(|problem| problem.code)
    }
}

/// Why an attempt got no reply.
struct Lost {
    /// Whether it may have been received.
    sent: bool,
    cause: String,
}

impl Lost {
    fn of(error: &reqwest::Error) -> Self {
        Self { sent: !error.is_connect() && !error.is_builder(), cause: root_cause(error) }
    }

    /// Takes the place of the cause of an earlier try. An agent with another secret explains more than a port where no
    /// agent listens.
    fn explain(self, cause: &mut String) {
        if cause != OTHER_SECRET {
            *cause = self.cause;
        }
    }
}

/// The result of a request in one session.
enum InSession {
    Answered(Reply),
    /// The session had ended before the first try.
    Over,
}

impl Client {
    /// A client of the agents at `addresses`, each `host:port`, `https://host:port` or
    /// `http://host:port`. `token` is the content of a token file. A bare address is asked by TLS when there is a
    /// token.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] when `addresses` is empty, the token is no secret, or no TCP stack can
    /// be set up.
    pub fn new(
        addresses: &[String],
        token: Option<String>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::over(&Network::default(), addresses, token, timeout)
    }

    /// As [`Client::new`], with a proxy or the authorities of a gateway.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn over(
        network: &Network,
        addresses: &[String],
        token: Option<String>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let unreachable =
            |cause: String| ClientError::Unreachable { tried: addresses.join(", "), cause };
        let trust = connect::trust(token.as_deref());
        let trust = trust.map_err(|error| unreachable(error.to_string()))?;
        let url = |address: &String| connect::url(address, trust.is_some());
        let urls = addresses.iter().map(url).collect();
        let token = trust.as_ref().map(|trust| trust.secrets().token().to_owned());
        let http = network.http(addresses, trust.as_ref());
        Self::of(urls, http, token, timeout, connect::IDLE_MAX)
    }

    /// A client by which an agent calls others, `host:port` each. Both sides know each other by their
    /// certificates, so no token is sent.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn of_agent(
        addresses: &[String],
        trust: &Trust,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::of_agent_behind(None, addresses, trust, timeout)
    }

    /// As [`Client::of_agent`], through a proxy if there is one.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn of_agent_behind(
        proxy: Option<&Proxy>,
        addresses: &[String],
        trust: &Trust,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let urls = addresses.iter().map(|address| format!("https://{address}")).collect();
        let http = connect::http(Some(trust)).map(|builder| through(proxy, builder));
        Self::of(urls, http, None, timeout, connect::IDLE_MAX)
    }

    /// As [`Client::of_agent`], for an agent that calls itself.
    ///
    /// # Errors
    /// As [`Client::of_agent`].
    pub fn of_own_agent(
        address: &str,
        trust: &Trust,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::of(
            [format!("https://{address}")].into(),
            connect::http(Some(trust)),
            None,
            timeout,
            connect::OWN_IDLE_MAX,
        )
    }

    fn of(
        addresses: Arc<[String]>,
        http: Result<reqwest::ClientBuilder, TrustError>,
        token: Option<String>,
        timeout: Duration,
        idle_max: Duration,
    ) -> Result<Self, ClientError> {
        let unreachable =
            |cause: String| ClientError::Unreachable { tried: addresses.join(", "), cause };
        if addresses.is_empty() {
            return Err(unreachable("no address was given".to_owned()));
        }
        let http = http.map_err(|error| unreachable(error.to_string()))?;
        let http = http
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(timeout)
            .pool_idle_timeout(idle_max)
            .build();
        let http = http.map_err(|error| unreachable(error.to_string()))?;
        Ok(Self {
            http,
            transport: None,
            addresses,
            preferred: Arc::default(),
            token: token.map(|token| Arc::new(RwLock::new(token))),
            sessions: Some(Arc::default()),
            fixed: None,
            rounds: 1,
        })
    }

    /// Returns the same client for one request of a session that the caller keeps. If the request is sent
    /// again, it gets its first reply again. The caller has received the replies to all requests below
    /// `acknowledged`.
    #[must_use]
    pub fn in_session(&self, session: &str, seq: u64, acknowledged: u64) -> Self {
        let fixed = Fixed { session: session.to_owned(), seq, acknowledged };
        Self { fixed: Some(fixed), ..self.clone() }
    }

    /// Returns a client without sessions, for callers that recognise repeats in another way or can accept
    /// an unknown result.
    #[must_use]
    pub fn without_sessions(mut self) -> Self {
        self.sessions = None;
        self
    }

    /// Returns a client that also knows these addresses, as in [`Client::new`]. It asks them when the others do not
    /// reply.
    #[must_use]
    pub fn knowing(&self, addresses: &[String]) -> Self {
        let mut urls = self.addresses.to_vec();
        for address in addresses {
            let url = connect::url(address, self.token.is_some());
            if !urls.contains(&url) {
                urls.push(url);
            }
        }
        Self { addresses: urls.into(), ..self.clone() }
    }

    /// Returns a client that tries each address so many times, a second apart: for an address that moves between agents.
    #[must_use]
    pub fn persisting(self, rounds: usize) -> Self {
        Self { rounds, ..self }
    }

    async fn lost(&self, error: &reqwest::Error) -> Lost {
        if self.rounds > 1 {
            tokio::time::sleep(ROUND_PAUSE).await;
        }
        Lost::of(error)
    }

    /// The URL of the agent that replied last; before the first reply, of the one that is asked first.
    #[must_use]
    pub fn address(&self) -> &str {
        let preferred = self.addresses.get(self.preferred.load(Ordering::Relaxed));
        preferred.map(String::as_str).unwrap_or_default()
    }

    /// Returns a client that opens no connections, and hands its requests to `transport`.
    #[must_use]
    pub fn through(self, transport: Arc<dyn Transport>) -> Self {
        Self { transport: Some(transport), ..self }
    }

    /// Closes the client's session, if it opened one. Without this it ends by itself ten minutes later.
    pub async fn close(&self) {
        let Some(sessions) = &self.sessions else { return };
        if let Some(id) = sessions.take().await {
            // It ends in any case.
            let _ = self.delete::<(), Session>(&format!("/sessions/{id}"), &()).await;
        }
    }

    /// Sends any GET that returns JSON.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn get<R: DeserializeOwned>(&self, path: &str) -> Result<R, ClientError> {
        self.call::<(), R>(Method::GET, path, None).await
    }

    /// Sends any POST with a JSON body that returns JSON.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn post<B: Serialize + Sync, R: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
    ) -> Result<R, ClientError> {
        self.call(Method::POST, path, Some(body)).await
    }

    /// Sends any PUT with a JSON body that returns JSON.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn put<B: Serialize + Sync, R: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
    ) -> Result<R, ClientError> {
        self.call(Method::PUT, path, Some(body)).await
    }

    /// Sends any PATCH with a JSON body that returns JSON.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn patch<B: Serialize + Sync, R: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
    ) -> Result<R, ClientError> {
        self.call(Method::PATCH, path, Some(body)).await
    }

    /// Sends any DELETE with a JSON body that returns JSON.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn delete<B: Serialize + Sync, R: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
    ) -> Result<R, ClientError> {
        self.call(Method::DELETE, path, Some(body)).await
    }

    /// Sends any GET that returns text.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn get_text(&self, path: &str) -> Result<String, ClientError> {
        let (address, response) = self.send(&Request::get(path)).await?;
        let status = response.status().as_u16();
        let text = response.text().await;
        text.map_err(|error| ClientError::Foreign { address, status, cause: error.to_string() })
    }

    /// Sends a GET whose reply may be too large for memory. Each part goes to `sink` when it arrives.
    /// Returns the number of bytes.
    ///
    /// # Errors
    /// As [`ClientError`] says; [`ClientError::Foreign`] also when the connection breaks on the way or
    /// `sink` fails.
    pub async fn download(
        &self,
        path: &str,
        mut sink: impl FnMut(&[u8]) -> std::io::Result<()>,
    ) -> Result<u64, ClientError> {
        let request = Request { patience: Some(DOWNLOAD_TIMEOUT), ..Request::get(path) };
        let (address, mut response) = self.send(&request).await?;
        let status = response.status();
        let foreign = |cause: String| ClientError::Foreign {
            address: address.clone(),
            status: status.as_u16(),
            cause,
        };
        let mut total = 0;
        loop {
            let chunk = tokio::time::timeout(PIECE_TIMEOUT, response.chunk()).await;
            let chunk = chunk.map_err(|_silent| foreign("it stopped sending".to_owned()))?;
            match chunk.map_err(|error| foreign(root_cause(&error)))? {
                None => return Ok(total),
                Some(chunk) => {
                    total += chunk.len() as u64;
                    sink(&chunk).map_err(|error| foreign(error.to_string()))?;
                }
            }
        }
    }

    async fn call<B: Serialize + Sync, R: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<R, ClientError> {
        let body = body.map(serde_json::to_vec).transpose();
        self.call_with_json(method, path, body, None).await?.read()
    }

    /// The part of a call that is compiled once for all types.
    fn call_with_json<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: serde_json::Result<Option<Vec<u8>>>,
        patience: Option<Duration>,
    ) -> BoxFuture<'a, Result<Reply, ClientError>> {
        Box::pin(async move {
            let body = body.map_err(|error| self.unreachable(error.to_string()))?.map(Bytes::from);
            let rule = routes::rules(method.as_str(), path).repeat;
            let is_harmless = rule.allows(false, body.as_deref().unwrap_or_default());
            let request = Request { method, path, body, patience };
            match (rule, &self.sessions) {
                _ if self.fixed.is_some() => self.ask(&request, true).await,
                _ if is_harmless => self.ask(&request, true).await,
                (Repeat::InSession | Repeat::WithKeys, Some(sessions)) => {
                    self.ask_in_session(sessions, &request).await
                }
                (_, _) => self.ask(&request, false).await,
            }
        })
    }

    /// Asks one address after another. When a try may have been received, only what may be repeated is
    /// sent again.
    async fn ask(&self, request: &Request<'_>, again: bool) -> Result<Reply, ClientError> {
        let mut cause = String::new();
        for at in self.turns(self.addresses.len()) {
            match self.exchange(at, request, None).await {
                Ok(reply) => return Ok(reply),
                Err(lost) if lost.sent && !again => return Err(self.unanswered(at, lost.cause)),
                Err(lost) => lost.explain(&mut cause),
            }
        }
        Err(self.unreachable(cause))
    }

    /// Asks in the client's session, and without one when the agents have none to give.
    async fn ask_in_session(
        &self,
        sessions: &Sessions,
        request: &Request<'_>,
    ) -> Result<Reply, ClientError> {
        for _ in 0..SESSIONS_OF_REQUEST_MAX {
            let Some(place) = sessions.enter(self.open_session()).await? else { break };
            match self.repeat_in(&place, request).await? {
                InSession::Answered(reply) => return Ok(reply),
                InSession::Over => sessions.forget(&place).await,
            }
        }
        self.ask(request, false).await
    }

    async fn open_session(&self) -> Result<Option<String>, ClientError> {
        let request = Request { method: Method::POST, ..Request::get("/sessions") };
        // An unknown session expires by itself.
        match self.ask(&request, true).await.and_then(Reply::read::<Session>) {
            Ok(session) => Ok(Some(session.session_id)),
            Err(ClientError::Refused(_) | ClientError::Foreign { .. }) => Ok(None),
            Err(error @ (ClientError::Unreachable { .. } | ClientError::Unanswered { .. })) => {
                Err(error)
            }
        }
    }

    /// Sends a request until an agent gives a definite reply, or all addresses were tried.
    async fn repeat_in(
        &self,
        place: &Place,
        request: &Request<'_>,
    ) -> Result<InSession, ClientError> {
        let tries = self.addresses.len().max(TRIES_IN_SESSION_MIN);
        let mut was_sent = false;
        let mut last = None;
        for at in self.turns(tries) {
            match self.exchange(at, request, Some(place)).await {
                Ok(reply) => match reply.refusal() {
                    // The result of the earlier attempt can never be known, so the request is not sent
                    // again.
                    Some(Code::SessionUnknown) if !was_sent => return Ok(InSession::Over),
                    Some(Code::LeaderUnreachable | Code::CommitTimeout) => {
                        was_sent = true;
                        last = Some(Ok(reply));
                        self.avoid(at);
                    }
                    Some(_) | None => return Ok(InSession::Answered(reply)),
                },
                Err(lost) => {
                    was_sent |= lost.sent;
                    last = Some(Err((at, lost.cause)));
                }
            }
        }
        match last {
            Some(Ok(reply)) => Ok(InSession::Answered(reply)),
            Some(Err((at, cause))) if was_sent => Err(self.unanswered(at, cause)),
            Some(Err((_, cause))) => Err(self.unreachable(cause)),
            None => Err(self.unreachable("it has no address".to_owned())),
        }
    }

    /// Returns the indexes of the addresses to try, beginning with the one that replied last.
    fn turns(&self, tries: usize) -> impl Iterator<Item = usize> + use<> {
        let first = self.preferred.load(Ordering::Relaxed);
        let count = self.addresses.len().max(1);
        (0..tries * self.rounds).map(move |turn| (first + turn) % count)
    }

    /// Prefers another address from now on, unless a copy of this client has already changed it.
    fn avoid(&self, at: usize) {
        let next = (at + 1) % self.addresses.len().max(1);
        let order = Ordering::Relaxed;
        // Either way it is not this one now.
        let _ = self.preferred.compare_exchange(at, next, order, order);
    }

    fn unreachable(&self, cause: String) -> ClientError {
        ClientError::Unreachable { tried: self.addresses.join(", "), cause }
    }

    fn unanswered(&self, at: usize, cause: String) -> ClientError {
        let address = self.addresses.get(at).cloned().unwrap_or_default();
        ClientError::Unanswered { address, cause }
    }

    /// A GET whose successful reply is read by the caller, asked of one address after another.
    fn send<'a>(
        &'a self,
        request: &'a Request<'a>,
    ) -> BoxFuture<'a, Result<(String, reqwest::Response), ClientError>> {
        Box::pin(async move {
            let mut cause = String::new();
            for at in self.turns(self.addresses.len()) {
                let failure = match self.send_to(at, request, None).await {
                    Ok((address, response)) if response.status().is_success() => {
                        return Ok((address, response));
                    }
                    Ok((address, response)) => self.receive(at, address, response).await,
                    Err(lost) => Err(lost),
                };
                match failure {
                    Ok(reply) => {
                        if reply.status.is_server_error() {
                            self.avoid(at);
                        }
                        return Err(reply.into_error());
                    }
                    Err(lost) => lost.explain(&mut cause),
                }
            }
            Err(self.unreachable(cause))
        })
    }

    /// Sends one attempt and reads the whole reply.
    async fn exchange(
        &self,
        at: usize,
        request: &Request<'_>,
        place: Option<&Place>,
    ) -> Result<Reply, Lost> {
        let (address, response) = self.send_to(at, request, place).await?;
        self.receive(at, address, response).await
    }

    /// Reads the whole reply. A gateway's word that its agent is away counts as none.
    async fn receive(
        &self,
        at: usize,
        address: String,
        response: reqwest::Response,
    ) -> Result<Reply, Lost> {
        let status = response.status();
        let may_be_away = AGENT_AWAY.contains(&status.as_u16())
            && !response.headers().contains_key(ringrift_wire::NODE_HEADER);
        let cause = match response.bytes().await {
            Ok(bytes) => {
                let reply = Reply { address, status, bytes };
                if !may_be_away || reply.refusal().is_some() {
                    return Ok(reply);
                }
                format!("it replied {}: a proxy there gets no reply from an agent", status.as_u16())
            }
            Err(error) => root_cause(&error),
        };
        self.avoid(at);
        Err(Lost { sent: true, cause })
    }

    /// Sends one attempt and reads the head of the reply. After a failure, the next request tries another
    /// address first.
    async fn send_to(
        &self,
        at: usize,
        request: &Request<'_>,
        place: Option<&Place>,
    ) -> Result<(String, reqwest::Response), Lost> {
        let Request { method, path, body, patience } = request;
        let address = self.addresses.get(at).cloned().unwrap_or_default();
        let mut builder = self.http.request(method.clone(), format!("{address}{path}"));
        if let Some(token) = &self.token {
            builder = builder.bearer_auth(token.read().unwrap_or_else(PoisonError::into_inner));
        }
        if let Some(body) = body {
            let json = "application/json";
            builder = builder.header(reqwest::header::CONTENT_TYPE, json).body(body.clone());
        }
        if let Some(patience) = patience {
            builder = builder.timeout(*patience);
        }
        if let Some(place) = place {
            builder = place.mark(builder);
        } else if let Some(fixed) = &self.fixed {
            builder = fixed.mark(builder);
        }
        if let Some(transport) = &self.transport {
            let sent = transport.send(builder.build().map_err(|error| Lost::of(&error))?).await;
            return Ok((address, sent.map_err(|cause| Lost { sent: true, cause })?));
        }
        match builder.send().await {
            Ok(response) => Ok((address, response)),
            Err(error) => {
                self.avoid(at);
                Err(self.lost(&error).await)
            }
        }
    }
}
