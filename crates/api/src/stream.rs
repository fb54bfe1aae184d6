//! The binary stream to the queue: thousands of requests on their way over a few connections.
//!
//! `GET /work/stream` turns an HTTP connection into a stream, so that the token, the port and the
//! chart stay as they are; `ringrift_wire::stream` has the messages. Only the leader carries requests
//! out. Any other agent says where it is, and the client goes there: what comes by the thousand a
//! second is not passed on by somebody else.
//!
//! One task holds a connection. It reads what has come, decodes all of it, proposes it as one batch,
//! and writes the responses that are ready in one go.

mod batch;
mod connection;
mod convert;
mod greet;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ringrift_node::requests::Requests;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

/// Streams at once: one for each of thousands of workers, within the usual bound of open files.
pub(crate) const STREAMS_MAX: usize = 4_096;
/// Requests of one stream without a response. Beyond it new work is refused with `BACKPRESSURE`.
pub(crate) const REQUESTS_MAX: usize = 4_096;
/// Requests that end or keep work are still taken up to this number. Beyond it the stream is not read.
const REQUESTS_HARD_MAX: usize = 2 * REQUESTS_MAX;
/// Requests of all streams without a response, claims that wait among them.
const REQUESTS_TOTAL_MAX: usize = 65_536;
/// Bytes of large requests that arrive at once, all streams together: a frame is held in memory until
/// it is whole.
const LARGE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The client sends its first bytes right behind the upgrade.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(5);

/// The streams of this agent.
#[derive(Debug)]
pub struct Streams {
    places: Arc<Semaphore>,
    /// Requests without a response, all streams together.
    requests: AtomicUsize,
    /// Bytes for frames that are larger than one read.
    large: Arc<Semaphore>,
    tasks: TaskTracker,
    ending: CancellationToken,
}

impl Streams {
    pub fn new() -> Self {
        Self {
            places: Arc::new(Semaphore::new(STREAMS_MAX)),
            requests: AtomicUsize::new(0),
            large: Arc::new(Semaphore::new(LARGE_BYTES_MAX)),
            tasks: TaskTracker::new(),
            ending: CancellationToken::new(),
        }
    }

    /// Streams that are open.
    pub fn open(&self) -> usize {
        STREAMS_MAX.saturating_sub(self.places.available_permits())
    }

    /// Ends all streams and waits until what they carried is answered.
    pub async fn end(&self) {
        self.ending.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// A place for one more stream. `None` when all are taken.
    pub(crate) fn place(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.places).try_acquire_owned().ok()
    }

    /// Serves a connection once it has been upgraded, in a task of its own. It ends when the agent stops,
    /// and when the secret that opened it is `withdrawn`.
    pub fn serve<S>(
        self: &Arc<Self>,
        requests: Arc<Requests>,
        upgrade: impl Future<Output = io::Result<S>> + Send + 'static,
        place: OwnedSemaphorePermit,
        withdrawn: CancellationToken,
    ) where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let streams = Arc::clone(self);
        self.tasks.spawn(async move {
            let ending = streams.ending.child_token();
            let end = ending.clone();
            let _withdrawal = AbortOnDropHandle::new(tokio::spawn(async move {
                withdrawn.cancelled().await;
                end.cancel();
            }));
            let upgraded = tokio::select! {
                upgraded = tokio::time::timeout(UPGRADE_TIMEOUT, upgrade) => upgraded,
                () = ending.cancelled() => return,
            };
            let ended = match upgraded {
                Ok(Ok(io)) => connection::run(requests, streams, io, ending).await,
                Ok(Err(error)) => Err(error),
                Err(elapsed) => Err(elapsed.into()),
            };
            if let Err(error) = ended {
                tracing::debug!(%error, "stream ended");
            }
            drop(place);
        });
    }

    /// Whether there is room for another request among all streams.
    fn has_room(&self) -> bool {
        self.requests.load(Ordering::Relaxed) < REQUESTS_TOTAL_MAX
    }
}
