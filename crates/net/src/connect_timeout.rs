//! A timeout for connecting that backs off, as TCP's retransmission timeout does.
//!
//! A short one finds a vanished machine soon. But callers of an overloaded agent would abandon every TLS handshake halfway,
//! and keep it overloaded with new ones.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_system::clock::Clock;
use tower::{BoxError, Layer, Service};

/// The timeout doubles up to this, which is below the ten seconds that a worker waits for a reply.
const BACKED_OFF_MAX: Duration = Duration::from_secs(8);
/// The shortest timeout applies again after this time without a connection.
const REMEMBERED: Duration = Duration::from_secs(30);
/// A connection may take so many times as long as the last one.
const MARGIN: u32 = 4;

/// Cheap to clone; the clones share what they learn.
#[derive(Debug, Clone)]
pub(super) struct ConnectTimeout {
    least: Duration,
    clock: Clock,
    /// The learned timeout, and the monotonic time until which it applies.
    learned: Arc<Mutex<(Duration, Duration)>>,
}

impl ConnectTimeout {
    pub(super) fn new(least: Duration, clock: Clock) -> Self {
        Self { least, clock, learned: Arc::default() }
    }

    fn learn(&self, timeout: Duration) {
        let learned = (timeout.min(BACKED_OFF_MAX), self.clock.monotonic() + REMEMBERED);
        *self.learned.lock().unwrap_or_else(PoisonError::into_inner) = learned;
    }

    async fn limit<T>(
        self,
        connecting: impl Future<Output = Result<T, BoxError>>,
    ) -> Result<T, BoxError> {
        let begun = self.clock.monotonic();
        let (learned, until) = *self.learned.lock().unwrap_or_else(PoisonError::into_inner);
        let timeout = if begun < until { learned.max(self.least) } else { self.least };
        let Ok(connected) = tokio::time::timeout(timeout, connecting).await else {
            self.learn(2 * timeout);
            return Err(io::Error::from(io::ErrorKind::TimedOut).into());
        };
        connected.inspect(|_| self.learn(MARGIN * self.clock.monotonic().saturating_sub(begun)))
    }
}

/// A connector under a [`ConnectTimeout`].
#[derive(Clone)]
pub(super) struct TimedConnector<S>(ConnectTimeout, S);

impl<S> Layer<S> for ConnectTimeout {
    type Service = TimedConnector<S>;

    fn layer(&self, connector: S) -> Self::Service {
        TimedConnector(self.clone(), connector)
    }
}

impl<R, S> Service<R> for TimedConnector<S>
where
    S: Service<R, Error = BoxError, Future: Send + 'static, Response: Send + 'static>,
{
    type Response = S::Response;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<S::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.1.poll_ready(context)
    }

    fn call(&mut self, address: R) -> Self::Future {
        Box::pin(self.0.clone().limit(self.1.call(address)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_agent_is_reached_and_a_quick_one_ends_the_patience() {
        let timeout = ConnectTimeout::new(Duration::from_secs(2), Clock::start());
        for (seconds, is_reached) in [(7, false), (7, false), (7, true), (0, true), (7, false)] {
            let connecting = async {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                Ok(())
            };
            assert_eq!(timeout.clone().limit(connecting).await.is_ok(), is_reached);
        }
    }
}
