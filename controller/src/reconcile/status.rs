//! The last stage writes the digest of the run into the object's status. It uses server-side apply on `/status`
//! under its own field manager. It writes only if the digest differs, and only to the version of the object
//! that was read.

use kube::api::ObjectMeta;
use ringrift_crds::condition::ConditionType;
use ringrift_crds::status::Status;
use tracing::warn;

use super::events::{self, Event};
use super::finding::Finding;
use super::{Kind, Runs, digest, revision, run_id};
use crate::server::{self, FIELD_MANAGER, ServerError};
use crate::summary::{condition, is_true};

/// Field manager of the condition `Malformed` only. So reporting an unreadable object does not remove
/// fields that were written before.
const GUARD_FIELD_MANAGER: &str = "ringrift-controller-guard";

/// Whether the status says that the object's run has ended, and if so, whether it is complete.
pub(super) fn end_of<K: Kind>(object: &K) -> Option<bool> {
    let status =
        object.status().filter(|status| status.run_id == Some(run_id::<K>(object.meta())))?;
    let is_complete = is_true(&status.summary, ConditionType::Complete);
    (is_complete || is_true(&status.summary, ConditionType::Failed)).then_some(is_complete)
}

/// Writes the digest if it differs. Returns whether the run has ended.
///
/// # Errors
/// [`ServerError`] when the API server refuses, does not answer, or has a newer version of the object.
pub(super) async fn write<K: Kind>(
    object: &K,
    runs: &Runs,
    finding: &Finding<'_>,
) -> Result<bool, ServerError> {
    let metadata = object.meta();
    let context = &runs.context;
    let before = object.status().cloned().unwrap_or_default();
    let run_id = run_id::<K>(metadata);
    if condition(&before.summary, ConditionType::Malformed).is_some() {
        runs.told.forget(&run_id);
    }
    let suspend = object.control().suspend;
    let after = digest::digest(
        &before,
        metadata.generation,
        suspend,
        &run_id,
        finding,
        context.clock.wall(),
    );
    let has_ended = is_true(&after.summary, ConditionType::Finished);
    let must_wait = || {
        matches!(finding, Finding::Seen(run) if run.standstill().is_some())
            && digest::is_reworded(&before, &after)
            && !runs.turns.may_reword(&run_id, context.clock.monotonic())
    };
    if !digest::differs(&before, &after) || must_wait() {
        return Ok(has_ended);
    }
    store::<K>(metadata, runs, &after).await?;
    let (reason, message) = digest::ending(finding);
    let was_stalled = is_true(&before.summary, ConditionType::Stalled);
    let is_stalled = is_true(&after.summary, ConditionType::Stalled);
    let loss = digest::loss(&before, finding);
    let events = [
        loss.map(|message| Event::RunLost { message }),
        (before.start_time.is_none() && after.start_time.is_some())
            .then_some(Event::Submitted { run_id: &run_id }),
        (is_stalled && !was_stalled && loss.is_none())
            .then_some(Event::Stalled { reason, message }),
        has_ended.then(|| Event::Ended {
            well: is_true(&after.summary, ConditionType::Complete),
            reason,
            message,
        }),
    ];
    for event in events.iter().flatten() {
        events::publish::<K>(&runs.context, metadata, event).await;
    }
    Ok(has_ended)
}

/// Marks an edit of an ended object as observed. `kubectl wait` and Helm wait for that.
pub(super) async fn observe_edit<K: Kind>(object: &K, runs: &Runs) -> Result<(), ServerError> {
    let metadata = object.meta();
    let mut status = object.status().cloned().unwrap_or_default();
    status.results.extend(revision::unchanged(object));
    status.summary.observed_generation = metadata.generation;
    status
        .summary
        .conditions
        .iter_mut()
        .for_each(|it| it.observed_generation = metadata.generation);
    store::<K>(metadata, runs, &status).await
}

async fn store<K: Kind>(
    metadata: &ObjectMeta,
    runs: &Runs,
    status: &Status,
) -> Result<(), ServerError> {
    let objects = server::beside::<K>(&runs.context.kube, metadata);
    server::write_status(&objects, metadata, FIELD_MANAGER, status).await?;
    runs.context.metrics.status_written(K::NAME);
    Ok(())
}

pub(super) fn is_behind<K: Kind>(object: &K) -> bool {
    object.status().is_some_and(|it| it.summary.observed_generation < object.meta().generation)
}

/// Reports an object that cannot be read: in the log, as an event and, if the API server can read it, as a
/// condition. Each error is reported once for each generation.
///
/// # Errors
/// [`ServerError`] when the API server does not answer.
pub(super) async fn tell_malformed<K: Kind>(
    runs: &Runs,
    metadata: &ObjectMeta,
    error: &str,
) -> Result<(), ServerError> {
    let name = server::name_of(metadata);
    let run_id = run_id::<K>(metadata);
    let subject = format!("{:?} {error}", metadata.generation);
    if runs.told.knows(&run_id, &subject) {
        return Ok(());
    }
    warn!(kind = K::NAME, name, error, "object cannot be read");
    let status = digest::malformed(metadata.generation, error, runs.context.clock.wall());
    match server::write_status(
        &server::beside::<K>(&runs.context.kube, metadata),
        metadata,
        GUARD_FIELD_MANAGER,
        &status,
    )
    .await
    {
        Ok(()) => {}
        // A field of another type than the schema's: no status can be applied to such an object.
        Err(ServerError::Api(kube::Error::Api(refusal))) => {
            warn!(kind = K::NAME, name, %refusal, "cannot write the problem of an object into its status");
        }
        Err(error) => return Err(error),
    }
    runs.told.note(&run_id, &subject);
    events::publish::<K>(&runs.context, metadata, &Event::Malformed { error }).await;
    Ok(())
}
