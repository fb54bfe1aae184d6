//! Stage 5 writes the digest of the run into the object's status. It uses server-side apply on `/status`
//! under its own field manager. It writes only if the digest differs, and only to the version of the object
//! that was read.

use std::time::Duration;

use kube::api::{ObjectMeta, Patch, PatchParams};
use ringrift_client::ClientError;
use ringrift_crds::Status;
use ringrift_crds::condition::{ConditionType, Reason};
use ringrift_wire::problem::Code;
use ringrift_wire::problem::Retry;
use ringrift_wire::run::RunStatus;
use serde_json::json;
use tracing::warn;

use super::claim::Claimed;
use super::events::Event;
use super::{Context, Kind, StageError, api, digest, run_id};
use crate::args::LostRuns;

/// Owns the status of every object.
const FIELD_MANAGER: &str = "ringrift-controller";
/// Field manager of the condition `Malformed` only. So reporting an unreadable object does not remove
/// fields that were written before.
const GUARD_FIELD_MANAGER: &str = "ringrift-controller-guard";
/// Longest time of one write. A slow API server must not hold up the looks at other objects.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a status was not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("the API server did not answer within {} s", WRITE_TIMEOUT.as_secs())]
    Timeout,
    #[error("{0}")]
    Api(#[from] kube::Error),
}

/// The findings that a status can report.
#[derive(Debug)]
pub(super) enum Finding<'a> {
    /// This installation serves the object from now on.
    Claimed(&'a Claimed),
    /// The run as the agents see it.
    Seen(&'a RunStatus),
    /// The agents could not be asked; it is tried again.
    Away { reason: Reason, message: String },
    /// It will never be a run.
    Refused { reason: Reason, message: String },
}

impl Finding<'_> {
    /// Converts the error of a stage into a finding.
    pub(super) fn from_error(error: &StageError, lost_runs: LostRuns) -> Self {
        let message = error.to_string();
        let error = match error {
            StageError::Invalid(_) => {
                return Self::Refused { reason: Reason::SpecInvalid, message };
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

/// Whether the status says that the object's run has ended. Then there is nothing left to do.
pub(super) fn has_ended<K: Kind>(object: &K) -> bool {
    object.status().is_some_and(|status| {
        status.run_id.as_deref() == Some(run_id::<K>(object.meta()).as_str())
            && (digest::is_true(status, ConditionType::Complete)
                || digest::is_true(status, ConditionType::Failed))
    })
}

/// Writes the digest if it differs. Returns whether the run has ended.
///
/// # Errors
/// [`WriteError`] when the API server refuses, does not answer, or has a newer version of the object.
pub(super) async fn write<K: Kind>(
    object: &K,
    context: &Context,
    finding: &Finding<'_>,
) -> Result<bool, WriteError> {
    let metadata = object.meta();
    let before = object.status().cloned().unwrap_or_default();
    if before.conditions.iter().any(|one| one.type_ == ConditionType::Malformed.as_str()) {
        context.told.forget(metadata.uid.as_deref().unwrap_or_default());
    }
    let run_id = run_id::<K>(metadata);
    let now = context.clock.wall();
    let after = digest::digest(&before, metadata.generation, &run_id, finding, now);
    let complete = digest::is_true(&after, ConditionType::Complete);
    let failed = digest::is_true(&after, ConditionType::Failed);
    let must_wait = || {
        let uid = metadata.uid.as_deref().unwrap_or_default();
        matches!(finding, Finding::Seen(run) if run.standstill().is_some())
            && digest::is_reworded(&before, &after)
            && !context.rewordings.take(uid, context.clock.monotonic())
    };
    if digest::differs(&before, &after) && !must_wait() {
        patch::<K>(context, metadata, FIELD_MANAGER, &after).await?;
        context.metrics.status_written(K::NAME);
        if let Some(message) = digest::loss(&before, finding) {
            context.events.publish::<K>(metadata, &Event::RunLost { message }).await;
        }
        if before.start_time.is_none() && after.start_time.is_some() {
            context.events.publish::<K>(metadata, &Event::Submitted { run_id: &run_id }).await;
        }
        if complete || failed {
            let (reason, message) = digest::ending(finding);
            let event = Event::Ended { well: complete, reason, message };
            context.events.publish::<K>(metadata, &event).await;
        }
    }
    Ok(complete || failed)
}

/// Reports an object that cannot be read: in the log, as an event and, if the API server can read it, as a
/// condition. Each error is reported once.
///
/// # Errors
/// [`WriteError`] when the API server does not answer.
pub(super) async fn tell_malformed<K: Kind>(
    context: &Context,
    metadata: &ObjectMeta,
    error: &str,
) -> Result<(), WriteError> {
    let name = metadata.name.as_deref().unwrap_or_default();
    let uid = metadata.uid.as_deref().unwrap_or_default();
    if context.told.knows(uid, error) {
        return Ok(());
    }
    warn!(kind = K::NAME, name, error, "object cannot be read");
    let status = digest::malformed(metadata.generation, error, context.clock.wall());
    match patch::<K>(context, metadata, GUARD_FIELD_MANAGER, &status).await {
        Ok(()) => {}
        // A field of another type than the schema's: no status can be applied to such an object.
        Err(WriteError::Api(kube::Error::Api(refusal))) => {
            warn!(kind = K::NAME, name, %refusal, "cannot write the problem of an object into its status");
        }
        Err(error) => return Err(error),
    }
    context.told.note(uid, error);
    context.events.publish::<K>(metadata, &Event::Malformed { error }).await;
    Ok(())
}

async fn patch<K: Kind>(
    context: &Context,
    metadata: &ObjectMeta,
    field_manager: &str,
    status: &Status,
) -> Result<(), WriteError> {
    let name = metadata.name.as_deref().unwrap_or_default();
    // Names the version that was read, so that a replica that was paused does not overwrite newer data.
    let body = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": { "name": name, "resourceVersion": metadata.resource_version },
        "status": status,
    });
    let objects = api::<K>(context, metadata);
    let how = PatchParams::apply(field_manager).force();
    let apply = Patch::Apply(&body);
    let write = objects.patch_status(name, &how, &apply);
    match tokio::time::timeout(WRITE_TIMEOUT, write).await {
        Ok(outcome) => Ok(outcome.map(drop)?),
        Err(_elapsed) => Err(WriteError::Timeout),
    }
}
