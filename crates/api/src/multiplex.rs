//! Serves the HTTP/2 connections of other agents. It has a runtime of its own, so Raft's heartbeats and people's requests
//! never queue behind those of thousands of workers.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper::server::conn::http2::Builder;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use ringrift_net::limits::REQUESTS_MAX;
use ringrift_trust::tls::MULTIPLEX_PROTOCOL;
use tokio::runtime::{self, Handle, Runtime};
use tokio_rustls::rustls::ServerConfig;

/// More threads would only wait for the one state machine.
const THREADS_MAX: usize = 8;
/// Silence before a ping, and the time for its reply. This only frees the connections of vanished machines.
const PING_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Server {
    pub(crate) tls: Arc<ServerConfig>,
    /// Most agents never need it.
    runtime: Mutex<Option<Runtime>>,
}

impl Server {
    pub(crate) fn new(mut tls: ServerConfig) -> Self {
        tls.alpn_protocols = vec![MULTIPLEX_PROTOCOL.to_vec()];
        Self { tls: Arc::new(tls), runtime: Mutex::default() }
    }

    pub(crate) fn runtime(&self) -> io::Result<Handle> {
        let mut started = self.runtime.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(runtime) = &*started {
            return Ok(runtime.handle().clone());
        }
        let runtime = runtime::Builder::new_multi_thread()
            .worker_threads(Handle::current().metrics().num_workers().min(THREADS_MAX))
            .thread_name("multiplex")
            .enable_all()
            .build()?;
        Ok(started.insert(runtime).handle().clone())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // A task may not block, as dropping a runtime does.
        if let Some(runtime) = self.runtime.get_mut().ok().and_then(Option::take) {
            runtime.shutdown_background();
        }
    }
}

/// A follower may forward, or abandon, as many requests at once as it serves.
pub(crate) fn builder() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_TIMEOUT)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(u32::try_from(REQUESTS_MAX).ok())
        .max_pending_accept_reset_streams(REQUESTS_MAX)
        .auto_date_header(false);
    builder
}
