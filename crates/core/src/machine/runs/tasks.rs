//! The tasks of Jobs: how each ended, and how callers see them.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use crate::command::{Command, FORMAT_10, FORMAT_WITH_TASKS, Refusal, Reply};
use crate::id::{NodeId, RunId, WorkId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::queue::item::{Item, Origin};
use crate::run::tasks::{TaskEnd, has_own_result};
use crate::run::{Run, RunOutcome, RunSpec};
use crate::time::{Moment, Span};

/// The error of a part of a run that somebody cancelled.
pub(in crate::machine) const CANCELLED: &str = "cancelled by request";

/// The error of a task whose result or error exceeds [`limits::TASK_ENDS_BYTES_MAX`].
const NO_ROOM: &str = "the cluster has no room left for the result or error of this task; write large results to files, \
                       or retry when other runs have ended";

/// So many tasks of a Job may wait for each one that a node holds.
const WAITING_PER_CLAIMED_MAX: u64 = 3;

/// The state of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskState {
    /// It waits for a worker, or for its turn in the run.
    Waiting,
    /// A worker has started it.
    Running,
    /// It ended well.
    Done,
    /// It failed for good. It runs again if somebody retries it.
    Failed,
    /// Its run ended before it did.
    Cancelled,
}

/// A task of a Job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobTask<'a> {
    /// Its index, from 0.
    pub index: u32,
    /// Its state.
    pub state: TaskState,
    /// Its last work item; `None` if it has none yet.
    pub work_id: Option<WorkId>,
    /// The node that ran it last.
    pub node: Option<&'a NodeId>,
    /// Attempts that were started.
    pub attempts: u32,
    /// The time of its last attempt.
    pub took: Option<Span>,
    /// The result as JSON text, or the last error.
    pub text: Option<&'a str>,
}

/// Some tasks of a Job, by index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskPage<'a> {
    /// The tasks.
    pub tasks: Vec<JobTask<'a>>,
    /// The index at which the next page begins; `None` on the last page.
    pub next: Option<u32>,
}

/// The bounds of a page of tasks.
#[derive(Debug, Clone, Copy)]
pub struct PageBounds {
    /// The first index.
    pub from: u32,
    /// The largest number of tasks.
    pub tasks: usize,
    /// The page ends after this number of bytes of text.
    pub bytes: usize,
}

impl Machine {
    /// Records the result of a task. If there is no room for it, the task fails.
    pub(super) fn credit_task(
        &mut self,
        id: WorkId,
        run: &RunId,
        begun: Option<Moment>,
        result: &str,
    ) {
        if self.facts.format >= FORMAT_10
            && !self.make_room_for_task(run, result)
            && has_own_result(result)
        {
            return self.fail_part(id, begun, NO_ROOM.into());
        }
        if let Some(run) = self.facts.run_mut(run) {
            run.ledger.tasks_done = run.ledger.tasks_done.saturating_add(1);
            run.version += 1;
        }
        self.keep_task(id, begun, result, true);
    }

    /// Keeps the end of a task. `begun` is the start of its last attempt, `text` its result or error.
    pub(in crate::machine) fn keep_task(
        &mut self,
        id: WorkId,
        begun: Option<Moment>,
        text: &str,
        is_done: bool,
    ) {
        if self.facts.format < FORMAT_WITH_TASKS {
            return;
        }
        let of_run = self.item(id).and_then(Item::origin).map(|origin| origin.run.clone());
        let has_room = of_run.is_some_and(|run| self.make_room_for_task(&run, text));
        if let Some((origin, end)) = self.end_of(id, begun, if has_room { text } else { "" }) {
            self.keep_end(&origin.run, origin.index, end, is_done);
        }
    }

    fn end_of(&self, id: WorkId, begun: Option<Moment>, text: &str) -> Option<(Origin, TaskEnd)> {
        let item = self.item(id)?;
        let at = self.facts.now;
        let origin = item.origin()?.clone();
        let end = TaskEnd {
            work_id: id,
            replay: origin.replay,
            node: item.last_node.clone(),
            attempts: item.attempts.into(),
            took: begun.map_or(Span(0), |begun| at.since(begun)),
            at,
            text: text.into(),
        };
        Some((origin, end))
    }

    fn keep_end(&mut self, id: &RunId, index: u32, end: TaskEnd, is_done: bool) {
        if let Some(run) = self.facts.run_mut(id) {
            let before = run.ledger.tasks.bytes;
            run.ledger.tasks.end(index, end, is_done);
            self.index.results.resize(run, before, run.ledger.tasks.bytes);
        }
    }

    /// The step that may follow the result of this item in the same log entry. A Job with a small parallelism adds tasks only
    /// when others end, so its nodes would be idle until the planner's own entry. It cannot have too many tasks that wait.
    /// Small is at most 64, or at most three times its tasks that are claimed and not started.
    #[must_use]
    pub fn step_after(&self, id: WorkId) -> Option<Command> {
        let run = self.run(&self.item(id)?.origin()?.run)?;
        let RunSpec::Job(spec) = &run.spec else { return None };
        let (_waiting, claimed) = self.waiting_and_claimed(run);
        let is_due = self.facts.format >= FORMAT_WITH_TASKS
            && u64::from(spec.parallelism)
                <= limits::JOB_WAITING_FEW.max(claimed * WAITING_PER_CLAIMED_MAX)
            && run.plan.next_task() < spec.completions;
        is_due.then(|| Command::StepJob { run: run.id.clone(), most: spec.parallelism })
    }

    /// Returns whether the end of a task with this text has room, after older runs have gone for it.
    fn make_room_for_task(&mut self, id: &RunId, text: &str) -> bool {
        let pool: Option<Box<str>> = self.run(id).and_then(|run| run.spec.pool()).map(Box::from);
        self.make_room(pool.as_deref(), limits::TASK_END_BYTES.saturating_add(text.len() as u64))
    }

    /// A task that was cancelled with its run is added again if somebody retries the run.
    pub(in crate::machine) fn keep_cancelled_task(&mut self, id: WorkId) {
        if self.facts.format < FORMAT_WITH_TASKS {
            return;
        }
        let Some((origin, end)) = self.end_of(id, self.item(id).and_then(begun), "") else {
            return;
        };
        let keeps_log = self.facts.format >= FORMAT_10 && end.node.is_some();
        if let Some(run) = self.facts.run_mut(&origin.run)
            && matches!(run.spec, RunSpec::Job(_))
        {
            run.ledger.tasks.again.insert(origin.index, origin.replay.saturating_add(1));
            if keeps_log {
                let before = run.ledger.tasks.bytes;
                run.ledger.tasks.cancel(origin.index, end);
                self.index.results.resize(run, before, run.ledger.tasks.bytes);
            }
        }
    }

    /// Cancels a task, whether it has a work item or not.
    pub(in crate::machine) fn cancel_task(
        &mut self,
        id: &RunId,
        index: u32,
    ) -> Result<Reply, Refusal> {
        self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let Some(JobTask { work_id, state, .. }) = self.task(id, index) else {
            return Err(invalid("index", format!("is {index}, but the run has no such task")));
        };
        match (work_id, state) {
            (_, TaskState::Cancelled) | (None, TaskState::Failed) => return Ok(Reply::Done),
            (Some(item), _) => return self.cancel(item),
            (None, TaskState::Waiting | TaskState::Running | TaskState::Done) => {}
        }
        let run = self.active_run(id)?;
        let replay = run.ledger.tasks.again.get(&index).copied();
        if replay.is_none() && index < run.plan.next_task() {
            return Err(invalid(
                "index",
                "is a task that ended when the cluster did not keep single tasks yet",
            ));
        }
        if let Some(run) = self.facts.run_mut(id) {
            run.ledger.tasks.again.remove(&index);
        }
        let replay = replay.unwrap_or(0);
        let text =
            if self.make_room_for_task(id, CANCELLED) { CANCELLED.into() } else { Box::default() };
        let work_id = TaskEnd::NO_ITEM;
        let at = self.facts.now;
        let end = TaskEnd { work_id, replay, node: None, attempts: 0, took: Span(0), at, text };
        self.keep_end(id, index, end, false);
        self.count_failure(Origin { run: id.clone(), matchup: 0, index, replay }, CANCELLED.into());
        Ok(Reply::Done)
    }

    pub(super) fn check_not_awaited(&self, id: &RunId) -> Result<(), Refusal> {
        let Some(owner) = self.facts.owners.get(id) else { return Ok(()) };
        let problem = format!("is kept for {owner}, which has yet to learn how it ended");
        Err(invalid("run_id", problem))
    }

    /// Forgets an ended run with its results. Its id can then be used again.
    pub(in crate::machine) fn forget_run(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        let Some(run) = self.run(id) else {
            // A run that was dropped earlier may still block its id.
            let was_known = self.free_past_run(id);
            return if was_known { Ok(Reply::Done) } else { Err(Refusal::UnknownRun(id.clone())) };
        };
        if run.ended.is_none() {
            return Err(invalid("run_id", "must be a run that has ended; cancel it first"));
        }
        self.check_not_awaited(id)?;
        self.drop_run(id);
        // Dropping a run blocks its id.
        self.free_past_run(id);
        Ok(Reply::Done)
    }

    /// Tasks of a Job that are `wanted`, by index. Looks at a bounded number of them, so a page may have
    /// fewer than asked for, or none, and still be followed by another. `None` if there is no such Job.
    #[must_use]
    pub fn tasks(
        &self,
        id: &RunId,
        bounds: PageBounds,
        wanted: impl Fn(TaskState) -> bool,
    ) -> Option<TaskPage<'_>> {
        let run = self.run(id)?;
        let RunSpec::Job(spec) = &run.spec else { return None };
        let outstanding = self.outstanding_tasks(id);
        let PageBounds { from, tasks: most, bytes: mut room } = bounds;
        let end = from.saturating_add(limits::TASKS_SCANNED_MAX).min(spec.completions);
        let mut tasks = Vec::new();
        let mut at = from;
        while at < end && tasks.len() < most && room > 0 {
            let task = self.task_of(run, &outstanding, at);
            if wanted(task.state) {
                room = room.saturating_sub(task.text.map_or(0, str::len).max(1));
                tasks.push(task);
            }
            at += 1;
        }
        Some(TaskPage { tasks, next: (at < spec.completions).then_some(at) })
    }

    /// One task of a Job; `None` if there is no such task.
    #[must_use]
    pub fn task(&self, id: &RunId, index: u32) -> Option<JobTask<'_>> {
        let bounds = PageBounds { from: index, tasks: 1, bytes: 1 };
        let page = self.tasks(id, bounds, |_any| true)?;
        page.tasks.into_iter().next()
    }

    fn outstanding_tasks(&self, id: &RunId) -> BTreeMap<u32, &Item> {
        let of_run = self.index.runs.get(id);
        let items = of_run.into_iter().flat_map(|of_run| &of_run.outstanding);
        let items = items.filter_map(|(_, item)| self.item(*item));
        items.filter_map(|item| Some((item.origin()?.index, item))).collect()
    }

    fn task_of<'a>(
        &'a self,
        run: &'a Run,
        outstanding: &BTreeMap<u32, &'a Item>,
        index: u32,
    ) -> JobTask<'a> {
        let tasks = &run.ledger.tasks;
        let ended = |end: &'a TaskEnd, state| JobTask {
            index,
            state,
            work_id: Some(end.work_id).filter(|id| *id != TaskEnd::NO_ITEM),
            node: end.node.as_ref(),
            attempts: end.attempts,
            took: Some(end.took),
            text: Some(&*end.text).filter(|text| !text.is_empty()),
        };
        if let Some(end) = tasks.done.get(&index) {
            return ended(end, TaskState::Done);
        }
        if let Some(end) = tasks.failed.get(&index) {
            let task = ended(end, TaskState::Failed);
            return JobTask { text: task.text.or(Some(NO_ROOM)), ..task };
        }
        if let Some(item) = outstanding.get(&index) {
            let begun = begun(item);
            return JobTask {
                index,
                state: if begun.is_some() { TaskState::Running } else { TaskState::Waiting },
                work_id: Some(item.id),
                node: item.last_node.as_ref(),
                attempts: item.attempts.into(),
                took: begun.map(|begun| self.facts.now.since(begun)),
                text: item.last_error.as_deref(),
            };
        }
        if run.ended.is_some()
            && let Some(end) = tasks.cancelled.get(&index)
        {
            return ended(end, TaskState::Cancelled);
        }
        let state = match run.outcome {
            None => TaskState::Waiting,
            // It ended in format 1, which did not keep single tasks.
            Some(RunOutcome::Succeeded) => TaskState::Done,
            Some(_) => TaskState::Cancelled,
        };
        JobTask { index, state, work_id: None, node: None, attempts: 0, took: None, text: None }
    }
}

/// The start of the attempt that runs; `None` if none does.
pub(in crate::machine) fn begun(item: &Item) -> Option<Moment> {
    item.state.lease()?.started
}
