//! The agent as a whole: its shells are built here, run as one set of tasks, and stopped in order.

mod ready;
mod roles;
mod tasks;
pub(crate) mod work;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_auth::{Authenticator, SecretFileError};
use ringrift_client::ClientError;
use ringrift_consensus::{Consensus, ConsensusConfig, ConsensusError};
use ringrift_core::command::FORMAT;
use ringrift_core::id::NodeId;
use ringrift_net::detours::Detours;
use ringrift_net::gossip::{Gossip, GossipConfig, GossipError, Mode};
use ringrift_net::peers::Peers;
use ringrift_node::cluster::clones::{self, ClonedDirectory};
use ringrift_node::cluster::identity::{IdentityError, OwnIdentity};
use ringrift_node::cluster::join::{JoinError, Joiner};
use ringrift_node::cluster::restore;
use ringrift_node::requests::Requests;
use ringrift_node::requests::admission::{
    NAMESPACE_BODIES_KIB_MAX, NAMESPACE_CONNECTIONS_MAX, Shares,
};
use ringrift_node::requests::claim::ClaimQueue;
use ringrift_node::requests::lock::LockWaits;
use ringrift_node::requests::metrics::Metrics;
use ringrift_node::settings::config::{Config, ConfigError};
use ringrift_system::clock::Clock;
use ringrift_system::data_dir::{DataDir, DataDirError};
use ringrift_telemetry::logging::LoggingError;
use ringrift_telemetry::metrics::MetricsError;
use ringrift_trust::Trust;
use ringrift_wire::status::Join;
use ringrift_worker::WorkerError;
pub use roles::Exit;
use roles::{Service, Shells};
pub use tasks::Part;
use tokio::net::{TcpListener, TcpSocket};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use work::Work;

/// Connections that the system accepts while this program is busy.
const CONNECTIONS_WAITING_MAX: u32 = 1_024;

/// Why the agent did not start, or ended by itself.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// Logging cannot be set up.
    #[error(transparent)]
    Logging(#[from] LoggingError),
    /// The settings cannot be used.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The data directory is a copy of a running member's.
    #[error(transparent)]
    Cloned(#[from] ClonedDirectory),
    /// The data directory must be upgraded through a backup.
    #[error(transparent)]
    Format0(#[from] ringrift_consensus::Format0Directory),
    /// The cluster's secret cannot be had.
    #[error(transparent)]
    Secret(#[from] SecretFileError),
    /// The agent gets no identity for its join token, or has lost it.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// `--restore` has failed.
    #[error("{0}")]
    Restore(anyhow::Error),
    /// The HTTP port cannot be had.
    #[error("cannot listen for HTTP on {address}: {cause}; choose another --listen")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// The system's message.
        cause: io::Error,
    },
    /// The advertised host has no address.
    #[error("--advertise {host} has no address: {cause}")]
    Advertise {
        /// The host.
        host: String,
        /// The system's message.
        cause: String,
    },
    /// Consensus cannot start.
    #[error(transparent)]
    Consensus(#[from] ConsensusError),
    /// Gossip cannot start.
    #[error(transparent)]
    Gossip(#[from] GossipError),
    /// Metrics cannot be registered.
    #[error(transparent)]
    Metrics(#[from] MetricsError),
    /// No HTTP client can be set up.
    #[error("cannot set up an HTTP client: {0}")]
    Client(#[from] ClientError),
    /// No cluster can be started.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The worker cannot begin.
    #[error(transparent)]
    Worker(#[from] WorkerError),
    /// The system refused something.
    #[error("cannot {what}: {cause}")]
    System {
        /// The action that failed.
        what: &'static str,
        /// The system's message.
        cause: String,
    },
    /// Consensus stopped under the running agent, most likely since its disk failed.
    #[error("consensus has stopped: {cause}; mend the cause, then start the agent again")]
    ConsensusStopped {
        /// Why.
        cause: String,
    },
    /// A part ended that should not: a fault of this program.
    #[error("{part:?} ended unexpectedly: {cause}")]
    Fault {
        /// Which one.
        part: Part,
        /// The known cause.
        cause: String,
    },
}

/// A refusal of the operating system.
pub fn system(what: &'static str, cause: &impl ToString) -> RunError {
    RunError::System { what, cause: cause.to_string() }
}

/// Runs an agent until SIGTERM or SIGINT, or until it has left for good.
///
/// # Errors
/// [`RunError`] when it cannot start, or when a part of it fails.
pub fn blocking(config: Config) -> Result<Exit, RunError> {
    until_signal(async |stop, for_good| {
        let mut agent = Agent::start(config, Clock::start()).await?;
        agent.work.worker.end.for_good = for_good;
        #[expect(clippy::print_stdout, reason = "the one line that says where the agent is")]
        {
            println!("{}", agent.greeting());
        }
        agent.run(stop).await
    })
}

/// Wrappers such as `timeout` pass a signal on that the whole process group has got already.
const SIGNAL_ECHO_MAX: Duration = Duration::from_millis(200);
/// The time that calls on other threads get to end after an error.
const ERROR_EXIT_MAX: Duration = Duration::from_secs(1);

/// Runs a program on a new runtime, and cancels its first token at SIGTERM or SIGINT. SIGINT means that no restart
/// follows, and cancels the second one before. A further SIGINT ends the program at once.
pub(crate) fn until_signal<T>(
    program: impl AsyncFnOnce(CancellationToken, CancellationToken) -> Result<T, RunError>,
) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| system("start the runtime", &error))?;
    let ended = runtime.block_on(async {
        let mut terminate =
            signal(SignalKind::terminate()).map_err(|error| system("wait for SIGTERM", &error))?;
        let mut interrupt =
            signal(SignalKind::interrupt()).map_err(|error| system("wait for SIGINT", &error))?;
        let stop = CancellationToken::new();
        let for_good = CancellationToken::new();
        let running = program(stop.clone(), for_good.clone());
        let interrupted_again = tokio::spawn(async move {
            tokio::select! {
                _ = terminate.recv() => tracing::info!("stopping on SIGTERM"),
                _ = interrupt.recv() => {
                    tracing::info!("stopping on SIGINT; a second one kills the tasks");
                    for_good.cancel();
                }
            }
            stop.cancel();
            tokio::time::sleep(SIGNAL_ECHO_MAX).await;
            let _echo = tokio::time::timeout(Duration::ZERO, interrupt.recv()).await;
            interrupt.recv().await;
        });
        tokio::select! {
            ended = running => ended,
            _ = interrupted_again => Err(system("stop gracefully", &"interrupted again")),
        }
    });
    if ended.is_err() {
        // Otherwise the error would wait for lookups of names, which take 10 s behind a firewall that drops them.
        runtime.shutdown_timeout(ERROR_EXIT_MAX);
    }
    ended
}

/// An agent whose shells are up.
///
/// It returns boxed futures, which are compiled only in this crate. Each crate that awaits an `async fn` compiles its code again.
pub struct Agent {
    config: Config,
    base: Base,
    service: Service,
    work: Work,
    /// `None` for an agent with the secret.
    identity: Option<OwnIdentity>,
}

/// The resources that an agent keeps when it changes between client and learner.
struct Base {
    node_id: NodeId,
    data_dir: Arc<DataDir>,
    authenticator: Authenticator,
    http_listen: SocketAddr,
    /// It stays open during the change, since the leader ends the claims of a node that refuses connections.
    listener: std::net::TcpListener,
    detours: Detours,
}

impl Agent {
    /// Opens everything that can fail: the directory, the ports, the log.
    ///
    /// # Errors
    /// [`RunError`]; nothing is left running then.
    pub fn start(config: Config, clock: Clock) -> BoxFuture<'static, Result<Self, RunError>> {
        Box::pin(Self::open(config, clock))
    }

    async fn open(config: Config, clock: Clock) -> Result<Self, RunError> {
        let chance = getrandom::u64().map_err(|error| system("draw random numbers", &error))?;
        // Such a directory has no secret either, and that error would mislead.
        ringrift_consensus::refuse_format_0(&config.data_dir)?;
        let data_dir = Arc::new(DataDir::open(&config.data_dir)?);
        let node_id = own_name(&config, &data_dir, chance)?;
        // A command that finds the port finds the secret too. An agent whose port is taken leaves none behind.
        let port = HttpSocket::bind(config.listen)?;
        let (authenticator, identity) = start_guard(&config, &data_dir, &node_id, clock).await?;
        if config.store.restores {
            let peers = Peers::connecting_within(authenticator.clone(), clones::TIMEOUT)
                .map_err(|error| system("set up an HTTP client", &error))?;
            restore::at_start(&config, &data_dir, &node_id, &peers)
                .await
                .map_err(RunError::Restore)?;
        }
        let (listener, http_listen) = port.listen()?;
        let base = Base {
            node_id,
            data_dir,
            authenticator,
            http_listen,
            listener,
            detours: Detours::default(),
        };
        let shells = base.open_shells(&config).await?;
        let work = Work::new(&config, &base, &shells.requests.gossip, chance)?;
        let service = Service::new(shells, config.clone(), &base, &work.offer, None)?;
        Ok(Self { config, base, service, work, identity })
    }

    /// Where it listens and stores, in one line.
    #[must_use]
    pub fn greeting(&self) -> String {
        let raft = match &self.service.app.requests.consensus {
            Some(consensus) => format!("raft {}/tcp", consensus.raft_listen_address().port()),
            None => "no raft".to_owned(),
        };
        let reserve = match self.service.app.requests.consensus {
            Some(_) => format!(
                "reserves up to {} MiB of disk, ",
                ringrift_consensus::RESERVE_BYTES_MAX >> 20
            ),
            None => String::new(),
        };
        let swim = if self.service.app.requests.gossip.profile().has_swim() {
            format!("swim {}/udp", self.service.app.requests.gossip.listen_address().port())
        } else {
            "no swim".to_owned()
        };
        format!(
            "ringrift-agent {} listens on http://{} ({swim}, {raft}), {reserve}keeps its data in {}",
            self.service.app.requests.node_id,
            self.base.http_listen,
            self.base.data_dir.path().display()
        )
    }

    /// Its name.
    #[must_use]
    pub fn node_id(&self) -> &NodeId {
        &self.service.app.requests.node_id
    }

    /// Where it serves HTTP.
    #[must_use]
    pub fn http_address(&self) -> SocketAddr {
        self.base.http_listen
    }

    /// Serves until `shutdown` is cancelled, then stops in order: the worker hands its items back, the
    /// members hear a farewell, leadership goes to another, and requests in progress end. It also stops when it
    /// has left for good. It changes between client and learner under the same addresses, while its tasks run.
    ///
    /// # Errors
    /// [`RunError`] when a part fails; the others are stopped in the same order first.
    pub fn run(self, shutdown: CancellationToken) -> BoxFuture<'static, Result<Exit, RunError>> {
        Box::pin(async move { self.serve(&shutdown).await })
    }
}

impl Base {
    /// Opens the log, unless the agent is a client, and gossip.
    async fn open_shells(&self, config: &Config) -> Result<Shells, RunError> {
        let Self { node_id, data_dir, authenticator, http_listen, listener: _, detours } = self;
        let clock = authenticator.clock();
        let chance = getrandom::u64().map_err(|error| system("draw random numbers", &error))?;
        let http_address = config.advertise.http_address(http_listen.port());

        let consensus =
            open_consensus(config, data_dir, node_id, &http_address, authenticator, clock).await?;
        let generation = data_dir.next_generation(clock.wall().0);
        let peers = Peers::behind(config.proxy.clone(), authenticator.clone(), config.membership)
            .map_err(|error| system("set up an HTTP client", &error))?
            .with_detours(detours.clone());
        let gossip =
            start_gossip(config, node_id, &http_address, consensus.as_ref(), generation, &peers)
                .await;
        if let (Err(_), Some(consensus)) = (&gossip, &consensus) {
            // Another attempt needs the log.
            consensus.halt().await;
        }
        let gossip = gossip?;
        let is_member = consensus.as_ref().is_some_and(Consensus::is_initialized);
        let reason = (!is_member).then(|| "it has just started".to_owned());
        let (joining, joining_seen) = watch::channel(reason);
        let joiner = Joiner {
            own: Join {
                node_id: node_id.to_string(),
                http_address,
                swim_address: gossip.advertised_address().to_string(),
                raft_address: consensus.as_ref().map(|it| it.this_member().raft_address.clone()),
            },
            is_temporary: config.is_temporary(),
            detects_nat: config.detects_nat,
            proxy: config.proxy.clone(),
            entry: config.entry.clone(),
            earlier_peers: data_dir.peers(),
            consensus: consensus.clone(),
            gossip: gossip.clone(),
            authenticator: authenticator.clone(),
            clock,
            joining,
            chance,
        };
        let (claims, line) = line_of_claims(consensus.as_ref());
        let requests = Requests {
            node_id: node_id.clone(),
            clock,
            consensus,
            gossip,
            upstream: config.upstream().map(str::to_owned),
            wish: config.modes.wish,
            learned_mode: watch::Sender::default(),
            metrics: Metrics::new()?,
            last_fit: Arc::default(),
            computing: Arc::default(),
            claims,
            locks: LockWaits::new(chance),
            obstacles: watch::Sender::default(),
            step_problems: watch::Sender::default(),
            learned_claimers: watch::Sender::default(),
            waits: Semaphore::new(config.waits_max),
            wait_shares: Shares::new("waiting requests", config.waits_max / 2),
            connection_shares: Shares::new("connections", NAMESPACE_CONNECTIONS_MAX),
            request_shares: Shares::new("requests", config.waits_max),
            body_shares: Shares::new("KiB of uploads", NAMESPACE_BODIES_KIB_MAX),
            stream_shares: Shares::new("streams", ringrift_core::limits::NAMESPACE_RUNNERS_MAX),
            joining: joining_seen,
            stopping: CancellationToken::new(),
        };
        Ok(Shells { requests, peers, joiner, line })
    }
}

/// Claims that wait for work do so at the leader, so an agent that never leads has no line.
fn line_of_claims(consensus: Option<&Consensus>) -> (ClaimQueue, Option<AbortOnDropHandle<()>>) {
    match consensus {
        Some(consensus) => {
            let (claims, line) = ClaimQueue::new(consensus.clone());
            (claims, Some(AbortOnDropHandle::new(tokio::spawn(line))))
        }
        None => (ClaimQueue::closed(), None),
    }
}

/// The port of this agent, before it takes connections.
struct HttpSocket {
    address: SocketAddr,
    socket: TcpSocket,
}

impl HttpSocket {
    fn bind(address: SocketAddr) -> Result<Self, RunError> {
        let bind = || {
            let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
            // Connections of an earlier agent may still be closing.
            socket.set_reuseaddr(true)?;
            socket.bind(address)?;
            Ok(socket)
        };
        let socket = bind().map_err(|cause| RunError::Listen { address, cause })?;
        Ok(Self { address, socket })
    }

    fn listen(self) -> Result<(std::net::TcpListener, SocketAddr), RunError> {
        let Self { address, socket } = self;
        let refused = |cause| RunError::Listen { address, cause };
        let listener = socket
            .listen(CONNECTIONS_WAITING_MAX)
            .and_then(TcpListener::into_std)
            .map_err(refused)?;
        let bound = listener.local_addr().map_err(refused)?;
        Ok((listener, bound))
    }
}

/// Finds the secret, or gets an identity for the join token.
async fn start_guard(
    config: &Config,
    data_dir: &DataDir,
    node_id: &NodeId,
    clock: Clock,
) -> Result<(Authenticator, Option<OwnIdentity>), RunError> {
    let Some(token) = &config.join_token else {
        return Ok((
            Authenticator::start(&config.secret, data_dir.path(), &names(config), clock)?,
            None,
        ));
    };
    let identity = OwnIdentity::open(data_dir.path(), node_id, token, config, clock).await?;
    let mut chance = [0; 32];
    getrandom::fill(&mut chance).map_err(|error| system("draw random numbers", &error))?;
    let trust = Trust::of_node(identity.credentials(&[]), &chance).map_err(IdentityError::from)?;
    Ok((Authenticator::of(trust, clock), Some(identity)))
}

fn own_name(config: &Config, data_dir: &DataDir, chance: u64) -> Result<NodeId, RunError> {
    let host = rustix::system::uname();
    let host_name = host.nodename().to_string_lossy();
    data_dir.bind_to_machine(&host_name, &config.advertise.host, config.reset_if_cloned)?;
    let four_digits = u16::try_from(chance & 0xffff).unwrap_or(0);
    Ok(data_dir.node_id(config.node_id.clone(), &host_name, four_digits)?)
}

async fn start_gossip(
    config: &Config,
    node_id: &NodeId,
    http_address: &str,
    consensus: Option<&Consensus>,
    generation: u64,
    peers: &Peers,
) -> Result<Gossip, RunError> {
    let cluster = consensus.map(|it| it.read(|machine| machine.cluster_id().to_owned()));
    let mut profile = config.membership;
    if let Some(mode) = consensus.and_then(|it| it.mode().borrow().membership()) {
        profile.mode = match Mode::from(mode) {
            // The settings can do without SWIM, so its port must not stop the start. The logged mode follows afterwards.
            Mode::Swim if profile.mode != Mode::Swim => Mode::Hybrid,
            logged => logged,
        };
    }
    let swim_port = config.advertise.swim_port.unwrap_or(config.swim_port);
    let gossip = GossipConfig {
        node_id: node_id.clone(),
        cluster: cluster.unwrap_or_default(),
        listen: SocketAddr::new(config.listen.ip(), config.swim_port),
        advertise: Some(resolve(&config.advertise.host, swim_port).await?),
        http_address: http_address.to_owned(),
        raft_address: consensus.map(|it| it.this_member().raft_address.clone()),
        generation,
        profile,
    };
    Ok(Gossip::start(gossip, peers.clone())?)
}

/// `None` for a client, which takes no part.
async fn open_consensus(
    config: &Config,
    data_dir: &DataDir,
    node_id: &NodeId,
    http_address: &str,
    authenticator: &Authenticator,
    clock: Clock,
) -> Result<Option<Consensus>, RunError> {
    if config.client {
        return Ok(None);
    }
    let peers = Peers::connecting_within(authenticator.clone(), clones::TIMEOUT)
        .map_err(|error| system("set up an HTTP client", &error))?;
    clones::refuse(data_dir, node_id, http_address, config.join_addresses(), &peers).await?;
    let consensus = ConsensusConfig {
        node_id: node_id.clone(),
        data_dir: data_dir.path().to_owned(),
        listen: SocketAddr::new(config.listen.ip(), config.raft_port),
        raft_address: config.advertise.raft_address(config.raft_port),
        http_address: http_address.to_owned(),
        zone: config.zone.clone(),
        timing: config.profile.timing(),
        voters: config.voters,
        format: FORMAT,
        modes: config.modes,
    };
    Ok(Some(Consensus::open(consensus, authenticator.clone(), clock).await?))
}

async fn resolve(host: &str, port: u16) -> Result<SocketAddr, RunError> {
    let refuse = |cause: String| RunError::Advertise { host: host.to_owned(), cause };
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port));
    }
    let mut found =
        tokio::net::lookup_host((host, port)).await.map_err(|error| refuse(error.to_string()))?;
    found.next().ok_or_else(|| refuse("its name is not known".to_owned()))
}

/// The host names and addresses under which this agent is called.
fn names(config: &Config) -> Vec<String> {
    let mut names = vec![config.advertise.host.clone(), config.listen.ip().to_string()];
    names.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
    names.push(rustix::system::uname().nodename().to_string_lossy().into_owned());
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_does_not_wait_for_a_call_that_hangs() {
        let (begun, has_begun) = tokio::sync::oneshot::channel();
        let (release, hangs) = std::sync::mpsc::sync_channel(1);
        let ended = until_signal::<()>(async |_stop, _for_good| {
            tokio::task::spawn_blocking(move || {
                begun.send(()).unwrap();
                hangs.recv_timeout(Duration::from_secs(60))
            });
            has_begun.await.unwrap();
            Err(system("reach the voters", &"no reply"))
        });
        assert!(ended.is_err());
        assert_eq!(release.send(()), Ok(()), "the call is still waiting");
    }
}
