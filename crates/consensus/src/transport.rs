//! The source of connections: the kernel's TCP with TLS, or a simulated network that a seed controls.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use ringrift_auth::{Authenticator, Port};
use ringrift_trust::TrustError;
use ringrift_trust::tls::{Callers, agent_name, is_other_secret};
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// Bytes of one read from the socket. The TLS library alone reads 4 KiB at a time, and an append is often
/// larger.
const READ_BYTES: usize = 64 * 1024;

/// Opens connections and listens for them.
pub trait Transport: Send + Sync + 'static {
    /// Connects to the agent at a host and port.
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Stream>>;

    /// Connects to the HTTP port of the agent at a host and port, which hands the connection to its consensus.
    fn connect_to_http<'a>(&'a self, _address: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    /// Connects and closes the connection without sending data. Succeeds if a process has the port open,
    /// even if that process is stopped.
    fn knock<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move { self.connect(address).await.map(drop) })
    }

    /// Listens at an address; port 0 for any free port.
    fn listen(&self, address: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>>;
}

/// Hands over the connections that others open.
pub trait Listener: Send + Sync + 'static {
    /// The address of the listener.
    ///
    /// # Errors
    /// When the kernel does not know.
    fn address(&self) -> io::Result<SocketAddr>;

    /// The next connection, and the caller's address.
    fn accept(&self) -> BoxFuture<'_, io::Result<(Handshake, SocketAddr)>>;
}

/// A connection whose caller has not proved yet that it is an agent of this cluster. The caller decides how
/// long this takes, so each handshake has its own task and a timeout.
pub type Handshake = BoxFuture<'static, io::Result<Stream>>;

/// A connection's two directions.
pub struct Stream {
    /// From the peer.
    pub incoming: Box<dyn AsyncRead + Send + Sync + Unpin>,
    /// Data to the peer. Dropping it closes this direction.
    pub outgoing: Box<dyn AsyncWrite + Send + Sync + Unpin>,
}

/// The kernel's TCP with TLS 1.3 over it. Both sides show that they hold the cluster's secret. When a secret
/// is withdrawn, the connections that began with it end, and their callers open new ones.
pub(super) struct Tls {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
    authenticator: Authenticator,
}

impl Tls {
    /// # Errors
    /// [`TrustError`] when the TLS library refuses the settings.
    pub(super) fn new(authenticator: Authenticator) -> Result<Self, TrustError> {
        let connector = authenticator.trust().client_of_log()?.into();
        let acceptor = authenticator.trust().server(Callers::Agents)?.into();
        Ok(Self { connector, acceptor, authenticator })
    }

    async fn call(&self, address: &str, port: Port) -> io::Result<Stream> {
        let withdrawn = self.authenticator.withdrawal();
        let stream = open(address).await?;
        let peer = stream.peer_addr()?;
        let greeted = self.connector.connect(agent_name(), buffered(stream)).await;
        let greeted = greeted.inspect_err(|error| note(&self.authenticator, error, peer, port))?;
        Ok(Stream::of(greeted).until(&withdrawn))
    }
}

impl Transport for Tls {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(self.call(address, Port::Raft))
    }

    fn connect_to_http<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(self.call(address, Port::Http))
    }

    fn knock<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move { open(address).await.map(drop) })
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let tcp = TcpListener::bind(address).await?;
            let acceptor = self.acceptor.clone();
            let authenticator = self.authenticator.clone();
            let listener: Box<dyn Listener> =
                Box::new(TlsListener { tcp, acceptor, authenticator });
            Ok(listener)
        })
    }
}

struct TlsListener {
    tcp: TcpListener,
    acceptor: TlsAcceptor,
    authenticator: Authenticator,
}

impl Listener for TlsListener {
    fn address(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<(Handshake, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = self.tcp.accept().await?;
            let acceptor = self.acceptor.clone();
            let authenticator = self.authenticator.clone();
            let handshake: Handshake = Box::pin(async move {
                be_prompt(&stream);
                let withdrawn = authenticator.withdrawal();
                let greeted = acceptor.accept(buffered(stream)).await;
                let greeted =
                    greeted.inspect_err(|error| note(&authenticator, error, from, Port::Raft))?;
                Ok(Stream::of(greeted).until(&withdrawn))
            });
            Ok((handshake, from))
        })
    }
}

async fn open(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    be_prompt(&stream);
    Ok(stream)
}

fn buffered(stream: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(READ_BYTES, stream)
}

fn be_prompt(stream: &TcpStream) {
    // Appends and votes are small and urgent. Without this option they are slower, but still correct. It
    // fails if the peer is gone, which the next read reports.
    let _ = stream.set_nodelay(true);
}

fn note(authenticator: &Authenticator, error: &io::Error, peer: SocketAddr, port: Port) {
    if is_other_secret(error) {
        authenticator.turn_away(peer.ip(), port);
    }
}

impl Stream {
    /// Both directions of one connection.
    pub(super) fn of(io: impl AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static) -> Self {
        let (reader, writer) = tokio::io::split(io);
        Self { incoming: Box::new(reader), outgoing: Box::new(writer) }
    }

    /// Reading and writing fail as soon as `withdrawn` is cancelled.
    pub(super) fn until(self, withdrawn: &CancellationToken) -> Self {
        Self {
            incoming: Box::new(Until::new(self.incoming, withdrawn)),
            outgoing: Box::new(Until::new(self.outgoing, withdrawn)),
        }
    }
}

/// One direction of a connection, which is closed when the secret with which it began is withdrawn.
struct Until<T> {
    io: T,
    withdrawn: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl<T> Until<T> {
    fn new(io: T, withdrawn: &CancellationToken) -> Self {
        Self { io, withdrawn: Box::pin(withdrawn.clone().cancelled_owned()) }
    }

    /// Asked before each use, so that a peer that sends without a pause does not hide it.
    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if self.withdrawn.as_mut().poll(context).is_ready() {
            return Err(io::Error::other("the secret that it began with was withdrawn"));
        }
        Ok(())
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Until<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Until<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        Pin::new(&mut self.io).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

/// TLS by a secret that only one test knows.
#[cfg(test)]
pub(super) fn of_a_test() -> std::sync::Arc<Tls> {
    std::sync::Arc::new(Tls::new(authenticator_of_a_test()).unwrap())
}

/// An authenticator by a secret that every unit test knows.
#[cfg(test)]
pub(crate) fn authenticator_of_a_test() -> Authenticator {
    let secrets = ringrift_trust::Secrets::public();
    let trust = ringrift_trust::Trust::new(secrets, &["127.0.0.1".to_owned()]).unwrap();
    Authenticator::of(trust, ringrift_system::clock::Clock::start())
}
