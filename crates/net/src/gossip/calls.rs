//! Gossip by TCP. Messages go to the HTTP port of another agent, and are sealed like datagrams, so that only agents of the
//! same cluster understand them.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use futures::StreamExt as _;
use reqwest::Method;
use tokio::sync::mpsc;

use super::envelope::Envelope;
use super::inbox::{GossipSender, Request};
use crate::peers::{Lost, Peers, WholeReply, whole_reply};

/// Calls of the detector that are on their way, and as many that wait. Further ones are lost, as on a bad network.
pub(super) const CALLS_MAX: usize = 64;
/// Time for one call: enough for the list of 10,000 members on a slow link.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Seals and opens calls; cheap to clone.
#[derive(Debug, Clone)]
pub struct SealedCalls {
    peers: Peers,
    envelope: Arc<Mutex<Envelope>>,
}

impl SealedCalls {
    pub(super) fn new(peers: Peers, envelope: Envelope) -> Self {
        Self { peers: peers.any_node(), envelope: Arc::new(Mutex::new(envelope)) }
    }

    pub(super) fn envelope(&self) -> MutexGuard<'_, Envelope> {
        self.envelope.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn seal(&self, message: &[u8]) -> Vec<u8> {
        self.envelope().seal(message).unwrap_or_default()
    }

    /// `None` if no agent of this cluster sealed it, or if it has come before.
    pub fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        self.envelope().open(sealed).ok()
    }

    /// Sends a message to the agent at an address, and returns its reply.
    pub async fn call(&self, address: &str, path: &str, message: &[u8]) -> Result<Vec<u8>, Lost> {
        let sealed = self.seal(message);
        let reply = self.peers.send_ignoring_breaker(Method::POST, address, path, |it| {
            it.timeout(TIMEOUT).body(sealed)
        });
        self.open_reply(&whole_reply(reply.await?).await?)
    }

    /// As [`SealedCalls::call`], for a message that can wait: it uses an open connection, and respects the circuit breaker.
    pub async fn call_shared(
        &self,
        address: &str,
        path: &str,
        message: &[u8],
    ) -> Result<Vec<u8>, Lost> {
        let sealed = self.seal(message).into();
        let reply = self.peers.call_within(TIMEOUT, Method::POST, address, path, sealed);
        self.open_reply(&reply.await?)
    }

    fn open_reply(&self, reply: &WholeReply) -> Result<Vec<u8>, Lost> {
        if !reply.status().is_success() {
            return Err(Lost::Unanswered(format!("it replied with {}", reply.status())));
        }
        self.open(reply.body())
            .ok_or_else(|| Lost::Unanswered("the reply has no valid seal".to_owned()))
    }

    /// Makes the calls of the detector, and gives it the replies. Returns when the detector and its calls have ended.
    pub(super) async fn carry(
        self,
        mut calls: mpsc::Receiver<(String, Vec<u8>)>,
        detector: Weak<GossipSender>,
    ) {
        let this = &self;
        let detector = &detector;
        let carry = |(address, message): (String, Vec<u8>)| async move {
            let request = match this.call(&address, "/swim/call", &message).await {
                Ok(reply) => Request::Replied(address, reply),
                Err(Lost::Refused(_)) => Request::Refused(address),
                Err(error) => {
                    return tracing::debug!(address, %error, "a call of membership failed");
                }
            };
            if let Some(detector) = detector.upgrade() {
                detector.request(request).await;
            }
        };
        futures::stream::poll_fn(|context| calls.poll_recv(context))
            .for_each_concurrent(CALLS_MAX, carry)
            .await;
    }
}
