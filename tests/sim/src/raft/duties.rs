//! The leader's duties that need no gossip.

use std::time::Duration;

use ringrift_cluster::voters::{Change, LeaderView, MemberHealth, Rules, Tenure, decide};
use ringrift_consensus::Consensus;
use ringrift_core::id::NodeId;
use ringrift_core::time::Span;
use ringrift_node::cluster::leader;

/// How often a leader looks for a change of members that another leader left half done.
const FINISH_INTERVAL: Duration = Duration::from_millis(500);

/// Does these duties until consensus has stopped.
pub(crate) async fn lead(consensus: &Consensus) {
    tokio::select! {
        biased;
        () = leader::go_on(consensus) => {}
        () = finish_changes(consensus) => {}
    }
}

/// Finishes half-done changes of members, as `leader::voters` does in an agent. Never returns.
async fn finish_changes(consensus: &Consensus) {
    loop {
        tokio::time::sleep(FINISH_INTERVAL).await;
        if let Some(seen) = consensus.electorate()
            && seen.change == Change::Halfway
        {
            // One that fails is tried again at the next look.
            let _ = consensus.finish_change(&seen).await;
        }
    }
}

/// Carries out the leader's decision about a member that wants to leave, or else seems dead. It may well be
/// alive: safety must not depend on the failure detector.
pub(crate) async fn take_vote(consensus: &Consensus, name: &NodeId, is_leaving: bool) {
    let Some(seen) = consensus.electorate() else { return };
    let long = Rules::SILENCE_DEFAULT;
    let members = seen.members.iter().map(|peer| {
        let is_meant = peer.member.node_id == *name;
        let failed_for = (is_meant && !is_leaving).then_some(long);
        let silent_for = peer.silent_for.and_then(|time| u64::try_from(time.as_millis()).ok());
        MemberHealth {
            raft_id: peer.raft_id,
            node_id: peer.member.node_id.clone(),
            zone: None,
            votes: peer.votes,
            tenure: if is_meant && is_leaving { Tenure::Leaving } else { Tenure::Lasting },
            failed_for,
            silent_for: failed_for.or(silent_for.map(Span)).unwrap_or(long),
            behind: peer.behind,
            warm_for: long,
        }
    });
    let view = LeaderView {
        leader: seen.leader,
        voters_wanted: 3,
        change: seen.change,
        members: members.collect(),
    };
    // Other faults may interrupt it at any point.
    let _ = consensus.enact(&seen, decide(&Rules::default(), &view)).await;
}
