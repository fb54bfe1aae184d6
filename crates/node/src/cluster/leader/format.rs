//! Raises the cluster's format after an upgrade, when the way back is no longer needed.

use std::time::Duration;

use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, NextFormat};

/// Time between two looks at the members.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// The leader raises the format when it has seen 60 times that all members know the newer one: ten minutes after the
/// last upgrade. Until then the version before can be installed again, as `helm rollback` does.
const LOOKS_BEFORE: u32 = 60;

/// Raises the format while this agent leads. Returns when consensus has stopped.
pub(super) async fn raise_format(consensus: &Consensus) {
    while leads(consensus).await {
        let leadership = consensus.leadership();
        let mut looks = 0_u32;
        let mut last = NextFormat::None;
        while leadership.borrow().is_leader {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let next = consensus.next_format().await;
            if next != last {
                tell(&next);
            }
            match &next {
                NextFormat::Known(_) => looks = looks.saturating_add(1),
                // It may only be busy.
                NextFormat::Silent(_) => {}
                NextFormat::None | NextFormat::Old(_) => looks = 0,
            }
            last = next;
            if looks >= LOOKS_BEFORE
                && let Err(error) = consensus.raise_format().await
            {
                tracing::warn!(%error, "cannot raise the cluster's format; trying again");
            }
        }
    }
}

fn tell(next: &NextFormat) {
    match next {
        NextFormat::None => {}
        NextFormat::Known(format) => {
            let minutes = LOOK_INTERVAL.as_secs() * u64::from(LOOKS_BEFORE) / 60;
            tracing::info!(
                format,
                minutes,
                "all members know a newer format; it will be used soon"
            );
        }
        NextFormat::Old(member) => {
            tracing::info!(%member, "the newer format waits until this member is upgraded");
        }
        NextFormat::Silent(member) => {
            tracing::info!(%member, "the newer format waits until this member replies or is removed");
        }
    }
}
