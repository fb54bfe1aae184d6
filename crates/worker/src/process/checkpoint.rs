//! The checkpoint directories of running tasks.
//!
//! ```text
//! checkpoint-directories/9f3c/checkpoint   RINGRIFT_CHECKPOINT of the task under one supervisor
//! checkpoint-directories/9f3c/agent.sock   where that task asks for a checkpoint
//! checkpoint-directories/9f3c/stream       RINGRIFT_STREAM of its streaming player, which outlasts the tasks
//! checkpoints/staged-7                     a checkpoint on its way to or from the cluster
//! ```
//!
//! A supervisor runs one task at a time, so its tasks share one path. A persistent program can therefore keep the variable, and
//! a task that ignores it costs no new directory. A task that has a checkpoint and has not succeeded takes the path along, for
//! its next attempt on this node.

mod calls;
mod places;

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ringrift_snapshot::Selection;
use ringrift_supervisor::SIGNAL_EXIT_BASE;
use ringrift_supervisor::checkpoint::{is_unused, mark_unused};
use ringrift_wire::artifact::{CHECKPOINT_SOCKET, CheckpointOutcome};
use rustix::process::Signal;
use tokio::net::UnixListener;
use tokio::sync::{mpsc, oneshot};

use self::places::Places;
use super::ending::Ending;
use super::trash::Trash;

/// The warnings that a task prints after it has stored a checkpoint.
pub(crate) const ONE_COPY_WARNING: &str = "the checkpoint has only one copy";
pub(crate) const NOT_SAFE_WARNING: &str =
    "the checkpoint is neither on a lasting node nor in a store";

/// The parent of all checkpoint directories of this node.
#[derive(Debug)]
pub(crate) struct CheckpointRoot {
    path: PathBuf,
    places: Places,
    trash: Trash,
    /// The user and group id of tasks, if they are not the agent's.
    pub(crate) owner: Option<(u32, u32)>,
    tasks_outlive_agent: bool,
    staged: AtomicU64,
}

/// A directory that no task writes to. Dropping it removes it.
#[derive(Debug)]
pub(crate) struct Staged {
    pub(crate) path: PathBuf,
    trash: Trash,
}

/// Connects an attempt with the stored checkpoints of its task. With the default, it has none and can store none.
#[derive(Debug, Clone, Default)]
pub struct CheckpointLink {
    /// Names its task in all attempts and retries.
    pub(crate) task: String,
    /// The checkpoint that it starts with.
    pub(crate) restored: Option<Arc<Staged>>,
    /// A line for its log, if a newer checkpoint is lost.
    pub(crate) notice: String,
    /// Needs room for two: one of a call, and one of the task's end.
    pub(crate) uploads: Option<mpsc::Sender<NewCheckpoint>>,
}

/// A checkpoint to store.
#[derive(Debug)]
pub(crate) struct NewCheckpoint {
    pub(crate) files: Staged,
    pub(crate) selection: Selection,
    /// The user id that the files must belong to.
    pub(crate) owner: Option<u32>,
    pub(crate) origin: Origin,
    pub(crate) caller: Option<oneshot::Sender<CheckpointOutcome>>,
}

/// The way in which a checkpoint came about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A call, or a successful end.
    Clean,
    /// An exit with an error. Launchers such as torchrun end so after SIGTERM, whatever became of their ranks.
    Error,
    /// SIGTERM has ended the task, perhaps in the middle of a write.
    Signal,
}

/// The checkpoint directory of one supervisor.
#[derive(Debug)]
pub(super) struct CheckpointDir {
    root: Arc<CheckpointRoot>,
    supervisor: u32,
    pub(super) path: PathBuf,
    listener: UnixListener,
    has_task: AtomicBool,
    has_stream: AtomicBool,
    /// Whether a checkpoint of an unfinished task may name this path.
    is_reserved: AtomicBool,
}

impl CheckpointRoot {
    /// Creates the directory, and clears it of all but the directories of living supervisors.
    pub(crate) fn open(
        path: PathBuf,
        trash: Trash,
        owner: Option<(u32, u32)>,
        tasks_outlive_agent: bool,
    ) -> io::Result<Arc<Self>> {
        let places = Places::open(path.clone(), trash.clone())?;
        Ok(Arc::new(Self {
            path,
            places,
            trash,
            owner,
            tasks_outlive_agent,
            staged: AtomicU64::new(0),
        }))
    }

    /// Reserves a path that does not exist yet.
    pub(crate) fn stage(&self) -> Staged {
        let number = self.staged.fetch_add(1, Ordering::Relaxed);
        Staged { path: self.path.join(format!("staged-{number}")), trash: self.trash.clone() }
    }

    /// The directory that an attempt must get, since its task has stored a checkpoint there.
    pub(super) fn former_place(&self, link: &CheckpointLink) -> Option<PathBuf> {
        link.restored.as_ref()?;
        self.places.of_task(&link.task)
    }

    /// Listens for the tasks of a supervisor, in a new directory.
    pub(super) fn new_directory(
        self: &Arc<Self>,
        supervisor: u32,
        wanted: Option<&Path>,
    ) -> io::Result<CheckpointDir> {
        self.listen(supervisor, self.places.assign(supervisor, wanted)?)
    }

    /// Listens for the task of a supervisor that an earlier agent has started.
    pub(super) fn adopted_directory(
        self: &Arc<Self>,
        supervisor: u32,
    ) -> io::Result<CheckpointDir> {
        self.listen(supervisor, self.places.of_adopted(supervisor))
    }

    fn listen(self: &Arc<Self>, supervisor: u32, parent: PathBuf) -> io::Result<CheckpointDir> {
        fs::create_dir_all(&parent)?;
        fs::set_permissions(&parent, Permissions::from_mode(0o755))?;
        // The full path may be too long for a socket address.
        let opened = File::open(&parent)?;
        let new = PathBuf::from(format!("/proc/self/fd/{}/new.sock", opened.as_raw_fd()));
        let _usually_missing = fs::remove_file(&new);
        let listener = UnixListener::bind(&new)?;
        self.give_to_tasks(&new)?;
        fs::rename(new, parent.join(CHECKPOINT_SOCKET))?;
        let root = Arc::clone(self);
        let path = parent.join("checkpoint");
        Ok(CheckpointDir {
            root,
            supervisor,
            path,
            listener,
            has_task: AtomicBool::new(true),
            has_stream: AtomicBool::new(false),
            is_reserved: AtomicBool::new(false),
        })
    }

    fn give_to_tasks(&self, path: &Path) -> io::Result<()> {
        fs::set_permissions(path, Permissions::from_mode(0o700))?;
        self.owner.map_or(Ok(()), |(uid, gid)| std::os::unix::fs::chown(path, Some(uid), Some(gid)))
    }
}

impl CheckpointDir {
    /// Prepares the directory for a task.
    pub(super) fn begin(&self, link: &CheckpointLink) -> io::Result<()> {
        if link.restored.is_some() || !is_unused(&self.path) {
            self.root.trash.take_now(&self.path)?;
            match &link.restored {
                Some(restored) => fs::rename(&restored.path, &self.path)?,
                None => fs::create_dir(&self.path).and_then(|()| mark_unused(&self.path))?,
            }
            self.root.give_to_tasks(&self.path)?;
        }
        self.has_task.store(true, Ordering::Relaxed);
        if link.restored.is_some() {
            self.reserve_for(link);
        }
        Ok(())
    }

    fn reserve_for(&self, link: &CheckpointLink) {
        if !self.is_reserved.swap(true, Ordering::Relaxed)
            && let Some(parent) = self.path.parent()
        {
            self.root.places.remember(&link.task, parent);
        }
    }

    /// Whether the next attempt of its last task needs the path, so that no other task may get it.
    pub(super) fn is_reserved(&self) -> bool {
        self.is_reserved.load(Ordering::Relaxed)
    }

    pub(super) fn stream_directory(&self) -> PathBuf {
        self.path.with_file_name("stream")
    }

    /// Creates the empty directory of a streaming player that is about to start.
    pub(super) fn begin_stream(&self) -> io::Result<()> {
        let path = self.stream_directory();
        self.has_stream.store(true, Ordering::Relaxed);
        self.root.trash.take_now(&path)?;
        fs::create_dir(&path)?;
        self.root.give_to_tasks(&path)
    }

    /// Removes it, if the program that has ended had one.
    pub(super) fn end_stream(&self) {
        if self.has_stream.swap(false, Ordering::Relaxed) {
            let _cleared_at_next_start = self.root.trash.take_now(&self.stream_directory());
        }
    }

    /// Takes the files of an ended task out, and has them stored if it `is_evicted`.
    pub(super) fn end(&self, link: &CheckpointLink, ending: Option<&Ending>, is_evicted: bool) {
        let has_succeeded = !is_evicted && ending.and_then(Ending::has_failed) == Some(false);
        if has_succeeded && self.is_reserved.swap(false, Ordering::Relaxed) {
            self.root.places.forget(&link.task);
        }
        // Dropping `files` removes them, so each return discards what it has not passed on.
        let Some(files) = self.take_files() else { return };
        let Some(ending) = ending else { return };
        if matches!(ending, Ending::NotStarted { .. })
            && let Some(restored) = &link.restored
        {
            // Another supervisor may get the task.
            let _reported_there = fs::rename(&files.path, &restored.path);
            return;
        }
        if !is_evicted {
            return;
        }
        let Some(uploads) = &link.uploads else { return };
        let Some(origin) = origin_after(ending) else { return };
        let has_files = fs::read_dir(&files.path).is_ok_and(|mut entries| entries.next().is_some());
        if !has_files {
            return;
        }
        let owner = self.root.owner.map(|(uid, _gid)| uid);
        let selection = self.selection();
        let checkpoint = NewCheckpoint { files, selection, owner, origin, caller: None };
        self.reserve_for(link);
        let _closed = uploads.try_send(checkpoint);
    }

    /// A link of the task may name the directory by its given or its real path.
    fn selection(&self) -> Selection {
        let real = || Some(self.path.parent()?.canonicalize().ok()?.join(self.path.file_name()?));
        Selection::Checkpoint { former: real().into_iter().chain([self.path.clone()]).collect() }
    }

    /// Moves the directory away, unless the task has left it unused.
    pub(super) fn take_files(&self) -> Option<Staged> {
        self.has_task.store(false, Ordering::Relaxed);
        if is_unused(&self.path) {
            return None;
        }
        let files = self.root.stage();
        fs::rename(&self.path, &files.path).ok()?;
        Some(files)
    }
}

/// The origin of the files of an evicted task that ended so; `None` if they must not be stored at all.
fn origin_after(ending: &Ending) -> Option<Origin> {
    let sigterm = Signal::TERM.as_raw();
    match ending {
        Ending::Done { .. } | Ending::Exited { code: 0 } => Some(Origin::Clean),
        Ending::Failed { .. } | Ending::Exited { code: ..=SIGNAL_EXIT_BASE } => Some(Origin::Error),
        Ending::Exited { code } if *code == SIGNAL_EXIT_BASE + sigterm => Some(Origin::Signal),
        Ending::Signalled { signal } if *signal == sigterm => Some(Origin::Signal),
        _ => None,
    }
}

impl Drop for CheckpointDir {
    fn drop(&mut self) {
        let is_inherited = self.root.tasks_outlive_agent && *self.has_task.get_mut();
        if !is_inherited && let Some(parent) = self.path.parent() {
            let _cleared_at_next_start = self.root.places.release(self.supervisor, parent);
        }
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        let _cleared_at_next_start = self.trash.take_now(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_task_that_exits_with_0_has_certainly_finished_writing() {
        let exits = [0, 1, 143, 137].map(|code| origin_after(&Ending::Exited { code }));
        assert_eq!(exits, [Some(Origin::Clean), Some(Origin::Error), Some(Origin::Signal), None]);
        let signals = [15, 9, 11].map(|signal| origin_after(&Ending::Signalled { signal }));
        assert_eq!(signals, [Some(Origin::Signal), None, None]);
    }
}
