//! The Raft port: greets callers, gives their requests to the Raft core, and replies.

use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use futures::stream::FuturesUnordered;
use futures::{Future, SinkExt as _, StreamExt as _};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use ringrift_auth::places::{Place, Places};
use ringrift_core::id::ZoneName;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::hint::watch::{Ends, closed_by_its_kernel};
use crate::machine::snapshot::SnapshotDirectory;
use crate::machine::{Raft, Shared};
use crate::network::link::Caller;
use crate::network::refusals::BEFORE_OWN_CLUSTER;
use crate::own_word::OwnWord;
use crate::plausible::Plausible;
use crate::promise::Promise;
use crate::raft_state;
use crate::room::Room;
use crate::server::receive::Arrivals;
use crate::transport::{Handshake, Listener, Stream};
use crate::type_config::{TypeConfig, Vote};
use crate::wire::{
    self, Appended, Hello, Identity, Incoming, MAGIC, Numbered, Outgoing, Purpose, Request,
    Response, Welcome,
};

pub(super) mod receive;

/// Connections at once: five purposes for each of a hundred agents that stay learners, and strangers.
const CONNECTIONS_MAX: usize = 576;
/// Of these, callers that have not greeted yet. Each may hold a greeting of 4 KiB and a file descriptor.
pub(super) const STRANGERS_MAX: usize = 64;
/// Timeout for the greeting of a caller. An agent greets faster.
const GREETING_TIMEOUT: Duration = Duration::from_secs(2);
/// Requests of one connection that are being carried out; the caller waits beyond.
const REQUESTS_IN_FLIGHT_MAX: usize = 64;
/// Responses of one connection that wait to be written.
const RESPONSES_QUEUED_MAX: usize = 64;
/// Pause after the listener failed, for example for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Completes when the response to a request is on its way.
type Answered = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Shared data of all connections.
#[derive(Clone)]
pub(super) struct Service {
    pub(super) raft: Raft,
    /// Whether this agent's disk is nearly full.
    pub(super) room: Arc<Room>,
    /// This agent.
    pub(super) this: Arc<Caller>,
    /// Its zone.
    pub(super) zone: Option<ZoneName>,
    pub(super) shared: Arc<Shared>,
    pub(super) snapshots: SnapshotDirectory,
    /// The snapshot that is arriving.
    pub(super) arrivals: Arrivals,
    /// Receives the ends of connections.
    pub(super) ends: Ends,
    /// This agent's own promises.
    pub(super) own_word: Arc<OwnWord>,
}

/// A connection that the HTTP port has handed over, and the address of its caller.
pub(super) type HandedOver = (Stream, SocketAddr);

/// Serves the Raft port and the connections from the HTTP port until it is dropped. Its connections end with it.
pub(super) async fn serve(
    listener: Box<dyn Listener>,
    mut from_http: mpsc::Receiver<HandedOver>,
    service: Service,
) {
    let places = Places::new(CONNECTIONS_MAX, STRANGERS_MAX);
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let place = places.enter().await;
        let accepted = tokio::select! {
            biased;
            Some((stream, from)) = from_http.recv() => {
                let shaken: Handshake = Box::pin(async { Ok(stream) });
                Ok((shaken, from))
            }
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((handshake, from)) => {
                let service = service.clone();
                connections.spawn(async move {
                    let served = place.hold(serve_connection(handshake, &place, &service));
                    if let Err(error) = served.await {
                        tracing::debug!(%from, %error, "raft connection ended");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept raft connections");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn serve_connection(
    handshake: Handshake,
    place: &Place,
    service: &Service,
) -> io::Result<()> {
    let greeted = tokio::time::timeout(GREETING_TIMEOUT, greet(handshake, service));
    let Some((hello, incoming, outgoing)) = greeted.await?? else {
        return Ok(());
    };
    place.keep();
    serve_caller(&hello, incoming, outgoing, service).await
}

/// Completes the TLS handshake and replies to the greeting; `None` if the caller was refused.
async fn greet(
    handshake: Handshake,
    service: &Service,
) -> io::Result<Option<(Hello, Incoming, Outgoing)>> {
    let stream = handshake.await?;
    let (mut incoming, mut outgoing) = wire::channel(stream);
    let greeting = wire::receive(&mut incoming).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    let hello: Hello = wire::decode(&greeting)?;
    let welcome = service.welcome(&hello).await;
    outgoing.send(wire::encode(&welcome)?).await?;
    if let Welcome::Refused(reason) = welcome {
        let peer = &hello.node_id;
        let cluster = &hello.cluster_id;
        if service.this.refusals.take_log_turn(service.shared.monotonic()) {
            tracing::warn!(%peer, %cluster, %reason, "raft peer refused");
        }
        return Ok(None);
    }
    wire::accept(&mut incoming);
    Ok(Some((hello, incoming, outgoing)))
}

/// Serves a caller that was accepted, until it hangs up.
async fn serve_caller(
    hello: &Hello,
    mut incoming: Incoming,
    outgoing: Outgoing,
    service: &Service,
) -> io::Result<()> {
    if hello.purpose != Purpose::Identify {
        service.own_word.asked.cancelled().await;
    }
    match hello.purpose {
        Purpose::Identify => Ok(()),
        Purpose::Snapshot => serve_snapshots(incoming, outgoing, service, hello.raft_id).await,
        Purpose::Log | Purpose::Heartbeat => {
            let ended = serve_requests(hello.purpose, &mut incoming, outgoing, service).await;
            if closed_by_its_kernel(&mut incoming, &ended) {
                service.ends.report(hello.raft_id);
            }
            ended
        }
        Purpose::Barrier => serve_requests(hello.purpose, &mut incoming, outgoing, service).await,
    }
}

impl Service {
    async fn welcome(&self, hello: &Hello) -> Welcome {
        if hello.magic != MAGIC {
            return Welcome::Refused("this is a RingRift raft port".to_owned());
        }
        // A greeting has the same form in all formats.
        if hello.purpose != Purpose::Identify && hello.format > self.this.format() {
            let theirs = hello.format;
            let ours = self.this.format();
            let text = format!(
                "the caller's cluster uses format {theirs}, and this agent knows formats up to {ours}; start a later \
                 version of it"
            );
            return Welcome::Refused(text);
        }
        let cluster_id = self.this.cluster_id();
        let named = !cluster_id.is_empty() && !hello.cluster_id.is_empty();
        // A caller that only asks for the identity gets the cluster's name, so that it can report why this
        // agent cannot join it.
        let only_asks = hello.purpose == Purpose::Identify;
        if named && !only_asks && cluster_id != hello.cluster_id {
            let theirs = &hello.cluster_id;
            let text =
                format!("the caller belongs to cluster {theirs}{BEFORE_OWN_CLUSTER}{cluster_id}");
            let evidence =
                format!("counts this address as a member, and {} calls it", hello.node_id);
            self.this.refusals.note_other_cluster(theirs, &evidence, self.shared.monotonic());
            return Welcome::Refused(text);
        }
        if self.went_for_good(hello.raft_id) {
            let text = format!(
                "raft id {:016x} was removed from this cluster permanently; stop that agent, move its \
                 data directory away, and start it again",
                hello.raft_id
            );
            return Welcome::Refused(text);
        }
        if let Err(forgotten) = self.own_word.check(&hello.node_id, hello.reminder) {
            let text = format!("{forgotten}; it takes part again under a new raft id");
            return Welcome::Refused(text);
        }
        match self.raft.is_initialized().await {
            Ok(initialized) => Welcome::Accepted(Identity {
                node_id: self.this.node_id().clone(),
                raft_id: self.this.raft_id(),
                format: self.this.format(),
                zone: self.zone.clone(),
                cluster_id,
                initialized,
                former: self.own_word.former,
                promised: self.this.reminds(hello.raft_id),
                held: self.own_word.held(),
            }),
            Err(fatal) => Welcome::Refused(format!("the raft core has stopped: {fatal}")),
        }
    }

    /// Whether a Raft id was removed for good. While its removal is only announced, it is accepted, since
    /// the change may still fail.
    fn went_for_good(&self, raft_id: u64) -> bool {
        self.shared.read(|replica| {
            let is_retired = replica.machine.members().is_retired(raft_id);
            is_retired && replica.membership.get_node(&raft_id).is_none()
        })
    }

    /// Refuses numbers that the raft core could not count on from.
    fn check(&self, request: &Request) -> Result<(), Response> {
        let metrics = self.raft.server_metrics();
        let own_term = metrics.borrow_watched().vote.leader_id.term;
        Plausible { own_term }.request(request).map_err(|implausible| {
            tracing::warn!(%implausible, "raft request refused");
            Response::Failed(format!("refused: {implausible}"))
        })
    }

    /// The current vote of the Raft core. The one in the metrics may be older.
    async fn vote(&self) -> Result<Vote, Fatal<TypeConfig>> {
        raft_state::read(&self.raft, |state| *state.vote_ref()).await
    }

    /// Replies to any request except a part of a snapshot, which depends on the previous parts.
    async fn answer(self, request: Request) -> Response {
        if let Err(refusal) = self.check(&request) {
            return refusal;
        }
        let failed = |error: &dyn std::fmt::Display| Response::Failed(error.to_string());
        match request {
            Request::Append(request) => {
                let leader = request.vote.leader_id;
                self.shared.hear(leader);
                // A leader's own vote is on its disk before it leads.
                self.this.was_promised(leader.node_id, Promise::under(leader, None));
                match self.raft.append_entries(request).await {
                    Ok(result) => {
                        Response::Append(Appended { response: result.into(), low: self.room.low() })
                    }
                    Err(error) => failed(&error),
                }
            }
            Request::Vote(request) => {
                let voted = async { self.raft.vote(request.for_voter(self.vote().await?)).await };
                voted.await.map_or_else(|error| failed(&error), Response::Vote)
            }
            Request::PreVote(request) => {
                let voted =
                    async { self.raft.pre_vote(request.for_voter(self.vote().await?)).await };
                voted.await.map_or_else(|error| failed(&error), Response::PreVote)
            }
            Request::TransferLeader(request) => {
                match self.raft.handle_transfer_leader(request).await {
                    Ok(response) => Response::TransferLeader(response),
                    Err(error) => failed(&error),
                }
            }
            // This does not count as a message of a leader, so it does not prevent elections.
            Request::Follows(vote) => match self.vote().await {
                Ok(own) => Response::Follows(own <= vote),
                Err(error) => failed(&error),
            },
            Request::SnapshotBegin(_) | Request::SnapshotPart(_) => {
                failed(&"parts of a snapshot need a connection opened for snapshots")
            }
        }
    }
}

/// Requests enter the Raft core in the order of arrival. Each reply is sent when it is ready.
async fn serve_requests(
    purpose: Purpose,
    incoming: &mut Incoming,
    outgoing: Outgoing,
    service: &Service,
) -> io::Result<()> {
    let (responses, queued) = mpsc::channel(RESPONSES_QUEUED_MAX);
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        if let Err(error) = wire::write_frames(outgoing, queued).await {
            tracing::debug!(%error, "writing raft responses failed");
        }
    });
    let mut heartbeats = FuturesUnordered::new();
    while let Some(frame) = next_request(incoming, &mut heartbeats).await? {
        let Numbered { number, body } = wire::decode::<Numbered<Request>>(&frame)?;
        let responses = responses.clone();
        let answer = service.clone().answer(body);
        let mut answered: Answered = Box::pin(async move {
            let response = Numbered { number, body: answer.await };
            if let Ok(frame) = wire::encode(&response) {
                // A closed connection needs no reply.
                let _ = responses.send(frame).await;
            }
        });
        if purpose == Purpose::Heartbeat {
            heartbeats.push(answered);
            if heartbeats.len() > REQUESTS_IN_FLIGHT_MAX {
                heartbeats.next().await;
            }
            continue;
        }
        // The first poll hands the request to the raft core: pipelined appends stay in order.
        if futures::poll!(answered.as_mut()).is_pending() {
            tasks.spawn(answered);
        }
        while tasks.try_join_next().is_some() {}
        if tasks.len() > REQUESTS_IN_FLIGHT_MAX {
            tasks.join_next().await;
        }
    }
    Ok(())
}

/// Reads the next request; `None` when the caller has gone. Meanwhile it answers heartbeats, which may wait for the disk. A
/// task for them would wake another thread ten times a second.
async fn next_request(
    incoming: &mut Incoming,
    heartbeats: &mut FuturesUnordered<Answered>,
) -> io::Result<Option<BytesMut>> {
    let mut received = pin!(wire::receive(incoming));
    loop {
        tokio::select! {
            biased;
            frame = &mut received => return frame,
            Some(()) = heartbeats.next() => {}
        }
    }
}

/// Parts of snapshots, one after another.
async fn serve_snapshots(
    mut incoming: Incoming,
    mut outgoing: Outgoing,
    service: &Service,
    from: u64,
) -> io::Result<()> {
    while let Some(frame) = wire::receive(&mut incoming).await? {
        let Numbered { number, body } = wire::decode::<Numbered<Request>>(&frame)?;
        let body = match (service.check(&body), body) {
            (Err(refusal), _) => refusal,
            (Ok(()), Request::SnapshotBegin(begin)) => {
                service.arrivals.begin(from, begin, service).await
            }
            (Ok(()), Request::SnapshotPart(part)) => {
                service.arrivals.take(from, part, service).await
            }
            (Ok(()), other) => service.clone().answer(other).await,
        };
        outgoing.send(wire::encode(&Numbered { number, body })?).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
