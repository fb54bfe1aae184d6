//! Tests a transfer from the sender's side, which asks again before it gets a reply.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use ringrift_core::command::FORMAT;
use ringrift_system::clock::Clock;
use tempfile::TempDir;

use super::*;
use crate::blob::Blob;
use crate::network::link::Link;
use crate::transport::authenticator_of_a_test;
use crate::wire::{Purpose, Request};
use crate::{Consensus, ConsensusConfig, Timing, VoterPolicy};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(in crate::server) async fn agent(name: &str, directory: &TempDir) -> Consensus {
    let config = ConsensusConfig {
        node_id: name.parse().unwrap(),
        data_dir: directory.path().to_owned(),
        listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
        raft_address: "127.0.0.1:0".to_owned(),
        http_address: format!("{name}.invalid:8770"),
        timing: Timing::safe(),
        voters: VoterPolicy::default(),
        format: FORMAT,
        modes: crate::ModeSettings::default(),
        zone: None,
    };
    Consensus::open(config, authenticator_of_a_test(), Clock::start()).await.unwrap()
}

/// A connection of its own, for snapshots.
fn link(source: &Consensus, target: &Consensus) -> Arc<Link> {
    let caller = Arc::clone(&source.inner.caller);
    let member = target.this_member().clone();
    Arc::new(Link::new(caller, target.inner.raft_id, member, Purpose::Snapshot))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_is_being_installed_or_is_there_is_not_sent_again() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let source = agent("a", &here).await;
    let target = agent("b", &there).await;
    source.initialize("test".to_owned()).await.unwrap();
    source.compact().await.unwrap();
    let Snapshot { meta, snapshot } = source.inner.snapshots.current().unwrap().unwrap();
    let bytes = std::fs::read(&snapshot.path).unwrap();
    let half = bytes.len() / 2;
    let total = bytes.len() as u64;
    let vote = source.inner.raft.metrics().borrow_watched().vote;
    let begin = Request::SnapshotBegin(SnapshotBegin { meta: meta.clone(), total });
    let part = |offset: usize, data: &[u8]| {
        let meta = meta.clone();
        let offset = offset as u64;
        let data = Blob(data.to_vec());
        Request::SnapshotPart(SnapshotPart { vote, meta, offset, total, data })
    };

    let one = link(&source, &target);
    let other = link(&source, &target);
    let begun = one.call(&begin, TIMEOUT).await.unwrap();
    assert!(matches!(begun, Response::SnapshotBegun(0)), "{begun:?}");
    let more = one.call(&part(0, &bytes[..half]), TIMEOUT).await.unwrap();
    assert!(matches!(more, Response::SnapshotPart(None)), "{more:?}");
    let last = part(half, &bytes[half..]);
    let installed = tokio::spawn(async move { one.call(&last, TIMEOUT).await.unwrap() });
    let mut arrived = 0;
    while arrived < total {
        arrived = match other.call(&begin, TIMEOUT).await.unwrap() {
            Response::SnapshotBegun(arrived) => arrived,
            response => panic!("{response:?}"),
        };
        assert!(arrived > 0, "the transfer would begin again");
    }
    let installed = installed.await.unwrap();
    assert!(matches!(installed, Response::SnapshotPart(Some(_))), "{installed:?}");
    // Only the question is left to send.
    let known = other.call(&part(bytes.len(), &[]), TIMEOUT).await.unwrap();
    let Response::SnapshotPart(Some(known)) = known else { panic!("{known:?}") };
    assert_eq!(known.vote, vote);
    assert_eq!(target.read(|machine| machine.cluster_id().to_owned()), "test");
}
