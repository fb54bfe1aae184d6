//! The gossip shell: a UDP socket and calls by TCP around [`ringrift_cluster::membership`].
//!
//! One thread owns the machine, the socket and the one queue of timers. All others send it requests through a
//! bounded inbox and read the roster that it publishes. The thread does nothing else, so an agent whose other
//! threads are busy still replies to probes.
//!
//! The thread waits by the system's `poll` and not by a runtime. An idle agent gossips about 15 times a second, and
//! a runtime wakes twice for most of its timers.

mod calls;
mod detector;
mod envelope;
mod inbox;
mod seeds;

use std::collections::BTreeSet;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use calls::{CALLS_MAX, SealedCalls};
use detector::Detector;
use envelope::Envelope;
use inbox::{GossipSender, Request};
pub use ringrift_cluster::membership::{Health, Link, Member, Mode, Profile, State};
use ringrift_cluster::membership::{Identity, IdentityError, Membership};
use ringrift_core::id::NodeId;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::TaskTracker;

use super::peers::Peers;

/// A farewell that takes longer is not worth waiting for: the others find out by themselves.
const LEAVE_WAIT_MAX: Duration = Duration::from_secs(1);

/// Settings of a member.
#[derive(Debug, Clone)]
pub struct GossipConfig {
    /// This agent.
    pub node_id: NodeId,
    /// The cluster's id; packets of others are ignored. Empty while it is not yet known: agents that
    /// know none hear only each other. See [`Gossip::set_cluster`].
    pub cluster: String,
    /// Where to listen. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// The address that others use, if it is not `listen`. Port 0 means the port of `listen`.
    pub advertise: Option<SocketAddr>,
    /// Where this agent serves HTTP, as `host:port`.
    pub http_address: String,
    /// Where it replicates, as `host:port`; nothing for a client.
    pub raft_address: Option<String>,
    /// Must grow with every start: the greater of the kept one plus 1 and the wall clock's
    /// milliseconds.
    pub generation: u64,
    /// The mode and the timing.
    pub profile: Profile,
}

/// Why gossip could not start.
#[derive(Debug, thiserror::Error)]
pub enum GossipError {
    /// The socket could not be opened.
    #[error("cannot listen for gossip on {address} (UDP): {cause}; choose another --swim-port")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The system's answer.
        cause: io::Error,
    },
    /// This agent's own identity is not valid.
    #[error("cannot gossip as {node_id}: {cause}")]
    Identity {
        /// This agent.
        node_id: NodeId,
        /// The problem.
        cause: IdentityError,
    },
    /// No thread, or no randomness, could be had.
    #[error("cannot start the gossip thread: {cause}")]
    Thread {
        /// The system's answer.
        cause: io::Error,
    },
}

/// A handle on the running detector; cheap to clone. When the last one is dropped the detector ends
/// without a farewell, as if the agent had been killed.
#[derive(Debug, Clone)]
pub struct Gossip {
    sender: Arc<GossipSender>,
    roster: watch::Receiver<Arc<[Member]>>,
    changes: watch::Receiver<u64>,
    generation: watch::Receiver<u64>,
    health: watch::Receiver<(Health, Option<String>)>,
    pub calls: SealedCalls,
    /// The task that makes the calls of the detector.
    calling: TaskTracker,
    listen_address: SocketAddr,
    advertised: SocketAddr,
    profile: Profile,
}

impl Gossip {
    /// Opens the socket and starts the detector, from within a runtime. It knows nobody until [`Gossip::join`].
    ///
    /// # Errors
    /// As [`GossipError`] says; nothing is left running then.
    pub fn start(config: GossipConfig, peers: Peers) -> Result<Self, GossipError> {
        let (listen_address, socket) = open_socket(config.listen, config.profile.mode)
            .map_err(|cause| GossipError::Listen { address: config.listen, cause })?;
        let advertised = advertised(config.advertise, listen_address);
        let identity = Identity::new(
            config.node_id.clone(),
            config.generation,
            advertised,
            config.http_address,
            config.raft_address,
        )
        .map_err(|cause| GossipError::Identity { node_id: config.node_id, cause })?;

        let chance = |error| GossipError::Thread { cause: io::Error::other(error) };
        let seed = getrandom::u64().map_err(chance)?;
        let authenticator = peers.authenticator().clone();
        let new_envelope = || {
            let mut session = [0; 12];
            getrandom::fill(&mut session).map_err(chance)?;
            Ok(Envelope::new(authenticator.clone(), &config.cluster, session))
        };
        let envelope = new_envelope()?;
        let calls = SealedCalls::new(peers.clone(), new_envelope()?);
        let machine = Membership::new(identity, config.profile, seed);
        let (sender, inbox) = inbox::open().map_err(|cause| GossipError::Thread { cause })?;
        let (roster_sender, roster) = watch::channel(Arc::from(machine.roster()));
        let (changes_sender, changes) = watch::channel(0);
        let (generation_sender, generation) = watch::channel(config.generation);
        let (health_sender, health) = watch::channel((machine.health(), None));
        let (calls_sender, to_call) = mpsc::channel(CALLS_MAX);
        let publish = detector::Publish {
            roster: roster_sender,
            changes: changes_sender,
            generation: generation_sender,
            health: health_sender,
            calls: calls_sender,
        };
        let mut detector = Detector::new(
            machine,
            envelope,
            &peers,
            listen_address,
            socket,
            publish,
            Arc::downgrade(&sender),
        );
        detector.tick();
        let thread = std::thread::Builder::new().name("gossip".to_owned());
        thread.spawn(move || detector.run(inbox)).map_err(|cause| GossipError::Thread { cause })?;
        let calling = TaskTracker::new();
        calling.spawn(calls.clone().carry(to_call, Arc::downgrade(&sender)));
        calling.close();
        let profile = config.profile;
        Ok(Self {
            sender,
            roster,
            changes,
            generation,
            health,
            calls,
            calling,
            listen_address,
            advertised,
            profile,
        })
    }

    /// Where it listens, with the port that it got.
    #[must_use]
    pub fn listen_address(&self) -> SocketAddr {
        self.listen_address
    }

    /// The address that others use.
    #[must_use]
    pub fn advertised_address(&self) -> SocketAddr {
        self.advertised
    }

    /// The mode and the timing in force.
    #[must_use]
    pub fn profile(&self) -> Profile {
        let mut profile = self.profile;
        profile.mode = self.health().mode;
        profile
    }

    /// Runs another mode from now on. An agent behind NAT keeps its own.
    pub async fn switch(&self, mode: Mode) {
        self.sender.request(Request::Switch(mode)).await;
    }

    /// Announces itself to the seeds, each `host:port`, again and again: quickly until somebody
    /// answers, slowly for ever after, so that a cluster that fell apart finds together. Seeds are
    /// added to the earlier ones, up to [`SEEDS_MAX`].
    pub async fn join(&self, seeds: Vec<String>) {
        self.sender.request(Request::Join(seeds)).await;
    }

    /// Announces itself once to whoever gossips at `address`, who is not remembered as a seed.
    pub async fn announce(&self, address: SocketAddr) {
        self.sender.request(Request::Announce(address)).await;
    }

    /// Learns the members from the agent that serves HTTP at `address`. This needs no UDP.
    pub async fn meet(&self, address: String) {
        self.sender.request(Request::Meet(address)).await;
    }

    /// Returns the reply to a call of another agent; it is empty after the farewell.
    pub async fn reply_to(&self, message: Vec<u8>) -> Vec<u8> {
        let (reply, replied) = oneshot::channel();
        self.sender.request(Request::Called(message, reply)).await;
        replied.await.unwrap_or_default()
    }

    /// The state of the detectors, up to a second old.
    #[must_use]
    pub fn health(&self) -> Health {
        self.health.borrow().0
    }

    /// Why SWIM does not run although it should.
    #[must_use]
    pub fn swim_problem(&self) -> Option<String> {
        self.health.borrow().1.clone()
    }

    /// Names the cluster, once it is known.
    pub async fn set_cluster(&self, cluster: &str) {
        self.calls.envelope().set_cluster(cluster);
        self.sender.request(Request::Cluster(cluster.to_owned())).await;
    }

    /// Everybody that is known, this agent included, sorted by node.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.roster.borrow().to_vec()
    }

    /// The voters and learners in a state. Each forwarded request asks for them, so the other members are not copied.
    #[must_use]
    pub fn replicas(&self, state: State) -> Vec<Member> {
        let roster = self.roster.borrow();
        roster.iter().filter(|it| it.raft_address.is_some() && it.state == state).cloned().collect()
    }

    /// The number of members that are alive or suspected.
    #[must_use]
    pub fn count_living(&self) -> usize {
        self.roster.borrow().iter().filter(|member| member.state != State::Failed).count()
    }

    /// One member.
    #[must_use]
    pub fn member(&self, node_id: &NodeId) -> Option<Member> {
        let roster = self.roster.borrow();
        roster.get(roster.binary_search_by(|it| it.node_id.cmp(node_id)).ok()?).cloned()
    }

    /// The members that seem to be dead.
    #[must_use]
    pub fn failed(&self) -> BTreeSet<NodeId> {
        let roster = self.roster.borrow();
        let failed = roster.iter().filter(|member| member.state == State::Failed);
        failed.map(|member| member.node_id.clone()).collect()
    }

    /// A number that grows with every change of [`Gossip::members`].
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.clone()
    }

    /// This agent's generation. It grows when others wrongly declared it failed; keep it on disk.
    #[must_use]
    pub fn generation(&self) -> watch::Receiver<u64> {
        self.generation.clone()
    }

    /// Says farewell, so that the others need not find out, and stops. Takes at most a second.
    pub async fn leave(&self) {
        self.sender.request(Request::Leave).await;
        if tokio::time::timeout(LEAVE_WAIT_MAX, self.calling.wait()).await.is_err() {
            tracing::debug!("some members did not take the farewell in time");
        }
    }
}

/// The most seeds that a member remembers: a discovery that names every pod of a large cluster must
/// not turn each join into a flood.
pub const SEEDS_MAX: usize = 64;

fn advertised(asked: Option<SocketAddr>, listening: SocketAddr) -> SocketAddr {
    match asked {
        None => listening,
        Some(address) if address.port() == 0 => SocketAddr::new(address.ip(), listening.port()),
        Some(address) => address,
    }
}

/// Returns the address, and the socket if the mode has one. In the mode `hybrid` the detector waits for a port that is taken.
fn open_socket(listen: SocketAddr, mode: Mode) -> io::Result<(SocketAddr, Option<UdpSocket>)> {
    let socket = match mode {
        Mode::Swim => Some(detector::bind(listen)?),
        Mode::Hybrid => detector::bind(listen).ok(),
        Mode::Http | Mode::BehindNat => None,
    };
    let address = match &socket {
        Some(socket) => socket.local_addr()?,
        // An identity needs a port, and a later switch to SWIM uses it.
        None if listen.port() == 0 => detector::bind(listen)?.local_addr()?,
        None => listen,
    };
    Ok((address, socket))
}
