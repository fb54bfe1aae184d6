//! Agents for the tests: each with a directory of its own and a loopback address of its own.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use ringrift_auth::Authenticator;
use ringrift_cluster::bully::BullyTimes;
use ringrift_consensus::{
    Committed, Consensus, ConsensusConfig, ConsensusError, Member, ModeSettings, Part, Timing,
    TransferError, VoterPolicy,
};
use ringrift_core::command::{Command, FORMAT, Reply};
use ringrift_core::id::{NodeId, Position, QueueName, WorkId};
use ringrift_core::queue::item::{Needs, NewItem, Payload};
use ringrift_core::time::Span;
use ringrift_system::clock::Clock;
use ringrift_trust::tls::Callers;
use ringrift_trust::{Secrets, Trust};
use tempfile::TempDir;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

/// Far more than anything here takes on a machine with other work; a hang still ends.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const POLL: Duration = Duration::from_millis(5);
/// Below the ports that the system hands out.
const HTTP_PORT: u16 = 17_770;
const BULLY: BullyTimes = BullyTimes {
    election_timeout: Duration::from_secs(2),
    lease: Duration::from_secs(8),
    fallback_after: Duration::from_secs(30),
};

/// An agent's consensus and the directory that outlives it.
pub(crate) struct Agent {
    pub(crate) name: String,
    pub(crate) directory: TempDir,
    pub(crate) consensus: Consensus,
}

/// Any port at an address that no other agent has. Outgoing connections and other tests use 127.0.0.1, so they cannot take
/// the port while its agent is down.
pub(crate) fn anywhere() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(1);
    let [high, low] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let process = u8::try_from(std::process::id() % 250).unwrap() + 1;
    SocketAddr::from((Ipv4Addr::new(127, process, high, low), 0))
}

/// Opens consensus, and an HTTP port that does no more than hand connections over.
async fn started(config: ConsensusConfig) -> Result<Consensus, ConsensusError> {
    let clock = Clock::start();
    let address = config.http_address.clone();
    let consensus = Consensus::open(config, authenticator(clock), clock).await?;
    let mut bound = None;
    eventually("the HTTP port of the agent before is free", || {
        bound = std::net::TcpListener::bind(&address).ok();
        bound.is_some()
    })
    .await;
    let listener = bound.inspect(|it| it.set_nonblocking(true).unwrap()).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    let tls = TlsAcceptor::from(authenticator(clock).trust().server(Callers::Agents).unwrap());
    let taker = consensus.clone();
    let mut leadership = consensus.leadership();
    tokio::spawn(async move {
        loop {
            let (stream, from) = tokio::select! {
                accepted = listener.accept() => accepted.unwrap(),
                _halted = async { leadership.wait_for(|_| false).await.is_err() } => return,
            };
            stream.set_nodelay(true).unwrap();
            let taker = taker.clone();
            let shaken = tls.accept(stream);
            tokio::spawn(async move {
                shaken
                    .await
                    .map(|stream| taker.take_connection(stream, from, &CancellationToken::new()))
            });
        }
    });
    Ok(consensus)
}

pub(crate) async fn open(name: &str, directory: &Path, listen: SocketAddr) -> Consensus {
    open_with(name, directory, listen, Timing::safe()).await
}

pub(crate) async fn open_with(
    name: &str,
    directory: &Path,
    listen: SocketAddr,
    timing: Timing,
) -> Consensus {
    open_as(name, directory, listen, timing, VoterPolicy::default()).await
}

pub(crate) async fn open_as(
    name: &str,
    directory: &Path,
    listen: SocketAddr,
    timing: Timing,
    voters: VoterPolicy,
) -> Consensus {
    open_in(None, name, directory, listen, timing, voters).await
}

async fn open_in(
    zone: Option<&str>,
    name: &str,
    directory: &Path,
    listen: SocketAddr,
    timing: Timing,
    voters: VoterPolicy,
) -> Consensus {
    let zone = zone.map(|zone| zone.parse().unwrap());
    let config = ConsensusConfig { zone, timing, voters, ..config(name, directory, listen) };
    started(config).await.unwrap()
}

fn config(name: &str, directory: &Path, listen: SocketAddr) -> ConsensusConfig {
    ConsensusConfig {
        node_id: name.parse().unwrap(),
        data_dir: directory.to_owned(),
        listen,
        raft_address: format!("{}:0", listen.ip()),
        http_address: format!("{}:{HTTP_PORT}", listen.ip()),
        zone: None,
        timing: Timing::safe(),
        voters: VoterPolicy::default(),
        format: FORMAT,
        modes: ModeSettings { bully: BULLY, ..ModeSettings::default() },
    }
}

/// Opens an agent of the version that knows formats up to this one.
pub(crate) async fn try_open(
    name: &str,
    directory: &Path,
    listen: SocketAddr,
    format: u16,
) -> Result<Consensus, ConsensusError> {
    started(ConsensusConfig { format, ..config(name, directory, listen) }).await
}

/// The only voter of a new cluster, with a least time between its snapshots.
pub(crate) async fn alone_with_pause(snapshot_pause: Duration) -> Agent {
    let directory = tempfile::tempdir().unwrap();
    let mut config = config("a", directory.path(), anywhere());
    config.modes.snapshot_pause = snapshot_pause;
    let consensus = started(config).await.unwrap();
    consensus.initialize("test".to_owned()).await.unwrap();
    Agent { name: "a".to_owned(), directory, consensus }
}

/// All agents of these tests hold one secret.
pub(crate) fn authenticator(clock: Clock) -> Authenticator {
    let trust = Trust::new(Secrets::public(), &["127.0.0.1".to_owned()]).unwrap();
    Authenticator::of(trust, clock)
}

impl Agent {
    pub(crate) async fn fresh(name: &str) -> Self {
        Self::fresh_with(name, Timing::safe()).await
    }

    async fn fresh_with(name: &str, timing: Timing) -> Self {
        Self::fresh_as(name, timing, VoterPolicy::default()).await
    }

    pub(crate) async fn fresh_as(name: &str, timing: Timing, voters: VoterPolicy) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let listen = anywhere();
        let consensus = open_as(name, directory.path(), listen, timing, voters).await;
        Self { name: name.to_owned(), directory, consensus }
    }

    /// One that says a zone.
    pub(crate) async fn fresh_in(zone: &str, name: &str, voters: VoterPolicy) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let listen = anywhere();
        let timing = Timing::safe();
        let path = directory.path();
        let consensus = open_in(Some(zone), name, path, listen, timing, voters).await;
        Self { name: name.to_owned(), directory, consensus }
    }

    /// Stops without a word to the others, then starts again from the same disk and address.
    pub(crate) async fn restarted(self) -> Self {
        self.upgraded(FORMAT).await
    }

    /// Stops without a word to the others, then starts again as a version that knows formats up to this one.
    pub(crate) async fn upgraded(self, format: u16) -> Self {
        let Self { name, directory, consensus } = self;
        let listen = consensus.raft_listen_address();
        consensus.halt().await;
        let consensus = try_open(&name, directory.path(), listen, format).await.unwrap();
        Self { name, directory, consensus }
    }

    /// Stops without a word to the others, then starts again from the same disk at another address.
    pub(crate) async fn moved(self) -> Self {
        let Self { name, directory, consensus } = self;
        consensus.halt().await;
        let consensus = open(&name, directory.path(), anywhere()).await;
        Self { name, directory, consensus }
    }

    pub(crate) fn member(&self) -> Member {
        self.consensus.this_member().clone()
    }

    pub(crate) fn node_id(&self) -> NodeId {
        self.name.parse().unwrap()
    }
}

/// A cluster of voters; the first one leads.
pub(crate) async fn cluster(names: &[&str]) -> Vec<Agent> {
    cluster_with(names, Timing::safe()).await
}

pub(crate) async fn cluster_with(names: &[&str], timing: Timing) -> Vec<Agent> {
    let mut agents: Vec<Agent> = Vec::new();
    for name in names {
        let agent = Agent::fresh_with(name, timing).await;
        match agents.first() {
            None => agent.consensus.initialize("test".to_owned()).await.unwrap(),
            Some(leader) => {
                let part = leader.consensus.add_member(agent.member()).await.unwrap();
                assert_eq!(part, Part::Voter);
            }
        }
        agents.push(agent);
    }
    agents
}

pub(crate) async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let poll = async {
        while !condition() {
            tokio::time::sleep(POLL).await;
        }
    };
    assert!(tokio::time::timeout(TIMEOUT, poll).await.is_ok(), "not in time: {what}");
}

/// The agent that leads with the consent of a majority.
pub(crate) async fn leader_of(agents: &[Agent]) -> &Agent {
    let search = async {
        loop {
            for agent in agents {
                if agent.consensus.leadership().borrow().is_leader
                    && agent.consensus.barrier().await.is_ok()
                {
                    return agent;
                }
            }
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::time::timeout(TIMEOUT, search).await.unwrap_or_else(|_late| {
        panic!(
            "no leader in time: {:?}",
            Vec::from_iter(agents.iter().map(|it| it.consensus.status()))
        )
    })
}

pub(crate) fn item(key: &str) -> NewItem {
    NewItem {
        key: Some(key.to_owned()),
        queue: QueueName::default(),
        work_type: "test".to_owned(),
        priority: 50,
        payload: Payload::Opaque("{}".to_owned()),
        needs: Needs::default(),
        attempts_max: 3,
        attempt_timeout: Span::seconds(60),
        pending_timeout: None,
        total_timeout: None,
        delay: Span(0),
        group: None,
        after: Box::default(),
        notify: false,
    }
}

pub(crate) fn enqueue(key: &str) -> Vec<Command> {
    vec![Command::Enqueue(vec![item(key)])]
}

pub(crate) fn enqueued(committed: &Committed) -> WorkId {
    match committed.replies.as_slice() {
        [Ok(Reply::Enqueued(items))] => items[0].0,
        other => panic!("one enqueued item expected, got {other:?}"),
    }
}

/// Proposes on whoever leads until it is accepted. The key makes repeats harmless.
pub(crate) async fn propose_until_accepted(agents: &[Agent], key: &str) -> (Position, WorkId) {
    let attempt = async {
        loop {
            let leader = leader_of(agents).await;
            if let Ok(committed) = leader.consensus.propose(enqueue(key)).await {
                return (committed.position, enqueued(&committed));
            }
        }
    };
    tokio::time::timeout(TIMEOUT, attempt).await.expect("no proposal accepted in time")
}

pub(crate) fn has(agent: &Agent, id: WorkId) -> bool {
    agent.consensus.read(|machine| machine.item(id).is_some())
}

/// Repeats the transfer, which is refused while a busy disk delays the heir.
pub(crate) async fn move_leadership(agents: &[Agent], to: &str) {
    let moved = async {
        while leader_of(agents).await.name != to {
            match leader_of(agents).await.consensus.transfer(Some(&to.parse().unwrap())).await {
                Err(error @ TransferError::NoHeir { .. }) => panic!("{error}"),
                Ok(_) | Err(_) => tokio::time::sleep(POLL).await,
            }
        }
    };
    tokio::time::timeout(TIMEOUT, moved).await.expect("not moved in time");
}
