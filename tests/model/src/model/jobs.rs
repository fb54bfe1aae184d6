//! The model's tasks of Jobs. A Job has so few that the limit on waiting tasks never holds a step back.

use ringrift_core::data::BlobId;
use ringrift_core::event::Event;
use ringrift_core::fixtures::task;
use ringrift_core::id::RunId;
use ringrift_core::machine::TaskState;
use ringrift_core::queue::item::{NewItem, Origin, Payload};
use ringrift_core::run::packing::PackedTask;
use ringrift_core::run::{RunOutcome, RunSpec};
use ringrift_core::time::Span;

use super::runs::failed;
use super::{Answer, By, INVALID, Model, Row, RunRow, Standing};

#[derive(Debug, Clone, Default)]
pub(crate) struct TaskRow {
    /// Done or failed, and the item.
    pub(super) end: Option<(TaskState, Option<u64>)>,
    pub(super) replay: u16,
    pub(crate) result: Option<String>,
    pub(super) output: Option<BlobId>,
}

/// Empty for other runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct Job {
    pub(crate) tasks: Vec<TaskRow>,
    /// The steps have come to this task.
    next: u32,
    pub(super) input: Option<BlobId>,
    writes: bool,
}

impl Job {
    pub(super) fn of(spec: &RunSpec) -> Self {
        let RunSpec::Job(spec) = spec else { return Self::default() };
        let word = |prefix| spec.task.argv.iter().find_map(|it| it.strip_prefix::<&str>(prefix));
        Self {
            tasks: vec![TaskRow::default(); spec.completions as usize],
            next: 0,
            input: word("ringrift-data:")
                .and_then(|it| it.parse().ok())
                .or(spec.task.workspace.upload),
            writes: word("ringrift-output:").is_some(),
        }
    }

    pub(super) fn finish(&mut self, index: u32, item: u64, text: &str) {
        let task = &mut self.tasks[index as usize];
        task.end = Some((TaskState::Done, Some(item)));
        task.result = Some(text.into());
        task.output =
            if self.writes { text.split('"').find_map(|word| word.parse().ok()) } else { None };
    }
}

impl RunRow {
    pub(super) fn part(&self, work_type: &str, matchup: u16, index: u32, replay: u16) -> NewItem {
        NewItem {
            queue: self.queue.parse().expect("a name"),
            priority: self.priority,
            payload: Payload::OfRun(Origin { run: self.id.clone(), matchup, index, replay }),
            ..task(work_type)
        }
    }
}

impl Model {
    /// The state of a task and its item.
    pub(crate) fn task(&self, run: &RunRow, index: u32) -> Option<(TaskState, Option<u64>)> {
        let end = run.job.tasks.get(index as usize)?.end;
        let row = self.parts(&run.id, 0, index).first().map(|at| &self.rows[*at]);
        let state = match row.map(|row| &row.standing) {
            Some(Standing::Held { started: Some(_), .. }) => TaskState::Running,
            None if run.outcome.is_some() => TaskState::Cancelled,
            _ => TaskState::Waiting,
        };
        end.or(Some((state, row.map(|row| row.id))))
    }

    pub(super) fn step_job(&mut self, at: usize, most: u32) -> Answer {
        let run = self.runs[at].clone();
        let RunSpec::Job(spec) = &run.spec else { return INVALID };
        let (done, dead) = run.tasks;
        let is_over =
            done + dead == spec.completions || spec.failures_max.is_some_and(|it| dead > it);
        let open = (0..spec.completions).filter(|it| run.job.tasks[*it as usize].end.is_none());
        let (mut due, out): (Vec<_>, Vec<_>) =
            open.partition(|it| self.parts(&run.id, 0, *it).is_empty());
        let limit = self.lanes.get(&run.queue).and_then(|lane| lane.settings.max_queued);
        let space = u64::from(limit.unwrap_or(u32::MAX)).saturating_sub(self.queued(&run.queue));
        let room = space.min(most.into()).min(u64::from(spec.parallelism) - out.len() as u64);
        let rests = is_over || run.suspended || !run.after.is_empty();
        let room = if rests { 0 } else { usize::try_from(room).expect("few") };
        due.truncate(room);
        if due.is_empty() && run.fallen.is_empty() && !is_over {
            return Answer::Done;
        }
        let time = spec.attempt_timeout.0;
        let grace = spec.task.grace.unwrap_or_default().0;
        let items = due.iter().map(|index| NewItem {
            needs: spec.needs.clone(),
            attempts_max: spec.attempts_max,
            attempt_timeout: Span(time + (time / 9).min(4_000) + grace),
            ..run.part("process", 0, *index, run.job.tasks[*index as usize].replay)
        });
        self.enqueue(&Vec::from_iter(items), By::Planner);
        let next =
            if due.len() < room { spec.completions } else { due.last().map_or(0, |it| it + 1) };
        self.runs[at].job.next = run.job.next.max(next);
        self.runs[at].version += 1;
        self.runs[at].fallen.clear();
        if is_over {
            self.end_run(at, if dead == 0 { RunOutcome::Succeeded } else { failed("TasksFailed") });
        }
        Answer::Done
    }

    pub(super) fn cancel_task(&mut self, at: usize, index: u32) -> Answer {
        match self.task(&self.runs[at], index) {
            None => return INVALID,
            Some((_, Some(item))) => return self.cancel(item),
            Some((TaskState::Waiting, None)) => {
                let run = &mut self.runs[at];
                let task = &mut run.job.tasks[index as usize];
                task.end = Some((TaskState::Failed, None));
                let origin = Origin { run: run.id.clone(), matchup: 0, index, replay: task.replay };
                run.count_failure(origin);
            }
            Some((_, None)) => {}
        }
        Answer::Done
    }

    pub(super) fn retry(&mut self, at: usize, only: Option<u32>, also_lost: bool) -> Answer {
        if only.is_none() && self.runs[at].stopped.is_some() {
            return self.resume_test(at);
        }
        let run = &self.runs[at];
        let RunSpec::Job(spec) = &run.spec else { return INVALID };
        let mut again = vec![];
        let mut left = run.tasks;
        for (index, task) in
            (0..).zip(&run.job.tasks).filter(|it| only.is_none_or(|only| only == it.0))
        {
            let is_lost = task.output.is_some_and(|it| !self.data.is_available(it));
            match task.end {
                Some((TaskState::Failed, _)) => left.1 -= 1,
                Some(_) if also_lost && is_lost => left.0 -= 1,
                Some(_) if also_lost && only.is_some() => return Answer::Retried(0),
                _ => continue,
            }
            again.push(index);
        }
        if left.0 < run.tasks.0 && run.job.input.is_some_and(|it| !self.data.is_available(it)) {
            return INVALID;
        }
        if only.is_some() && (again.is_empty() || spec.failures_max.is_some_and(|it| left.1 > it)) {
            return INVALID;
        }
        let mut tasks = u32::try_from(again.len()).expect("few");
        if run.outcome.is_some() {
            if let Some(refused) = self.refusal_to_reopen(run) {
                return refused;
            }
            tasks += spec.completions - run.tasks.0 - run.tasks.1;
        }
        if tasks == 0 {
            return Answer::Retried(0);
        }
        if !self.has_queue(&run.queue) {
            return Answer::Refused("UnknownQueue");
        }
        let run = &mut self.runs[at];
        for index in again {
            let task = &mut run.job.tasks[index as usize];
            self.reached.extend(task.output.map(|_| "a lost output"));
            let replay = task.replay + u16::from(index < run.job.next);
            *task = TaskRow { replay, ..TaskRow::default() };
        }
        run.outcome = None;
        run.tasks = left;
        run.failures = left.1.into();
        run.version += 1;
        run.fallen.clear();
        self.tell(Event::RunRetried { run: self.runs[at].id.clone(), tasks });
        Answer::Retried(tasks)
    }

    fn refusal_to_reopen(&self, run: &RunRow) -> Option<Answer> {
        let is_active =
            |id: &RunId| self.runs.iter().any(|it| it.id == *id && it.outcome.is_none());
        let can_begin =
            run.outcome != Some(failed("DependencyFailed")) && run.after.iter().all(is_active);
        // In format 1 a Job does not know which of its tasks have ended.
        if run.owned || !can_begin || self.format < 2 && run.tasks != (0, 0) {
            return Some(INVALID);
        }
        let stopped = self.rows.iter().filter(|row| self.stops.iter().any(|it| it.id == row.id));
        let is_stopping = stopped.filter_map(Row::origin).any(|part| part.run == run.id);
        is_stopping.then_some(Answer::Refused("RunStopping"))
    }

    pub(super) fn retry_from(&mut self, at: usize, index: u32, tree: Option<BlobId>) -> Answer {
        let key = (Some(self.runs[at].id.clone()), index.into());
        let mut kept = self.histories.iter().filter(|it| it.key == key).flat_map(|it| &it.kept);
        if tree.is_some_and(|tree| kept.all(|it| it.tree != tree) || !self.data.is_available(tree))
        {
            return INVALID;
        }
        let is_held = |item| self.rows.iter().any(|row| Some(row.id) == item && row.is_held());
        let answer = match self.task(&self.runs[at], index) {
            Some((TaskState::Failed, _)) => self.retry(at, Some(index), false),
            Some((TaskState::Cancelled, _)) => self.retry(at, None, false),
            Some((TaskState::Waiting, item)) if !is_held(item) => {
                self.lapsed.retain(|id, _| Some(*id) != item);
                Answer::Retried(1)
            }
            _ => INVALID,
        };
        if let Answer::Retried(_) = answer {
            self.histories.iter_mut().filter(|it| it.key == key).for_each(|it| it.choose(tree));
            self.wake("a wake-up by a choice");
        }
        answer
    }

    pub(super) fn pack_results(&mut self, at: usize, blob: BlobId, tasks: &[PackedTask]) -> Answer {
        if !self.data.touch(blob, self.now) {
            return INVALID;
        }
        let mut offset = 0;
        for PackedTask { index, work_id, bytes } in tasks {
            if let Some(task) = self.runs[at].job.tasks.get_mut(*index as usize)
                && task.end == Some((TaskState::Done, Some(work_id.0)))
            {
                task.result = Some(format!(r#"{{"ringrift-result":"{blob}:{offset}:{bytes}"}}"#));
                task.output = Some(blob);
                self.reached.push("a packed result");
            }
            offset += bytes;
        }
        Answer::Done
    }
}
