//! Knows the running tasks and the supervisors of their programs, and adds up what each run uses.
//!
//! CPU time belongs to the run that a supervisor has served last. So tasks of a millisecond count without a reading of their
//! own, and so does a player that streams between its tasks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_spec::limits;
use ringrift_system::clock::since_boot;
use ringrift_wire::usage::report::{IdleReport, RunReport};
use ringrift_wire::work::WorkItem;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::phases::{Phase, Phases};
use super::{GpuLoads, history, processes};
use crate::claimed::milli;

/// A task that leaves its GPUs idle for so long is reported. Loading data or compiling kernels may take minutes.
const IDLE_MIN: Duration = Duration::from_secs(300);
/// Runs that follow each other faster on a supervisor share one reading of its CPU time.
const SWITCH_READING_AGE: Duration = Duration::from_millis(50);
/// The end of a task takes a reading if the last one is older, since a persistent program may be killed next.
const END_READING_AGE: Duration = Duration::from_secs(1);
/// The time that a driver's figure covers.
pub(crate) const LOAD_PERIOD: Duration = Duration::from_secs(1);

/// The run that pays for a task, and the task's reservation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskAccount {
    pub(crate) run: Option<String>,
    queue: String,
    reserves_cpus: bool,
    /// The id of each GPU, or else its number, with the reserved thousandths.
    gpus: Vec<(String, u32)>,
    /// Whether its program plays on while files are moved, so that they cost no GPU time.
    streams: bool,
}

impl TaskAccount {
    pub(crate) fn of(item: &WorkItem) -> Self {
        let gpus = item.devices.iter().map(|reserved| {
            let id = reserved.id.clone().unwrap_or_else(|| reserved.device.to_string());
            (id, milli(reserved.part))
        });
        Self {
            run: item.run_id.clone(),
            queue: item.queue.clone(),
            reserves_cpus: item.cpu > 0.0,
            gpus: gpus.collect(),
            streams: item.training.as_ref().is_some_and(|part| part.streams),
        }
    }

    fn devices(&self) -> f64 {
        self.gpus.iter().map(|(_, milli)| f64::from(*milli) / 1_000.0).sum()
    }
}

/// An attempt as the meter knows it.
#[derive(Debug, Clone)]
pub struct Metered {
    pub(crate) work_id: WorkId,
    pub(crate) account: Arc<TaskAccount>,
}

/// A supervisor is measured for as long as it has this.
#[derive(Debug, Default)]
pub(crate) struct ProgramHandle(Arc<()>);

/// The measurements of one node. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Meter {
    state: Arc<Mutex<MeterState>>,
    /// Wakes the sampler.
    pub(crate) activity: Arc<Notify>,
}

#[derive(Debug, Default)]
struct MeterState {
    tasks: BTreeMap<WorkId, RunningTask>,
    /// Tasks with GPUs that have ended since the last load, each with its end.
    ended: Vec<(RunningTask, Duration)>,
    /// By the process id of the supervisor.
    programs: BTreeMap<u32, MeteredProgram>,
    sums: RunSums,
    /// Whether the sampler knows that there is work.
    is_active: bool,
}

/// The use that has yet to be reported, by run and queue.
#[derive(Debug, Default)]
struct RunSums(BTreeMap<(Option<String>, String), RunReport>);

#[derive(Debug)]
struct RunningTask {
    account: Arc<TaskAccount>,
    phases: Phases,
    /// Its GPU time is counted up to here.
    counted: Duration,
    idle_since: Option<Duration>,
    program: Option<TaskProgram>,
}

/// The program of a running task.
#[derive(Debug, Clone)]
pub(crate) struct TaskProgram {
    pub(crate) supervisor: u32,
    pub(crate) since: Duration,
    pub(crate) history: PathBuf,
    pub(crate) gpus: Vec<String>,
}

#[derive(Debug)]
struct MeteredProgram {
    handle: Weak<()>,
    account: Arc<TaskAccount>,
    /// The last reading, and its time.
    cpu: Duration,
    read_at: Duration,
    /// The CPU time since the last sample.
    sampled: Duration,
    /// Whether it has had a task since the last sample.
    was_used: bool,
}

/// A task is measured until this is dropped.
#[derive(Debug)]
pub(crate) struct WatchedTask(Meter, WorkId);

impl Drop for WatchedTask {
    fn drop(&mut self) {
        let mut state = self.0.state();
        if let Some(task) = state.tasks.remove(&self.1)
            && !task.account.gpus.is_empty()
        {
            state.ended.push((task, since_boot()));
        }
    }
}

impl RunSums {
    fn of(&mut self, TaskAccount { run, queue, .. }: &TaskAccount) -> &mut RunReport {
        let empty =
            || RunReport { run_id: run.clone(), queue: queue.clone(), ..RunReport::default() };
        self.0.entry((run.clone(), queue.clone())).or_insert_with(empty)
    }
}

impl RunningTask {
    /// Counts its GPUs up to this time, as if they had had these loads since the last call.
    fn count_gpus(&mut self, loads: Option<&GpuLoads>, until: Duration, sums: &mut RunSums) {
        let from = std::mem::replace(&mut self.counted, until);
        let seconds = until.saturating_sub(from).as_secs_f64();
        let mut known = Vec::new();
        for (id, milli) in &self.account.gpus {
            let Some(percent) = loads.and_then(|loads| loads.get(id)?.percent) else { continue };
            let reserved = seconds * f64::from(*milli) / 1_000.0;
            let sum = sums.of(&self.account);
            sum.gpu_measured_seconds += reserved;
            sum.gpu_busy_seconds += reserved * f64::from(percent.min(100)) / 100.0;
            known.push(percent);
        }
        if known.iter().any(|percent| *percent >= limits::GPU_BUSY_PERCENT_MIN) {
            self.phases.note_load(until.saturating_sub(LOAD_PERIOD));
            self.idle_since = None;
        } else if known.len() == self.account.gpus.len() {
            self.idle_since.get_or_insert(from);
        } else {
            self.idle_since = None;
        }
    }
}

impl MeterState {
    fn note_reading(&mut self, supervisor: u32, cpu: Duration) {
        let Some(program) = self.programs.get_mut(&supervisor) else { return };
        let used = cpu.saturating_sub(program.cpu);
        program.cpu += used;
        program.read_at = since_boot();
        program.sampled += used;
        if !used.is_zero() {
            let sum = self.sums.of(&program.account);
            sum.cpu_busy_seconds += used.as_secs_f64();
            if !program.account.reserves_cpus {
                sum.cpu_unreserved_seconds += used.as_secs_f64();
            }
        }
    }
}

impl Meter {
    fn state(&self) -> MutexGuard<'_, MeterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wake(&self, state: &mut MeterState) {
        if !std::mem::replace(&mut state.is_active, true) {
            self.activity.notify_one();
        }
    }

    /// Begins to measure a task, whose first phase is [`Phase::Transfer`].
    pub(crate) fn watch(&self, work_id: WorkId, account: Arc<TaskAccount>) -> WatchedTask {
        let now = since_boot();
        let phases = Phases::new(now);
        let mut state = self.state();
        if !account.gpus.is_empty()
            && !state.tasks.values().any(|task| !task.account.gpus.is_empty())
        {
            // The sampler must start to follow their load.
            state.is_active = false;
        }
        let task = RunningTask { account, phases, counted: now, idle_since: None, program: None };
        state.tasks.insert(work_id, task);
        self.wake(&mut state);
        WatchedTask(self.clone(), work_id)
    }

    pub(crate) fn enter(&self, work_id: WorkId, phase: Phase) {
        if let Some(task) = self.state().tasks.get_mut(&work_id) {
            task.phases.enter(phase, since_boot());
        }
    }

    /// The new persistent program of this task has read it.
    pub(crate) fn note_first_read(&self, work_id: WorkId) {
        if let Some(task) = self.state().tasks.get_mut(&work_id) {
            task.phases.note_reading(since_boot());
        }
    }

    /// Counts the start-up and the transfers of a task. Those of an unsuccessful one are part of the work that is repeated.
    pub(crate) fn note_success(&self, work_id: WorkId) {
        let state = &mut *self.state();
        let Some(task) = state.tasks.get_mut(&work_id) else { return };
        let devices = task.account.devices();
        if devices > 0.0 {
            task.phases.enter(Phase::Work, since_boot());
            let sum = state.sums.of(&task.account);
            sum.gpu_startup_seconds += devices * task.phases.startup.as_secs_f64();
            if !task.account.streams {
                sum.gpu_transfer_seconds += devices * task.phases.transfers.as_secs_f64();
            }
        }
    }

    /// From now on the CPU time below this supervisor belongs to the task's run. That of an adopted one counts from now.
    pub(crate) fn serve(
        &self,
        supervisor: u32,
        handle: &ProgramHandle,
        is_adopted: bool,
        account: &Arc<TaskAccount>,
    ) {
        let is_known =
            |program: &&MeteredProgram| program.handle.as_ptr() == Arc::as_ptr(&handle.0);
        let known = self.state().programs.get(&supervisor).filter(is_known).map(|program| {
            (&program.account.run, &program.account.queue) == (&account.run, &account.queue)
        });
        let mut first = None;
        match known {
            Some(true) => {}
            Some(false) => self.read_if_older(supervisor, SWITCH_READING_AGE),
            None if is_adopted => first = Some(processes::cpu_below(supervisor)),
            None => first = Some(Duration::ZERO),
        }
        let mut state = self.state();
        if let Some(cpu) = first {
            let program = MeteredProgram {
                handle: Arc::downgrade(&handle.0),
                account: Arc::clone(account),
                cpu,
                read_at: since_boot(),
                sampled: Duration::ZERO,
                was_used: true,
            };
            state.programs.insert(supervisor, program);
        } else if let Some(program) = state.programs.get_mut(&supervisor) {
            program.account = Arc::clone(account);
            program.was_used = true;
        }
        self.wake(&mut state);
    }

    /// The task runs under this supervisor, and has this log.
    pub(crate) fn begin_program(&self, work_id: WorkId, supervisor: u32, log: &Path, phase: Phase) {
        let now = since_boot();
        if let Some(task) = self.state().tasks.get_mut(&work_id) {
            let gpus = task.account.gpus.iter().map(|(id, _)| id.clone()).collect();
            task.program =
                Some(TaskProgram { supervisor, since: now, history: history::beside(log), gpus });
            task.phases.enter(phase, now);
        }
    }

    /// The program has ended or replied.
    pub(crate) fn end_program(&self, work_id: WorkId) {
        let program = self.state().tasks.get_mut(&work_id).and_then(|task| {
            task.phases.enter(Phase::Transfer, since_boot());
            task.program.take()
        });
        if let Some(program) = program {
            self.read_if_older(program.supervisor, END_READING_AGE);
        }
    }

    fn read_if_older(&self, supervisor: u32, age: Duration) {
        let read_at = self.state().programs.get(&supervisor).map(|program| program.read_at);
        if read_at.is_some_and(|at| since_boot().saturating_sub(at) >= age) {
            let cpu = processes::cpu_below(supervisor);
            self.state().note_reading(supervisor, cpu);
        }
    }

    /// Counts the GPU time of all tasks up to now. Returns whether any has a GPU.
    pub(crate) fn count_gpus(&self, loads: Option<&GpuLoads>, now: Duration) -> bool {
        let MeterState { tasks, ended, sums, .. } = &mut *self.state();
        let mut has_gpus = !ended.is_empty();
        for (mut task, end) in ended.drain(..) {
            task.count_gpus(loads, end, sums);
        }
        for task in tasks.values_mut().filter(|task| !task.account.gpus.is_empty()) {
            task.count_gpus(loads, now.max(task.counted), sums);
            has_gpus = true;
        }
        has_gpus
    }

    /// Reads all supervisors that may have worked, which can take milliseconds. Returns the CPU time of each since the last call.
    pub(crate) fn read_programs(&self) -> BTreeMap<u32, Duration> {
        let working = {
            let MeterState { tasks, programs, .. } = &mut *self.state();
            programs.retain(|_, program| program.handle.strong_count() > 0);
            let used = programs.iter().filter(|(_, program)| program.was_used);
            let of_tasks =
                tasks.values().filter_map(|task| Some(task.program.as_ref()?.supervisor));
            std::collections::BTreeSet::from_iter(
                used.map(|(supervisor, _)| *supervisor).chain(of_tasks),
            )
        };
        let mut used = BTreeMap::new();
        for supervisor in working {
            let cpu = processes::cpu_below(supervisor);
            let mut state = self.state();
            state.note_reading(supervisor, cpu);
            if let Some(program) = state.programs.get_mut(&supervisor) {
                let sampled = std::mem::take(&mut program.sampled);
                program.was_used = !sampled.is_zero();
                used.insert(supervisor, sampled);
            }
        }
        used
    }

    pub(crate) fn running_programs(&self) -> Vec<TaskProgram> {
        self.state().tasks.values().filter_map(|task| task.program.clone()).collect()
    }

    /// Whether anything runs. If not, the next task wakes the sampler.
    pub(crate) fn stays_active(&self) -> bool {
        let mut state = self.state();
        state.is_active = !state.tasks.is_empty()
            || !state.ended.is_empty()
            || state.programs.values().any(|program| program.was_used);
        state.is_active
    }

    /// Takes the sums of as many runs as fit into one report.
    pub(super) fn take_sums(&self) -> Vec<RunReport> {
        let sums = &mut self.state().sums.0;
        let taken = std::iter::from_fn(|| sums.pop_first()).take(limits::USAGE_REPORT_ROWS_MAX);
        taken.map(|(_, sum)| sum).collect()
    }

    pub(super) fn idle_tasks(&self, now: Duration) -> Vec<IdleReport> {
        let state = self.state();
        let idle = state.tasks.iter().filter_map(|(work_id, task)| {
            let time =
                Some(now.saturating_sub(task.idle_since?)).filter(|time| *time >= IDLE_MIN)?;
            Some(IdleReport { work_id: work_id.to_string(), seconds: time.as_secs_f64() })
        });
        idle.take(limits::USAGE_REPORT_ROWS_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::usage::GpuLoad;

    fn on_gpus(meter: &Meter, number: u64, gpus: &[(&str, u32)]) -> WatchedTask {
        let gpus = gpus.iter().map(|(id, milli)| ((*id).to_owned(), *milli)).collect();
        let account =
            TaskAccount { run: Some(format!("run-{number}")), gpus, ..TaskAccount::default() };
        let watched = meter.watch(WorkId(number), Arc::new(account));
        meter.state().tasks.values_mut().for_each(|task| task.counted = Duration::ZERO);
        watched
    }

    fn count(meter: &Meter, percent: [Option<u8>; 2], until_seconds: u64) {
        let load = |percent| GpuLoad { percent, memory_mib: None };
        let loads = ["a", "b"].map(str::to_owned).into_iter().zip(percent.map(load)).collect();
        meter.count_gpus(Some(&loads), Duration::from_secs(until_seconds));
    }

    #[test]
    fn a_task_is_busy_for_its_part_of_each_gpu_whose_load_is_known() {
        let meter = Meter::default();
        let _watched = [
            on_gpus(&meter, 1, &[("a", 250)]),
            on_gpus(&meter, 2, &[("a", 1_000), ("b", 1_000)]),
            on_gpus(&meter, 3, &[("b", 1_000)]),
        ];
        count(&meter, [Some(50), None], 8);
        meter.count_gpus(None, Duration::from_secs(20));
        count(&meter, [Some(100), None], 24);
        let sums = meter.take_sums().into_iter();
        let sums =
            sums.map(|sum| (sum.run_id.unwrap(), sum.gpu_measured_seconds, sum.gpu_busy_seconds));
        assert_eq!(Vec::from_iter(sums), [("run-1".into(), 3.0, 2.0), ("run-2".into(), 12.0, 8.0)]);
        assert_eq!(meter.take_sums(), []);
    }

    #[test]
    fn a_task_is_idle_after_five_minutes_in_which_all_its_gpus_are_known_to_be() {
        let meter = Meter::default();
        let _watched = [
            on_gpus(&meter, 1, &[("a", 1_000)]),
            on_gpus(&meter, 2, &[("a", 1_000), ("b", 1_000)]),
        ];
        let idle_at = |percent, seconds| {
            count(&meter, percent, seconds);
            let idle = meter.idle_tasks(Duration::from_secs(seconds)).into_iter();
            Vec::from_iter(idle.map(|idle| format!("{} {}", idle.work_id, idle.seconds))).join(", ")
        };
        assert_eq!(idle_at([Some(9), None], 299), "");
        assert_eq!(idle_at([Some(9), None], 300), "w1 300");
        assert_eq!(idle_at([Some(0), Some(0)], 600), "w1 600, w2 300");
        assert_eq!(idle_at([Some(0), Some(10)], 601), "w1 601");
    }
}
