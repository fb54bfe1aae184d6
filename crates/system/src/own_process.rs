//! Settings that the agent changes for its own process, and restores for the programs that it runs.

use std::sync::OnceLock;

use rustix::fs::Mode;
use rustix::process::{
    DumpableBehavior, Resource, Rlimit, getrlimit, set_dumpable_behavior, setrlimit, umask,
};

/// Only the agent's user may read its files.
const OWN_UMASK: Mode = Mode::from_raw_mode(0o077);

/// The settings of this process before [`adapt`].
static INHERITED: OnceLock<Inherited> = OnceLock::new();

/// Settings that a process inherits and that the agent changes only for itself. `None` if it did not change them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Inherited {
    /// The soft limit of open files.
    pub files: Option<u64>,
    /// The bits that new files do not get.
    pub umask: Option<u32>,
}

impl Inherited {
    /// The settings for the programs that this process starts.
    pub fn of_this_process() -> Self {
        INHERITED.get().copied().unwrap_or_default()
    }
}

/// Adapts this process to what an agent does:
/// - It may open as many files as the hard limit allows. The usual soft limit of 1,024 is less than
///   the connections of a busy cluster.
/// - What it writes, only its own user may read.
/// - No other process of that user may look into its memory and its environment, where the token is.
///   So the system writes no core dump of it, and only root can attach a debugger.
///
/// Adapts the process. Failures are logged, and the agent runs without the change.
pub fn adapt() {
    let files = getrlimit(Resource::Nofile);
    let before = Inherited { files: files.current, umask: Some(umask(OWN_UMASK).bits()) };
    // A second call finds what the first one has changed.
    INHERITED.get_or_init(|| before);
    let most = Rlimit { current: files.maximum, maximum: files.maximum };
    if let Err(error) = setrlimit(Resource::Nofile, most) {
        tracing::warn!(%error, limit = files.current, "cannot raise the limit of open files");
    }
    if let Err(error) = set_dumpable_behavior(DumpableBehavior::NotDumpable) {
        tracing::warn!(%error, "cannot protect this agent's memory; tasks can read the token in it");
    }
}
