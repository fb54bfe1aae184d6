//! Runs tasks of a Job again.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::{Refusal, Reply};
use crate::data::{BlobId, DataWord};
use crate::event::Event;
use crate::id::{RunId, WorkId};
use crate::machine::callers::is_kept_for;
use crate::machine::runs::order::DEPENDENCY_FAILED;
use crate::machine::runs::tasks::TaskState;
use crate::machine::state::history::TaskKey;
use crate::machine::{Machine, invalid};
use crate::provenance::CodeVersion;
use crate::run::{JobSpec, Ledger, Run, RunOutcome, RunSpec};

impl Machine {
    pub(in crate::machine) fn retry_lost(
        &mut self,
        id: &RunId,
        index: Option<u32>,
    ) -> Result<Reply, Refusal> {
        let run = self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        if self.facts.trainings.keys().any(|training| is_kept_for(training, id)) {
            return Err(invalid(
                "run_id",
                "belongs to a Training, which replays lost games by itself",
            ));
        }
        let mut lost = Vec::new();
        for (task, blob) in run.written().filter(|(task, _)| index.is_none_or(|only| only == *task))
        {
            if !self.facts.catalog.is_available(blob) && lost.last() != Some(&task) {
                lost.push(task);
            }
        }
        if lost.is_empty() && index.is_some_and(|it| run.ledger.tasks.done.contains_key(&it)) {
            return Ok(Reply::RunRetried { tasks: 0 });
        }
        // The rest of their results would be gone, and no task could start.
        let mut inputs = run.spec.data_words().into_iter().flatten().filter_map(|word| word.blob());
        if let Some(input) =
            inputs.find(|it| !lost.is_empty() && !self.facts.catalog.is_available(*it))
        {
            return Err(invalid(
                "run_id",
                format!("needs {input}, which is lost too; store it again first"),
            ));
        }
        self.retry_run(id, index, &lost)
    }

    pub(in crate::machine) fn retry_from(
        &mut self,
        id: &RunId,
        index: u32,
        checkpoint: Option<BlobId>,
    ) -> Result<Reply, Refusal> {
        self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let unknown = || invalid("index", format!("is {index}, but the run has no such task"));
        let task = self.task(id, index).ok_or_else(unknown)?;
        let key = TaskKey::OfJob(id.clone(), index);
        if let Some(tree) = checkpoint {
            let history = self.facts.history.kept.get(&key);
            if history.is_none_or(|all| all.kept().iter().all(|it| it.tree != tree)) {
                let problem = format!("must be one that `ringrift get {id}/{index}` lists");
                return Err(invalid("checkpoint", problem));
            }
            if !self.facts.catalog.is_available(tree) {
                return Err(invalid(
                    "checkpoint",
                    "is lost; start a node that had it, or choose another",
                ));
            }
        }
        let item = task.work_id.and_then(|id| self.item(id));
        let reply = match task.state {
            TaskState::Failed => self.retry_run(id, Some(index), &[])?,
            TaskState::Cancelled => self.retry_run(id, None, &[])?,
            TaskState::Waiting if item.is_none_or(|it| it.state.lease().is_none()) => {
                // Its old attempt could otherwise return, and go on from a rejected checkpoint.
                if let Some(waiting) = task.work_id {
                    self.facts.lapsed.remove(&waiting);
                    self.close_holdings(waiting, self.facts.now);
                }
                Reply::RunRetried { tasks: 1 }
            }
            TaskState::Waiting | TaskState::Running => {
                return Err(invalid(
                    "index",
                    "is that of a task which a node holds; cancel it first",
                ));
            }
            TaskState::Done => return Err(invalid("index", "is that of a task which is done")),
        };
        Arc::make_mut(&mut self.facts.history.kept)
            .entry(key)
            .and_modify(|it| it.choose(checkpoint));
        self.end_waits_for_holders();
        Ok(reply)
    }

    /// The Job must have ended, so that the number of an item tells which snapshot it ran.
    pub(in crate::machine) fn retry_with(
        &mut self,
        id: &RunId,
        index: Option<u32>,
        upload: BlobId,
    ) -> Result<Reply, Refusal> {
        let run = self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let current = run.spec.program().workspace.upload;
        let refuse = |problem: &str| Err(invalid("upload", problem));
        if current == Some(upload) {
            return self.retry_run(id, index, &[]);
        } else if current.is_none() || run.spec.play().is_some() {
            return refuse(
                "is only for a Job that was submitted with an upload; submit other runs with --again",
            );
        } else if self.facts.owners.contains_key(id) || self.parent_of(id).is_some() {
            return refuse("cannot change: the run belongs to an object or a Training");
        } else if run.ended.is_none() {
            return refuse(
                "cannot change while the run is active; cancel it first, and its done tasks keep their results",
            );
        }
        self.use_data(Ok([DataWord::Input(upload)].into()))?;
        let reply = self.retry_run(id, index, &[])?;
        if let Some(Run { spec: RunSpec::Job(job), ended: None, .. }) = self.facts.run_mut(id) {
            job.task.workspace.upload = Some(upload);
            // A run from format 10 has no record of its first snapshot.
            let code = &mut self.facts.provenance.record_mut(id).code;
            if code.is_empty()
                && let Some(snapshot) = current
            {
                code.push(CodeVersion { snapshot, source: None, first_item: WorkId(0) });
            }
            self.record_code(id);
        }
        Ok(reply)
    }

    /// Lets failed tasks of a Job run again: one, or all. A Job that has ended goes on, also with the tasks
    /// that were cancelled with it. `lost` are done tasks that run again too.
    pub(in crate::machine) fn retry_run(
        &mut self,
        id: &RunId,
        index: Option<u32>,
        lost: &[u32],
    ) -> Result<Reply, Refusal> {
        let run = self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let RunSpec::Job(spec) = &run.spec else {
            if index.is_none() && self.is_stopped_test(id) {
                return self.resume_test(id);
            }
            let problem = "must be a Job; submit a gauntlet or tournament again under another id";
            return Err(invalid("run_id", problem));
        };
        if let Some(index) = index
            && lost.is_empty()
            && !run.ledger.tasks.failed.contains_key(&index)
        {
            return Err(invalid("index", format!("must be that of a failed task, not {index}")));
        }
        let left_failed =
            index.map(|_| run.ledger.tasks_failed.saturating_sub(lost.is_empty().into()));
        self.check_retry(run, spec, left_failed.unwrap_or(0))?;
        let unfinished = match run.outcome {
            None | Some(RunOutcome::Succeeded) => 0,
            Some(_) => spec.completions.saturating_sub(run.ledger.tasks_ended()),
        };
        if unfinished == 0 && run.ledger.tasks.failed.is_empty() && lost.is_empty() {
            return Ok(Reply::RunRetried { tasks: 0 });
        }
        let queue = run.queue.clone();
        self.check_room(&queue, 0)?;
        let owned = self.facts.owners.contains_key(id);
        let Some(run) = self.facts.run_mut(id) else {
            return Err(Refusal::UnknownRun(id.clone()));
        };
        self.index.remove_run(run);
        let before = run.ledger.tasks.bytes;
        lost.iter().for_each(|index| revoke(&mut run.ledger, *index));
        let retried = run.ledger.tasks.retry(index, run.plan.next_task());
        self.index.results.resize(run, before, run.ledger.tasks.bytes);
        reopen(run, retried);
        self.index.insert_run(run, owned);
        let tasks = retried.saturating_add(unfinished);
        self.record(Event::RunRetried { run: id.clone(), tasks });
        Ok(Reply::RunRetried { tasks })
    }

    /// Refuses a retry that would end at once, run a task twice at the same time, or surprise an owner. `others` stay failed.
    fn check_retry(&self, run: &Run, spec: &JobSpec, others: u32) -> Result<(), Refusal> {
        let Ledger { tasks_failed, tasks, .. } = &run.ledger;
        if spec.failures_max.is_some_and(|most| others > most) {
            let problem = format!(
                "must be absent: {others} other tasks have failed, which would end the run again; retry all of them"
            );
            return Err(invalid("index", problem));
        }
        if run.ended.is_none() {
            return Ok(());
        }
        self.check_not_awaited(&run.id)?;
        let has_failed = |id: &RunId| self.run(id).is_none_or(|run| run.ended.is_some());
        let awaited = self.facts.awaited_runs.get(&run.id);
        if matches!(&run.outcome, Some(RunOutcome::Failed { reason, .. }) if reason == DEPENDENCY_FAILED)
            || awaited.is_some_and(|runs| runs.iter().any(has_failed))
        {
            let problem = "did not begin, since a run that it waited for failed; submit it again with --again";
            return Err(invalid("run_id", problem));
        }
        let added = run.plan.next_task();
        let is_kept = u64::from(*tasks_failed) == tasks.failed.len() as u64;
        if added != run.ledger.tasks_settled(added) || !is_kept {
            let problem = "ended when the cluster did not keep single tasks yet; submit it again under another id";
            return Err(invalid("run_id", problem));
        }
        // There are few: each goes when its holder has heard, or when its lease ends.
        let of_run = |id: &WorkId| self.item(*id)?.origin().map(|origin| origin.run == run.id);
        if self.facts.stops.keys().any(|id| of_run(&id) == Some(true)) {
            return Err(Refusal::RunStopping(run.id.clone()));
        }
        Ok(())
    }
}

/// Makes a Job active again, `retried` of whose failed tasks run once more.
fn reopen(run: &mut Run, retried: u32) {
    run.ledger.tasks_failed = run.ledger.tasks_failed.saturating_sub(retried);
    run.failures_count = run.ledger.tasks_failed.into();
    let Run { failures, ledger, .. } = run;
    failures.retain(|fallen| ledger.tasks.failed.contains_key(&fallen.origin.index));
    run.fallen.clear();
    run.version += 1;
    run.ended = None;
    run.outcome = None;
}

/// Counts a done task as failed.
fn revoke(ledger: &mut Ledger, index: u32) {
    if let Some(end) = ledger.tasks.done.remove(&index) {
        ledger.tasks.failed.insert(index, end);
        ledger.tasks_done = ledger.tasks_done.saturating_sub(1);
        ledger.tasks_failed = ledger.tasks_failed.saturating_add(1);
    }
}
