//! The result of the stages of one look, in the terms of a status.

use std::collections::BTreeMap;

use ringrift_client::ClientError;
use ringrift_crds::condition::Reason;
use ringrift_wire::problem::{Code, Retry};
use ringrift_wire::run::{Phase, RunStatus};

use super::StageError;
use super::claim::Claimed;
use crate::args::LostRuns;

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
