//! The agent's side of the supervisors.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use ringrift_embedded::Embedded;
use ringrift_supervisor::{Inbox, Order, Report, Successor, pack};
use ringrift_system::clock::since_boot;
use ringrift_wire::warm::TrainingPart;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::process::Child;

use super::checkpoint::{CheckpointDir, CheckpointRoot};
use super::idle::{IdlePrograms, StreamKey, StreamTask};
use super::pod_memory::{MemoryLevel, PodMemory};
use super::ports::{Port, Ports};
use super::shared_memory::{InUse, SharedMemory};
use super::{Attempt, DISCONNECTED_MAX, Interruption, KILL_WAIT_MAX};
use crate::process_tree::groups_in_session;
use crate::usage::{Meter, ProgramHandle};

/// The name of a supervisor in lists of processes.
pub(super) const NAME: &str = "ringrift-leash";
/// Idle residents end when less than this part of the memory is free.
const MEMORY_SPARE_PART: u64 = 10;

/// The supervisors that wait for a program, and what new ones are started from. There are as many as programs that ever
/// ran at the same time. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Supervisors {
    /// Where the next agent will listen, and how long its supervisors look for it; `None` if programs end with this agent.
    successor: Option<(PathBuf, Duration)>,
    /// Whether this agent ends when it loses contact, as on a machine of `--ssh`.
    pub(crate) is_tethered: bool,
    /// Made with the first supervisor: an idle agent does not need it.
    program: Arc<OnceLock<Embedded>>,
    ready: Arc<Mutex<Vec<Supervisor>>>,
    idle: Arc<Mutex<IdlePrograms<Supervisor>>>,
    ports: Ports,
    /// `None` outside a pod.
    pub(super) pod_memory: Option<PodMemory>,
    /// `None` outside a pod, and where other containers use it too.
    shared_memory: Option<SharedMemory>,
    /// `None` if tasks get no checkpoint directories.
    pub(crate) checkpoints: Option<Arc<CheckpointRoot>>,
    pub(crate) meter: Meter,
}

impl Supervisors {
    /// None yet; the first one starts with the first program. If `successor` names a folder, programs outlive this
    /// agent for that time, and look there for the [next one](super::Successor).
    ///
    /// The node's `slots` bound the persistent programs that are kept for their next task.
    #[must_use]
    pub fn new(successor: Option<(PathBuf, Duration)>, slots: usize) -> Self {
        let (program, ready) = <(Arc<_>, Arc<_>)>::default();
        Self {
            successor,
            is_tethered: false,
            program,
            ready,
            idle: Arc::new(Mutex::new(IdlePrograms::new(slots))),
            ports: Ports::default(),
            pod_memory: None,
            shared_memory: None,
            checkpoints: None,
            meter: Meter::default(),
        }
    }

    pub(crate) fn add_slot(&self) {
        self.idle().slots += 1;
    }

    /// Ends the largest program whenever the pod is about to reach this limit.
    pub(crate) fn watch_pod_memory(&mut self, limit_mib: u32, suspect: PathBuf) {
        match PodMemory::start(limit_mib, suspect) {
            Ok(memory) => self.pod_memory = Some(memory),
            Err(error) => tracing::warn!(%error, "cannot watch the memory of this pod"),
        }
    }

    /// Empties this directory whenever no program runs or waits for a task.
    pub(crate) fn own_shared_memory(&mut self, directory: PathBuf) {
        self.shared_memory = Some(SharedMemory::new(directory));
    }

    pub(super) async fn clear_shared_memory(&self) -> Option<InUse> {
        let memory = self.shared_memory.as_ref()?;
        self.idle().retain(|supervisor| {
            let is_ready = supervisor.is_ready();
            if !is_ready {
                supervisor.tell(&Order::Kill);
            }
            is_ready
        });
        Some(memory.clear_if_unused().await)
    }

    /// Whether programs go on when this agent ends, and wait for the next one.
    pub(crate) fn programs_outlive_agent(&self) -> bool {
        self.successor.is_some()
    }

    /// Tells a supervisor how to find the next agent, and what to say there.
    pub(super) fn successor(&self, note: &[u8], interruption: Interruption) -> Option<Successor> {
        let (folder, patience) = self.successor.clone()?;
        let patience =
            if self.is_tethered && interruption.continues() { DISCONNECTED_MAX } else { patience };
        Some(Successor {
            folder,
            patience,
            grace: interruption.grace_without_agent(),
            note: note.to_vec(),
        })
    }

    /// A supervisor that waits for a program.
    pub(super) async fn take(&self) -> io::Result<Supervisor> {
        let shared_memory = self.clear_shared_memory().await;
        let mut supervisor = self.take_ready()?;
        supervisor.shared_memory = shared_memory;
        supervisor.port = self.ports.reserve();
        Ok(supervisor)
    }

    fn take_ready(&self) -> io::Result<Supervisor> {
        // Each turn takes one away.
        loop {
            let ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner).pop();
            match ready {
                Some(mut supervisor) => {
                    if supervisor.is_ready() {
                        return Ok(supervisor);
                    }
                }
                None => return Supervisor::start(&self.program()?.path()),
            }
        }
    }

    fn program(&self) -> io::Result<&Embedded> {
        if let Some(program) = self.program.get() {
            return Ok(program);
        }
        let program = Embedded::supervisor()?;
        // Another thread may have made one meanwhile; then this one is closed.
        Ok(self.program.get_or_init(|| program))
    }

    fn idle(&self) -> MutexGuard<'_, IdlePrograms<Supervisor>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The supervisor of a persistent program that has the command of this attempt and waits for a task.
    pub(super) fn take_idle(&self, attempt: &Attempt) -> Option<Supervisor> {
        // A running program cannot get another checkpoint path.
        if self.former_place(attempt).is_some() {
            return None;
        }
        loop {
            let mut supervisor = self.idle().take_for(attempt)?;
            if supervisor.is_ready() {
                return supervisor.ready_for(attempt).ok();
            }
            supervisor.tell(&Order::Kill);
        }
    }

    fn former_place(&self, attempt: &Attempt) -> Option<PathBuf> {
        self.checkpoints.as_ref()?.former_place(&attempt.checkpoint)
    }

    /// Ends the persistent program of an attempt that no other task will follow.
    pub(crate) async fn end_idle(&self, attempt: &Attempt) {
        end_all(Vec::from_iter(self.take_idle(attempt))).await;
    }

    /// Keeps a persistent program for its next task. Beyond the bounds an older one ends.
    pub(super) fn keep_idle(&self, attempt: &Attempt, supervisor: Supervisor) {
        let displaced = self.idle().keep(attempt, supervisor);
        if let Some(displaced) = displaced {
            // Without this order it would look for the next agent.
            displaced.tell(&Order::Kill);
        }
    }

    /// Ends the idle programs that hold the GPUs or the memory which a new program needs, and waits for that.
    pub(super) async fn make_room(&self, attempt: &Attempt) {
        let on_gpus = self.idle().take_on_gpus_of(attempt);
        end_all(on_gpus).await;
        self.free_memory(u64::from(attempt.memory_mib) << 20).await;
    }

    /// Lets a streaming player play on while a task for it is prepared or handed in.
    #[must_use]
    pub fn expect_stream(&self, key: StreamKey) -> StreamTask {
        let mut idle = self.idle();
        let (task, paused) = idle.expect_stream(key);
        if let Some(supervisor) = paused {
            supervisor.tell(&Order::Resume);
        }
        task
    }

    pub(super) fn pause_streams_for(&self, attempt: &Attempt) {
        for supervisor in self.idle().pause_for(attempt) {
            supervisor.tell(&Order::Pause);
        }
    }

    /// Pauses the streaming players that have had no task at this call and the one before.
    pub fn pause_unasked_streams(&self) {
        for supervisor in self.idle().pause_unasked() {
            supervisor.tell(&Order::Pause);
        }
    }

    /// The memory of the pod, or else of the machine.
    pub(crate) fn memory_level(&self) -> MemoryLevel {
        self.pod_memory.as_ref().map_or_else(MemoryLevel::of_machine, PodMemory::level)
    }

    /// Ends idle residents until so many bytes are free, and at least the spare part of the memory.
    pub(crate) async fn free_memory(&self, bytes: u64) {
        let is_short = || {
            let MemoryLevel { used, limit } = self.memory_level();
            limit.saturating_sub(used) < bytes.max(limit / MEMORY_SPARE_PART)
        };
        loop {
            let Some(supervisor) = self.idle().take_resident_if(is_short) else { return };
            tracing::info!("memory is short; ending an idle program of a Training");
            end_all(vec![supervisor]).await;
        }
    }

    /// Ends the idle residents that have no slot any more, since other work leaves only so many free. That work is
    /// the `claimant` if it keeps programs too.
    pub async fn yield_slots(&self, free: usize, claimant: Option<&TrainingPart>) {
        let displaced = self.idle().take_beyond(free, claimant);
        end_all(displaced).await;
    }

    /// Lets the idle residents live for so long from now on, and returns the keys of their Trainings.
    #[must_use]
    pub fn renew_residents(&self, time: Duration) -> BTreeSet<String> {
        let idle = self.idle();
        let order = Order::KeepUntil(since_boot().saturating_add(time));
        idle.residents().for_each(|supervisor| supervisor.tell(&order));
        idle.programs_keys()
    }

    /// Ends the idle residents of a Training.
    pub(crate) async fn end_residents(&self, key: &str) {
        let residents = self.idle().take_residents_of(key);
        end_all(residents).await;
    }

    /// Keeps a supervisor for the next program. The one before has ended, with all its processes.
    pub(super) fn put_back(&self, mut supervisor: Supervisor) {
        supervisor.checkpoint.iter().for_each(|directory| directory.end_stream());
        supervisor.checkpoint.take_if(|directory| directory.is_reserved());
        supervisor.group = None;
        supervisor.shared_memory = None;
        supervisor.port = None;
        self.ready.lock().unwrap_or_else(PoisonError::into_inner).push(supervisor);
    }
}

async fn end_all(supervisors: Vec<Supervisor>) {
    supervisors.iter().for_each(|supervisor| supervisor.tell(&Order::Kill));
    for supervisor in supervisors {
        if tokio::time::timeout(KILL_WAIT_MAX, supervisor.close()).await.is_err() {
            tracing::warn!("an idle program does not end, and may still use memory or a GPU");
        }
    }
}

/// A process that runs programs, one after the other. When this is dropped, the socket closes. The process then looks
/// for the next agent if there will be one, or kills its program with all that the program has started, and ends.
#[derive(Debug)]
pub(super) struct Supervisor {
    /// `None` if an earlier agent started it.
    process: Option<Child>,
    socket: UnixStream,
    inbox: Inbox,
    /// The process group of its program, once that runs.
    pub(super) group: Option<Pid>,
    pub(super) checkpoint: Option<Arc<CheckpointDir>>,
    /// Held for as long as it has a program.
    shared_memory: Option<InUse>,
    pub(super) port: Option<Port>,
    measured: ProgramHandle,
}

impl Supervisor {
    fn start(program: &Path) -> io::Result<Self> {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        let process = tokio::process::Command::new(program)
            .arg0(NAME)
            .env_clear()
            .current_dir("/")
            .stdin(Stdio::from(OwnedFd::from(theirs)))
            .stdout(Stdio::null())
            .spawn()?;
        Ok(Self { process: Some(process), ..Self::at(UnixStream::from_std(ours)?) })
    }

    /// The supervisor at the other end of a socket. Without a `process` it counts as one of an earlier agent.
    pub(super) fn at(socket: UnixStream) -> Self {
        Self {
            process: None,
            socket,
            inbox: Inbox::default(),
            group: None,
            checkpoint: None,
            shared_memory: None,
            port: None,
            measured: ProgramHandle::default(),
        }
    }

    /// Its process id, if this agent started it.
    pub(super) fn pid(&self) -> Option<u32> {
        self.process.as_ref()?.id()
    }

    /// The same, also if an earlier agent started it.
    fn any_pid(&self) -> Option<u32> {
        self.pid().or_else(|| self.socket.peer_cred().ok()?.pid()?.try_into().ok())
    }

    /// Lets its CPU time count for the run of this attempt. Returns its process id, if it is measured.
    pub(super) fn serve(&self, attempt: &Attempt) -> Option<u32> {
        let account = &attempt.metered.as_ref()?.account;
        let pid = self.any_pid()?;
        attempt.supervisors.meter.serve(pid, &self.measured, !self.is_own(), account);
        Some(pid)
    }

    /// Opens its checkpoint directory, unless it has one that the attempt can use.
    pub(super) fn open_checkpoint(&mut self, attempt: &Attempt) -> io::Result<()> {
        let Some(root) = &attempt.supervisors.checkpoints else { return Ok(()) };
        let former = root.former_place(&attempt.checkpoint);
        if self.checkpoint.is_some() && former.is_none() {
            return Ok(());
        }
        self.checkpoint = None;
        let pid = self.any_pid().ok_or(io::ErrorKind::NotConnected)?;
        let directory = if self.is_own() {
            root.new_directory(pid, former.as_deref())?
        } else {
            root.adopted_directory(pid)?
        };
        self.checkpoint = Some(Arc::new(directory));
        Ok(())
    }

    /// Whether its checkpoint path belongs to a task that will have another attempt.
    pub(super) fn has_reserved_path(&self) -> bool {
        self.checkpoint.as_ref().is_some_and(|directory| directory.is_reserved())
    }

    /// Prepares its checkpoint directory for an attempt. On an error the supervisor ends.
    pub(super) fn ready_for(mut self, attempt: &Attempt) -> io::Result<Self> {
        let opened = self.open_checkpoint(attempt);
        let begin = |()| self.checkpoint.iter().try_for_each(|it| it.begin(&attempt.checkpoint));
        opened.and_then(begin).inspect_err(|_| self.tell(&Order::Kill))?;
        Ok(self)
    }

    /// Whether this agent started it. Others may have another version, so they get no more programs.
    pub(super) fn is_own(&self) -> bool {
        self.process.is_some()
    }

    /// Whether it is alive, and has nothing more to say about its last program.
    fn is_ready(&mut self) -> bool {
        // The socket alone does not tell: the runtime may not have looked at it since.
        let is_alive = self.process.as_mut().is_some_and(|it| matches!(it.try_wait(), Ok(None)));
        let read = self.socket.try_read(&mut [0]);
        is_alive && read.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Gives an order. If the supervisor has died, [`Self::report`] says so.
    pub(super) async fn order(&mut self, order: &Order) -> io::Result<()> {
        let packed = pack(order)?;
        let _supervisor_gone = self.socket.write_all(&packed).await;
        Ok(())
    }

    /// Gives a short order without waiting. If the supervisor does not read it, the program lives on until its deadline.
    pub(super) fn tell(&self, order: &Order) {
        // This few bytes are written completely or not at all.
        let sent = pack(order).and_then(|packed| self.socket.try_write(&packed));
        if let Err(error) = sent {
            tracing::debug!(%error, ?order, "cannot send a command to a task supervisor");
        }
    }

    /// Waits for the next report; `None` when the supervisor has died. May be dropped and asked again.
    pub(super) async fn report(&mut self) -> Option<Report> {
        loop {
            match self.inbox.take() {
                Ok(Some(report)) => return Some(report),
                Ok(None) => {}
                Err(error) => {
                    tracing::error!(%error, "a task supervisor sent an invalid message");
                    return None;
                }
            }
            match self.socket.read_buf(self.inbox.bytes()).await {
                Ok(1..) => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // It may have died with an order unread.
                Ok(0) | Err(_) => return None,
            }
        }
    }

    /// Returns when the supervisor has ended after its killed program.
    async fn close(self) {
        let Self { process, socket, .. } = self;
        drop(socket);
        if let Some(mut process) = process {
            let _gone = process.wait().await;
        }
    }

    /// Kills this process and its programs, without waiting. For a supervisor that died or hangs.
    pub(super) fn kill(mut self) {
        // Stopped, it starts no further program, and keeps its descendants.
        if let Some(pid) = self.pid().and_then(|id| Pid::from_raw(id.try_into().ok()?)) {
            let _gone = kill_process(pid, Signal::STOP);
        }
        // The reported group serves only if an earlier agent started the supervisor: a program runs before its report, and
        // its number may belong to others after its end.
        for group in self.pid().map_or_else(|| Vec::from_iter(self.group), groups_in_session) {
            let _gone = kill_process_group(group, Signal::KILL);
        }
        if let Some(process) = &mut self.process {
            let _gone = process.start_kill();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    #[tokio::test]
    async fn a_program_that_was_not_reported_yet_is_killed() {
        // It stands for a supervisor that hangs between the start of a program and the report.
        let mut process = tokio::process::Command::new("setsid")
            .args(["bash", "-c", "set -m; sleep 60 & echo; wait"])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut output = process.stdout.take().unwrap();
        output.read_u8().await.unwrap();
        Supervisor { process: Some(process), ..Supervisor::at(UnixStream::pair().unwrap().0) }
            .kill();
        let end = tokio::time::timeout(Duration::from_secs(30), output.read_u8()).await;
        assert!(end.is_ok(), "the program still holds the pipe");
    }

    #[tokio::test]
    async fn a_number_that_belongs_to_others_now_is_not_killed() {
        let mut supervisor = Supervisors::new(None, 1).take().await.unwrap();
        // It has the number that a program of the supervisor had before it ended.
        let mut other = tokio::process::Command::new("sleep")
            .arg("600")
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let pid = Pid::from_raw(other.id().unwrap().try_into().unwrap()).unwrap();
        supervisor.group = Some(pid);
        supervisor.kill();
        kill_process(pid, Signal::TERM).unwrap();
        assert_eq!(other.wait().await.unwrap().signal(), Some(Signal::TERM.as_raw()));
    }
}
