//! Requests for the leader share one HTTP/2 connection, or one attempt at it, for each address.
//!
//! With HTTP/1.1, each concurrent request and each timeout costs a TLS handshake, so a slow leader gets more work.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use reqwest::Body;
use ringrift_client::root_cause;
use ringrift_trust::Trust;
use ringrift_trust::tls::{MULTIPLEX_PROTOCOL, agent_name};
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

use super::CALL_TIMEOUT;
use crate::limits::REQUESTS_MAX;

/// Silence before a ping. A worker's heartbeats find a dead connection sooner.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Time for the other machine's kernel to acknowledge data, which it does however slow its agent is. A dead connection is
/// replaced in time for a heartbeat to save the leases.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);
/// An agent without HTTP/2 is asked again after this time, since it may have been upgraded.
const UNSUPPORTED_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub(super) enum ConnectionState {
    Connecting,
    /// Still connecting. Requests try another agent, and the attempt goes on without them.
    Overdue,
    Open(SendRequest<Body>),
    Unsupported,
    Failed(String),
}

#[derive(Debug)]
struct SharedConnection {
    /// Closed when the connection is of no more use.
    state: watch::Receiver<ConnectionState>,
    _task: AbortOnDropHandle<()>,
}

#[derive(Debug)]
pub(super) struct SharedConnections {
    trust: Trust,
    connect_timeout: Duration,
    connections: Mutex<BTreeMap<String, SharedConnection>>,
}

impl SharedConnections {
    pub(super) fn new(trust: Trust, connect_timeout: Duration) -> Self {
        Self { trust, connect_timeout, connections: Mutex::default() }
    }

    pub(super) fn is_open(&self, address: &str) -> bool {
        let connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.get(address).is_some_and(|it| {
            matches!(&*it.state.borrow(), ConnectionState::Open(sender) if !sender.is_closed())
        })
    }

    /// The connection to an address, which is begun if there is none.
    pub(super) fn to(&self, address: &str) -> watch::Receiver<ConnectionState> {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|_, it| it.state.has_changed().is_ok());
        let connection = connections.entry(address.to_owned()).or_insert_with(|| {
            let (publish, state) = watch::channel(ConnectionState::Connecting);
            let task =
                maintain(self.trust.clone(), address.to_owned(), self.connect_timeout, publish);
            SharedConnection { state, _task: AbortOnDropHandle::new(tokio::spawn(task)) }
        });
        connection.state.clone()
    }
}

/// Runs one connection to its end.
async fn maintain(
    trust: Trust,
    address: String,
    overdue_after: Duration,
    state: watch::Sender<ConnectionState>,
) {
    let deadlines = async {
        tokio::time::sleep(overdue_after).await;
        state.send_replace(ConnectionState::Overdue);
        tokio::time::sleep(CALL_TIMEOUT).await;
    };
    let connected = tokio::select! {
        connected = connect(&trust, &address) => connected,
        () = deadlines => Err(io::ErrorKind::TimedOut.into()),
    };
    match connected {
        Ok(Some((sender, connection))) => {
            state.send_replace(ConnectionState::Open(sender));
            if let Err(error) = connection.await {
                tracing::debug!(address, %error, "a multiplexed connection ended");
            }
        }
        Ok(None) => {
            state.send_replace(ConnectionState::Unsupported);
            tokio::time::sleep(UNSUPPORTED_FOR).await;
        }
        Err(error) => drop(state.send_replace(ConnectionState::Failed(root_cause(&error)))),
    }
}

async fn connect(
    trust: &Trust,
    address: &str,
) -> io::Result<Option<(SendRequest<Body>, impl Future<Output = hyper::Result<()>> + use<>)>> {
    let mut tls = trust.client().map_err(io::Error::other)?;
    Arc::make_mut(&mut tls).alpn_protocols.push(MULTIPLEX_PROTOCOL.to_vec());
    let stream = timeout(ACK_TIMEOUT, TcpStream::connect(address)).await??;
    SockRef::from(&stream).set_tcp_user_timeout(Some(ACK_TIMEOUT))?;
    stream.set_nodelay(true)?;
    let stream = TlsConnector::from(tls).connect(agent_name(), stream).await?;
    if stream.get_ref().1.alpn_protocol() != Some(MULTIPLEX_PROTOCOL) {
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
