//! Sends the [copies of pairs](ringrift_core::run::copies) that are due.

use std::time::Duration;

use ringrift_consensus::Consensus;
use ringrift_consensus::duty::leads;

/// Time between two looks. A slow pair has taken many seconds.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Looks while this agent leads. Returns when consensus has stopped.
pub(super) async fn send(consensus: &Consensus) {
    while leads(consensus).await {
        let now = consensus.next_moment();
        let commands = consensus.read(|machine| machine.next_copies(now));
        if !commands.is_empty()
            && consensus.admit().is_ok()
            && let Err(error) = consensus.propose(commands).await
        {
            tracing::debug!(%error, "cannot send copies of pairs");
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}
