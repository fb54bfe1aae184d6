//! The bytes of chitchat's messages. Its encoder is private, but its UDP socket uses it. So a message is sent through such a
//! socket on loopback, which is open for that moment only.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Result, ensure};
use chitchat::ChitchatEnvelope;
use chitchat::transport::{self, Socket as _};
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// chitchat drops a malformed message in silence.
const TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn encode(envelope: ChitchatEnvelope) -> Result<Vec<u8>> {
    let (mut theirs, ours) = sockets().await?;
    let mut message = vec![0; theirs.send(ours.local_addr()?, envelope).await?.num_bytes_sent];
    let (_length, from) = timeout(TIMEOUT, ours.recv_from(&mut message)).await??;
    ensure!(from == theirs.local_addr()?, "another program sent a datagram from {from}");
    Ok(message)
}

pub(super) async fn decode(message: &[u8]) -> Result<ChitchatEnvelope> {
    let (mut theirs, ours) = sockets().await?;
    ours.send_to(message, theirs.local_addr()?).await?;
    let come = timeout(TIMEOUT, theirs.recv()).await??;
    ensure!(
        come.from_addr == ours.local_addr()?,
        "another program sent a datagram from {}",
        come.from_addr
    );
    Ok(come.envelope)
}

async fn sockets() -> Result<(transport::UdpSocket, UdpSocket)> {
    let any_port = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    Ok((transport::UdpSocket::open(any_port).await?, UdpSocket::bind(any_port).await?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// chitchat drops a malformed message in silence, so the test does not wait long for it.
    #[tokio::test]
    async fn fuzzed_messages_are_read_or_refused() {
        let exchange =
            crate::local::facts::Exchange::start(&"a".parse().unwrap(), 1).await.unwrap();
        let opening = exchange.opening().await.unwrap();
        let samples = [exchange.reply_to(&opening).await.unwrap(), opening];
        for bytes in ringrift_support::fuzz::inputs(&samples, 500) {
            let _refused = timeout(Duration::from_millis(2), decode(&bytes)).await;
        }
    }
}
