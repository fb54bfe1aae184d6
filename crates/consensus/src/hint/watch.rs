//! Observes closed connections for crash hints, and starts elections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::TransferLeaderRequest;
use openraft::vote::RaftLeaderId as _;
use ringrift_core::mode::Protocol;
use tokio::io::AsyncReadExt as _;
use tokio::sync::mpsc;

use crate::hint::{Campaign, Hints, Probe, TermView, Verdict, verdict};
use crate::machine::Raft;
use crate::network::link::{Caller, Link};
use crate::type_config::{LeaderId, LogId, Vote};
use crate::wire::{Incoming, Purpose, Request, Response, VoteRequest};
use crate::{Member, raft_state};

/// Largest number of closed connections that wait to be checked. A leader has two connections to each
/// follower. If one is dropped here, the election timeout still works.
const ENDS_QUEUED_MAX: usize = 16;
/// Timeout of an attempt to connect. A refusal takes one round trip. A peer that takes longer is far away
/// or silent, and for silence there is the election timeout.
const PROBE_TIMEOUT: Duration = Duration::from_millis(50);
/// Timeout for connecting to a voter and asking for the end of its log.
const LOG_TIMEOUT: Duration = Duration::from_millis(40);
/// Pause after a successful attempt to connect: a dying process needs some time until it is gone.
const PROBE_PAUSE: Duration = Duration::from_millis(5);

/// The Raft port reports here the connections that the peer's kernel closed.
#[derive(Clone)]
pub(crate) struct Ends(mpsc::Sender<u64>);

impl Ends {
    /// The connection from `peer` ended.
    pub(crate) fn report(&self, peer: u64) {
        // If the queue is full, there are enough hints already. If it is closed, this agent is stopping.
        let _ = self.0.try_send(peer);
    }
}

/// Returns the reporter, and the task that starts an election when the leader is dead.
pub(crate) fn hints(
    raft: Raft,
    caller: Arc<Caller>,
) -> (Ends, impl Future<Output = ()> + Send + use<>) {
    let (ends, mut ended) = mpsc::channel(ENDS_QUEUED_MAX);
    let task = async move {
        let mut hints = Hints::default();
        while let Some(peer) = ended.recv().await {
            let (now, _, member) = look(&raft, peer);
            // Bully elects by priority, and its leader need not reply on the Raft port.
            let is_raft = caller.protocol() == Protocol::Raft;
            let Some(member) = member else { continue };
            if !is_raft || !hints.suspects(peer, &now) {
                continue;
            }
            // The former address of a leader that has moved refuses connections too.
            let address = caller.sightings.of(&member.node_id).unwrap_or(member).raft_address;
            if probe_repeatedly(&caller, &address).await != Verdict::Gone {
                continue;
            }
            let (now, _, _) = look(&raft, peer);
            if let Some(campaign) = hints.spend(peer, &now) {
                stand(&raft, &caller, campaign).await;
            }
        }
    };
    (Ends(ends), task)
}

/// Returns the state of consensus, the vote that it is based on, and the addresses of `peer`.
fn look(raft: &Raft, peer: u64) -> (TermView, Vote, Option<crate::Member>) {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let members = &metrics.membership_config;
    let view = TermView {
        this: metrics.id,
        term: metrics.vote.leader_id.term,
        leader: metrics.current_leader,
        voters: members.voter_ids().collect(),
    };
    (view, metrics.vote, members.get_node(&peer).cloned())
}

/// Tries to connect until there is a conclusion.
async fn probe_repeatedly(caller: &Caller, address: &str) -> Verdict {
    let mut probes = Vec::new();
    while verdict(&probes) == Verdict::Open {
        if probes.last() == Some(&Probe::Answered) {
            tokio::time::sleep(PROBE_PAUSE).await;
        }
        probes.push(probe(caller.knock(address)).await);
    }
    verdict(&probes)
}

async fn probe(knocking: impl Future<Output = io::Result<()>>) -> Probe {
    match tokio::time::timeout(PROBE_TIMEOUT, knocking).await {
        Ok(Ok(())) => Probe::Answered,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Probe::Refused,
        // If a listener closes while a connection waits in its backlog, the connection is reset.
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionReset => Probe::Answered,
        Ok(Err(_)) | Err(_) => Probe::Silent,
    }
}

/// Starts an election when it is this agent's turn.
async fn stand(raft: &Raft, caller: &Arc<Caller>, campaign: Campaign) {
    let Ok(own) = raft_state::read(raft, |state| state.log_ids.last().copied()).await else {
        return;
    };
    let others = ask_for_logs(raft, caller, campaign, own).await;
    tokio::time::sleep(Campaign::turn(caller.raft_id(), &own, &others)).await;
    let (now, vote, _) = look(raft, campaign.leader);
    // A switch to Bully closes the leader's connections too, so it may have come about since the hint.
    if !campaign.still_stands(&now) || caller.protocol() != Protocol::Raft {
        return;
    }
    tracing::info!(
        term = campaign.term,
        leader = format!("{:016x}", campaign.leader),
        "the leader's process has ended; starting an election"
    );
    // Uses openraft's transfer of leadership, as if the dead leader had chosen this agent as its successor.
    // openraft checks in one step that the leader's vote is still the latest here. It also marks the
    // request, so that the voters ignore the old leader's lease.
    let request = TransferLeaderRequest::new(vote, now.this, None);
    match raft.handle_transfer_leader(request).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "another voter started an election first"),
        Err(error) => tracing::debug!(%error, "not campaigning, the raft core has stopped"),
    }
}

/// Asks the other live voters for the ends of their logs. It uses a pre-vote, which returns that and
/// changes nothing, whether it is granted or not.
async fn ask_for_logs(
    raft: &Raft,
    caller: &Arc<Caller>,
    campaign: Campaign,
    own: Option<LogId>,
) -> Vec<(u64, Option<Option<LogId>>)> {
    let others: Vec<(u64, Member)> = {
        let metrics = raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = &metrics.membership_config;
        let left = |id: &u64| *id != campaign.leader && *id != metrics.id;
        let member = |id| members.get_node(&id).map(|member| (id, member.clone()));
        members.voter_ids().filter(left).filter_map(member).collect()
    };
    let vote = Vote {
        leader_id: LeaderId::new(campaign.term.saturating_add(1), caller.raft_id()),
        committed: false,
    };
    let asked = others.into_iter().map(|(id, member)| async move {
        let link = Link::new(Arc::clone(caller), id, member, Purpose::Log);
        let request = Request::PreVote(VoteRequest::new(vote, own));
        match Arc::new(link).call(&request, LOG_TIMEOUT).await {
            Ok(Response::PreVote(answer)) => (id, Some(answer.last_log_id)),
            Ok(_) | Err(_) => (id, None),
        }
    });
    futures::future::join_all(asked).await
}

/// Whether the peer's kernel closed or reset this connection, which has just ended. Invalid frames and a
/// silent network do not count.
pub(crate) fn closed_by_its_kernel(incoming: &mut Incoming, ended: &io::Result<()>) -> bool {
    let reset =
        |kind| matches!(kind, io::ErrorKind::ConnectionReset | io::ErrorKind::ConnectionAborted);
    match ended {
        Err(error) if reset(error.kind()) => true,
        Err(error) if error.kind() == io::ErrorKind::TimedOut => false,
        // A truncated frame and an invalid one cause the same error above. A read without waiting tells
        // them apart: after a truncated frame there are no more bytes.
        Ok(()) | Err(_) => match incoming.get_mut().read(&mut [0]).now_or_never() {
            Some(Ok(read)) => read == 0,
            // TLS reports this error if the peer's process was killed and could not close the session.
            Some(Err(error)) => error.kind() == io::ErrorKind::UnexpectedEof || reset(error.kind()),
            None => false,
        },
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use futures::StreamExt as _;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    use super::*;
    use crate::transport::{self, Stream, Transport as _};
    use crate::wire;

    async fn listener() -> (TcpListener, String) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        (listener, address)
    }

    #[tokio::test]
    async fn only_a_refusal_is_a_refusal() {
        let (open, address) = listener().await;
        let tls = transport::of_a_test();
        assert_eq!(
            probe(tls.knock(&address)).await,
            Probe::Answered,
            "the backlog of a stopped process answers"
        );
        drop(open);
        assert_eq!(probe(tls.knock(&address)).await, Probe::Refused);

        // A full backlog drops further connections, which looks like a partition.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).unwrap();
        let full = socket.listen(0).unwrap();
        let address = full.local_addr().unwrap().to_string();
        let mut waiting = Vec::new();
        while let Ok(Ok(stream)) =
            tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(&address)).await
        {
            waiting.push(stream);
            assert!(waiting.len() < 64, "the backlog never fills");
        }
        assert_eq!(probe(tls.knock(&address)).await, Probe::Silent);
    }

    /// Returns the result of `closed_by_its_kernel` for a connection whose other end does `act`.
    async fn said_of<F: Future<Output = Option<TcpStream>>>(
        act: impl FnOnce(TcpStream) -> F,
    ) -> bool {
        let (listener, address) = listener().await;
        let theirs = TcpStream::connect(&address).await.unwrap();
        let (ours, _) = listener.accept().await.unwrap();
        let (mut incoming, _outgoing) = wire::channel(Stream::of(ours));
        let _kept = act(theirs).await;
        let ended = loop {
            match incoming.next().await {
                Some(Ok(frame)) if frame.as_ref() == b"nonsense" => {
                    break Err(io::ErrorKind::InvalidData.into());
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => break Err(error),
                None => break Ok(()),
            }
        };
        closed_by_its_kernel(&mut incoming, &ended)
    }

    #[tokio::test]
    async fn an_end_and_a_cut_off_frame_are_the_kernels_and_nonsense_is_not() {
        assert!(
            said_of(|theirs| async move {
                drop(theirs);
                None
            })
            .await,
            "closed"
        );
        let cut_off = |mut theirs: TcpStream| async move {
            theirs.write_all(&[0, 0, 1, 0, 7]).await.unwrap();
            None
        };
        assert!(said_of(cut_off).await, "closed within a frame");
        let reset = |theirs: TcpStream| async move {
            theirs.set_zero_linger().unwrap();
            drop(theirs);
            None
        };
        assert!(said_of(reset).await, "reset");
        let nonsense = |mut theirs: TcpStream| async move {
            theirs.write_all(b"\0\0\0\x08nonsense").await.unwrap();
            Some(theirs)
        };
        assert!(!said_of(nonsense).await, "the peer lives and talks nonsense");
        let silent = io::Error::from(io::ErrorKind::TimedOut);
        let (listener, address) = listener().await;
        let theirs = TcpStream::connect(&address).await.unwrap();
        let ours = listener.accept().await.unwrap().0;
        let (mut incoming, _outgoing) = wire::channel(Stream::of(ours));
        assert!(!closed_by_its_kernel(&mut incoming, &Err(silent)));
        drop(theirs);
    }
}
