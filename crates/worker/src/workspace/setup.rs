//! Runs a setup command in the slot and under the lease of the first task that needs it.

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::cache::{CacheEntry, SetupFailure};
use crate::data::InputError;
use crate::lease::{Cause, Holding};
use crate::process::{self, Attempt, Ending, Interruption, Supervisors};
use crate::report::Reporter;
use crate::secrets::TaskSecrets;

/// Time of one setup. Compiling CUDA extensions can take hours.
const SETUP_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);

/// The task that waits for a workspace.
pub(crate) struct Requester<'a> {
    pub(crate) queue: &'a str,
    pub(crate) attempt: &'a Attempt,
    pub(crate) secrets: &'a TaskSecrets,
    pub(crate) holding: &'a Holding,
    pub(crate) reporter: &'a Reporter,
}

/// The reason why a task gets no workspace.
pub(crate) enum Unready {
    Stopped(Cause),
    Input(InputError),
    Failed(Arc<SetupFailure>),
    Disk(io::Error),
}

impl From<InputError> for Unready {
    fn from(error: InputError) -> Self {
        Self::Input(error)
    }
}

impl From<io::Error> for Unready {
    fn from(error: io::Error) -> Self {
        Self::Disk(error)
    }
}

impl Requester<'_> {
    /// The user and group id of the task, unless they are the agent's.
    pub(crate) fn owner(&self) -> Option<(u32, u32)> {
        self.attempt.user.as_ref().map(|user| (user.uid, user.gid))
    }

    pub(super) async fn unless_stopped<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Unready> {
        tokio::select! {
            biased;
            cause = self.holding.stopped() => Err(Unready::Stopped(cause)),
            done = work => Ok(done),
        }
    }

    /// Runs `sh -c` with these arguments. It has the task's user, environment and GPUs, but not its limits.
    pub(super) async fn run_shell(
        &self,
        title: &str,
        arguments: &[&str],
        cwd: &Path,
        entry: &CacheEntry,
    ) -> Result<(), Unready> {
        let mut attempt = Attempt {
            // The next agent starts over, so it does not adopt this process.
            supervisors: Supervisors::new(None, 0),
            argv: ["/bin/sh", "-c"].iter().chain(arguments).map(ToString::to_string).collect(),
            cwd: Some(cwd.to_string_lossy().into_owned()),
            log: entry.log(),
            stdin: Vec::new(),
            reply: None,
            memory_mib: 0,
            interruption: Interruption::default(),
            timeout: SETUP_TIME_MAX,
            begun: self.reporter.now(),
            ..self.attempt.clone()
        };
        Arc::make_mut(&mut attempt.env).retain(|name, _| !name.starts_with("RINGRIFT_"));
        tracing::info!(log = %attempt.log.display(), "setting up a workspace");
        let stop = async {
            self.holding.stopped().await;
            Duration::ZERO
        };
        let mut finished =
            process::run(&attempt, self.holding.deadline(self.reporter.timing()), stop).await;
        match &finished.ending {
            // The other two are successes whose last line would not fit a result.
            Ending::Exited { code: 0 } | Ending::Failed { .. } | Ending::Oversized { .. } => Ok(()),
            Ending::Stopped | Ending::LeaseEnded => {
                Err(Unready::Stopped(self.holding.cause().unwrap_or(Cause::Lost)))
            }
            _ => {
                self.secrets.hide_in(&mut finished);
                let error = finished.setup_error(title);
                Err(Unready::Failed(Arc::new(SetupFailure {
                    error,
                    log: entry.log(),
                    reported: OnceLock::new(),
                })))
            }
        }
    }
}
