//! How a request fails: each refusal of the core and of consensus gets its code and its sentence here.
//!
//! All doors use them. The stream differs in one case: when too many claims wait, it says `BACKPRESSURE`, so that
//! its client tries again soon.

use std::io;

use ringrift_blobs::data::DataError;
use ringrift_consensus::{DiskFull, ProposeError, SnapshotError};
use ringrift_core::check::SpecError;
use ringrift_core::command::{Refusal, Reply};
use ringrift_wire::problem::{Code, Problem};

/// Seconds after which a full queue is worth another try.
const FULL_RETRY_SECONDS: u64 = 5;
/// Seconds after which a cluster without a leader is worth another try.
pub(super) const LEADERLESS_RETRY_SECONDS: u64 = 1;

/// The HTTP status of a request that contradicts how things stand.
const CONFLICT: u16 = 409;

/// Why a request was not carried out.
#[derive(Debug)]
pub enum Failure {
    /// The caller is told.
    Problem(Box<Problem>),
    /// This agent does not lead, and nothing was proposed: the request goes to the leader.
    NotLeader,
}

impl Failure {
    /// A problem without a field.
    pub fn problem(code: Code, error: impl Into<String>) -> Self {
        Self::Problem(Box::new(Problem {
            error: error.into(),
            status: code.status(),
            code,
            field: None,
            retry_after_seconds: None,
        }))
    }

    /// A field's value breaks a rule. `problem` continues the sentence that the field begins.
    pub fn invalid(field: impl Into<String>, problem: impl AsRef<str>) -> Self {
        let field = field.into();
        let error = format!("{field} {}", problem.as_ref());
        Self::problem(Code::InvalidValue, error).at(field)
    }

    /// The request is sound, and contradicts how things stand.
    pub fn conflict(error: impl Into<String>) -> Self {
        Self::problem(Code::InvalidValue, error).with_status(CONFLICT)
    }

    /// The machine gave the reply of another command: a fault of the agent.
    pub fn unexpected(reply: &Reply) -> Self {
        Self::internal(format!("the machine replied with {reply:?}"))
    }

    /// A fault of the agent.
    pub fn internal(error: impl Into<String>) -> Self {
        let error = error.into();
        tracing::error!(error, "request failed with an internal error");
        Self::problem(Code::Internal, error)
    }

    /// No leader is known.
    pub fn leaderless(error: impl Into<String>) -> Self {
        Self::problem(Code::LeaderUnknown, error).retry_after(LEADERLESS_RETRY_SECONDS)
    }

    /// The same, with another HTTP status than the code has.
    pub fn with_status(mut self, status: u16) -> Self {
        if let Self::Problem(problem) = &mut self {
            problem.status = status;
        }
        self
    }

    /// The same, with the field at fault.
    pub fn at(mut self, field: impl Into<String>) -> Self {
        if let Self::Problem(problem) = &mut self {
            problem.field = Some(field.into());
        }
        self
    }

    /// The same, with the seconds after which a repeat may succeed.
    pub fn retry_after(mut self, seconds: u64) -> Self {
        if let Self::Problem(problem) = &mut self {
            problem.retry_after_seconds = Some(seconds);
        }
        self
    }

    /// The same, the field's name changed.
    pub fn rename(mut self, rename: impl FnOnce(&str) -> String) -> Self {
        if let Self::Problem(problem) = &mut self
            && let Some(field) = &mut problem.field
        {
            let renamed = rename(field);
            if let Some(rest) = problem.error.strip_prefix(field.as_str()) {
                problem.error = format!("{renamed}{rest}");
            }
            *field = renamed;
        }
        self
    }
}

impl From<SpecError> for Failure {
    fn from(SpecError { field, problem }: SpecError) -> Self {
        Self::invalid(field, problem)
    }
}

impl From<ProposeError> for Failure {
    fn from(error: ProposeError) -> Self {
        let text = error.to_string();
        match error {
            ProposeError::NotLeader { .. } => Self::NotLeader,
            ProposeError::Timeout => Self::problem(Code::CommitTimeout, text),
            ProposeError::Overloaded { .. } => {
                Self::problem(Code::Backpressure, text).retry_after(LEADERLESS_RETRY_SECONDS)
            }
            ProposeError::TooLarge { .. } => Self::problem(Code::BodyTooLarge, text),
            ProposeError::Stopped { .. } => {
                Self::problem(Code::Unavailable, text).retry_after(LEADERLESS_RETRY_SECONDS)
            }
        }
    }
}

impl From<SnapshotError> for Failure {
    fn from(error: SnapshotError) -> Self {
        let text = error.to_string();
        match error {
            SnapshotError::Unwritten { .. } => {
                Self::problem(Code::StorageFull, text).retry_after(FULL_RETRY_SECONDS)
            }
            SnapshotError::Stopped { .. } | SnapshotError::Late { .. } => {
                Self::problem(Code::Unavailable, text).retry_after(LEADERLESS_RETRY_SECONDS)
            }
        }
    }
}

impl From<DiskFull> for Failure {
    fn from(full: DiskFull) -> Self {
        Self::problem(Code::StorageFull, full.to_string()).retry_after(FULL_RETRY_SECONDS)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let error = refusal.to_string();
        let refused = |code| Self::problem(code, error.clone());
        match &refusal {
            Refusal::UnknownWork(_) => refused(Code::WorkUnknown).at("work_id"),
            Refusal::Fenced { .. } => refused(Code::Fenced).at("token"),
            Refusal::Ended { .. } => refused(Code::WorkEnded).at("work_id"),
            Refusal::KeyConflict { .. } => refused(Code::KeyConflict).at("key"),
            Refusal::UnknownQueue(_) => refused(Code::QueueUnknown).at("queue"),
            Refusal::QueueInUse { .. } => refused(Code::QueueInUse).at("queue"),
            Refusal::UnknownSession(_) => refused(Code::SessionUnknown),
            Refusal::SessionStale { .. } => refused(Code::SessionStale),
            Refusal::Full { .. }
            | Refusal::TooHeavy { .. }
            | Refusal::TooManyKinds { .. }
            | Refusal::QueueFull { .. }
            | Refusal::SessionFull { .. }
            | Refusal::TooManySessions(_)
            | Refusal::LockCrowded { .. }
            | Refusal::TooManyLoops
            | Refusal::TooManyRuns(_) => {
                Self::problem(Code::Backpressure, error.clone()).retry_after(FULL_RETRY_SECONDS)
            }
            Refusal::Invalid { field, problem } => Self::invalid(field.clone(), problem),
            Refusal::LockHeld { .. } => refused(Code::LockHeld),
            Refusal::LockNotHeld { .. } => refused(Code::LockNotHeld).at("token"),
            Refusal::UnknownRun(_) => refused(Code::RunUnknown).at("run_id"),
            Refusal::RunConflict(_) => refused(Code::RunConflict).at("run_id"),
            Refusal::RunEnded(_) => refused(Code::RunEnded).at("run_id"),
            Refusal::RunStopping(_) => refused(Code::RunStopping).at("run_id").retry_after(1),
            Refusal::StaleRun { .. } => refused(Code::RunChanged).at("version"),
        }
    }
}

impl From<DataError> for Failure {
    fn from(error: DataError) -> Self {
        let code = match &error {
            DataError::Unknown(_) | DataError::Lost(_) => Code::NotFound,
            DataError::Refused(_) => Code::InvalidValue,
            DataError::Disk(error) if error.kind() == io::ErrorKind::NotFound => Code::NotFound,
            DataError::Disk(error) if error.kind() == io::ErrorKind::StorageFull => {
                Code::StorageFull
            }
            DataError::Unavailable(_) | DataError::Disk(_) => Code::Unavailable,
        };
        Self::problem(code, error.to_string())
    }
}

#[cfg(test)]
impl Failure {
    /// The problem that a test expects.
    pub(crate) fn into_problem(self) -> Problem {
        match self {
            Self::Problem(problem) => *problem,
            Self::NotLeader => panic!("must be a problem"),
        }
    }
}
