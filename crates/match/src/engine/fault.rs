//! The ways in which an engine or its machine fails.

use ringrift_wire::pair::Ending;

/// A fault of an engine or of its machine.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    /// There is no process.
    #[error("{engine} cannot be started: {reason}")]
    CannotStart {
        /// Its name.
        engine: String,
        /// The error of the operating system.
        reason: String,
    },
    /// The process speaks, but not UCI.
    #[error(
        "{engine} did not send uciok, but {said:?}; is it a UCI engine? For XBoard, give it the option Protocol=xboard"
    )]
    NotUci {
        /// Its name.
        engine: String,
        /// Its first words.
        said: String,
    },
    /// The engine lacks a feature that the games need, or refuses a setting.
    #[error("{engine} cannot play these games: {reason}")]
    Unfit {
        /// Its name.
        engine: String,
        /// The feature or the setting.
        reason: String,
    },
    /// The engine does not have an option, or not that value.
    #[error("{engine} does not accept option {option:?} = {value:?}: {reason}")]
    Option {
        /// Its name.
        engine: String,
        /// The option's name.
        option: String,
        /// The requested value.
        value: String,
        /// The values that it would accept.
        reason: String,
    },
    /// The process ended.
    #[error("{engine} ended before {awaited}: {cause}")]
    Crash {
        /// Its name.
        engine: String,
        /// The expected reply.
        awaited: &'static str,
        /// Exit status or signal, and its last words.
        cause: String,
    },
    /// The process is alive, but does not reply.
    #[error("{engine} hangs: no {awaited} within {waited_ms} ms{said}")]
    Hang {
        /// Its name.
        engine: String,
        /// The expected reply.
        awaited: &'static str,
        /// For how long.
        waited_ms: u128,
        /// Its last output as the end of a sentence, if it had any.
        said: String,
    },
    /// Its time is over, and it does not move even when told to.
    #[error("{engine} did not move within its {allowed_ms} ms, nor when told to stop{said}")]
    Overtime {
        /// Its name.
        engine: String,
        /// The time that it had.
        allowed_ms: u128,
        /// As for a hang.
        said: String,
    },
    /// The process was ended from outside: by a person, or by a machine that ran out of memory.
    #[error("{engine} was killed from outside before {awaited}: {cause}")]
    Killed {
        /// Its name.
        engine: String,
        /// The expected reply.
        awaited: &'static str,
        /// The signal, and the last words of the process.
        cause: String,
    },
    /// The process did not reply, but most of the time it had no processor.
    #[error(
        "{engine} sent no {awaited} within {waited_ms} ms, but waited for a CPU for \
         {starved_ms} ms of them"
    )]
    Starved {
        /// Its name.
        engine: String,
        /// The expected reply.
        awaited: &'static str,
        /// For how long.
        waited_ms: u128,
        /// How much of it the engine and the runner waited for a processor.
        starved_ms: u128,
    },
}

impl Fault {
    /// The remedy for an engine that fails so before its first move, as the end of a sentence.
    #[must_use]
    pub const fn hint_at_start(&self) -> &'static str {
        match self {
            Self::Hang { .. }
            | Self::Overtime { .. }
            | Self::Starved { .. }
            | Self::NotUci { .. } => "; if it only starts slowly, raise --reply-timeout",
            Self::CannotStart { .. }
            | Self::Unfit { .. }
            | Self::Option { .. }
            | Self::Crash { .. }
            | Self::Killed { .. } => "",
        }
    }

    /// How a game that has begun ends by it: an engine that crashes or hangs loses, and what its
    /// machine did to it gives no score. An engine that was killed got other tries before.
    #[must_use]
    pub fn ending(&self) -> Ending {
        match self {
            Self::CannotStart { .. }
            | Self::NotUci { .. }
            | Self::Unfit { .. }
            | Self::Option { .. }
            | Self::Starved { .. } => Ending::Infrastructure,
            Self::Crash { .. } | Self::Killed { .. } => Ending::Crash,
            Self::Hang { .. } => Ending::Hang,
            Self::Overtime { .. } => Ending::TimeLoss,
        }
    }
}
