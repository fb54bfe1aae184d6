//! The moment at which a running program is asked to end.

use std::time::Duration;

use ringrift_spec::id::WorkId;

use crate::lease::{Cause, Holding};
use crate::report::Reporter;

/// Attempts of runs that take longer than this are reported as started. Shorter ones cost one request less.
const ANNOUNCED_AFTER: Duration = Duration::from_millis(50);
/// Time for a cancelled pair to end by itself. Beyond that, starting its runner again usually costs less.
const LAST_PAIR_MAX: Duration = Duration::from_secs(15);

/// Waits until the program must end, and returns how long it may take. Meanwhile it tells the cluster of the start, if
/// that was not done before.
pub(super) async fn stop(
    work_id: WorkId,
    tells: bool,
    keeps_runner: bool,
    holding: &Holding,
    reporter: &Reporter,
) -> Duration {
    let cause = tokio::select! {
        cause = holding.must_end() => cause,
        cause = refusal(work_id, holding, reporter), if tells => cause,
    };
    // Each verdict cancels the pairs under way. The supervisor still enforces the end of a lost claim.
    if keeps_runner && matches!(cause, Cause::Cancelled | Cause::Lost) {
        tokio::time::sleep(LAST_PAIR_MAX).await;
    }
    reporter.timing().grace(cause, holding.interruption)
}

/// Tells the cluster of an attempt that takes its time. Completes only if this node does not hold the item any more.
async fn refusal(work_id: WorkId, holding: &Holding, reporter: &Reporter) -> Cause {
    tokio::time::sleep(ANNOUNCED_AFTER).await;
    if reporter.starts.send(work_id).await {
        return std::future::pending().await;
    }
    let reporter = reporter.clone();
    let holding = holding.clone();
    // The attempt may end meanwhile. A request that is given up costs its connection, and the next one a handshake.
    let told = tokio::spawn(async move { reporter.start(work_id, &holding).await });
    if told.await.unwrap_or(true) {
        std::future::pending::<()>().await;
    }
    Cause::Lost
}
