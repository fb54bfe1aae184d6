//! Discards the unread body of a refused request.
//!
//! Closing a socket with unread data resets the connection. A caller that is still sending would lose the refusal, and take
//! the agent for dead.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use futures::StreamExt as _;
use hyper::body::{Frame, Incoming, SizeHint};
use tokio::runtime::Handle;
use tokio::time::timeout;

/// As long as an accepted body may take.
const LINGER_MAX: Duration = Duration::from_secs(30);
/// A caller that pauses for so long has stopped sending.
const SILENCE_MAX: Duration = Duration::from_secs(2);

/// Wraps a body so that it is read to its end even if its handler drops it.
pub(super) fn lingering(body: Incoming) -> Body {
    Body::new(Lingering(Some(body)))
}

/// Empty only while it is dropped.
struct Lingering(Option<Incoming>);

impl HttpBody for Lingering {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        self.0.as_mut().map_or(Poll::Ready(None), |body| Pin::new(body).poll_frame(context))
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(HttpBody::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map(HttpBody::size_hint).unwrap_or_default()
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        if let Some(body) = self.0.take().filter(|body| !body.is_end_stream())
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(discard(body));
        }
    }
}

async fn discard(body: Incoming) {
    let mut chunks = Body::new(body).into_data_stream();
    let rest = async { while let Ok(Some(Ok(_))) = timeout(SILENCE_MAX, chunks.next()).await {} };
    let _too_slow = timeout(LINGER_MAX, rest).await;
}
