//! The reason that a status shows when a request to the agents has failed.

use ringrift_client::ClientError;
use ringrift_crds::condition::Reason;
use ringrift_wire::problem::Code;

pub(crate) fn reason(error: &ClientError) -> Reason {
    match error {
        ClientError::Unreachable { .. } | ClientError::Unanswered { .. } => {
            Reason::AgentsUnreachable
        }
        ClientError::Foreign { .. } => Reason::AgentsFaulty,
        ClientError::Refused(problem) => of_code(problem.code),
    }
}

/// Whether the agents lack the route or the format of a request.
pub(crate) fn are_older(error: &ClientError) -> bool {
    error
        .problem()
        .is_some_and(|problem| [Code::NotFound, Code::Unsupported].contains(&problem.code))
}

const fn of_code(code: Code) -> Reason {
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
