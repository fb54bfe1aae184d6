//! Blames a full pod on its largest task: `docs/design/kubernetes.md`.
//!
//! At the memory limit the kernel may kill the whole container, which looks like a lost node. So a thread ends the largest task
//! shortly before. Since the kernel may be faster, it first leaves the note of that task in a file for the next runner.

mod gauge;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{fs, io, thread};

use gauge::MemoryGauge;
pub(crate) use gauge::{MemoryLevel, resident as resident_bytes};
use tokio_util::sync::CancellationToken;

use super::Ending;

/// Free bytes at which a task is ended. An automatic pool adds twice as much to the reservations of its tasks.
const MARGIN_MAX: u64 = 64 << 20;
/// Free bytes that a task can take while the thread waits for a CPU.
const RISK_MAX: u64 = 512 << 20;
/// Several threads together touch new pages at about this rate.
const GROWTH_BYTES_PER_MS: u64 = 4 << 20;
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// The watch over a pod's memory. Its thread ends with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct PodMemory {
    state: Arc<PodState>,
    thread: thread::Thread,
}

#[derive(Debug)]
struct PodState {
    gauge: MemoryGauge,
    /// The kills by the kernel that were blamed on a task.
    kills: AtomicU64,
    /// By the process of their supervisor.
    tasks: Mutex<BTreeMap<u32, Arc<PodTask>>>,
}

#[derive(Debug)]
struct PodTask {
    note: Vec<u8>,
    must_end: CancellationToken,
}

/// A task is watched until this is dropped.
pub(super) struct MemoryWatch<'a> {
    state: &'a PodState,
    supervisor: u32,
    task: Arc<PodTask>,
}

impl PodMemory {
    /// While the pod is nearly full, the file `suspect` has the note of its largest task.
    pub(crate) fn start(limit_mib: u32, suspect: PathBuf) -> io::Result<Self> {
        let gauge = MemoryGauge::find(Path::new("/sys/fs/cgroup"), limit_mib);
        let state =
            Arc::new(PodState { kills: gauge.kills().into(), gauge, tasks: Mutex::default() });
        let weak = Arc::downgrade(&state);
        let builder = thread::Builder::new().name("pod-memory".to_owned());
        let thread = builder.spawn(move || keep_watching(&weak, &suspect))?.thread().clone();
        Ok(Self { state, thread })
    }

    pub(super) fn level(&self) -> MemoryLevel {
        self.state.gauge.level()
    }

    pub(super) fn watch(&self, supervisor: u32, note: &[u8]) -> MemoryWatch<'_> {
        let task = Arc::new(PodTask { note: note.to_vec(), must_end: CancellationToken::new() });
        self.state.tasks().insert(supervisor, Arc::clone(&task));
        self.thread.unpark();
        MemoryWatch { state: &self.state, supervisor, task }
    }
}

impl PodState {
    fn tasks(&self) -> MutexGuard<'_, BTreeMap<u32, Arc<PodTask>>> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A task that is being ended stays the largest, so that no second one is ended while its memory is freed.
    fn largest(&self) -> Option<Arc<PodTask>> {
        let tasks = self.tasks().clone();
        let has_choice = tasks.len() > 1;
        let largest = tasks.into_iter().max_by_key(|(supervisor, task)| {
            (task.must_end.is_cancelled(), has_choice.then(|| gauge::resident(*supervisor)))
        });
        largest.map(|(_, task)| task)
    }
}

impl MemoryWatch<'_> {
    /// Completes when the task must end.
    pub(super) async fn filled(&self) {
        self.task.must_end.cancelled().await;
    }

    /// Whether the kernel has caused this ending. With cgroup v1 it kills single processes, which a shell reports as 137.
    pub(super) fn is_kill(&self, ending: &Ending) -> bool {
        let PodState { gauge, kills, tasks: _ } = self.state;
        let blame = |blamed| (blamed < gauge.kills()).then_some(blamed + 1);
        matches!(
            ending,
            Ending::Signalled { signal: 9 } | Ending::Exited { code: 137 } | Ending::Lost
        ) && kills.try_update(Ordering::Relaxed, Ordering::Relaxed, blame).is_ok()
    }
}

impl Drop for MemoryWatch<'_> {
    fn drop(&mut self) {
        let mut tasks = self.state.tasks();
        // The supervisor may have its next task already.
        if tasks.get(&self.supervisor).is_some_and(|task| Arc::ptr_eq(task, &self.task)) {
            tasks.remove(&self.supervisor);
        }
    }
}

fn keep_watching(state: &Weak<PodState>, file: &Path) {
    let mut recorded: Option<Arc<PodTask>> = None;
    while let Some(state) = state.upgrade() {
        if recorded.is_none() && state.tasks().is_empty() {
            thread::park_timeout(PAUSE_MAX);
            continue;
        }
        let MemoryLevel { used, limit } = state.gauge.level();
        let room = limit.saturating_sub(used);
        let suspect = if room < RISK_MAX.min(limit / 2) { state.largest() } else { None };
        if suspect.as_ref().map(Arc::as_ptr) != recorded.as_ref().map(Arc::as_ptr) {
            let written = match &suspect {
                Some(task) => fs::write(file, &task.note),
                None => fs::remove_file(file),
            };
            if let Err(error) = written {
                tracing::warn!(%error, "cannot record the largest task of this pod");
            }
        }
        recorded = suspect;
        // The task that filled the pod may have ended since the first reading, and left another one as the largest.
        let used = if recorded.is_some() { used.min(state.gauge.level().used) } else { used };
        let spare = limit.saturating_sub(used).saturating_sub(MARGIN_MAX.min(limit / 16));
        if spare == 0
            && let Some(task) = &recorded
        {
            task.must_end.cancel();
        }
        thread::sleep(
            Duration::from_millis(spare / GROWTH_BYTES_PER_MS).clamp(PAUSE_MIN, PAUSE_MAX),
        );
    }
}
