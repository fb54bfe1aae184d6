//! Passes a raised `test.pairsMax` on to the run of a Gauntlet, which reopens an inconclusive one.

use ringrift_client::ClientError;
use ringrift_crds::condition::ConditionType;
use ringrift_wire::games::ExtendRun;
use ringrift_wire::problem::Retry;
use ringrift_wire::run::{Phase, RunStatus, Verdict};

use super::Kind;
use crate::context::Context;
use crate::server::namespace_of;
use crate::summary::is_true;

/// Whether the object has run out of pairs, and allows more that the agents have not been asked for.
pub(super) fn is_pending<K: Kind>(object: &K) -> bool {
    let Some((status, wanted)) = object.status().zip(object.pairs_max()) else { return false };
    let is_current = status.summary.observed_generation == object.meta().generation
        && is_true(&status.summary, ConditionType::Observed);
    status.verdict.as_deref() == Some("Inconclusive")
        && status.matchups.iter().all(|matchup| matchup.pairs < i64::from(wanted))
        && !is_current
}

/// A refusal only goes into the message. Failing the object would cancel its test.
pub(super) async fn extend<K: Kind>(
    object: &K,
    run: RunStatus,
    context: &Context,
) -> Result<RunStatus, ClientError> {
    // As at the submission, a book limits the pairs.
    let openings = run.openings.and_then(|it| it.available.try_into().ok()).unwrap_or(u32::MAX);
    let pairs_max = object.pairs_max().unwrap_or(0).min(openings);
    let is_open = run.phase == Phase::Active || run.verdict == Some(Verdict::Inconclusive);
    if !is_open || run.matchups.first().is_none_or(|it| it.pairs_max >= pairs_max) {
        return Ok(run);
    }
    let owner = Some(context.installation.owner(namespace_of(object.meta())));
    let path = format!("/runs/{}/extend", run.run_id);
    match context.agents.post(&path, &ExtendRun { pairs_max, owner }).await {
        Err(ClientError::Refused(problem)) if matches!(problem.code.retry(), Retry::Never) => {
            let message =
                format!("test.pairsMax is not applied: {}; {}", problem.error, run.message);
            Ok(RunStatus { message, ..run })
        }
        extended => {
            context.pool_has_work.notify_one();
            extended
        }
    }
}
