//! The last stage writes the digest of the run into the object's status. It uses server-side apply on `/status`
//! under its own field manager. It writes only if the digest differs, and only to the version of the object
//! that was read.

use std::collections::BTreeMap;

use kube::api::ObjectMeta;
use ringrift_client::ClientError;
use ringrift_crds::condition::{ConditionType, Reason};
use ringrift_wire::problem::{Code, Retry};
use ringrift_wire::run::{Phase, RunStatus};
use tracing::warn;

use super::claim::Claimed;
use super::events::Event;
use super::{Kind, Runs, StageError, digest, run_id};
use crate::args::LostRuns;
use crate::server::{self, FIELD_MANAGER, ServerError};
use crate::summary::{condition, is_true};

/// Field manager of the condition `Malformed` only. So reporting an unreadable object does not remove
/// fields that were written before.
const GUARD_FIELD_MANAGER: &str = "ringrift-controller-guard";

/// The findings that a status can report.
#[derive(Debug)]
pub(super) enum Finding<'a> {
    /// This installation serves the object from now on.
    Claimed(&'a Claimed),
    /// The run as the agents see it.
    Seen(&'a RunStatus),
    /// The agents count tasks of the run as running, and a runner of its pool ran out of memory a moment ago.
    OutOfMemory { run: &'a RunStatus, message: String },
    /// The run is not submitted yet; it is tried again.
    Waits { reason: Reason, message: String },
    /// The agents could not be asked; it is tried again.
    Away { reason: Reason, message: String },
    /// The object fails, although no run has failed.
    Refused { reason: Reason, message: String },
}

impl<'a> Finding<'a> {
    /// The agents do not see that a runner was killed: they count its tasks as running until their leases end.
    pub(super) fn from_run(run: &'a RunStatus, kills: &BTreeMap<String, String>) -> Self {
        let is_running = run.phase == Phase::Active && run.running > 0 && !run.suspended;
        match run.pool.as_ref().and_then(|pool| kills.get(pool)) {
            Some(kill) if is_running => {
                let message = format!(
                    "{}; in its pool, which may serve other objects too, {kill}",
                    run.message
                );
                Self::OutOfMemory { run, message }
            }
            Some(_) | None => Self::Seen(run),
        }
    }

    /// Converts the error of a stage into a finding.
    pub(super) fn from_error(error: &StageError, lost_runs: LostRuns) -> Self {
        let message = error.to_string();
        let error = match error {
            StageError::Invalid(_) => {
                return Self::Refused { reason: Reason::SpecInvalid, message };
            }
            StageError::Waits(reason, _) => return Self::Waits { reason: *reason, message },
            StageError::Fails(reason, _) => return Self::Refused { reason: *reason, message },
            StageError::Server(_) => {
                return Self::Waits { reason: Reason::ApiServerRefused, message };
            }
            StageError::Lost(_) => {
                let reason = Reason::RunLost;
                return match lost_runs {
                    LostRuns::Fail => Self::Refused { reason, message },
                    LostRuns::Hold | LostRuns::Restart => Self::Away { reason, message },
                };
            }
            StageError::Agents(error) => error.as_ref(),
        };
        let problem = match error {
            ClientError::Unreachable { .. } | ClientError::Unanswered { .. } => {
                return Self::Away { reason: Reason::AgentsUnreachable, message };
            }
            ClientError::Foreign { .. } => {
                return Self::Away { reason: Reason::AgentsFaulty, message };
            }
            ClientError::Refused(problem) => problem,
        };
        match verdict_on(problem.code) {
            Ok(reason @ (Reason::QueueFull | Reason::QueueUnknown)) => {
                Self::Waits { reason, message }
            }
            Ok(reason) => Self::Away { reason, message },
            Err(reason) => Self::Refused { reason, message },
        }
    }
}

/// Whether the run is offered again after a refusal (`Ok`), or the object fails (`Err`).
const fn verdict_on(code: Code) -> Result<Reason, Reason> {
    let reason = reason_of(code);
    match code.retry() {
        // Other refusals end when somebody creates the queue or updates the agents. The author of the
        // object need not change it.
        Retry::Never if matches!(reason, Reason::SpecRefused | Reason::RunLost) => Err(reason),
        Retry::Never | Retry::Later | Retry::IfHarmless => Ok(reason),
    }
}

const fn reason_of(code: Code) -> Reason {
    match code {
        Code::Unauthorized | Code::Forbidden | Code::ForeignHost => Reason::AgentsUnauthorized,
        Code::Backpressure | Code::StorageFull => Reason::QueueFull,
        Code::QueueUnknown => Reason::QueueUnknown,
        Code::LeaderUnknown
        | Code::LeaderUnreachable
        | Code::CommitTimeout
        | Code::NoCluster
        | Code::NodeUnreachable
        | Code::Unavailable => Reason::AgentsUnavailable,
        // Both build their requests from the same types, so the versions of these types differ; or the agents are
        // being upgraded, and the older ones cannot run this yet.
        Code::UnknownField | Code::MissingField | Code::WrongType | Code::Unsupported => {
            Reason::VersionsDiffer
        }
        Code::MalformedBody | Code::InvalidValue | Code::BodyTooLarge | Code::RunConflict => {
            Reason::SpecRefused
        }
        // The agents know that the run is over, and no longer how it ended.
        Code::RunEnded => Reason::RunLost,
        Code::UnsupportedMediaType
        | Code::NotFound
        | Code::MethodNotAllowed
        | Code::WorkUnknown
        | Code::WorkEnded
        | Code::Fenced
        | Code::KeyConflict
        | Code::QueueInUse
        | Code::MemberRetired
        | Code::SessionUnknown
        | Code::SessionStale
        | Code::LockHeld
        | Code::LockNotHeld
        | Code::RunUnknown
        // The controller retries no Job.
        | Code::RunStopping
        | Code::RunChanged
        | Code::OtherCluster
        | Code::Internal
        | Code::Unknown => Reason::AgentsFaulty,
    }
}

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
    let (metadata, context) = (object.meta(), &runs.context);
    let (before, run_id) = (object.status().cloned().unwrap_or_default(), run_id::<K>(metadata));
    if condition(&before.summary, ConditionType::Malformed).is_some() {
        runs.told.forget(&run_id);
    }
    let wish = (metadata.generation, object.control().suspend);
    let after = digest::digest(&before, wish, &run_id, finding, context.clock.wall());
    let has_ended = is_true(&after.summary, ConditionType::Finished);
    let must_wait = || {
        matches!(finding, Finding::Seen(run) if run.standstill().is_some())
            && digest::is_reworded(&before, &after)
            && !runs.turns.may_reword(&run_id, context.clock.monotonic())
    };
    if !digest::differs(&before, &after) || must_wait() {
        return Ok(has_ended);
    }
    server::write_status(
        &server::beside::<K>(&context.kube, metadata),
        metadata,
        FIELD_MANAGER,
        &after,
    )
    .await?;
    context.metrics.status_written(K::NAME);
    let (reason, message) = digest::ending(finding);
    let [was_stalled, is_stalled] =
        [&before, &after].map(|it| is_true(&it.summary, ConditionType::Stalled));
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
        runs.events.publish::<K>(metadata, event).await;
    }
    Ok(has_ended)
}

/// Reports an object that cannot be read: in the log, as an event and, if the API server can read it, as a
/// condition. Each error is reported once.
///
/// # Errors
/// [`ServerError`] when the API server does not answer.
pub(super) async fn tell_malformed<K: Kind>(
    runs: &Runs,
    metadata: &ObjectMeta,
    error: &str,
) -> Result<(), ServerError> {
    let (name, run_id) = (server::name_of(metadata), run_id::<K>(metadata));
    if runs.told.knows(&run_id, error) {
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
    runs.told.note(&run_id, error);
    runs.events.publish::<K>(metadata, &Event::Malformed { error }).await;
    Ok(())
}
