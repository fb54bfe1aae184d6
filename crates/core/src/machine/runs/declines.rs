//! Nodes that cannot set up a run or lack its program. They get none of its items for a while.

use alloc::format;
use alloc::string::String;

use crate::command::{FORMAT_11, Refusal, Reply};
use crate::event::Event;
use crate::id::{NodeId, RunId, Token, WorkId};
use crate::machine::state::facts::Decline;
use crate::machine::{Machine, clip, invalid};
use crate::queue::failure::FailureKind;
use crate::queue::item::{Cause, Item};
use crate::run::{Fallen, JobSpec, Run, RunOutcome, RunSpec};
use crate::time::Span;

impl Machine {
    /// Gives a claim back, and keeps the other items of its run away from the node.
    pub(in crate::machine) fn decline(
        &mut self,
        work_id: WorkId,
        token: Token,
        error: &str,
    ) -> Result<Reply, Refusal> {
        let node = self.heard_from(work_id, token)?.node;
        let origin = self
            .origin_in_active_run(work_id)
            .ok_or_else(|| invalid("work_id", "must be part of a run"))?;
        self.note_left_out(&origin.run, &node, error);
        let decline = Decline { work_id, error: clip(error), at: self.facts.now };
        let of_run = self.facts.declines.entry(origin.run).or_default();
        if of_run.len() >= crate::limits::NODES_MAX {
            of_run.pop_first();
        }
        of_run.insert(node, decline);
        self.release(work_id, token, Span(0))
    }

    /// Forgets the decline of a node that has delivered a result.
    pub(super) fn withdraw_decline(&mut self, run: &RunId, node: &NodeId) {
        if let Some(of_run) = self.facts.declines.get_mut(run)
            && of_run.remove(node).is_some()
            && of_run.is_empty()
        {
            self.facts.declines.remove(run);
        }
    }

    /// Fails a run with the error of its last decline. That item fails too, so that its log can be found.
    pub(in crate::machine) fn fail_declined_run(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        let (reason, items) = match self.active_run(id)?.spec {
            RunSpec::Job(_) => ("TasksFailed", "tasks"),
            RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => ("PairUnplayable", "pairs"),
        };
        let declines = self.facts.declines.remove(id).into_iter().flatten();
        let (node, Decline { work_id, error, at: _ }) = declines
            .max_by_key(|(_, decline)| decline.at)
            .ok_or_else(|| invalid("run", "was declined by no node"))?;
        let message = format!("no node can run its {items}; on {node}: {error}");
        if self.item(work_id).is_some_and(|item| item.state.ended().is_none()) {
            self.stop(work_id);
            self.facts.history.count_start(work_id);
            self.alter(work_id, |item| {
                item.attempts = item.attempts.saturating_add(1);
                item.last_node = Some(node);
            });
            self.mark_dead(work_id, Cause::Final, error);
        }
        if let Some(run) = self.facts.run_mut(id) {
            run.version += 1;
        }
        self.note_stopped_test(id);
        self.end_run(id, RunOutcome::Failed { reason: reason.into(), message });
        Ok(Reply::Done)
    }

    /// Whether a gauntlet or tournament has failed only for lack of a node with its files. Such an end does not depend on
    /// the scores, so the test may go on.
    #[must_use]
    pub fn is_stopped_test(&self, id: &RunId) -> bool {
        self.facts.stopped_tests.contains_key(id)
    }

    fn note_stopped_test(&mut self, id: &RunId) {
        let has_games = self.run(id).is_some_and(|run| run.spec.play().is_some());
        if self.facts.format >= FORMAT_11 && has_games && self.parent_of(id).is_none() {
            let items = self.index.runs.get(id).into_iter().flat_map(|it| &it.outstanding);
            let pairs = items.filter_map(|(_, id)| self.item(*id)?.origin());
            let pairs = pairs.filter(|it| !it.is_copy() && !it.is_trial()).cloned().collect();
            self.facts.stopped_tests.insert(id.clone(), pairs);
        }
    }

    /// Lets the planner add the pairs again that were cancelled when a test stopped.
    pub(super) fn replay_stopped(&mut self, run: &mut Run) {
        let pairs = self.facts.stopped_tests.remove(&run.id).into_iter().flatten();
        run.fallen
            .splice(..0, pairs.map(|origin| Fallen { origin, error: Fallen::STOPPED.into() }));
    }

    pub(super) fn resume_test(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        let before = self.shared_run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        self.check_room(&before.queue, 0)?;
        let mut run =
            Run { ended: None, outcome: None, version: before.version + 1, ..Run::clone(&before) };
        self.replay_stopped(&mut run);
        let tasks = u32::try_from(run.fallen.len()).unwrap_or(u32::MAX).max(1);
        self.index.remove_run(&before);
        self.index.insert_run(&run, self.facts.owners.contains_key(id));
        self.facts.runs.insert(id.clone(), run.into());
        self.record(Event::RunRetried { run: id.clone(), tasks });
        Ok(Reply::RunRetried { tasks })
    }

    /// Names the nodes that get no items of this run at present, with the error of one.
    #[must_use]
    pub fn declines_in_words(&self, run: &RunId) -> Option<String> {
        let mut all =
            self.facts.declines.get(run)?.iter().filter(|(_, it)| it.holds_at(self.facts.now));
        let (node, Decline { error, .. }) = all.next()?;
        Some(match all.count() {
            0 => format!("node {node} is left out: {error}"),
            others => format!("{} nodes are left out; on {node}: {error}", others + 1),
        })
    }

    /// Whether a node has declined an active run.
    #[must_use]
    pub fn has_declines(&self) -> bool {
        !self.facts.declines.is_empty()
    }

    /// Whether a missing program fails only this item: each task has its own, or the Job retries such failures.
    #[must_use]
    pub fn starts_separately(&self, id: WorkId) -> bool {
        let run = self.item(id).and_then(Item::origin).and_then(|origin| self.run(&origin.run));
        let Some(RunSpec::Job(JobSpec { task, .. })) = run.map(|run| &run.spec) else {
            return false;
        };
        let mut texts = task.argv.first().into_iter().chain(task.env.get("PATH"));
        task.retry_on.contains(&FailureKind::Start) || texts.any(|text| text.contains('{'))
    }
}
