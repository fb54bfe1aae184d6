//! Forgets runners whose pods have gone without a word.
//!
//! Runners take no part in gossip. Each keeps a stream open to every voter, so the leader misses one by its stream. Its claims
//! end by their leases, since it may still renew them through another voter.

use std::collections::BTreeSet;
use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;
use ringrift_core::command::Command;
use ringrift_core::id::NodeId;

/// Time between two looks. A runner opens a broken stream again after a second.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// Removes the capacity of idle runners that had no stream at two looks in a row, while this agent leads. Returns when
/// consensus has stopped.
pub(crate) async fn forget_gone(consensus: &Consensus, has_stream: impl Fn(&NodeId) -> bool) {
    let mut missed = BTreeSet::new();
    while leads(consensus).await {
        let missing: BTreeSet<NodeId> = consensus.read(|machine| {
            let gone = machine.runners().filter(|(_, node, held)| *held == 0 && !has_stream(node));
            gone.map(|(_, node, _)| node.clone()).collect()
        });
        for node in missing.intersection(&missed) {
            if let Err(error) =
                consensus.propose(vec![Command::ExpireNode { node: node.clone() }]).await
            {
                tracing::debug!(%node, %error, "cannot remove a runner");
            }
        }
        missed = missing;
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}
