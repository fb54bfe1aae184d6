//! Runs a setup command in the slot and under the lease of the first task that needs it.

use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{self, Seek as _, SeekFrom};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_wire::provenance::{AttemptNews, ClaimedSource};

use super::cache::SetupFailure;
use crate::data::InputError;
use crate::lease::{Cause, Holding};
use crate::process::{self, Attempt, Ending, Interruption, Supervisors};
use crate::report::Reporter;
use crate::secrets::TaskSecrets;

/// Time of one setup. Compiling CUDA extensions can take hours.
const SETUP_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);
/// A task that has waited this long for its directory tells the cluster.
const ANNOUNCED_AFTER: Duration = Duration::from_millis(500);
/// Time between two copies of a step's new output.
const MIRROR_PERIOD: Duration = Duration::from_millis(250);

/// The task that waits for a workspace.
pub(crate) struct Requester<'a> {
    pub(crate) work_id: WorkId,
    pub(crate) queue: &'a str,
    pub(crate) source: Option<&'a ClaimedSource>,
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

    /// Makes a setup that takes a while visible: `link` then leads to its `log`.
    pub(super) async fn announce(&self, log: &Path, link: &Path) -> Infallible {
        tokio::time::sleep(ANNOUNCED_AFTER).await;
        let _usually_missing = fs::remove_file(link);
        let _only_for_people = std::os::unix::fs::symlink(log, link);
        if self.source.is_some() {
            self.reporter.tell(self.work_id, AttemptNews::SettingUp).await;
        }
        std::future::pending().await
    }

    /// Runs `sh` with these arguments and further variables. It has the task's user, environment and GPUs, but not its limits.
    pub(super) async fn run_shell(
        &self,
        title: &str,
        arguments: &[&str],
        variables: &[(&str, String)],
        cwd: &Path,
        log: PathBuf,
    ) -> Result<(), Unready> {
        let mut attempt = Attempt {
            // The next agent starts over, so it does not adopt this process.
            supervisors: Supervisors::new(None, 0),
            argv: ["/bin/sh"].iter().chain(arguments).map(ToString::to_string).collect(),
            cwd: Some(cwd.to_string_lossy().into_owned()),
            log: log.clone(),
            stdin: Vec::new(),
            reply: None,
            memory_mib: 0,
            ranks: None,
            interruption: Interruption::default(),
            timeout: SETUP_TIME_MAX,
            begun: self.reporter.now(),
            ..self.attempt.clone()
        };
        attempt.echo.iter_mut().for_each(|echo| echo.has_stdout = true);
        let env = Arc::make_mut(&mut attempt.env);
        env.retain(|name, _| !name.starts_with("RINGRIFT_"));
        env.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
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
                    log,
                    reported: OnceLock::new(),
                })))
            }
        }
    }
}

/// Appends the output of one step to the log of the whole setup, as it comes.
pub(super) async fn mirrored<T>(of_step: &Path, whole: &Path, step: impl Future<Output = T>) -> T {
    let mut step = Box::pin(step);
    let mut offset = 0;
    let mut copy = || {
        let mut source = File::open(of_step)?;
        source.seek(SeekFrom::Start(offset))?;
        offset += io::copy(
            &mut source,
            &mut fs::OpenOptions::new().create(true).append(true).mode(0o600).open(whole)?,
        )?;
        io::Result::Ok(())
    };
    loop {
        let outcome = tokio::time::timeout(MIRROR_PERIOD, &mut step).await;
        let _no_output_yet = copy();
        if let Ok(outcome) = outcome {
            return outcome;
        }
    }
}
