//! Starting: the disk first, then the raft core, then the port.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_auth::Authenticator;
use ringrift_core::mode::Protocol;
use ringrift_system::clock::Clock;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use crate::barrier::Barrier;
use crate::log::{Log, LogStore, files};
use crate::machine::snapshot::SnapshotDirectory;
use crate::machine::{Raft, Shared, StateMachine};
use crate::network::Network;
use crate::network::link::Caller;
use crate::own_word::{self, OwnWord};
use crate::propose::Proposer;
use crate::room::voters::{self, Words};
use crate::room::{self, Room};
use crate::round_trips::HeartbeatTimer;
use crate::timing::Timing;
use crate::transport::{Listener, Tls, Transport};
use crate::watchdog::{self, Flushes};
use crate::{Consensus, ConsensusConfig, ConsensusError, Inner, Member, ProtocolStatus};
use crate::{
    bully, compaction, hint, identity, port, restore, runtime, server, status, switch, ticks,
};

impl Consensus {
    /// Opens the log and the snapshots, starts the Raft core and serves the Raft port. If the disk has lost
    /// promises, the agent takes part under a new Raft id from now on.
    ///
    /// # Errors
    /// When the settings contradict each other, the disk is damaged or in use, or the port is taken.
    pub fn open(
        config: ConsensusConfig,
        authenticator: Authenticator,
        clock: Clock,
    ) -> BoxFuture<'static, Result<Self, ConsensusError>> {
        // Without the box, each crate that awaits this would compile all of openraft again.
        Box::pin(async move {
            let opened =
                Self::open_on(config.clone(), authenticator.clone(), clock, |log| log).await;
            let Err(ConsensusError::Forgotten { path, raft_id, forgotten }) = opened else {
                return opened;
            };
            tracing::warn!(%forgotten, "this disk has an older state than before; joining again under a new raft id");
            identity::renounce(&path, raft_id)?;
            Self::open_on(config, authenticator, clock, |log| log).await
        })
    }

    /// Like [`Consensus::open`], but tests may wrap the log.
    pub(super) async fn open_on(
        config: ConsensusConfig,
        authenticator: Authenticator,
        clock: Clock,
        wrap: impl FnOnce(Box<dyn Log>) -> Box<dyn Log>,
    ) -> Result<Self, ConsensusError> {
        // Settings that contradict each other must not touch the disk.
        let settings = config.timing.raft_config()?;
        let directory = config.data_dir.join("raft");
        let failed = |what| {
            let path = directory.clone();
            move |source: io::Error| ConsensusError::Disk { what, path, source }
        };
        restore::refuse_unfinished(&directory)?;
        std::fs::create_dir_all(&directory).map_err(failed("create"))?;
        room::prepare(&directory).map_err(failed("inspect the disk under"))?;
        // The log locks its directory, so it is opened before anything else is touched.
        let mut log = files::open(&directory).map_err(failed("open the log in"))?;
        let raft_id = identity::of_log(&directory, &mut *log)?;
        let disk = Storage::open(&directory, clock, raft_id, config.format, wrap(log))?;
        let tls = Tls::new(authenticator);
        let tls = tls.map_err(|error| ConsensusError::Start { cause: error.to_string() })?;
        let transport = Arc::new(tls);
        let times = config.modes.bully;
        let wish = config.modes.wish.consensus;
        let consensus = Self::start(config, clock, Ground { settings, disk, transport }).await?;
        let inner = || Arc::downgrade(&consensus.inner);
        consensus.inner.watch_over([
            task(room::watch(inner(), directory.clone())),
            task(switch::follow(inner(), directory)),
            task(bully::watch(inner(), times, wish)),
        ]);
        Ok(consensus)
    }

    /// Starts the raft core on what there is.
    pub(super) async fn start(
        config: ConsensusConfig,
        clock: Clock,
        Ground { settings, disk, transport }: Ground,
    ) -> Result<Self, ConsensusError> {
        let Storage { raft_id, protocol, log, snapshots, shared } = disk;
        let flushes = Flushes::new();
        let log = LogStore::new(log, flushes.clone());
        let needs_port = config.needs_raft_port(&shared);
        let (listener, listen) = port::open(&transport, config.listen, needs_port).await?;
        let this = config.member(listen);
        let ConsensusConfig { node_id, zone, timing, voters, data_dir, format, modes, .. } = config;

        let caller = Arc::new(Caller::new(node_id, raft_id, format, shared.clone(), transport));
        caller.set_protocol(protocol);
        let own_word = OwnWord::new(&data_dir, raft_id, log.clone(), Arc::clone(&shared))?;
        let machine = StateMachine::new(Arc::clone(&shared), snapshots.clone());
        let words = Arc::new(Words::new(clock));
        let timer = HeartbeatTimer::new(clock, timing.round_trip_max());
        let network = Network::new(Arc::clone(&caller), timer, Arc::clone(&words));
        let raft = raft_core(raft_id, settings, network, log.clone(), machine).await?;

        let (proposer, proposals) = Proposer::new(raft.clone(), Arc::clone(&shared), clock);
        let (leadership, observer) = status::observe(&raft, Arc::clone(&shared)).await?;
        let (barrier, rounds) =
            Barrier::new(raft.clone(), shared.clone(), caller.clone(), leadership.clone());
        let (ends, hinting) = hint::watch::hints(raft.clone(), Arc::clone(&caller));
        let room = Arc::<Room>::default();
        let switched = ProtocolStatus::at_start(protocol, &shared);
        let service = server::Service {
            raft: raft.clone(),
            room: Arc::clone(&room),
            this: Arc::clone(&caller),
            zone,
            shared: Arc::clone(&shared),
            snapshots: snapshots.clone(),
            arrivals: server::receive::Arrivals::default(),
            ends,
            own_word: Arc::clone(&own_word),
        };
        let (from_http, handed_over) = mpsc::channel(server::STRANGERS_MAX);
        let tasks = vec![serve(listener, handed_over, service).await?];
        tracing::info!(raft_id = format!("{raft_id:016x}"), %listen, "consensus started");
        let inner = Arc::new(Inner {
            raft,
            raft_id,
            switched,
            own_word,
            this,
            listen,
            shared,
            log,
            flushes,
            is_silenced: Arc::default(),
            room,
            words,
            snapshots,
            caller,
            proposer,
            barrier,
            leadership,
            voters,
            modes,
            from_http,
            membership_turn: tokio::sync::Mutex::new(()),
            outlook: Mutex::new(None),
            tenures: Mutex::default(),
            backup_turn: Arc::new(tokio::sync::Semaphore::new(1)),
            tasks: Mutex::new(tasks),
        });
        inner.watch_over([task(proposals), task(observer), task(rounds), task(hinting)]);
        inner.look_after_itself(timing, modes.snapshot_pause);
        Ok(Self { inner })
    }
}

impl ConsensusConfig {
    /// Whether Bully may never stand in, by this agent's settings and by its log.
    fn needs_raft_port(&self, shared: &Shared) -> bool {
        let logged = shared.mode().borrow().modes.consensus;
        self.modes.bully.patience(self.modes.wish.consensus, logged).is_none()
    }

    /// This agent as other members see it, when it listens at this address.
    fn member(&self, listen: SocketAddr) -> Member {
        Member {
            node_id: self.node_id.clone(),
            raft_address: with_port(self.raft_address.clone(), listen),
            http_address: self.http_address.clone(),
            zone: self.zone.clone(),
        }
    }
}

impl Inner {
    /// Begins to wake openraft when it is due, and to watch the disks and the length of the log.
    fn look_after_itself(self: &Arc<Self>, timing: Timing, snapshot_pause: Duration) {
        let raft = self.raft.clone();
        let shared = Arc::clone(&self.shared);
        let ticking = ticks::steer(raft, shared, timing, Arc::clone(&self.is_silenced));
        self.watch_over([
            task(ticking),
            task(watchdog::watch(Arc::downgrade(self))),
            task(compaction::watch(Arc::downgrade(self), snapshot_pause)),
            task(voters::watch(Arc::downgrade(self))),
            task(own_word::watch(Arc::downgrade(self))),
            task(own_word::fill_up(Arc::downgrade(self))),
        ]);
    }

    /// Keeps tasks that end with consensus.
    fn watch_over(&self, tasks: impl IntoIterator<Item = AbortOnDropHandle<()>>) {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner).extend(tasks);
    }
}

/// Starts a task that ends with its handle.
fn task(work: impl Future<Output = ()> + Send + 'static) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(work))
}

/// Replies to greetings, and starts to serve requests when the disk is known to hold this agent's promises.
async fn serve(
    listener: Box<dyn Listener>,
    from_http: mpsc::Receiver<server::HandedOver>,
    service: server::Service,
) -> Result<AbortOnDropHandle<()>, ConsensusError> {
    let serving = task(server::serve(listener, from_http, service.clone()));
    let server::Service { raft, this, own_word, .. } = &service;
    let Err(forgotten) = own_word.ask(raft, this).await else {
        return Ok(serving);
    };
    serving.abort();
    // The port is free afterwards.
    let _cancelled = serving.await;
    Err(own_word.abandon(raft, forgotten).await)
}

/// The log, snapshots and network that consensus uses.
pub(super) struct Ground {
    pub(super) settings: Arc<openraft::Config>,
    pub(super) disk: Storage,
    pub(super) transport: Arc<dyn Transport>,
}

/// This agent's state on the disk.
pub(super) struct Storage {
    pub(super) raft_id: u64,
    /// The protocol whose files hold the log.
    pub(super) protocol: Protocol,
    pub(super) log: Box<dyn Log>,
    pub(super) snapshots: SnapshotDirectory,
    pub(super) shared: Arc<Shared>,
}

impl Storage {
    /// Reads the files next to an open log.
    ///
    /// # Errors
    /// When it cannot be read, or lacks what the log has dropped.
    pub(super) fn open(
        directory: &Path,
        clock: Clock,
        raft_id: u64,
        format: u16,
        log: Box<dyn Log>,
    ) -> Result<Self, ConsensusError> {
        let failed = |what| {
            let path = directory.to_owned();
            move |source: io::Error| ConsensusError::Disk { what, path, source }
        };
        let snapshots = SnapshotDirectory::open(directory.join("snapshots"), format);
        let snapshots = snapshots.map_err(failed("open the snapshots in"))?;
        let replica = snapshots.load().map_err(failed("load the snapshot in"))?;
        if let Some(purged) = log.ends().purged
            && replica.applied.is_none_or(|applied| applied.index < purged.index)
        {
            let problem = format!(
                "begins behind entry {}, and no snapshot holds what was before",
                purged.index
            );
            return Err(ConsensusError::Log { path: files::folder(directory), problem });
        }
        let shared = Arc::new(Shared::new(replica, clock));
        let protocol = files::protocol(directory).map_err(failed("open the log in"))?;
        Ok(Self { raft_id, protocol, log, snapshots, shared })
    }
}

async fn raft_core(
    raft_id: u64,
    settings: Arc<openraft::Config>,
    network: Network,
    log: LogStore,
    machine: StateMachine,
) -> Result<Raft, ConsensusError> {
    // A heartbeat may be a little late.
    let heartbeat = Duration::from_millis(settings.heartbeat_interval);
    runtime::instant::expect_look_every(heartbeat * 3 / 2);
    let started = Raft::new(raft_id, settings, network, log, machine).await;
    started.map_err(|fatal| ConsensusError::Start { cause: fatal.to_string() })
}

/// Fills in the port that a listener on port 0 got.
fn with_port(address: String, listen: SocketAddr) -> String {
    match address.strip_suffix(":0") {
        Some(host) => format!("{host}:{}", listen.port()),
        None => address,
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use ringrift_core::command::FORMAT;

    use super::*;
    use crate::transport::authenticator_of_a_test;
    use crate::{Timing, VoterPolicy};

    async fn open(data_dir: &Path) -> Result<Consensus, ConsensusError> {
        let config = ConsensusConfig {
            node_id: "a".parse().unwrap(),
            data_dir: data_dir.to_owned(),
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            raft_address: "127.0.0.1:0".to_owned(),
            http_address: "a.invalid:8770".to_owned(),
            zone: None,
            timing: Timing::safe(),
            voters: VoterPolicy::default(),
            format: FORMAT,
            modes: crate::ModeSettings::default(),
        };
        Consensus::open(config, authenticator_of_a_test(), Clock::start()).await
    }

    /// Starts once, founds a cluster if `founds` is set, and returns the Raft id.
    async fn run(data_dir: &Path, founds: bool) -> u64 {
        let consensus = open(data_dir).await.unwrap();
        if founds {
            consensus.initialize("test".to_owned()).await.unwrap();
        }
        consensus.halt().await;
        consensus.inner.raft_id
    }

    fn refused(opened: Result<Consensus, ConsensusError>, expected: &str) {
        match opened {
            Err(ConsensusError::Log { path: _, problem }) if problem.contains(expected) => {}
            Err(error) => panic!("{error}"),
            Ok(_) => panic!("must be refused"),
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_voter_that_lost_its_log_alone_does_not_start() {
        let directory = tempfile::tempdir().unwrap();
        let raft = directory.path().join("raft");
        let kept = directory.path().join("kept");
        run(directory.path(), true).await;
        std::fs::rename(raft.join("log"), &kept).unwrap();
        refused(open(directory.path()).await, "is empty");
        refused(open(directory.path()).await, "is empty");
        std::fs::remove_dir_all(raft.join("log")).unwrap();
        std::fs::rename(&kept, raft.join("log")).unwrap();
        let consensus = open(directory.path()).await.unwrap();
        assert!(consensus.is_initialized());
        consensus.halt().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_voter_that_lost_everything_comes_back_as_another() {
        let directory = tempfile::tempdir().unwrap();
        let before = run(directory.path(), true).await;
        std::fs::remove_dir_all(directory.path().join("raft")).unwrap();
        assert_ne!(run(directory.path(), false).await, before);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_start_that_ended_before_its_raft_id_was_kept_goes_on_with_that_of_the_log() {
        let directory = tempfile::tempdir().unwrap();
        let before = run(directory.path(), false).await;
        std::fs::remove_file(directory.path().join("raft/raft-id")).unwrap();
        assert_eq!(run(directory.path(), false).await, before);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_log_of_another_is_refused() {
        let one = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        for directory in [&one, &other] {
            run(directory.path(), false).await;
        }
        let log = one.path().join("raft/log");
        std::fs::remove_dir_all(&log).unwrap();
        std::fs::rename(other.path().join("raft/log"), &log).unwrap();
        refused(open(one.path()).await, "is the log of raft id");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_log_that_was_cut_does_not_start_without_its_snapshot() {
        let directory = tempfile::tempdir().unwrap();
        let consensus = open(directory.path()).await.unwrap();
        consensus.initialize("test".to_owned()).await.unwrap();
        consensus.compact().await.unwrap();
        while consensus.status().purged.is_none() {
            tokio::task::yield_now().await;
        }
        consensus.halt().await;
        std::fs::remove_file(directory.path().join("raft/snapshots/current.snapshot")).unwrap();
        refused(open(directory.path()).await, "no snapshot holds");
    }
}
