//! The Raft port. A replica that can do without it starts although the port is taken, and opens it later.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::OnceCell;

use crate::ConsensusError;
use crate::transport::{Handshake, Listener, Transport};

/// Time between two attempts to open a port that is taken.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Returns the listener and its address.
pub(super) async fn open(
    transport: &Arc<dyn Transport>,
    address: SocketAddr,
    is_required: bool,
) -> Result<(Box<dyn Listener>, SocketAddr), ConsensusError> {
    let failed = |source| ConsensusError::Listen { address, source };
    let listener = match transport.listen(address).await {
        Ok(listener) => listener,
        Err(error) if is_required || address.port() == 0 => return Err(failed(error)),
        Err(error) => {
            tracing::warn!(%address, %error, "cannot listen for raft; using the http port until this one is free");
            Box::new(LateListener {
                transport: Arc::clone(transport),
                address,
                open: OnceCell::new(),
            })
        }
    };
    let address = listener.address().map_err(failed)?;
    Ok((listener, address))
}

struct LateListener {
    transport: Arc<dyn Transport>,
    address: SocketAddr,
    open: OnceCell<Box<dyn Listener>>,
}

impl LateListener {
    async fn when_free(&self) -> Box<dyn Listener> {
        loop {
            if let Ok(listener) = self.transport.listen(self.address).await {
                tracing::info!(address = %self.address, "the raft port is open");
                return listener;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

impl Listener for LateListener {
    fn address(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<(Handshake, SocketAddr)>> {
        Box::pin(async { self.open.get_or_init(|| self.when_free()).await.accept().await })
    }
}
