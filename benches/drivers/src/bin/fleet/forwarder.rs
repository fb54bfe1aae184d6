//! Forwards the requests of one node as a client agent does: first to the voter that answered last, then to each in turn.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use reqwest::{Request, Response};
use ringrift_client::Transport;
use ringrift_net::peers::Peers;
use ringrift_wire::NODE_HEADER;
use ringrift_wire::status::ClusterMembers;

/// The pause grows with each try, to about the two seconds for which an agent looks for a leader.
const PAUSE: Duration = Duration::from_millis(25);
const TRIES_MAX: u8 = 12;

#[derive(Debug)]
pub(crate) struct Forwarder {
    peers: Peers,
    /// Names and addresses.
    voters: Vec<(String, String)>,
    last_answerer: AtomicUsize,
}

impl Forwarder {
    pub(crate) fn new(peers: Peers, cluster: &ClusterMembers) -> Self {
        let voters = cluster.members.iter().map(|it| (it.node_id.clone(), it.http_address.clone()));
        let mut voters = Vec::from_iter(voters);
        voters.sort();
        Self { peers, voters, last_answerer: AtomicUsize::new(0) }
    }

    /// All requests of a worker may be repeated.
    async fn forward(&self, request: Request) -> Result<Response, String> {
        let url = request.url();
        let path =
            url.query().map_or_else(|| url.path().to_owned(), |it| format!("{}?{it}", url.path()));
        let body = request.body().and_then(reqwest::Body::as_bytes).unwrap_or_default();
        for turn in 0..TRIES_MAX {
            let at = self.last_answerer.load(Ordering::Relaxed) + usize::from(turn);
            let (_, address) = &self.voters[at % self.voters.len()];
            let method = request.method().clone();
            let headers = request.headers().clone();
            let sent = self.peers.forward(method, address, &path, headers, body.to_vec().into());
            if let Ok(reply) = sent.await {
                let answerer = reply.headers().get(NODE_HEADER).and_then(|it| it.to_str().ok());
                let at = self.voters.iter().position(|(name, _)| Some(name.as_str()) == answerer);
                self.last_answerer.store(at.unwrap_or(0), Ordering::Relaxed);
                return Ok(reply.into());
            }
            tokio::time::sleep(PAUSE * u32::from(turn + 1)).await;
        }
        Err("no voter has replied".to_owned())
    }
}

impl Transport for Forwarder {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, String>> {
        Box::pin(self.forward(request))
    }
}
