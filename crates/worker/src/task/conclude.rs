//! Turns the end of an attempt into a report to the cluster.

use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_spec::limits::RESULT_BYTES_MAX;
use ringrift_spec::program::failure::is_retried;
use ringrift_spec::training::children::CURVES_FIELD;
use ringrift_wire::exact::ExactJson;

use super::{ItemEnd, TaskContext, builds, give_up, large, log_copies, streamed};
use crate::completions::Haste;
use crate::curves;
use crate::data::Outputs;
use crate::lease::{Cause, Holding};
use crate::pins::WatchedFiles;
use crate::process::{Attempt, Ending, Finished};
use crate::report::{Reporter, Success};
use crate::{games, logs};

/// The game runner's exit code for a pair that it cannot understand.
const PAIR_SPEC_REFUSED: i32 = 2;
/// The result of a trainer waits no longer for its curves.
const CURVES_WAIT_MAX: Duration = Duration::from_secs(3);

/// The files that an ended attempt has written, and those that it depended on.
#[derive(Debug)]
pub(super) struct AttemptFiles {
    pub(super) outputs: Option<Outputs>,
    pub(super) watched: Option<WatchedFiles>,
}

/// Marks the output, and reports how the attempt ended.
pub(super) async fn conclude(
    work_id: WorkId,
    is_pair: bool,
    holding: &Holding,
    attempt: &Attempt,
    files: AttemptFiles,
    finished: Finished,
    context: TaskContext<'_>,
) -> ItemEnd {
    let AttemptFiles { outputs, watched } = files;
    tracing::debug!(%work_id, ending = ?finished.ending, "attempt ended");
    if let Some(watched) = &watched
        && finished.ending.has_failed().is_some()
        && let Some(end) =
            Box::pin(builds::discard_if_changed(work_id, attempt, watched, holding, context)).await
    {
        context.runners.clear(outputs).await;
        return end;
    }
    if let Some(usage) = finished.usage() {
        logs::write_usage(&attempt.log, usage).await;
    }
    match finished.ending {
        Ending::Exited { code: 0 } | Ending::Done { .. } => {}
        _ => Box::pin(log_copies::keep(work_id, attempt, holding, context)).await,
    }
    let result = match finished.ending {
        Ending::Exited { code: 0 } | Ending::Done { .. } if is_pair => {
            games::report(&finished, &attempt.log).await
        }
        Ending::Done { .. } if attempt.streams() => streamed::checked(finished.result()),
        Ending::Exited { code: 0 } | Ending::Done { .. } => Ok(finished.result()),
        _ => {
            let has_failed = finished.ending.has_failed().is_some();
            let report =
                settle_failure(work_id, is_pair, holding, finished, attempt, context.reporter);
            return Box::pin(with_remains(
                work_id, attempt, holding, outputs, has_failed, report, context,
            ))
            .await;
        }
    };
    let result = match (result, &outputs) {
        (Ok(result), Some(outputs)) => {
            let store = || outputs.store(context.runners.data.as_deref(), result.clone());
            match context.reporter.despite_outage(work_id, holding, store).await {
                Ok(result) => Ok(Box::pin(with_curves(result, outputs, attempt, context)).await),
                fault => fault,
            }
        }
        (result, _) => result,
    };
    let result = match result {
        Ok(mut result) if is_pair => {
            if let Some(watched) = &watched {
                watched.put_into(&mut result);
            }
            large::fit_pair(result, &attempt.log, context).await
        }
        other => other,
    };
    match result {
        Ok(result) => {
            if !is_pair && let Some(outputs) = &outputs {
                warn_of_unmatched(outputs, attempt).await;
            }
            attempt.supervisors.meter.note_success(work_id);
            let haste = if attempt.is_awaited { Haste::Awaited } else { Haste::OfSingleTask };
            let success = Success { work_id, holding: holding.clone(), result };
            context.reporter.clone().complete(vec![success], haste).await;
        }
        Err(fault) => {
            let report = context.reporter.fail(work_id, holding, &fault, true);
            Box::pin(with_remains(work_id, attempt, holding, outputs, true, report, context)).await;
            return ItemEnd::Settled;
        }
    }
    context.runners.clear(outputs).await;
    ItemEnd::Settled
}

/// Adds the digest of a trainer's curves. A model is never lost for their sake.
async fn with_curves(
    result: ExactJson,
    outputs: &Outputs,
    attempt: &Attempt,
    context: TaskContext<'_>,
) -> ExactJson {
    let added = async {
        attempt.residency.as_ref()?;
        let curves = curves::read(&outputs.folder).await.ok().filter(|it| !it.is_empty())?;
        let file =
            large::file_with(serde_json::to_string(&curves).ok()?, &attempt.log).await.ok()?;
        let mut fields = result.fields();
        fields.insert(
            CURVES_FIELD.to_owned(),
            ExactJson::of(&large::store_file(file, context).await.ok()?),
        );
        Some(ExactJson::of(&fields)).filter(|it| it.json().len() <= RESULT_BYTES_MAX)
    };
    tokio::time::timeout(CURVES_WAIT_MAX, added).await.ok().flatten().unwrap_or(result)
}

/// Stores the files of a failed attempt, and clears its directories. `report` waits for the files while the attempt has time.
async fn with_remains<T>(
    work_id: WorkId,
    attempt: &Attempt,
    holding: &Holding,
    outputs: Option<Outputs>,
    has_failed: bool,
    report: impl Future<Output = T>,
    context: TaskContext<'_>,
) -> T {
    let (stored, has_stored) = tokio::sync::oneshot::channel::<()>();
    let store = async {
        let _until_dropped = stored;
        if has_failed
            && let Some(outputs) = &outputs
            && let Some(data) = &context.runners.data
        {
            let remains = tokio::select! {
                remains = outputs.store_remains(&**data) => remains,
                Cause::Cancelled | Cause::GivenBack | Cause::Succession = holding.stopped() => Ok(None),
            };
            match remains {
                Ok(Some(news)) => _ = context.reporter.tell(work_id, news).await,
                Ok(None) => {}
                Err(cause) => {
                    tracing::warn!(%work_id, cause, "cannot store the files of a failed task")
                }
            }
        }
        context.runners.clear(outputs).await;
    };
    let report = async {
        let _goes_on = tokio::time::timeout(attempt.time_to_spare(), has_stored).await;
        report.await
    };
    tokio::join!(store, report).1
}

async fn warn_of_unmatched(outputs: &Outputs, attempt: &Attempt) {
    if let Some(matching) = outputs.matching.clone()
        && let Ok(Some(warning)) = tokio::task::spawn_blocking(|| matching.warning()).await
    {
        logs::append_line(&attempt.log, warning).await;
    }
}

async fn settle_failure(
    work_id: WorkId,
    is_pair: bool,
    holding: &Holding,
    finished: Finished,
    attempt: &Attempt,
    reporter: &Reporter,
) -> ItemEnd {
    let retry = match &finished.ending {
        Ending::Stopped => {
            let cause = holding.cause().unwrap_or(Cause::Lost);
            give_up(work_id, holding, cause, reporter).await;
            return ItemEnd::Settled;
        }
        // The agent was paused, which is no failure of the task.
        Ending::LeaseEnded if reporter.now().saturating_sub(attempt.begun) < attempt.timeout => {
            give_up(work_id, holding, Cause::LeaseEnds, reporter).await;
            return ItemEnd::Settled;
        }
        Ending::NodeExhausted { cause } => {
            tracing::warn!(%work_id, cause, "this node cannot begin an attempt; giving the item back");
            reporter.release(work_id, holding.token(), holding.until()).await;
            return ItemEnd::NodeExhausted;
        }
        Ending::Exited { code } if is_pair => *code != PAIR_SPEC_REFUSED,
        Ending::Failed { retry, error: _ } => *retry,
        ending => ending.failure().is_none_or(|failure| is_retried(&attempt.retry_on, failure)),
    };
    reporter.fail(work_id, holding, &finished.error(), retry).await;
    ItemEnd::Settled
}
