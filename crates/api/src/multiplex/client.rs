//! The calling side: at most one connection, or one attempt at it, for each address.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::{HeaderMap, Method, Request};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use reqwest::{Body, Response};
use ringrift_client::root_cause;
use ringrift_node::net::peers::{CALL_TIMEOUT, Lost, Peers};
use ringrift_trust::Trust;
use ringrift_trust::tls::agent_name;
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

use super::PROTOCOL;
use crate::middleware::observe::REQUESTS_MAX;

/// Requests wait this long for a new connection, and then try another agent. The attempt goes on without them.
const CONNECT_WAIT: Duration = Duration::from_millis(500);
/// Silence before a ping. A worker's heartbeats find a dead connection sooner.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Time for the other machine's kernel to acknowledge data, which it does however slow its agent is. A dead connection is
/// replaced in time for a heartbeat to save the leases.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);
/// An agent without HTTP/2 is asked again after this time, since it may have been upgraded.
const UNSUPPORTED_FOR: Duration = Duration::from_secs(60);
/// A larger body gets a connection of its own. On a slow link, it would hold up heartbeats.
const SHARED_BODY_BYTES_MAX: usize = 256 * 1024;

#[derive(Debug, Clone)]
enum State {
    Connecting,
    /// Still connecting, after [`CONNECT_WAIT`].
    Overdue,
    Open(SendRequest<Body>),
    Unsupported,
    Failed(String),
}

#[derive(Debug)]
struct SharedConnection {
    /// Closed when the connection is of no more use.
    state: watch::Receiver<State>,
    _task: AbortOnDropHandle<()>,
}

/// Sends requests to agents that hold the cluster's secret.
#[derive(Debug)]
pub struct Multiplexer {
    peers: Peers,
    connections: Mutex<BTreeMap<String, SharedConnection>>,
}

impl Multiplexer {
    /// `peers` take the requests that need HTTP/1.1.
    pub fn new(peers: Peers) -> Self {
        Self { peers, connections: Mutex::default() }
    }

    pub async fn send(
        &self,
        method: Method,
        address: &str,
        path: &str,
        headers: HeaderMap,
        body: bytes::Bytes,
    ) -> Result<Response, Lost> {
        let is_small = body.len() <= SHARED_BODY_BYTES_MAX;
        let sender = if is_small { self.sender(address).await? } else { None };
        let Some(mut sender) = sender else {
            let alone = self.peers.send(method, address, path, |it| it.headers(headers).body(body));
            return Box::pin(alone).await;
        };
        let request = Request::builder().method(method).uri(format!("https://{address}{path}"));
        let mut request = request.body(body.into()).map_err(|it| Lost::Unsent(it.to_string()))?;
        *request.headers_mut() = headers;
        match timeout(CALL_TIMEOUT, sender.try_send_request(request)).await {
            Ok(Ok(response)) => Ok(response.map(Body::wrap).into()),
            Ok(Err(mut failed)) => {
                let lost =
                    if failed.take_message().is_some() { Lost::Unsent } else { Lost::Unanswered };
                Err(lost(root_cause(&failed.into_error())))
            }
            Err(elapsed) => Err(Lost::Unanswered(elapsed.to_string())),
        }
    }

    /// `None` if the agent has no HTTP/2.
    async fn sender(&self, address: &str) -> Result<Option<SendRequest<Body>>, Lost> {
        let mut state = self.state(address);
        match state.wait_for(|it| !matches!(it, State::Connecting)).await.as_deref() {
            Ok(State::Open(sender)) => Ok(Some(sender.clone())),
            Ok(State::Unsupported) => Ok(None),
            Ok(State::Failed(cause)) => Err(Lost::Unsent(cause.clone())),
            Ok(State::Connecting | State::Overdue) | Err(_) => {
                Err(Lost::Unsent("it has not accepted the connection yet".to_owned()))
            }
        }
    }

    fn state(&self, address: &str) -> watch::Receiver<State> {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|_, it| it.state.has_changed().is_ok());
        let connection = connections.entry(address.to_owned()).or_insert_with(|| {
            let (publish, state) = watch::channel(State::Connecting);
            let task =
                maintain(self.peers.authenticator().trust().clone(), address.to_owned(), publish);
            SharedConnection { state, _task: AbortOnDropHandle::new(tokio::spawn(task)) }
        });
        connection.state.clone()
    }
}

/// Runs one connection to its end.
async fn maintain(trust: Trust, address: String, state: watch::Sender<State>) {
    let deadlines = async {
        tokio::time::sleep(CONNECT_WAIT).await;
        state.send_replace(State::Overdue);
        tokio::time::sleep(CALL_TIMEOUT).await;
    };
    let connected = tokio::select! {
        connected = connect(&trust, &address) => connected,
        () = deadlines => Err(io::ErrorKind::TimedOut.into()),
    };
    match connected {
        Ok(Some((sender, connection))) => {
            state.send_replace(State::Open(sender));
            if let Err(error) = connection.await {
                tracing::debug!(address, %error, "a multiplexed connection ended");
            }
        }
        Ok(None) => {
            state.send_replace(State::Unsupported);
            tokio::time::sleep(UNSUPPORTED_FOR).await;
        }
        Err(error) => drop(state.send_replace(State::Failed(root_cause(&error)))),
    }
}

async fn connect(
    trust: &Trust,
    address: &str,
) -> io::Result<Option<(SendRequest<Body>, impl Future<Output = hyper::Result<()>> + use<>)>> {
    let mut tls = trust.client().map_err(io::Error::other)?;
    Arc::make_mut(&mut tls).alpn_protocols.push(PROTOCOL.to_vec());
    let stream = timeout(ACK_TIMEOUT, TcpStream::connect(address)).await??;
    SockRef::from(&stream).set_tcp_user_timeout(Some(ACK_TIMEOUT))?;
    stream.set_nodelay(true)?;
    let stream = TlsConnector::from(tls).connect(agent_name(), stream).await?;
    if stream.get_ref().1.alpn_protocol() != Some(PROTOCOL) {
        return Ok(None);
    }
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(CALL_TIMEOUT)
        .keep_alive_while_idle(true)
        .max_concurrent_reset_streams(REQUESTS_MAX)
        // Late replies to abandoned requests count as errors, and the connection may last for months.
        .max_local_error_reset_streams(None);
    builder.handshake(TokioIo::new(stream)).await.map(Some).map_err(io::Error::other)
}
