//! Running one attempt: a process tree that is bounded in time and output, and gone afterwards.
//!
//! ```text
//! agent ──socket──▶ supervisor ──▶ program ──▶ whatever it starts
//! ```
//!
//! The program does not run directly under the agent but under a supervisor: a small process that runs one program after
//! the other, and holds one end of a socket. It adopts every orphan of the program, so it knows the whole process
//! tree. It kills the tree when it is told to, and when the socket closes, which means that the agent is dead. So an
//! attempt that is reported as ended has no process left, even after SIGKILL of an agent. The supervisor also knows the time
//! limit of the tree, so no process outlives its claim if the agent hangs. It is a program of its own, `crates/supervisor`,
//! which the agent carries inside itself.
//!
//! Where agents are started again when they end, programs can [outlive](Supervisors::new) them. The supervisor then keeps its tree
//! for some seconds, and the next agent [finds](Successor) it.
//!
//! This protects against programs that fail, not against malicious ones: a program runs as the agent's
//! user, so it can kill or stop its supervisor.

mod batch;
pub(crate) mod bytes;
mod captured;
mod checkpoint;
mod child;
mod deadline;
mod ending;
mod idle;
mod interruption;
pub(crate) mod object;
mod pod_memory;
mod ports;
mod reply;
pub(crate) mod reuse;
mod shared_memory;
mod successor;
mod supervisor;
mod torchrun;
mod trash;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

pub use batch::{BatchResult, Underway, run_batch};
use captured::Captured;
use checkpoint::CheckpointDir;
pub use checkpoint::CheckpointLink;
pub(crate) use checkpoint::{CheckpointRoot, NewCheckpoint, Origin};
pub(crate) use checkpoint::{NOT_SAFE_WARNING, ONE_COPY_WARNING};
use child::{Child, EarlierSupervisor};
pub use deadline::Deadline;
pub use ending::Ending;
use futures::future::OptionFuture;
pub use idle::{Residency, StreamKey, StreamTask};
pub use interruption::Interruption;
pub(crate) use interruption::{DISCONNECTED_MAX, EVICTION_GRACE};
use pod_memory::MemoryWatch;
pub(crate) use pod_memory::resident_bytes;
use ringrift_spec::limits;
use ringrift_spec::program::failure::FailureKind;
use ringrift_spec::program::process::time_to_end;
use ringrift_spec::time::Span;
pub use ringrift_supervisor::{LOG_BYTES_MAX, TAIL_BYTES, TaskUser, Usage};
use ringrift_supervisor::{Order, Program, Reservation, Task};
use ringrift_system::clock::since_boot;
use ringrift_system::own_process::Inherited;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::work::CUT;
use serde_json::json;
pub use successor::{Returned, Successor};
use supervisor::Supervisor;
pub use supervisor::Supervisors;
pub use trash::Trash;

use crate::usage::{Metered, WatchedTask};

/// Time between SIGTERM and SIGKILL for a task that is cancelled or has lost its claim, unless the lease requires less.
pub const STOP_GRACE: Duration = Duration::from_secs(3);
/// Timeout after which a supervisor that has not read its program counts as failed.
const GIVE_WAIT_MAX: Duration = Duration::from_secs(10);
/// Longest wait for a killed tree. After that it hangs in the kernel, and this is reported.
const KILL_WAIT_MAX: Duration = Duration::from_secs(5);
/// Lines of output in an error text: enough for the usual stack trace's end.
const ERROR_LINES: usize = 12;
/// Names the directory in which a streaming player keeps its files between its tasks.
const STREAM_VARIABLE: &str = "RINGRIFT_STREAM";

/// An attempt that is ready to run.
#[derive(Debug, Clone)]
pub struct Attempt {
    /// The supervisors of this node.
    pub supervisors: Supervisors,
    /// Program and arguments; no shell reads them. Empty for a program that runs already.
    pub argv: Vec<String>,
    /// The complete environment; no other variables are inherited. See [`inherited_environment`]. The tasks of a batch may
    /// share it: it can hold a Python function.
    pub env: Arc<BTreeMap<String, String>>,
    /// The folder that it runs in; `None` for `directory`.
    pub cwd: Option<String>,
    /// A temporary folder, for an attempt without `cwd`.
    pub directory: PathBuf,
    /// The trash that gets the directory afterwards. It must be on the same file system.
    pub trash: Trash,
    /// The file for the output, at most about [`LOG_BYTES_MAX`] bytes. It replaces an older file. Without output there is
    /// none.
    pub log: PathBuf,
    /// Texts that this file must not have.
    pub hidden: Vec<String>,
    /// In a pod, the way of its lines into the log of the container.
    pub echo: Option<ringrift_supervisor::Echo>,
    /// The standard input of the program. A persistent program gets it for this task, and stays.
    pub stdin: Vec<u8>,
    /// How the line begins by which a persistent program replies, without blanks; `None` if it ends with the attempt. It
    /// needs a `cwd`.
    pub reply: Option<Vec<u8>>,
    /// Mebibytes of memory that it may use with its processes; 0 for no limit.
    pub memory_mib: u32,
    /// Thousandths of a processor that it has reserved.
    pub cpu_milli: u32,
    /// The number of its processes, if they are the ranks of a group.
    pub ranks: Option<u32>,
    /// The user that it runs as; `None` for the agent's. Only root can have others.
    pub user: Option<TaskUser>,
    /// Whether to report its result at once, since another item may need what this one reserves.
    pub is_awaited: bool,
    /// The failures after which its task is tried again; empty for the usual ones.
    pub retry_on: BTreeSet<FailureKind>,
    /// How it is stopped.
    pub interruption: Interruption,
    /// The time that it has, including a grace of its own.
    pub timeout: Duration,
    /// The start of that time, as time [since boot](since_boot). It is before the cluster was told of the
    /// start, so that the tree has ended when the cluster gives the item to another node.
    pub begun: Duration,
    /// All that the next agent must know to [go on](resume) with it.
    pub note: Vec<u8>,
    /// The checkpoint that it starts with, and the way of those that it stores.
    pub checkpoint: CheckpointLink,
    /// `None` outside a Training, unless its Job asks for reuse.
    pub residency: Option<Residency>,
    /// `None` if its use counts for nobody.
    pub metered: Option<Metered>,
}

impl Attempt {
    /// Measures it for as long as the result lives.
    pub(crate) fn watch(&self) -> Option<WatchedTask> {
        let Metered { work_id, account } = self.metered.clone()?;
        Some(self.supervisors.meter.watch(work_id, account))
    }

    /// Whether it belongs to a Training whose persistent programs stay between its runs.
    pub(crate) fn keeps_programs(&self) -> bool {
        self.residency.as_ref().is_some_and(|it| it.part.programs_key.is_some())
    }

    /// Whether its program plays on after its reply.
    pub(crate) fn streams(&self) -> bool {
        self.residency.as_ref().is_some_and(|residency| residency.part.streams)
    }

    /// When its time is over.
    fn over_at(&self) -> Duration {
        self.begun.saturating_add(self.timeout)
    }

    /// How long its report may be delayed. After its time, the cluster would take its node for lost.
    pub(crate) fn time_to_spare(&self) -> Duration {
        self.over_at().saturating_sub(since_boot()) / 2
    }

    /// How long before that it is asked to end, and how long it may then take.
    fn lead_and_grace(&self) -> (Duration, Duration) {
        let grace = self.interruption.grace();
        let timeout = self.timeout.saturating_sub(grace.unwrap_or_default());
        let timeout = Span::from(timeout);
        let lead = Duration::from_millis(time_to_end(timeout).0);
        grace.map_or((lead, lead / 4 * 3), |grace| (lead.saturating_add(grace), grace))
    }

    /// How long a killed tree is waited for. After the time of the attempt, the cluster would take its node for lost, and
    /// would try again without counting.
    fn kill_wait(&self, ending: &Ending) -> Duration {
        if !matches!(ending, Ending::TimedOut { .. }) {
            return KILL_WAIT_MAX;
        }
        let (_lead, grace) = self.lead_and_grace();
        let left = self.over_at().saturating_sub(grace).saturating_sub(since_boot());
        // The other half is for the report.
        (left / 2).min(KILL_WAIT_MAX)
    }

    fn program(&self, deadline: Duration, supervisor: &Supervisor) -> Program {
        let mut env = BTreeMap::clone(&self.env);
        if let Some(port) = &supervisor.port {
            env.insert(ports::VARIABLE.to_owned(), port.number.to_string());
        }
        let checkpoint = supervisor.checkpoint.as_deref();
        let name = ringrift_supervisor::checkpoint::VARIABLE;
        env.extend(checkpoint.map(|it| (name.to_owned(), it.path.to_string_lossy().into_owned())));
        if let Some(directory) = checkpoint.filter(|_| self.streams()) {
            let path = directory.stream_directory().to_string_lossy().into_owned();
            env.insert(STREAM_VARIABLE.to_owned(), path);
        }
        let Inherited { files, umask } = Inherited::of_this_process();
        Program {
            argv: self.argv.clone(),
            env,
            cwd: self.cwd.as_ref().map_or_else(|| self.directory.clone(), PathBuf::from),
            files,
            umask,
            reserved: Reservation {
                cpu_milli: self.cpu_milli,
                memory: (self.memory_mib > 0).then(|| u64::from(self.memory_mib) << 20),
            },
            user: self.user.clone(),
            signals_main_first: self.ranks.is_some() || !self.interruption.sigterm.is_all(),
            ranks: self.ranks,
            task: self.task(deadline),
        }
    }

    fn task(&self, deadline: Duration) -> Task {
        Task {
            input: self.stdin.clone(),
            reply: self.reply.clone(),
            works_on: self.streams(),
            until: deadline.min(self.over_at()),
            log: self.log.clone(),
            cut: CUT.to_owned(),
            notice: self.checkpoint.notice.clone(),
            hidden: self.hidden.clone(),
            echo: self.echo.clone(),
            successor: self.supervisors.successor(&self.note, self.interruption),
        }
    }
}

/// The result of an attempt.
#[derive(Debug)]
pub struct Finished {
    /// How it ended.
    pub ending: Ending,
    /// False when processes may be left: the kernel would not let go of them.
    pub is_gone: bool,
    captured: Captured,
    /// Ends with the report to the cluster.
    _inherited: Option<EarlierSupervisor>,
}

/// PATH, HOME and LANG of the agent: what a program may expect to find without asking. PATH ends with the folder
/// of the agent's own program, which has `ringrift` too. Python writes its output at once, so that people can follow it,
/// and a program that hangs does not lose it.
#[must_use]
pub fn inherited_environment() -> BTreeMap<String, String> {
    let mut environment: BTreeMap<String, String> = ["PATH", "HOME", "LANG"]
        .into_iter()
        .filter_map(|name| Some((name.to_owned(), std::env::var_os(name)?.into_string().ok()?)))
        .collect();
    let program = std::env::current_exe().ok();
    if let Some(folder) = program.as_deref().and_then(Path::parent).and_then(Path::to_str) {
        let path = environment.entry("PATH".to_owned()).or_default();
        if !path.is_empty() {
            path.push(':');
        }
        path.push_str(folder);
    }
    environment.insert("PYTHONUNBUFFERED".to_owned(), "1".to_owned());
    // A `ringrift login` in the same HOME must not lead tasks to another cluster.
    environment.insert("RINGRIFT_CLUSTER".to_owned(), "local".to_owned());
    environment
}

/// Runs an attempt until its end. When `stop` completes, the tree gets SIGTERM, and SIGKILL after the time
/// that `stop` returned. Dropping the future leaves the tree to the next agent, or kills it at once if there will be
/// none. Processes that are left at the `deadline`, or when the attempt's time is over, are killed in any case.
pub async fn run(
    attempt: &Attempt,
    mut deadline: Deadline,
    stop: impl Future<Output = Duration> + Send,
) -> Finished {
    let mut stop = pin!(stop);
    attempt.supervisors.pause_streams_for(attempt);
    if attempt.reply.is_some()
        && let Some(supervisor) = attempt.supervisors.take_idle(attempt)
    {
        let order = Order::Give(attempt.task(deadline.at()).into());
        let child = Child::new(supervisor, attempt);
        let finished = begin(attempt, child, order, deadline.clone(), stop.as_mut()).await;
        // The program may have ended before it read the task.
        if !matches!(finished.ending, Ending::NotStarted { .. }) {
            return finished;
        }
    }
    match prepare(attempt).await {
        Ok(supervisor) => {
            let order = Order::Start(attempt.program(deadline.at(), &supervisor).into());
            begin(attempt, Child::new(supervisor, attempt), order, deadline, stop).await
        }
        Err(cause) => {
            clear(attempt).await;
            let ending = Ending::NodeExhausted { cause };
            let captured = Captured::default();
            Finished { ending, is_gone: true, captured, _inherited: None }
        }
    }
}

/// Gives the supervisor its order, and waits for what comes of it.
async fn begin(
    attempt: &Attempt,
    mut child: Child,
    order: Order,
    deadline: Deadline,
    stop: impl Future<Output = Duration> + Send,
) -> Finished {
    // The program goes first and whole: an order in the middle of it would be taken for a part of it.
    if tokio::time::timeout(GIVE_WAIT_MAX, child.begin(order)).await.is_ok() {
        return supervise(attempt, child, deadline, stop).await;
    }
    let cause = "its task supervisor did not accept it".to_owned();
    end(attempt, child, deadline, Some((Ending::NodeExhausted { cause }, Duration::ZERO))).await
}

/// Goes on with an attempt of the agent before, as [`run`] would.
pub async fn resume(
    attempt: &Attempt,
    mut returned: Returned,
    deadline: Deadline,
    stop: impl Future<Output = Duration> + Send,
) -> Finished {
    if let Err(error) = returned.supervisor.open_checkpoint(attempt) {
        tracing::warn!(%error, "an adopted task cannot store checkpoints");
    }
    supervise(attempt, Child::new(returned.supervisor, attempt), deadline, stop).await
}

/// Removes the temporary folder.
async fn clear(attempt: &Attempt) {
    if attempt.cwd.is_none()
        && let Err(error) = attempt.trash.take(&attempt.directory).await
    {
        let directory = attempt.directory.display();
        tracing::warn!(%directory, %error, "cannot remove an attempt's directory");
    }
}

/// An error is a fault of the node, not of the item.
async fn prepare(attempt: &Attempt) -> Result<Supervisor, String> {
    make_folder(attempt).await?;
    attempt.supervisors.make_room(attempt).await;
    let supervisor = attempt
        .supervisors
        .take()
        .await
        .map_err(|error| format!("cannot start a task supervisor: {error}"))?;
    let supervisor = supervisor
        .ready_for(attempt)
        .map_err(|error| format!("cannot create a checkpoint directory: {error}"))?;
    if let Some(directory) = supervisor.checkpoint.as_ref().filter(|_| attempt.streams()) {
        directory
            .begin_stream()
            .map_err(|error| format!("cannot create the directory of a stream: {error}"))?;
    }
    Ok(supervisor)
}

/// Makes the temporary folder, if the attempt needs one.
async fn make_folder(attempt: &Attempt) -> Result<(), String> {
    let cannot = |what: &'static str, path: &Path| {
        let path = path.display().to_string();
        move |error: io::Error| format!("cannot {what} {path}: {error}")
    };
    let directory = &attempt.directory;
    // It is there only if an earlier attempt could not remove it.
    if attempt.cwd.is_none() && tokio::fs::create_dir(directory).await.is_err() {
        attempt.trash.take(directory).await.map_err(cannot("clear", directory))?;
        tokio::fs::create_dir_all(directory).await.map_err(cannot("create", directory))?;
    }
    if let (Some(user), None) = (&attempt.user, &attempt.cwd) {
        let uid = Some(user.uid);
        let gid = Some(user.gid);
        std::os::unix::fs::chown(directory, uid, gid).map_err(cannot("give away", directory))?;
    }
    Ok(())
}

async fn supervise(
    attempt: &Attempt,
    mut child: Child,
    mut deadline: Deadline,
    stop: impl Future<Output = Duration> + Send,
) -> Finished {
    let in_pod = attempt.supervisors.pod_memory.as_ref().zip(child.supervisor());
    let watch = in_pod.map(|(memory, supervisor)| memory.watch(supervisor, &attempt.note));
    let filled = OptionFuture::from(watch.as_ref().map(MemoryWatch::filled));
    let asked = tokio::select! {
        biased;
        asked = serving(attempt, child.checkpoint(), until_asked(attempt, &mut child, &mut deadline, stop)) => asked,
        Some(()) = filled => Some((Ending::PodFull, Duration::ZERO)),
    };
    let mut finished = end(attempt, child, deadline, asked).await;
    if watch.as_ref().is_some_and(|watch| watch.is_kill(&finished.ending)) {
        finished.ending = Ending::PodFull;
    }
    if finished.ending == Ending::PodFull {
        // The next attempt must not share the pod with idle programs.
        attempt.supervisors.yield_slots(0, None).await;
    }
    finished
}

/// Replies to the task's calls for a checkpoint until `wait` completes.
async fn serving<T>(
    attempt: &Attempt,
    directory: Option<Arc<CheckpointDir>>,
    wait: impl Future<Output = T>,
) -> T {
    let calls = OptionFuture::from(directory.as_ref().map(|it| it.serve(&attempt.checkpoint)));
    tokio::select! {
        biased;
        done = wait => done,
        Some(never) = calls => match never {},
    }
}

/// Ends the tree if it was asked to, for this reason and in this time, and clears up.
async fn end(
    attempt: &Attempt,
    mut child: Child,
    mut deadline: Deadline,
    asked: Option<(Ending, Duration)>,
) -> Finished {
    let mut is_evicted = false;
    let is_gone = match &asked {
        None => true,
        Some((ending, grace)) => {
            let kill_wait = attempt.kill_wait(ending);
            let directory = child.checkpoint();
            let in_grace = child.terminate(*grace, &mut deadline, attempt.over_at());
            let has_ended = serving(attempt, directory, in_grace).await;
            // A task that must be killed may be in the middle of its checkpoint.
            is_evicted = has_ended && *ending == Ending::Stopped;
            has_ended || child.kill(kill_wait).await
        }
    };
    if !is_gone {
        // Not the arguments: they may hold secrets.
        let log = attempt.log.display();
        tracing::error!(%log, "a killed attempt still exists; it hangs in the kernel, or the machine is overloaded");
    }
    child.end_checkpoint(attempt, is_evicted);
    let (ending, captured, _inherited) = child.finish(attempt).await;
    clear(attempt).await;
    attempt.supervisors.clear_shared_memory().await;
    let ending = match asked {
        Some((asked, _grace)) => asked,
        None if attempt.reply.is_some() && ending == (Ending::Exited { code: 0 }) => {
            Ending::Failed { error: "the program ended without a reply".to_owned(), retry: true }
        }
        None => ending,
    };
    Finished { ending, is_gone, captured, _inherited }.checked()
}

/// Waits until the tree has ended or must be stopped. In the second case, returns the reason and the time
/// that it has for it.
async fn until_asked(
    attempt: &Attempt,
    child: &mut Child,
    deadline: &mut Deadline,
    stop: impl Future<Output = Duration> + Send,
) -> Option<(Ending, Duration)> {
    let mut stop = pin!(stop);
    let (lead, grace) = attempt.lead_and_grace();
    let left = attempt.over_at().saturating_sub(lead).saturating_sub(since_boot());
    let mut timeout = pin!(tokio::time::sleep(left));
    // Bounded by the timeout.
    loop {
        tokio::select! {
        // After a pause of the agent all of these may be ready, and a result must not be lost.
        biased;
                    () = child.ended() => return None,
                    () = &mut timeout => {
                        return Some((Ending::TimedOut { after: attempt.timeout.saturating_sub(lead) }, grace));
                    }
                    grace = &mut stop => return Some((Ending::Stopped, grace)),
                    at = deadline.moved() => child.keep_until(at.min(attempt.over_at())),
                }
    }
}

impl Finished {
    /// Changes the ending of a success whose result the cluster would not take as it is.
    fn checked(mut self) -> Self {
        if self.ending != (Ending::Exited { code: 0 }) {
            return self;
        }
        let unfit = match self.captured.last_line() {
            Some(line) => object::unfit(line),
            // Only the start and the end of an overlong line are known.
            None => object::is_likely(&self.captured.stdout.bytes)
                .then_some(Ending::Oversized { line: None }),
        };
        if let Some(ending) = unfit {
            self.ending = ending;
        }
        self
    }

    /// Its resource usage; `None` if it took less than a second.
    #[must_use]
    pub const fn usage(&self) -> Option<Usage> {
        self.captured.usage
    }

    /// Rewrites all texts that its result or its error can have. Numbers and the names of fields stay.
    pub(crate) fn rewrite(&mut self, new: &impl Fn(&str) -> String) {
        // JSON can spell a text in many ways, so it is read first.
        if let (Ending::Exited { code: 0 }, Some(result)) = (&self.ending, self.object()) {
            self.ending = Ending::Done { result };
        }
        for tail in [&mut self.captured.stdout, &mut self.captured.stderr] {
            tail.bytes = new(&String::from_utf8_lossy(&tail.bytes)).into_bytes();
        }
        if let Ending::Failed { error, retry: _ } = &mut self.ending {
            *error = new(error);
        } else if let Ending::Done { result } = &mut self.ending {
            *result = result.map_strings(new);
        }
    }

    /// Reads a printed result with `NaN` and infinities as strings instead of null.
    pub(crate) fn keep_non_finite(&mut self) {
        if self.ending != (Ending::Exited { code: 0 }) {
            return;
        }
        let line = self.captured.last_line();
        if let Some(result) = line.and_then(|line| object::read(&object::quote_non_finite(line))) {
            self.ending = Ending::Done { result };
        }
    }

    /// The last line of the standard output, when it is a JSON object that fits a result.
    #[must_use]
    pub fn object(&self) -> Option<ExactJson> {
        object::read(self.captured.last_line()?)
    }

    /// Returns the result of a successful attempt: the JSON object that the program printed, or the end of
    /// its output.
    #[must_use]
    pub fn result(&self) -> ExactJson {
        if let Ending::Done { result } = &self.ending {
            return result.clone();
        }
        self.object().unwrap_or_else(|| {
            // A byte of text may become six of JSON.
            let tail = self.captured.stdout_text(limits::RESULT_BYTES_MAX / 8);
            json!({ "exit_code": 0, "output_tail": tail }).into()
        })
    }

    /// The error of a setup, with the end of both streams: build tools report on either.
    pub(crate) fn setup_error(&self, title: &str) -> String {
        let cause = format!("{title} failed: {}", self.ending);
        let texts =
            self.captured.texts(limits::ERROR_BYTES_MAX.saturating_sub(cause.len() + 2) / 2);
        let texts = texts.iter().map(|it| it.trim()).filter(|it| !it.is_empty());
        texts.fold(cause, |all, text| format!("{all}\n{text}"))
    }

    /// Returns the error with the last lines of output; at most [`limits::ERROR_BYTES_MAX`] bytes.
    #[must_use]
    pub fn error(&self) -> String {
        if let Ending::Failed { error, retry: _ } = &self.ending {
            // Its output is about earlier tasks too, and the error says what matters.
            return captured::head(error, limits::ERROR_BYTES_MAX).to_owned();
        }
        let cause = self.ending.to_string();
        let room = limits::ERROR_BYTES_MAX.saturating_sub(cause.len() + 2);
        let output = self.captured.last_lines(ERROR_LINES, room);
        let text = if output.is_empty() { cause } else { format!("{cause}; {output}") };
        captured::head(&text, limits::ERROR_BYTES_MAX).to_owned()
    }
}

#[cfg(test)]
mod tests;
