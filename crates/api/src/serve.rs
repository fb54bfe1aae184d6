//! The HTTP port: plain HTTP and TLS on the same number, told apart by the first byte.
//!
//! Agents call each other by TLS and show a certificate of their cluster. People and programs may use
//! either, and send the token. With Bully, the connections of the log come here too, and say so in the handshake.
//!
//! A caller that says nothing, or half a request, is cut off after
//! [`REQUEST_TIMEOUT`]. One that never shows the secret loses its place when others need it ([`Places`]).

mod linger;
mod task_path;

use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use ringrift_auth::places::{Place, Places};
use ringrift_auth::{Authenticator, Port};
use ringrift_consensus::Consensus;
use ringrift_net::gossip::Mode;
use ringrift_net::relay;
use ringrift_trust::identity::key_of_node;
use ringrift_trust::tls::{Callers, is_for_log, is_other_secret, is_own_client};
use rustix::process::{Resource, getrlimit};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, StartHandshake};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use tower::ServiceExt as _;
use tower::util::Oneshot;

use crate::AppState;
use crate::middleware::auth::{Caller, Certificate};
use crate::multiplex;

/// Time for the first byte, for each half of the TLS handshake, and for the head of each request. It is also how long
/// an unused connection stays open; our own clients close theirs a little sooner.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a caller with a certificate of the cluster. An agent keeps its connections to itself nearly as long.
const CERTIFIED_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// After a secret was withdrawn, requests of callers that may have used it get this much time. Then they are cut
/// off.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of responses that the system keeps for a caller that does not read them. Without this bound it
/// keeps up to 4 MB.
const UNSENT_BYTES_MAX: u32 = 128 * 1024;
/// The head of a request. A stranger can hold this much in each connection, so all of them take 256 MiB.
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// Connections at once, if the system allows so many open files.
const CONNECTIONS_MAX: usize = 16_384;
/// Of the files that this process may open, the part that connections may take, in quarters. The log, the
/// links to other voters and the tasks need the rest.
const QUARTERS_OF_FILES: u64 = 3;
/// Pause after the listener failed, for example for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The first byte of every TLS connection: a handshake record.
const TLS_HANDSHAKE: u8 = 0x16;

/// Serves until `stop` is cancelled, then lets requests in progress end.
///
/// # Errors
/// When the TLS library refuses the settings.
pub fn serve(
    listener: TcpListener,
    app: AppState,
    stop: CancellationToken,
) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(async move {
        let tls =
            app.port.authenticator.trust().server(Callers::Anybody).map_err(io::Error::other)?;
        // On a busy machine, building the routes would hold up Raft's heartbeats.
        let routed = app.clone();
        let service = tokio::task::spawn_blocking(move || crate::service(&routed)).await?;
        let port = Listener {
            service,
            multiplex: Arc::new(multiplex::Server::new(ServerConfig::clone(&tls))),
            tls,
            authenticator: app.port.authenticator.clone(),
            consensus: app.requests.consensus.clone(),
            stop: stop.clone(),
        };
        // Strangers may have them all, as long as nobody else needs one.
        let places = Places::new(places(), usize::MAX);
        let connections = TaskTracker::new();
        let accept = async {
            loop {
                let place = Arc::new(places.enter().await);
                match listener.accept().await {
                    Ok((stream, from)) => {
                        let port = port.clone();
                        connections.spawn(async move {
                            let served = place.hold(port.serve(stream, from, &place));
                            if let Err(error) = served.await {
                                tracing::debug!(%from, %error, "http connection ended");
                            }
                        });
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept http connections");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        };
        let is_behind_nat = app.requests.gossip.profile().mode == Mode::BehindNat;
        let relayed = relay::keep_streams(
            &app.requests.node_id,
            &app.requests.gossip,
            &app.port.peers,
            |stream| port.clone().serve_replica(stream, &places),
        );
        tokio::select! {
            () = stop.cancelled() => {}
            () = accept => {}
            () = relayed, if is_behind_nat => {}
        }
        drop(listener);
        connections.close();
        connections.wait().await;
        Ok(())
    })
}

/// Serves the files of a runner's attempts on a stream that it has opened to a voter.
pub fn serve_runner(
    stream: reqwest::Upgraded,
    spool: PathBuf,
) -> BoxFuture<'static, hyper::Result<()>> {
    let io: Box<dyn Socket> = Box::new(stream);
    let service = service_fn(handler(crate::v1::runner::routes(spool), None));
    Box::pin(http1_builder(REQUEST_TIMEOUT).serve_connection(TokioIo::new(io), service))
}

fn http1_builder(idle_timeout: Duration) -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(idle_timeout);
    builder
}

/// Connections at once, within the bound of open files.
fn places() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let part = files / 4 * QUARTERS_OF_FILES;
    usize::try_from(part).unwrap_or(CONNECTIONS_MAX).clamp(1, CONNECTIONS_MAX)
}

/// A plain, encrypted or relayed connection. Behind this trait, the HTTP server is compiled once for all three.
trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// The parts that every connection needs.
#[derive(Clone)]
struct Listener {
    service: Router,
    tls: Arc<ServerConfig>,
    multiplex: Arc<multiplex::Server>,
    authenticator: Authenticator,
    consensus: Option<Consensus>,
    stop: CancellationToken,
}

impl Listener {
    async fn serve(
        self,
        stream: TcpStream,
        from: SocketAddr,
        place: &Arc<Place>,
    ) -> io::Result<()> {
        // Small requests and responses are urgent; those that belong together are written together.
        stream.set_nodelay(true)?;
        SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
        // Taken before the secret is shown, so that no change of it is missed.
        let withdrawn = self.authenticator.withdrawal();
        let certificate = Certificate::None;
        let is_encrypted = false;
        let person = Caller {
            certificate,
            is_encrypted,
            withdrawn,
            place: Arc::clone(place),
            share: Arc::default(),
        };
        let mut first = [0];
        let read = tokio::time::timeout(REQUEST_TIMEOUT, stream.peek(&mut first)).await??;
        if read == 0 {
            return Ok(());
        }
        if first != [TLS_HANDSHAKE] {
            return self.requests(Box::new(stream), person, REQUEST_TIMEOUT).await;
        }
        let greeting = LazyConfigAcceptor::new(Acceptor::default(), stream);
        let greeted = tokio::time::timeout(REQUEST_TIMEOUT, greeting).await??;
        if ringrift_trust::tls::is_multiplexed(&greeted.client_hello()) {
            return self.serve_multiplexed(greeted, from, person).await;
        }
        let is_for_log = is_for_log(&greeted.client_hello());
        let (stream, caller) = self.shake_hands(greeted, &self.tls, from, person).await?;
        if is_for_log {
            if caller.certificate == Certificate::OfSecret
                && let Some(consensus) = self.consensus.as_ref()
            {
                consensus.take_connection(stream, from, &caller.withdrawn);
            }
            return Ok(());
        }
        let is_certified = caller.certificate != Certificate::None;
        let idle_timeout = if is_certified { CERTIFIED_IDLE_TIMEOUT } else { REQUEST_TIMEOUT };
        self.requests(Box::new(stream), caller, idle_timeout).await
    }

    /// Serves a stream that this agent has opened itself. The replica has shown its certificate then.
    async fn serve_replica(self, stream: reqwest::Upgraded, places: &Places) -> io::Result<()> {
        let place = Arc::new(places.enter().await);
        let withdrawn = self.authenticator.withdrawal();
        place.keep();
        self.requests(
            Box::new(stream),
            Caller {
                certificate: Certificate::OfSecret,
                is_encrypted: true,
                withdrawn,
                place,
                share: Arc::default(),
            },
            REQUEST_TIMEOUT,
        )
        .await
    }

    async fn serve_multiplexed(
        self,
        greeted: StartHandshake<TcpStream>,
        from: SocketAddr,
        caller: Caller,
    ) -> io::Result<()> {
        let accepted = greeted.accepted;
        let socket = greeted.io.into_std()?;
        let served = self.multiplex.runtime()?.spawn(async move {
            let greeted = StartHandshake::from_parts(accepted, TcpStream::from_std(socket)?);
            let (stream, caller) =
                self.shake_hands(greeted, &self.multiplex.tls, from, caller).await?;
            if caller.certificate == Certificate::None {
                return Err(io::Error::other("only agents may multiplex their requests"));
            }
            let service = service_fn(handler(self.service.clone(), Some(caller.clone())));
            let connection = multiplex::builder().serve_connection(TokioIo::new(stream), service);
            self.drive(connection, |it| it.graceful_shutdown(), &caller).await
        });
        AbortOnDropHandle::new(served).await?
    }

    async fn shake_hands(
        &self,
        greeted: StartHandshake<TcpStream>,
        tls: &Arc<ServerConfig>,
        from: SocketAddr,
        caller: Caller,
    ) -> io::Result<(TlsStream<TcpStream>, Caller)> {
        // Under overload, most callers in the backlog have given up, and their handshakes would make the next ones give up too.
        if matches!(SockRef::from(&greeted.io).peek(&mut [MaybeUninit::uninit()]), Ok(0)) {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        let is_own_client = is_own_client(&greeted.client_hello());
        let stream = tokio::time::timeout(REQUEST_TIMEOUT, greeted.into_stream(Arc::clone(tls)));
        let stream = stream.await?.inspect_err(|error| {
            // A browser that does not know the certificate refuses it too, and holds no secret.
            if is_own_client && is_other_secret(error) {
                self.authenticator.turn_away(from.ip(), Port::Http);
            }
        })?;
        // A certificate that was shown was checked by the handshake.
        let certificate = match stream.get_ref().1.peer_certificates().and_then(<[_]>::first) {
            None => Certificate::None,
            Some(shown) => key_of_node(shown).map_or(Certificate::OfSecret, Certificate::OfNode),
        };
        if certificate != Certificate::None {
            caller.place.keep();
        }
        Ok((stream, Caller { certificate, is_encrypted: true, ..caller }))
    }

    async fn requests(
        self,
        io: Box<dyn Socket>,
        caller: Caller,
        idle_timeout: Duration,
    ) -> io::Result<()> {
        let service = service_fn(handler(self.service.clone(), Some(caller.clone())));
        let connection = http1_builder(idle_timeout)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(io), service)
            .with_upgrades();
        self.drive(connection, |it| it.graceful_shutdown(), &caller).await
    }

    /// Runs a connection, and shuts it down when the agent stops or the caller's secret may be withdrawn.
    async fn drive<C: Future<Output = hyper::Result<()>>>(
        &self,
        connection: C,
        shut_down: fn(Pin<&mut C>),
        caller: &Caller,
    ) -> io::Result<()> {
        let mut connection = pin!(connection);
        let served = tokio::select! {
            served = connection.as_mut() => served,
            () = self.stop.cancelled() => {
                shut_down(connection.as_mut());
                connection.await
            }
            () = caller.withdrawn.cancelled() => {
                shut_down(connection.as_mut());
                tokio::time::timeout(WITHDRAWAL_TIMEOUT, connection).await?
            }
        };
        served.map_err(io::Error::other)
    }
}

fn handler(
    routes: Router,
    caller: Option<Caller>,
) -> impl Fn(hyper::Request<Incoming>) -> Oneshot<Router, axum::extract::Request> {
    move |request| {
        let mut request = request.map(linger::lingering);
        task_path::encode_again(request.uri_mut());
        if let Some(caller) = &caller {
            request.extensions_mut().insert(caller.clone());
        }
        routes.clone().oneshot(request)
    }
}
