//! Copies the logs of failed and evicted attempts into the cluster, where they outlive this node.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_wire::artifact::KeepLog;
use tokio::fs::File;

use super::TaskContext;
use crate::data::TaskData;
use crate::lease::{Cause, Holding};
use crate::logs;
use crate::process::Attempt;
use crate::reply::ClusterReply;
use crate::report::Reporter;

/// Logs of failures that a node copies in a burst. A Job whose tasks all fail must not fill the catalog.
const FAILURE_COPIES_MAX: u32 = 128;
/// A node may copy one more after each such time.
const FAILURE_COPY_PERIOD: Duration = Duration::from_secs(5);
/// The report of an attempt waits this long for the copy, which then goes on by itself.
const REPORT_DELAY_MAX: Duration = Duration::from_secs(5);
/// With less time to spare, the report goes first.
const REPORT_DELAY_MIN: Duration = Duration::from_millis(500);
/// Time for telling a leader of a stored log.
const LEADER_TIMEOUT: Duration = Duration::from_secs(60);

/// Limits the rate of copies. It holds the time at which a whole burst is allowed again.
#[derive(Debug, Default)]
pub(super) struct CopyBudget(Mutex<Duration>);

impl CopyBudget {
    fn take(&self, now: Duration) -> bool {
        let mut full_at = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let next = now.max(*full_at) + FAILURE_COPY_PERIOD;
        let has_room = next <= now + FAILURE_COPY_PERIOD * FAILURE_COPIES_MAX;
        if has_room {
            *full_at = next;
        }
        has_room
    }
}

/// Marks the log of an unsuccessful attempt, and copies it unless the task was cancelled.
pub(super) async fn keep(
    work_id: WorkId,
    attempt: &Attempt,
    holding: &Holding,
    context: TaskContext<'_>,
) {
    context.runners.spool.mark_failed(&attempt.log).await;
    let (Some(data), Some(number)) = (context.runners.data.clone(), logs::attempt_of(&attempt.log))
    else {
        return;
    };
    let Ok(log) = File::open(logs::failed(&attempt.log)).await else { return };
    let cause = holding.cause();
    if cause == Some(Cause::Cancelled)
        || (cause.is_none() && !context.runners.copy_budget.take(context.reporter.now()))
    {
        return;
    }
    let switches = File::open(logs::switches(&attempt.log)).await.ok();
    let files = std::iter::once(log).chain(switches).collect();
    let holding = holding.clone();
    let reporter = context.reporter.clone();
    let copying = tokio::spawn(async move {
        // A short attempt has not told the cluster of its start yet.
        reporter.start(work_id, &holding).await;
        if let Err(cause) = copy(work_id, number, files, data, &reporter).await {
            tracing::info!(%work_id, cause, "the log of an attempt stays on this node only");
        }
    });
    let delay = attempt.time_to_spare().min(REPORT_DELAY_MAX);
    if delay >= REPORT_DELAY_MIN && !matches!(cause, Some(Cause::LeaseEnds | Cause::Lost)) {
        let _goes_on = tokio::time::timeout(delay, copying).await;
    }
}

async fn copy(
    work_id: WorkId,
    attempt: u32,
    files: Vec<File>,
    data: Arc<dyn TaskData>,
    reporter: &Reporter,
) -> Result<(), String> {
    let mut blobs = data.outputs(files).await?.into_iter();
    let log = blobs.next().ok_or("no blob was stored")?;
    let body = KeepLog { work_id: work_id.to_string(), attempt, log, switches: blobs.next() };
    let until = reporter.now().saturating_add(LEADER_TIMEOUT);
    match reporter.insist("/work/log_copy", &body, || until).await {
        ClusterReply::Accepted => Ok(()),
        ClusterReply::Refused(problem) => Err(problem.error),
        ClusterReply::Unknown(cause) => Err(cause),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_of_failures_is_copied_and_further_ones_at_a_steady_rate() {
        let budget = CopyBudget::default();
        let taken =
            |seconds| (0..1_000).filter(|_| budget.take(Duration::from_secs(seconds))).count();
        assert_eq!([9, 9, 20, 9_000].map(taken), [128, 0, 2, 128]);
    }
}
