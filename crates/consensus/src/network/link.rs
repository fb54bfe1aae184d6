//! A connection to one peer for one purpose. It is opened when needed, kept, and opened again after an
//! error. Requests are numbered, so several can be sent before the first reply.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _};
use ringrift_core::id::NodeId;
use ringrift_core::mode::Protocol;
use tokio::sync::{Notify, OwnedMutexGuard, mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

use crate::Member;
use crate::machine::Shared;
use crate::network::addresses::{Sightings, first_success};
use crate::network::refusals::{BEFORE_OWN_CLUSTER, Refusals};
use crate::promise::{self, Promise, Promises};
use crate::transport::Transport;
use crate::wire::{
    self, Hello, Identity, Incoming, MAGIC, Numbered, Outgoing, Purpose, Request, Response, Welcome,
};

/// Requests of one connection that wait to be written.
const REQUESTS_QUEUED_MAX: usize = 64;
/// Largest number of requests without a reply on one connection. Beyond it the peer hangs.
const REQUESTS_PENDING_MAX: usize = 256;
/// Number of late replies in a row after which the connection is closed. If a peer vanishes, its connection
/// still looks alive.
const LATE_ANSWERS_MAX: u32 = 5;
/// Pause after a connection could not be opened, since callers may ask thousands of times a second.
/// Shorter than any that openraft makes before it tries again.
const REOPEN_PAUSE: Duration = Duration::from_millis(10);
/// Timeout for opening a connection and greeting.
const GREETING_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a request got no reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CallError {
    /// The peer cannot be reached or refuses to talk; wait before the next attempt.
    Unreachable(String),
    /// The connection broke; the request may have arrived.
    Lost(String),
    /// There was no reply in time. The request may have arrived.
    Late,
}

/// The calling agent, as every greeting describes it.
pub(crate) struct Caller {
    node_id: NodeId,
    raft_id: u64,
    /// The newest format that this agent knows.
    format: u16,
    shared: Arc<Shared>,
    transport: Arc<dyn Transport>,
    /// Whether it calls by Bully, on the HTTP port.
    is_bully: AtomicBool,
    promises: Promises,
    /// The last member that greeted with lost promises and cannot be replaced; zero if there is none.
    to_fill_up: AtomicU64,
    noted: Notify,
    pub(crate) sightings: Sightings,
    pub(crate) refusals: Refusals,
}

impl Caller {
    pub(crate) fn new(
        node_id: NodeId,
        raft_id: u64,
        format: u16,
        shared: Arc<Shared>,
        transport: Arc<dyn Transport>,
    ) -> Self {
        let promises = Promises::default();
        let to_fill_up = AtomicU64::new(0);
        Self {
            node_id,
            raft_id,
            format,
            shared,
            transport,
            is_bully: AtomicBool::new(false),
            promises,
            to_fill_up,
            noted: Notify::new(),
            sightings: Sightings::default(),
            refusals: Refusals::default(),
        }
    }

    /// Checks whether a process listens, without sending it any data.
    pub(crate) async fn knock(&self, address: &str) -> io::Result<()> {
        self.transport.knock(address).await
    }

    /// The protocol by which it calls and elects.
    pub(crate) fn protocol(&self) -> Protocol {
        if self.is_bully.load(Ordering::Relaxed) { Protocol::Bully } else { Protocol::Raft }
    }

    /// Returns whether the protocol has changed. Each link opens a new connection then.
    pub(crate) fn set_protocol(&self, protocol: Protocol) -> bool {
        let is_bully = protocol == Protocol::Bully;
        self.is_bully.swap(is_bully, Ordering::Relaxed) != is_bully
    }

    pub(crate) fn raft_id(&self) -> u64 {
        self.raft_id
    }

    pub(crate) fn format(&self) -> u16 {
        self.format
    }

    pub(crate) fn node_id(&self) -> &NodeId {
        &self.node_id
    }

    pub(crate) fn cluster_id(&self) -> String {
        self.shared.read(|replica| replica.machine.cluster_id().to_owned())
    }

    /// Where a peer may be: as the log has it, or else as gossip shows it.
    fn places(&self, protocol: Protocol, known: &Member) -> Vec<Member> {
        let seen = self.sightings.of(&known.node_id);
        let moved = seen.filter(|seen| seen.address(protocol) != known.address(protocol));
        std::iter::once(known.clone()).chain(moved).collect()
    }

    /// Asks a member for its identity, wherever it is.
    pub(crate) async fn find(
        &self,
        protocol: Protocol,
        raft_id: u64,
        known: &Member,
    ) -> io::Result<Identity> {
        let ask = |member: Member| async move {
            let identity = self.identify_by(protocol, &member).await?;
            if identity.raft_id != raft_id {
                return Err(io::Error::other("another agent replies there"));
            }
            Ok(identity)
        };
        let attempts = self.places(protocol, known).into_iter().map(ask).collect();
        first_success(attempts).await
    }

    /// Stores the promise of a member.
    pub(crate) fn was_promised(&self, by: u64, promise: Promise) {
        self.promises.note(by, promise);
    }

    /// Returns the promise to remind a member of. A member that cannot be replaced is not reminded, since
    /// it would stop and the cluster with it.
    pub(crate) fn reminds(&self, raft_id: u64) -> Option<Promise> {
        let promised = self.promises.of(raft_id)?;
        let replaceable =
            self.shared.read(|replica| promise::can_be_replaced(&replica.membership, raft_id));
        replaceable.then_some(promised)
    }

    /// Notes a member whose disk lacks what it had promised before it was greeted, and that will not be
    /// reminded of it.
    fn look_at_disk(&self, raft_id: u64, promised: Option<Promise>, held: Option<Promise>) {
        if held.is_some() && promised > held && self.reminds(raft_id).is_none() {
            self.to_fill_up.store(raft_id, Ordering::Relaxed);
            self.noted.notify_one();
        }
    }

    /// Waits for the next member that must be sent again what it has acknowledged before.
    pub(crate) async fn next_to_fill_up(&self) -> u64 {
        loop {
            match self.to_fill_up.swap(0, Ordering::Relaxed) {
                0 => self.noted.notified().await,
                raft_id => return raft_id,
            }
        }
    }

    fn hello(&self, purpose: Purpose, called: Option<u64>) -> Hello {
        Hello {
            magic: MAGIC,
            format: self.shared.read(|replica| replica.machine.format()),
            cluster_id: self.cluster_id(),
            node_id: self.node_id.clone(),
            raft_id: self.raft_id,
            purpose,
            reminder: called.and_then(|called| Some((called, self.reminds(called)?))),
        }
    }

    /// Asks for the identity of the agent at a member's address.
    ///
    /// # Errors
    /// When there is no reply, or the agent refuses this cluster.
    pub(crate) async fn identify(&self, member: &Member) -> io::Result<Identity> {
        self.identify_by(self.protocol(), member).await
    }

    /// As [`Caller::identify`], on the port of the given protocol.
    pub(crate) async fn identify_by(
        &self,
        protocol: Protocol,
        member: &Member,
    ) -> io::Result<Identity> {
        let greeted = self.greet(protocol, member, Purpose::Identify, None);
        let (_, _, identity) = tokio::time::timeout(GREETING_TIMEOUT, greeted).await??;
        Ok(identity)
    }

    /// Connects and greets. `called` is the expected Raft id, if it is known.
    async fn greet(
        &self,
        protocol: Protocol,
        member: &Member,
        purpose: Purpose,
        called: Option<u64>,
    ) -> io::Result<(Incoming, Outgoing, Identity)> {
        let hello = self.hello(purpose, called);
        let (mut incoming, mut outgoing) = wire::channel(match protocol {
            Protocol::Raft => self.transport.connect(member.address(protocol)).await?,
            Protocol::Bully => self.transport.connect_to_http(member.address(protocol)).await?,
        });
        outgoing.send(wire::encode(&hello)?).await?;
        let answer = incoming.next().await.ok_or(io::ErrorKind::UnexpectedEof)??;
        match wire::decode(&answer)? {
            Welcome::Accepted(identity) => {
                wire::accept(&mut incoming);
                Ok((incoming, outgoing, identity))
            }
            Welcome::Refused(reason) => {
                if let Some((_, cluster_id)) = reason.split_once(BEFORE_OWN_CLUSTER) {
                    let evidence = format!("answers at the address of {}", member.node_id);
                    self.refusals.note_other_cluster(
                        cluster_id,
                        &evidence,
                        self.shared.monotonic(),
                    );
                }
                Err(io::Error::other(reason))
            }
        }
    }
}

/// The turn to send, and the connection if there is one.
type SendTurn = OwnedMutexGuard<Option<Arc<Connection>>>;

/// A connection to one peer for one purpose.
pub(crate) struct Link {
    caller: Arc<Caller>,
    target: u64,
    member: Member,
    purpose: Purpose,
    connection: Arc<tokio::sync::Mutex<Option<Arc<Connection>>>>,
    /// Whether opening one has just failed.
    pauses: AtomicBool,
    late_answers: AtomicU32,
    /// Whether the wrong agent at this address was logged, which happens once.
    stranger_reported: AtomicBool,
}

impl Link {
    pub(crate) fn new(caller: Arc<Caller>, target: u64, member: Member, purpose: Purpose) -> Self {
        Self {
            caller,
            target,
            member,
            purpose,
            connection: Arc::default(),
            pauses: AtomicBool::new(false),
            late_answers: AtomicU32::new(0),
            stranger_reported: AtomicBool::new(false),
        }
    }

    pub(crate) fn member(&self) -> &Member {
        &self.member
    }

    fn address(&self) -> &str {
        self.member.address(self.caller.protocol())
    }

    /// Sends a request and waits for its reply. Requests are sent in the order of the calls, even over a
    /// new connection, because openraft relies on the order of appends. If an append arrived too early, the
    /// follower would refuse it after the earlier one had succeeded. From then on the leader would send
    /// that follower only snapshots.
    pub(crate) async fn call(
        self: &Arc<Self>,
        request: &Request,
        patience: Duration,
    ) -> Result<Response, CallError> {
        let used = OnceLock::new();
        let exchange = async {
            let (slot, connection) = self.connection().await?;
            let connection: &Arc<Connection> = used.get_or_init(|| connection);
            let sent = connection.send(request).await?;
            // The next caller may send now.
            drop(slot);
            sent.answer().await
        };
        let Ok(outcome) = tokio::time::timeout(patience, exchange).await else {
            let late = self.late_answers.fetch_add(1, Ordering::Relaxed).saturating_add(1);
            if late >= LATE_ANSWERS_MAX
                && let Some(connection) = used.get()
            {
                tracing::debug!(
                    address = self.address(),
                    late,
                    "closing a raft connection that is too slow"
                );
                connection.give_up();
                self.late_answers.store(0, Ordering::Relaxed);
            }
            return Err(CallError::Late);
        };
        self.late_answers.store(0, Ordering::Relaxed);
        outcome
    }

    /// Returns the open connection or a new one, and the right to send over it next. If the caller gives
    /// up, opening continues, so that the next call can use the connection even if connecting takes longer
    /// than the timeout of a heartbeat. Only one connection is opened at a time.
    async fn connection(self: &Arc<Self>) -> Result<(SendTurn, Arc<Connection>), CallError> {
        let slot = Arc::clone(&self.connection).lock_owned().await;
        // Requests on the old connection fail, so that openraft does not take a later one as the next.
        slot.iter().filter(|it| it.protocol != self.caller.protocol()).for_each(|it| it.give_up());
        if let Some(connection) = slot.as_ref().filter(|connection| connection.is_open()) {
            let connection = Arc::clone(connection);
            return Ok((slot, connection));
        }
        if self.pauses.load(Ordering::Relaxed) {
            let text = format!("{}: opening a connection has just failed", self.address());
            return Err(CallError::Unreachable(text));
        }
        let (tell, told) = oneshot::channel();
        tokio::spawn(Arc::clone(self).open(slot, tell));
        let panicked = |_| Err(CallError::Lost("opening a connection panicked".to_owned()));
        told.await.unwrap_or_else(panicked)
    }

    async fn open(
        self: Arc<Self>,
        mut slot: SendTurn,
        tell: oneshot::Sender<Result<(SendTurn, Arc<Connection>), CallError>>,
    ) {
        *slot = None;
        let connected = tokio::time::timeout(GREETING_TIMEOUT, self.connect()).await;
        let opened = connected
            .unwrap_or_else(|_elapsed| Err(io::ErrorKind::TimedOut.into()))
            .map_err(|error| CallError::Unreachable(format!("{}: {error}", self.address())))
            .map(Arc::new);
        *slot = opened.as_ref().ok().cloned();
        let failed = opened.is_err();
        self.pauses.store(failed, Ordering::Relaxed);
        // The right to send goes to the first caller that still waits.
        let _ = tell.send(opened.map(|connection| (slot, connection)));
        if failed {
            tokio::time::sleep(REOPEN_PAUSE).await;
            self.pauses.store(false, Ordering::Relaxed);
        }
    }

    async fn connect(&self) -> io::Result<Connection> {
        let protocol = self.caller.protocol();
        let places = self.caller.places(protocol, &self.member);
        let attempts = places.iter().map(|member| self.connect_to(protocol, member)).collect();
        first_success(attempts).await
    }

    async fn connect_to(&self, protocol: Protocol, member: &Member) -> io::Result<Connection> {
        let promised = self.caller.promises.of(self.target);
        let greeted = self.caller.greet(protocol, member, self.purpose, Some(self.target));
        let (incoming, outgoing, identity) = greeted.await?;
        if identity.raft_id != self.target {
            let text = format!(
                "{} answers there with raft id {:016x}, not the member's {:016x}; \
                 if its data directory was lost, remove the member and let it join again",
                identity.node_id, identity.raft_id, self.target
            );
            if !self.stranger_reported.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    address = member.address(protocol),
                    expected = format!("{:016x}", self.target),
                    found = format!("{:016x}", identity.raft_id),
                    "another agent replies at a member's raft address"
                );
            }
            return Err(io::Error::other(text));
        }
        self.caller.look_at_disk(self.target, promised, identity.held);
        Ok(Connection::start(protocol, incoming, outgoing))
    }
}

/// Requests that wait for a reply; `None` after the connection failed.
type PendingAnswers = Mutex<Option<BTreeMap<u64, oneshot::Sender<Response>>>>;

struct Connection {
    protocol: Protocol,
    requests: mpsc::Sender<Bytes>,
    pending: Arc<PendingAnswers>,
    next_number: AtomicU64,
    _tasks: [AbortOnDropHandle<()>; 2],
}

impl Connection {
    fn start(protocol: Protocol, incoming: Incoming, outgoing: Outgoing) -> Self {
        let (requests, queued) = mpsc::channel(REQUESTS_QUEUED_MAX);
        let pending: Arc<PendingAnswers> = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let writer = tokio::spawn(write_requests(outgoing, queued, Arc::clone(&pending)));
        let reader = tokio::spawn(read_responses(incoming, Arc::clone(&pending)));
        let tasks = [AbortOnDropHandle::new(writer), AbortOnDropHandle::new(reader)];
        Self { protocol, requests, pending, next_number: AtomicU64::new(0), _tasks: tasks }
    }

    fn is_open(&self) -> bool {
        lock(&self.pending).is_some()
    }

    /// Closes the connection for all waiting requests. The next request opens another one.
    fn give_up(&self) {
        lock(&self.pending).take();
    }

    /// Hands a request over to be written.
    async fn send(&self, request: &Request) -> Result<Sent<'_>, CallError> {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let lost = |what: &str| CallError::Lost(what.to_owned());
        let frame = wire::encode(&Numbered { number, body: request })
            .map_err(|error| CallError::Lost(error.to_string()))?;
        let (answer, wait) = oneshot::channel();
        {
            let mut pending = lock(&self.pending);
            let pending = pending.as_mut().ok_or_else(|| lost("the connection is closed"))?;
            if pending.len() >= REQUESTS_PENDING_MAX {
                return Err(CallError::Unreachable("too many requests await an answer".to_owned()));
            }
            pending.insert(number, answer);
        }
        // The place is released however this call ends, also if it is cancelled.
        let place = RemoveOnDrop { pending: &self.pending, number };
        self.requests.send(frame).await.map_err(|_closed| lost("the connection closed"))?;
        Ok(Sent { wait, _place: place })
    }
}

/// A request that waits for its reply.
struct Sent<'a> {
    wait: oneshot::Receiver<Response>,
    _place: RemoveOnDrop<'a>,
}

impl Sent<'_> {
    async fn answer(self) -> Result<Response, CallError> {
        let broke = |_closed| CallError::Lost("the connection broke before the answer".to_owned());
        self.wait.await.map_err(broke)
    }
}

struct RemoveOnDrop<'a> {
    pending: &'a PendingAnswers,
    number: u64,
}

impl Drop for RemoveOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(pending) = lock(self.pending).as_mut() {
            pending.remove(&self.number);
        }
    }
}

fn lock(
    pending: &PendingAnswers,
) -> std::sync::MutexGuard<'_, Option<BTreeMap<u64, oneshot::Sender<Response>>>> {
    pending.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn write_requests(
    outgoing: Outgoing,
    queued: mpsc::Receiver<Bytes>,
    pending: Arc<PendingAnswers>,
) {
    if let Err(error) = wire::write_frames(outgoing, queued).await {
        tracing::debug!(%error, "writing raft requests failed");
    }
    lock(&pending).take();
}

async fn read_responses(mut incoming: Incoming, pending: Arc<PendingAnswers>) {
    while let Some(frame) = incoming.next().await {
        match frame.and_then(|frame| wire::decode::<Numbered<Response>>(&frame)) {
            Ok(Numbered { number, body }) => {
                let waiting = lock(&pending).as_mut().and_then(|pending| pending.remove(&number));
                if let Some(waiting) = waiting {
                    // The caller may have given up in between.
                    let _ = waiting.send(body);
                }
            }
            Err(error) => {
                tracing::debug!(%error, "reading raft responses failed");
                break;
            }
        }
    }
    lock(&pending).take();
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use openraft::vote::RaftLeaderId as _;
    use ringrift_system::clock::Clock;

    use super::*;
    use crate::machine::Replica;
    use crate::transport::{self, Listener};
    use crate::type_config::{LeaderId, Vote};

    fn link(address: String) -> Arc<Link> {
        let shared = Arc::new(Shared::new(Replica::default(), Clock::start()));
        let caller = Caller::new("a".parse().unwrap(), 1, 1, shared, transport::of_a_test());
        let node_id = "b".parse().unwrap();
        let http_address = String::new();
        let member = Member { node_id, raft_address: address, http_address, zone: None };
        Arc::new(Link::new(Arc::new(caller), 2, member, Purpose::Barrier))
    }

    async fn ask(link: &Arc<Link>) -> CallError {
        let vote = Vote { leader_id: LeaderId::new(3, 1), committed: true };
        link.call(&Request::Follows(vote), Duration::from_millis(20)).await.unwrap_err()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_peer_that_does_not_greet_is_connected_to_once_however_many_ask() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = link(listener.local_addr().unwrap().to_string());
        let accepted = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&accepted);
        let silent = tokio::spawn(async move {
            let mut held = Vec::new();
            while let Ok((stream, _)) = listener.accept().await {
                held.push(stream);
                count.fetch_add(1, Ordering::SeqCst);
            }
        });
        let asked = (0..100).map(|_| ask(&link));
        let outcomes = futures::future::join_all(asked).await;
        assert!(outcomes.iter().all(|outcome| *outcome == CallError::Late), "{outcomes:?}");
        assert_eq!(accepted.load(Ordering::SeqCst), 1);
        assert_eq!(
            Arc::strong_count(&link),
            2,
            "all but the one that opens have left nothing behind"
        );
        silent.abort();
    }

    /// Greets the next caller, records the terms of the votes that it asks for, and grants them.
    async fn serve(listener: Box<dyn Listener>, count: usize) -> Vec<u64> {
        let (arriving, _) = listener.accept().await.unwrap();
        let (mut incoming, mut outgoing) = wire::channel(arriving.await.unwrap());
        incoming.next().await.unwrap().unwrap();
        let node_id = "b".parse().unwrap();
        let cluster_id = String::new();
        let identity = Identity {
            node_id,
            raft_id: 2,
            format: 1,
            zone: None,
            cluster_id,
            initialized: true,
            former: None,
            promised: None,
            held: None,
        };
        outgoing.send(wire::encode(&Welcome::Accepted(identity)).unwrap()).await.unwrap();
        let mut terms = Vec::new();
        while terms.len() < count {
            let frame = incoming.next().await.unwrap().unwrap();
            let Numbered { number, body } = wire::decode::<Numbered<Request>>(&frame).unwrap();
            let Request::Follows(vote) = body else { panic!("{body:?}") };
            terms.push(vote.leader_id.term);
            let answer = Numbered { number, body: Response::Follows(true) };
            outgoing.send(wire::encode(&answer).unwrap()).await.unwrap();
        }
        terms
    }

    #[tokio::test]
    async fn requests_over_a_new_connection_keep_their_order() {
        let listener = transport::of_a_test().listen(([127, 0, 0, 1], 0).into()).await.unwrap();
        let link = link(listener.address().unwrap().to_string());
        let count = 20;
        let served = tokio::spawn(serve(listener, count));
        let request = |term| {
            let vote = Vote { leader_id: LeaderId::new(term, 1), committed: true };
            let link = Arc::clone(&link);
            async move { link.call(&Request::Follows(vote), Duration::from_secs(10)).await }
        };
        let answers = futures::future::join_all((0..count as u64).map(request)).await;
        let yes = |answer: &_| matches!(answer, Ok(Response::Follows(true)));
        assert!(answers.iter().all(yes), "{answers:?}");
        assert_eq!(served.await.unwrap(), (0..count as u64).collect::<Vec<_>>());
    }

    /// Enough for many pauses, even if each reply is fast.
    const ASKS_MAX: usize = 1_000_000;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_peer_that_refuses_is_left_alone_for_a_moment() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = link(listener.local_addr().unwrap().to_string());
        drop(listener);
        // Asked without a break, it is tried, then left alone, then tried again. A busy machine may
        // sleep through a pause, but not through all of them.
        let mut tried = Vec::new();
        for _ in 0..ASKS_MAX {
            if let CallError::Unreachable(text) = ask(&link).await {
                tried.push(!text.contains("just failed"));
                tried.dedup();
            }
            if tried.starts_with(&[true, false, true]) {
                return;
            }
            tokio::task::yield_now().await;
        }
        panic!("tried and left alone: {tried:?}");
    }
}
