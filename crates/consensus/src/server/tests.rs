//! Callers that are not members, and members that know more than this agent's disk.

use openraft::vote::RaftLeaderId as _;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;
use crate::Consensus;
use crate::server::receive::tests::agent;
use crate::transport::{self, Stream, Transport as _};
use crate::type_config::{LeaderId, LogId, Vote};
use crate::wire::VoteRequest;

/// Far more than anything here takes; a hang still ends.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection as members open it.
async fn connect(to: &Consensus) -> Stream {
    transport::of_a_test().connect(&to.raft_listen_address().to_string()).await.unwrap()
}

fn hello(reminder: Option<(u64, Promise)>) -> Hello {
    let cluster_id = String::new();
    let node_id = "b".parse().unwrap();
    let purpose = Purpose::Barrier;
    Hello { magic: MAGIC, format: 1, cluster_id, node_id, raft_id: 7, purpose, reminder }
}

async fn greeted(stream: Stream, hello: Hello) -> (Welcome, Incoming, Outgoing) {
    let (mut incoming, mut outgoing) = wire::channel(stream);
    outgoing.send(wire::encode(&hello).unwrap()).await.unwrap();
    let answer = tokio::time::timeout(TIMEOUT, wire::receive(&mut incoming)).await;
    let welcome = wire::decode(&answer.unwrap().unwrap().unwrap()).unwrap();
    (welcome, incoming, outgoing)
}

/// Waits until the agent has hung up.
async fn is_closed(mut incoming: impl AsyncRead + Unpin) {
    let mut rest = Vec::new();
    let closed = tokio::time::timeout(TIMEOUT, incoming.read_to_end(&mut rest)).await;
    // It may be a reset: the agent did not read all that was sent.
    drop(closed.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn members_get_in_while_strangers_hold_every_place_of_theirs() {
    let directory = tempfile::tempdir().unwrap();
    let agent = agent("a", &directory).await;
    let mut strangers = Vec::new();
    for _ in 0..200 {
        strangers.push(TcpStream::connect(agent.raft_listen_address()).await.unwrap());
    }
    let (welcome, ..) = greeted(connect(&agent).await, hello(None)).await;
    assert!(matches!(welcome, Welcome::Accepted(_)), "{welcome:?}");
    is_closed(strangers.remove(0)).await;
    agent.halt().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_cannot_announce_more_than_a_greeting() {
    let directory = tempfile::tempdir().unwrap();
    let agent = agent("a", &directory).await;
    let Stream { incoming, mut outgoing } = connect(&agent).await;
    let bytes = u32::try_from(wire::GREETING_BYTES_MAX + 1).unwrap();
    outgoing.write_all(&bytes.to_be_bytes()).await.unwrap();
    outgoing.flush().await.unwrap();
    is_closed(incoming).await;
    agent.halt().await;
}

#[tokio::test(start_paused = true)]
async fn a_half_frame_ends_its_connection_and_silence_does_not() {
    let (ours, mut theirs) = tokio::io::duplex(64);
    let outgoing = Box::new(tokio::io::sink());
    let (mut incoming, _) = wire::channel(Stream { incoming: Box::new(ours), outgoing });
    let waits = tokio::time::timeout(wire::FRAME_TIMEOUT * 10, wire::receive(&mut incoming));
    assert!(waits.await.is_err(), "a silent connection stays");
    theirs.write_all(&9_u32.to_be_bytes()).await.unwrap();
    let ended = tokio::time::timeout(wire::FRAME_TIMEOUT * 3, wire::receive(&mut incoming));
    assert_eq!(ended.await.unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_absurd_term_is_refused_and_the_agent_goes_on() {
    let directory = tempfile::tempdir().unwrap();
    let agent = agent("a", &directory).await;
    agent.initialize("test".to_owned()).await.unwrap();
    let (_, mut incoming, mut outgoing) = greeted(connect(&agent).await, hello(None)).await;
    let vote = Vote { leader_id: LeaderId::new(u64::MAX, 7), committed: false };
    let mut request = VoteRequest::new(vote, Some(LogId::new(LeaderId::new(9, 7), 1 << 40)));
    request.leadership_transfer = true;
    let request = Numbered { number: 1, body: Request::Vote(request) };
    outgoing.send(wire::encode(&request).unwrap()).await.unwrap();
    let answer = wire::receive(&mut incoming).await.unwrap().unwrap();
    let Numbered { body, .. } = wire::decode::<Numbered<Response>>(&answer).unwrap();
    assert!(
        matches!(&body, Response::Failed(reason) if reason.contains("no election")),
        "{body:?}"
    );
    assert!(agent.status().term < 9);
    assert!(agent.barrier().await.is_ok());
    agent.halt().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_was_out_of_reach_at_the_start_still_reports_a_disk_that_went_back() {
    let directory = tempfile::tempdir().unwrap();
    let started = agent("a", &directory).await;
    started.initialize("test".to_owned()).await.unwrap();
    let before = started.inner.raft_id;
    let known = Promise::under(LeaderId::new(1, before), None);
    let lost = Promise::under(LeaderId::new(9, 7), Some(LogId::new(LeaderId::new(9, 7), 350)));
    for (reminded, promise) in [(before, known), (before ^ 1, lost)] {
        let reminder = Some((reminded, promise));
        let (welcome, ..) = greeted(connect(&started).await, hello(reminder)).await;
        assert!(matches!(welcome, Welcome::Accepted(_)), "it keeps its word: {welcome:?}");
    }

    let reminder = Some((before, lost));
    let (welcome, ..) = greeted(connect(&started).await, hello(reminder)).await;
    let Welcome::Refused(reason) = welcome else { panic!("{welcome:?}") };
    assert!(reason.contains("entry 350 and a vote in term 9 to b"), "{reason}");
    let stopped = async {
        while started.status().stopped.is_none() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, stopped).await.unwrap();
    assert!(started.status().stopped.unwrap().contains("entry 350"));
    started.halt().await;
    let again = agent("a", &directory).await;
    assert_ne!(again.inner.raft_id, before);
    assert!(again.is_returning());
    again.halt().await;
}

#[tokio::test]
async fn a_heartbeat_that_waits_for_the_disk_does_not_hide_that_its_leader_has_gone() {
    let (ours, theirs) = tokio::io::duplex(64);
    let (incoming, outgoing) = tokio::io::split(ours);
    let (mut incoming, _outgoing) =
        wire::channel(Stream { incoming: Box::new(incoming), outgoing: Box::new(outgoing) });
    let mut heartbeats = FuturesUnordered::new();
    heartbeats.push(Box::pin(std::future::pending()) as Answered);
    drop(theirs);
    let next = tokio::time::timeout(TIMEOUT, next_request(&mut incoming, &mut heartbeats)).await;
    assert!(next.unwrap().unwrap().is_none());
}
