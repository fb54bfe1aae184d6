//! The one error body, with stable codes.

use core::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An error, readable for people (`error`) and for programs (`code`, `field`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// One sentence with the failure, the value at fault and what to do. `unauthorized` for 401.
    pub error: String,
    /// The HTTP status.
    pub status: u16,
    /// A stable error code.
    pub code: Code,
    /// The field of the request at fault, as a path such as `items[3].priority`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Seconds after which the same request may succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_seconds: Option<u64>,
}

/// Stable error codes. New codes may be added; existing ones keep their meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Code {
    /// The body is not JSON.
    MalformedBody,
    /// The body has an unknown field.
    UnknownField,
    /// A field is missing.
    MissingField,
    /// A field has the wrong type.
    WrongType,
    /// A field's value breaks a rule.
    InvalidValue,
    /// The body is too large.
    BodyTooLarge,
    /// The content type is not JSON.
    UnsupportedMediaType,
    /// The token is missing or wrong.
    Unauthorized,
    /// The `Host` header does not name this agent, or the request comes from a web page of another site.
    ForeignHost,
    /// The path does not exist.
    NotFound,
    /// The path exists, but not with this method.
    MethodNotAllowed,
    /// The work item does not exist.
    WorkUnknown,
    /// The work item has ended.
    WorkEnded,
    /// The caller does not hold the item, or does not hold it any more.
    Fenced,
    /// The idempotency key was used before with other content.
    KeyConflict,
    /// The queue is full.
    Backpressure,
    /// The leader's disk is nearly full. New work is refused; work in progress can still be finished.
    StorageFull,
    /// The queue does not exist.
    QueueUnknown,
    /// The queue holds items.
    QueueInUse,
    /// The session does not exist or has ended. Earlier requests of it may or may not have taken effect.
    SessionUnknown,
    /// The client has already confirmed the reply to this request, so the reply is no longer kept.
    SessionStale,
    /// Another owner holds the lock.
    LockHeld,
    /// The lock is not held under this token.
    LockNotHeld,
    /// The run does not exist.
    RunUnknown,
    /// The run id was used before with another spec.
    RunConflict,
    /// The run has ended.
    RunEnded,
    /// Workers are still stopping tasks of the run.
    RunStopping,
    /// The run has another version by now. Read it again before you change it.
    RunChanged,
    /// The agent is not part of a cluster yet.
    NoCluster,
    /// The agent was removed from the cluster permanently. It can join again with an empty data directory.
    MemberRetired,
    /// The agent that has the requested data could not be reached.
    NodeUnreachable,
    /// No leader is known now. There may be an election.
    LeaderUnknown,
    /// The leader could not be reached. The request may or may not have taken effect.
    LeaderUnreachable,
    /// The request was not committed in time. It may still take effect.
    CommitTimeout,
    /// The agent is stopping or not yet ready.
    Unavailable,
    /// An internal error of the agent.
    Internal,
    /// This version does not support the request.
    Unsupported,
    /// The request names another cluster than the one that received it.
    OtherCluster,
    /// The token or the identity is valid, but its role or its queue does not allow the request.
    Forbidden,
    /// A code of a later version. Agents never send this value.
    #[serde(other)]
    Unknown,
}

/// Whether the caller may send a refused request again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// Send it again after a pause, to any agent. The refused request changed nothing.
    Later,
    /// The request may have taken effect. Send it again only if doing it twice is harmless.
    IfHarmless,
    /// Do not send it again: it would be refused again.
    Never,
}

impl Code {
    /// The code as JSON bodies and streams carry it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::MalformedBody => "MALFORMED_BODY",
            Self::UnknownField => "UNKNOWN_FIELD",
            Self::MissingField => "MISSING_FIELD",
            Self::WrongType => "WRONG_TYPE",
            Self::InvalidValue => "INVALID_VALUE",
            Self::BodyTooLarge => "BODY_TOO_LARGE",
            Self::UnsupportedMediaType => "UNSUPPORTED_MEDIA_TYPE",
            Self::Unauthorized => "UNAUTHORIZED",
            Self::ForeignHost => "FOREIGN_HOST",
            Self::NotFound => "NOT_FOUND",
            Self::MethodNotAllowed => "METHOD_NOT_ALLOWED",
            Self::WorkUnknown => "WORK_UNKNOWN",
            Self::WorkEnded => "WORK_ENDED",
            Self::Fenced => "FENCED",
            Self::KeyConflict => "KEY_CONFLICT",
            Self::Backpressure => "BACKPRESSURE",
            Self::StorageFull => "STORAGE_FULL",
            Self::QueueUnknown => "QUEUE_UNKNOWN",
            Self::QueueInUse => "QUEUE_IN_USE",
            Self::SessionUnknown => "SESSION_UNKNOWN",
            Self::SessionStale => "SESSION_STALE",
            Self::LockHeld => "LOCK_HELD",
            Self::LockNotHeld => "LOCK_NOT_HELD",
            Self::RunUnknown => "RUN_UNKNOWN",
            Self::RunConflict => "RUN_CONFLICT",
            Self::RunEnded => "RUN_ENDED",
            Self::RunStopping => "RUN_STOPPING",
            Self::RunChanged => "RUN_CHANGED",
            Self::NoCluster => "NO_CLUSTER",
            Self::MemberRetired => "MEMBER_RETIRED",
            Self::NodeUnreachable => "NODE_UNREACHABLE",
            Self::LeaderUnknown => "LEADER_UNKNOWN",
            Self::LeaderUnreachable => "LEADER_UNREACHABLE",
            Self::CommitTimeout => "COMMIT_TIMEOUT",
            Self::Unavailable => "UNAVAILABLE",
            Self::Internal => "INTERNAL",
            Self::Unsupported => "UNSUPPORTED",
            Self::OtherCluster => "OTHER_CLUSTER",
            Self::Forbidden => "FORBIDDEN",
            Self::Unknown => "UNKNOWN",
        }
    }

    /// The HTTP status that a refusal with this code has.
    #[must_use]
    pub const fn status(self) -> u16 {
        match self {
            Self::MalformedBody
            | Self::UnknownField
            | Self::MissingField
            | Self::WrongType
            | Self::InvalidValue => 400,
            Self::Unauthorized => 401,
            Self::ForeignHost | Self::Forbidden => 403,
            Self::NotFound
            | Self::WorkUnknown
            | Self::QueueUnknown
            | Self::SessionUnknown
            | Self::RunUnknown => 404,
            Self::MethodNotAllowed => 405,
            Self::WorkEnded
            | Self::Fenced
            | Self::KeyConflict
            | Self::QueueInUse
            | Self::SessionStale
            | Self::LockHeld
            | Self::LockNotHeld
            | Self::RunConflict
            | Self::RunEnded
            | Self::RunStopping
            | Self::RunChanged
            | Self::MemberRetired
            | Self::OtherCluster => 409,
            Self::BodyTooLarge => 413,
            Self::UnsupportedMediaType => 415,
            Self::Unsupported => 426,
            Self::Backpressure => 429,
            Self::Internal | Self::Unknown => 500,
            Self::NodeUnreachable | Self::LeaderUnreachable => 502,
            Self::NoCluster | Self::LeaderUnknown | Self::Unavailable => 503,
            Self::CommitTimeout => 504,
            Self::StorageFull => 507,
        }
    }

    /// Whether the same request may be sent again.
    #[must_use]
    pub const fn retry(self) -> Retry {
        match self {
            Self::Backpressure
            | Self::StorageFull
            | Self::NoCluster
            | Self::LeaderUnknown
            | Self::Unavailable
            | Self::RunStopping
            // An operator may be changing the secret, or the names of the agents.
            | Self::Unauthorized
            | Self::ForeignHost => Retry::Later,
            Self::NodeUnreachable
            | Self::LeaderUnreachable
            | Self::CommitTimeout
            | Self::Internal
            | Self::Unknown => Retry::IfHarmless,
            Self::MalformedBody
            | Self::UnknownField
            | Self::MissingField
            | Self::WrongType
            | Self::InvalidValue
            | Self::BodyTooLarge
            | Self::UnsupportedMediaType
            | Self::NotFound
            | Self::MethodNotAllowed
            | Self::WorkUnknown
            | Self::WorkEnded
            | Self::Fenced
            | Self::KeyConflict
            | Self::QueueUnknown
            | Self::QueueInUse
            | Self::SessionUnknown
            | Self::SessionStale
            | Self::LockHeld
            | Self::LockNotHeld
            | Self::RunUnknown
            | Self::RunConflict
            | Self::RunEnded
            | Self::RunChanged
            | Self::MemberRetired
            | Self::Unsupported
            | Self::Forbidden
            | Self::OtherCluster => Retry::Never,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}, {})", self.error, self.code.as_str(), self.status)
    }
}

impl core::error::Error for Problem {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_of_a_code_is_what_json_carries() {
        for code in [Code::MalformedBody, Code::WorkUnknown, Code::Backpressure, Code::Unsupported]
        {
            assert_eq!(serde_json::to_value(code).unwrap(), code.as_str());
        }
    }

    #[test]
    fn a_refusal_of_a_later_version_is_still_read_as_a_refusal() {
        let later = r#"{"error":"the moon is full","status":409,"code":"MOON_FULL"}"#;
        let problem: Problem = serde_json::from_str(later).unwrap();
        assert_eq!((problem.code, problem.error.as_str()), (Code::Unknown, "the moon is full"));
        assert_eq!(problem.code.retry(), Retry::IfHarmless);
    }
}
