//! The inbox of the gossip thread: requests of other threads, and the one wait for them, the socket and the next
//! timer.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use ringrift_cluster::membership::Mode;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::sync::{mpsc, oneshot};

/// Requests that may wait. Further senders wait for room.
pub(super) const REQUESTS_MAX: usize = 16;

/// Requests to the detector.
#[derive(Debug)]
pub(super) enum Request {
    Join(Vec<String>),
    Announce(SocketAddr),
    /// The addresses of the seeds.
    Found(Vec<SocketAddr>),
    Cluster(String),
    Switch(Mode),
    /// The HTTP address of an agent of the cluster.
    Meet(String),
    /// A call of another agent, and the way for the reply.
    Called(Vec<u8>, oneshot::Sender<Vec<u8>>),
    /// The outcomes of a call to an address.
    Replied(String, Vec<u8>),
    Refused(String),
    Leave,
}

/// Takes requests from other threads. The detector ends when this sender is dropped.
#[derive(Debug)]
pub(super) struct GossipSender {
    requests: mpsc::Sender<Request>,
    /// A byte here wakes the detector. It reads the end of the stream when the sender is dropped.
    bell: UnixStream,
}

/// Gets what [`GossipSender`] sends.
#[derive(Debug)]
pub(super) struct GossipInbox {
    requests: mpsc::Receiver<Request>,
    bell: UnixStream,
}

/// Makes an inbox, and the sender for it.
///
/// # Errors
/// When the process may open no more files.
pub(super) fn open() -> io::Result<(Arc<GossipSender>, GossipInbox)> {
    let (sender, receiver) = mpsc::channel(REQUESTS_MAX);
    let (outside, inside) = UnixStream::pair()?;
    outside.set_nonblocking(true)?;
    inside.set_nonblocking(true)?;
    let sender = GossipSender { requests: sender, bell: outside };
    Ok((Arc::new(sender), GossipInbox { requests: receiver, bell: inside }))
}

impl GossipSender {
    /// Sends a request. Waits while the inbox is full.
    pub(super) async fn request(&self, request: Request) {
        if self.requests.send(request).await.is_err() {
            tracing::debug!("gossip has ended already");
        }
        self.ring();
    }

    /// Sends the addresses of the seeds without waiting. If the inbox is full, they are dropped, and a later look-up
    /// finds them again.
    pub(super) fn found(&self, addresses: Vec<SocketAddr>) {
        let _full_or_ended = self.requests.try_send(Request::Found(addresses));
        self.ring();
    }

    fn ring(&self) {
        // If the stream is full, there are bytes enough to wake the detector.
        let _full = (&self.bell).write(&[0]);
    }
}

impl GossipInbox {
    /// Waits for a datagram or a request, at most for `patience`. Returns whether the sender is still there.
    pub(super) fn wait(&mut self, socket: Option<&UdpSocket>, patience: Duration) -> bool {
        let mut events = vec![PollFd::new(&self.bell, PollFlags::IN)];
        events.extend(socket.map(|socket| PollFd::new(socket, PollFlags::IN)));
        let timeout = Timespec::try_from(patience).ok();
        if let Err(error) = poll(&mut events, timeout.as_ref()) {
            // A signal came, or the system has no memory. The detector looks at everything and waits again.
            tracing::debug!(%error, "could not wait for gossip");
            return true;
        }
        if events[0].revents().is_empty() {
            return true;
        }
        !matches!(self.bell.read(&mut [0; REQUESTS_MAX]), Ok(0))
    }

    /// The next request that has arrived.
    pub(super) fn next(&mut self) -> Option<Request> {
        self.requests.try_recv().ok()
    }
}
