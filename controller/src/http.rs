//! Health and metrics. None of them asks the API server: a controller that is restarted since
//! the API server is slow makes both worse.
//!
//! All parts share one thread with these handlers, so a part that blocks the thread fails the probes too. The probes do
//! not see a part that waits, so each call needs a timeout.

use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use ringrift_telemetry::metrics::CONTENT_TYPE;
use tokio::net::TcpListener;

use crate::clock::Clock;
use crate::metrics::Metrics;

/// Longest pause of the elector. It works every few seconds, even if the API server hangs, because each of
/// its calls has a timeout. A longer silence is a deadlock.
const TURN_SILENCE_MAX: Duration = Duration::from_secs(60);

/// Longest time without a leader. A Lease expires after 15 s, and another replica takes it within seconds.
/// If there is no leader for this long, an operator must find the reason.
const LEADERLESS_MAX: Duration = Duration::from_secs(60);

/// Signs of life, written by the elector and read by the probes.
#[derive(Debug, Default)]
pub(crate) struct Pulse {
    turned_at_ms: AtomicU64,
    led_at: Mutex<Option<Duration>>,
}

impl Pulse {
    /// The elector has turned once more.
    pub(crate) fn turned(&self, now: Duration) {
        let now_ms = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
        self.turned_at_ms.store(now_ms, Ordering::Relaxed);
    }

    /// The API server has confirmed that this replica or another one is the leader.
    pub(crate) fn led(&self, now: Duration) {
        *self.led_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }

    fn alive(&self, now: Duration) -> bool {
        let turned_at = Duration::from_millis(self.turned_at_ms.load(Ordering::Relaxed));
        now.saturating_sub(turned_at) < TURN_SILENCE_MAX
    }

    fn ready(&self, now: Duration) -> bool {
        let led_at = *self.led_at.lock().unwrap_or_else(PoisonError::into_inner);
        led_at.is_some_and(|at| now.saturating_sub(at) < LEADERLESS_MAX)
    }
}

/// The data for the handlers.
#[derive(Debug, Clone)]
pub(crate) struct Probes {
    pub(crate) pulse: Arc<Pulse>,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
}

/// Serves until `shutdown`.
///
/// # Errors
/// The listener's.
pub(crate) async fn serve(
    listener: TcpListener,
    probes: Probes,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> std::io::Result<()> {
    let routes = Router::new()
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(probes);
    axum::serve(listener, routes).with_graceful_shutdown(shutdown).await
}

async fn healthz(State(probes): State<Probes>) -> Response {
    answer(probes.pulse.alive(probes.clock.monotonic()), "the election task has stopped working\n")
}

async fn readyz(State(probes): State<Probes>) -> Response {
    answer(
        probes.pulse.ready(probes.clock.monotonic()),
        "no replica is active: the Lease could not be read or written, see the log\n",
    )
}

fn answer(good: bool, otherwise: &'static str) -> Response {
    if good {
        "ok\n".into_response()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, otherwise).into_response()
    }
}

async fn metrics(State(probes): State<Probes>) -> Response {
    match probes.metrics.encode() {
        Ok(text) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_elector_is_a_dead_process_and_a_missing_leader_is_not() {
        let pulse = Pulse::default();
        assert!(!pulse.ready(Duration::ZERO));
        assert!(pulse.alive(TURN_SILENCE_MAX / 2));
        assert!(!pulse.alive(TURN_SILENCE_MAX));
        pulse.turned(TURN_SILENCE_MAX);
        assert!(pulse.alive(TURN_SILENCE_MAX + TURN_SILENCE_MAX / 2));
        assert!(!pulse.ready(TURN_SILENCE_MAX), "turning is not leading");
        pulse.led(TURN_SILENCE_MAX);
        assert!(pulse.ready(TURN_SILENCE_MAX + LEADERLESS_MAX / 2));
        assert!(!pulse.ready(TURN_SILENCE_MAX + LEADERLESS_MAX), "nobody has led for a minute");
    }
}
