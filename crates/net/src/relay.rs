//! Reaches agents that take no connections, such as those behind NAT.
//!
//! Such an agent opens a connection to each agent with a copy of the log, since any of them may lead next. Then the two swap
//! roles: the agent behind NAT serves HTTP on the connection, and the other one sends requests, one after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, Uri, header};
use axum::response::Response;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::upgrade::OnUpgrade;
use ringrift_core::id::NodeId;
use tokio::sync::Semaphore;

use crate::gossip::{Gossip, State};
use crate::peers::{CALL_TIMEOUT, Lost, Peers, REPLY_BYTES_MAX};

/// The value of the header `Upgrade` that opens a stream.
pub const UPGRADE: &str = "ringrift-relay";
/// Streams at one agent. Each takes an open file.
pub const RELAYED_MAX: usize = 2_048;
/// Time between two requests that keep a stream open, and the time for the reply. The other end closes it after 10 s
/// without a request, and routers forget idle connections.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// Pause before a stream that has ended is opened again.
pub const REOPEN_PAUSE: Duration = Duration::from_secs(1);
/// Requests to one node without a reply, and how long each waits for its turn.
const PENDING_MAX: usize = 64;
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct RelayStream {
    sender: Arc<tokio::sync::Mutex<SendRequest<Body>>>,
    places: Semaphore,
}

/// The streams that other agents keep open to this one.
#[derive(Debug, Default)]
pub struct Relay(Mutex<BTreeMap<NodeId, Arc<RelayStream>>>);

impl Relay {
    /// The agents with a stream, and the number of requests to each that have no reply yet.
    pub fn nodes(&self) -> BTreeMap<NodeId, usize> {
        let requests = |stream: &RelayStream| PENDING_MAX - stream.places.available_permits();
        self.streams().iter().map(|(node, stream)| (node.clone(), requests(stream))).collect()
    }

    /// Holds the stream of a node until it breaks, or until `end`. A newer one of the same node takes its place.
    pub async fn hold(
        &self,
        node: NodeId,
        upgrade: OnUpgrade,
        end: impl Future<Output = ()>,
    ) -> hyper::Result<()> {
        let (sender, connection) = http1::handshake(upgrade.await?).await?;
        let stream = Arc::new(RelayStream {
            sender: Arc::new(sender.into()),
            places: Semaphore::new(PENDING_MAX),
        });
        self.streams().insert(node.clone(), Arc::clone(&stream));
        let is_current =
            || self.streams().get(&node).is_some_and(|held| Arc::ptr_eq(held, &stream));
        let keep_alive = async {
            while is_current() {
                tokio::time::sleep(KEEP_ALIVE).await;
                if exchange(&mut *stream.sender.lock().await, ask_health(), KEEP_ALIVE)
                    .await
                    .is_err()
                {
                    return;
                }
            }
        };
        let outcome = tokio::select! {
            outcome = connection => outcome,
            () = keep_alive => Ok(()),
            () = end => Ok(()),
        };
        self.streams().retain(|_, held| !Arc::ptr_eq(held, &stream));
        outcome
    }

    /// Sends a request over the stream of a node.
    pub fn send<'a>(
        &'a self,
        node: &'a NodeId,
        request: Request,
    ) -> BoxFuture<'a, Result<Response, Lost>> {
        Box::pin(async move {
            let stream = self.streams().get(node).cloned();
            let stream = stream.ok_or_else(|| {
                Lost::Unsent("it is behind NAT, and has no stream open now".to_owned())
            })?;
            let busy = || Lost::Unsent("its stream is busy with other requests".to_owned());
            let _place = stream.places.try_acquire().ok().ok_or_else(busy)?;
            let turn = tokio::time::timeout(TURN_TIMEOUT, Arc::clone(&stream.sender).lock_owned());
            let mut sender = turn.await.ok().ok_or_else(busy)?;
            // A request that is given up would close the stream for all others.
            let reply =
                tokio::spawn(async move { exchange(&mut sender, request, CALL_TIMEOUT).await });
            reply
                .await
                .map_err(io::Error::from)
                .flatten()
                .map_err(|error| Lost::Unanswered(error.to_string()))
        })
    }

    pub fn is_full(&self) -> bool {
        self.streams().len() >= RELAYED_MAX
    }

    pub fn has_stream(&self, node: &NodeId) -> bool {
        self.streams().contains_key(node)
    }

    /// Whether an agent of this name replies over a stream now.
    pub async fn replies(&self, node: &NodeId) -> bool {
        matches!(tokio::time::timeout(KEEP_ALIVE, self.send(node, ask_health())).await, Ok(Ok(_)))
    }

    fn streams(&self) -> MutexGuard<'_, BTreeMap<NodeId, Arc<RelayStream>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn ask_health() -> Request {
    let mut request = Request::new(Body::empty());
    *request.uri_mut() = Uri::from_static("/health");
    request
}

async fn exchange(
    sender: &mut SendRequest<Body>,
    request: Request,
    patience: Duration,
) -> io::Result<Response> {
    let reply = async {
        sender.ready().await.map_err(io::Error::other)?;
        let (mut head, body) =
            sender.send_request(request).await.map_err(io::Error::other)?.into_parts();
        head.headers.remove(header::TRANSFER_ENCODING);
        let body = to_bytes(Body::new(body), REPLY_BYTES_MAX).await.map_err(io::Error::other)?;
        Ok(Response::from_parts(head, body.into()))
    };
    tokio::time::timeout(patience, reply).await?
}

/// Keeps a stream open to each living replica, for ever. `serve` serves HTTP on one until it breaks.
pub async fn keep_streams<F>(
    node_id: &NodeId,
    gossip: &Gossip,
    peers: &Peers,
    serve: impl Fn(reqwest::Upgraded) -> F,
) where
    F: Future<Output = io::Result<()>>,
{
    let serve = &serve;
    let stream_to = |address: String| async move {
        let served =
            async { serve(open(peers, &address, node_id).await.map_err(io::Error::other)?).await };
        let attempt = async {
            if let Err(error) = served.await {
                tracing::debug!(address, %error, "a stream to a replica ended");
            }
            tokio::time::sleep(REOPEN_PAUSE).await;
        };
        // Claims take a new way at once, and the output of their tasks needs the stream.
        tokio::select! {
            biased;
            () = peers.detours().changed(&address) => {}
            () = attempt => {}
        }
        address
    };
    let mut streams = FuturesUnordered::new();
    let mut addresses = BTreeSet::new();
    let mut changes = gossip.changes();
    loop {
        for replica in gossip.replicas(State::Alive) {
            if addresses.insert(replica.http_address.clone()) {
                streams.push(stream_to(replica.http_address));
            }
        }
        tokio::select! {
            Some(address) = streams.next() => drop(addresses.remove(&address)),
            Ok(()) = changes.changed() => {}
            else => std::future::pending().await,
        }
    }
}

async fn open(peers: &Peers, address: &str, own: &NodeId) -> Result<reqwest::Upgraded, Lost> {
    let path = format!("/relay/stream/{own}");
    let reply = peers.send(Method::GET, address, &path, |it| {
        it.header(header::CONNECTION, "upgrade")
            .header(header::UPGRADE, UPGRADE)
            .timeout(KEEP_ALIVE)
    });
    Ok(reply.await?.error_for_status()?.upgrade().await?)
}
