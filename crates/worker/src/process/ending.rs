//! How an attempt ended.

use std::fmt;
use std::io;
use std::time::Duration;

use ringrift_spec::limits::RESULT_BYTES_MAX;
use ringrift_spec::program::failure::FailureKind;
use ringrift_supervisor::End;
use ringrift_system::exhaustion;
use ringrift_wire::exact::ExactJson;

/// How an attempt ended. Each cause has its own variant, so that nobody has to guess.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// The program ended by itself; 0 is success.
    Exited {
        /// Its exit code.
        code: i32,
    },
    /// A persistent program has done its task.
    Done {
        /// The result.
        result: ExactJson,
    },
    /// The program has ended well or replied, with a line that is too long for a result. The worker stores it.
    Oversized {
        /// The line; `None` if its supervisor has put it into a file.
        line: Option<Vec<u8>>,
    },
    /// A persistent program says that its task has failed, or a result cannot be kept.
    Failed {
        /// Its error.
        error: String,
        /// Whether another attempt may help.
        retry: bool,
    },
    /// A signal ended the program, and it was not ours.
    Signalled {
        /// The signal's number.
        signal: i32,
    },
    /// It was killed, because its processes used more memory than it had reserved.
    OutOfMemory {
        /// Mebibytes that they used.
        used_mib: u64,
    },
    /// It was killed as the largest task of a pod that had no memory left.
    PodFull,
    /// It was killed, because it had too many processes.
    TooManyProcesses {
        /// Their number.
        count: u32,
    },
    /// It ran out of time.
    TimedOut {
        /// The time that it had.
        after: Duration,
    },
    /// It was stopped on request.
    Stopped,
    /// Its supervisor killed it, because its deadline or its time was over.
    LeaseEnded,
    /// It never ran.
    NotStarted {
        /// Why.
        cause: String,
    },
    /// It never ran, since this node has no open file, process, memory or disk space left for it.
    NodeExhausted {
        /// The failed operation, and the error of the operating system.
        cause: String,
    },
    /// The supervisor itself was killed, so it is unknown how the program ended.
    Lost,
}

impl Ending {
    /// Of an attempt that could not begin. `errno` is the number of the system's error, if it was one.
    pub(super) fn not_begun(cause: String, errno: Option<i32>) -> Self {
        match errno.map(io::Error::from_raw_os_error) {
            Some(error) if exhaustion::shows(&error) => Self::NodeExhausted { cause },
            // The supervisor found the deadline passed, which is no fault of the task.
            Some(_) if errno == Some(rustix::io::Errno::TIME.raw_os_error()) => Self::LeaseEnded,
            Some(_) | None => Self::NotStarted { cause },
        }
    }

    /// Whether the program itself has failed its task. `None` if it had no chance to end it.
    pub(crate) fn has_failed(&self) -> Option<bool> {
        match self {
            Self::Exited { code: 0 } | Self::Done { .. } | Self::Oversized { .. } => Some(false),
            Self::Exited { .. }
            | Self::Failed { .. }
            | Self::Signalled { .. }
            | Self::OutOfMemory { .. }
            | Self::PodFull
            | Self::TooManyProcesses { .. }
            | Self::TimedOut { .. } => Some(true),
            Self::Stopped
            | Self::LeaseEnded
            | Self::NotStarted { .. }
            | Self::NodeExhausted { .. }
            | Self::Lost => None,
        }
    }

    /// The kind of failure, if it is one that a task can have rules for.
    #[must_use]
    pub fn failure(&self) -> Option<FailureKind> {
        match self {
            Self::Exited { code: 0 }
            | Self::Done { .. }
            | Self::Oversized { .. }
            | Self::Failed { .. }
            | Self::Stopped
            | Self::LeaseEnded
            | Self::NodeExhausted { .. }
            | Self::Lost => None,
            Self::Exited { code } => Some(FailureKind::Exit(u8::try_from(*code).ok())),
            Self::Signalled { signal } => Some(FailureKind::Signal(u8::try_from(*signal).ok())),
            Self::OutOfMemory { .. } | Self::PodFull | Self::TooManyProcesses { .. } => {
                Some(FailureKind::Memory)
            }
            Self::TimedOut { .. } => Some(FailureKind::Timeout),
            Self::NotStarted { .. } => Some(FailureKind::Start),
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done { result: _ } => f.write_str("the task is done"),
Self::Oversized { line: _ } => write!(f, "the result is longer than {RESULT_BYTES_MAX} bytes"),
            Self::Failed { error, retry: _ } => f.write_str(error),
            Self::Exited { code } => write!(f, "the program exited with code {code}"),
            Self::Signalled { signal: 9 } => f.write_str(
                "signal 9 ended the program; most often that means that the machine had no memory left",
            ),
            Self::Signalled { signal } => write!(f, "signal {signal} ended the program"),
            Self::OutOfMemory { used_mib } => write!(
                f,
                "the program was ended, because it used {used_mib} MiB of memory, more than its task reserves; submit \
                 it anew with a larger --memory-mib"
            ),
            Self::PodFull => f.write_str(
                "the program was ended, because its pod ran out of memory; raise resources.memory of the object, or \
                 of its RunnerPool if it names one",
            ),
            Self::TooManyProcesses { count } => {
                write!(f, "the program was ended, because it had {count} processes")
            }
            Self::TimedOut { after } => write!(
                f,
                "the attempt did not end within {:.1} s and was stopped",
                after.as_secs_f64()
            ),
            Self::Stopped => f.write_str("the attempt was stopped"),
            Self::LeaseEnded => f.write_str(
                "the attempt was killed because its lease was not renewed or its time was over",
            ),
            Self::NotStarted { cause } | Self::NodeExhausted { cause } => {
                write!(f, "the program did not start: {cause}")
            }
            Self::Lost => f.write_str("the attempt's task supervisor was killed from outside"),
        }
    }
}

impl From<End> for Ending {
    fn from(end: End) -> Self {
        match end {
            End::Exited { code } => Self::Exited { code },
            End::Signalled { signal } => Self::Signalled { signal },
            End::Late => Self::LeaseEnded,
            End::Memory { used } => Self::OutOfMemory { used_mib: used >> 20 },
            End::Processes { count } => Self::TooManyProcesses { count },
        }
    }
}
