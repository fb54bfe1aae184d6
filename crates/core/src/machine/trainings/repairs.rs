//! Tasks that fail or hang, and the effect of an update on the runs under way.

use alloc::vec::Vec;

use crate::command::{FORMAT_11, Refusal};
use crate::id::RunId;
use crate::machine::Machine;
use crate::machine::items::elapse::has_timed_out;
use crate::plan::item_timeout;
use crate::queue::item::Item;
use crate::run::{Run, RunOutcome, RunSpec};
use crate::time::{Moment, Span};
use crate::training::{Stage, Training, job_of, timeout_of};

/// A task seems to hang after so many times the usual time, and at least a time that covers the start of a large library.
pub(super) const STRAGGLER_FACTOR: u64 = 10;
const STRAGGLER_TIME_MIN: Span = Span::seconds(60);
/// Items of a run that are searched, oldest first.
const ITEMS_SEARCHED_MAX: usize = 256;
const STAGES: [Stage; 5] = [Stage::Init, Stage::Play, Stage::Prepare, Stage::Train, Stage::Gate];

fn running_time(item: &Item, now: Moment) -> Option<Span> {
    Some(now.since(item.state.lease()?.started?))
}

impl Machine {
    pub(super) fn oldest_items(&self, run: &Run) -> impl Iterator<Item = &Item> {
        let items = self.index.runs.get(&run.id).into_iter().flat_map(|it| &it.outstanding);
        items.take(ITEMS_SEARCHED_MAX).filter_map(|(_, id)| self.item(*id))
    }

    /// The median time of a run's finished tasks, or else the time of earlier such tasks.
    fn usual_time(&self, training: &Training, run: &Run) -> Option<Span> {
        if run.spec.play().is_some() {
            let of_others =
                || self.runs_of(training).filter_map(|it| self.usual_time_of_pair(it, 1)).max();
            return self.usual_time_of_pair(run, 1).or_else(of_others);
        }
        if Stage::Prepare.is_of(run.id.as_str()) {
            let earlier =
                self.runs_of(training).filter(|other| Stage::Prepare.is_of(other.id.as_str()));
            return earlier.filter_map(|other| Some(other.ledger.tasks.done.get(&0)?.took)).max();
        }
        let mut times = Vec::from_iter(
            run.ledger.tasks.done.values().take(ITEMS_SEARCHED_MAX).map(|it| it.took),
        );
        times.sort_unstable();
        let is_trainer = Stage::Train.is_of(run.id.as_str());
        times.get(times.len() / 2).copied().or_else(|| {
            training.generations.iter().skip(1).rev().find_map(|it| match (&it.played, it.model) {
                (_, model) if is_trainer => it.lesson.and(model).map(|it| it.cost),
                (played, _) => played
                    .as_ref()
                    .and_then(|it| it.cost.0.checked_div(it.shards.len() as u64))
                    .map(Span),
            })
        })
    }

    /// The oldest task of a run that takes far longer than its siblings.
    pub(super) fn straggler(&self, training: &Training, run: &Run, now: Moment) -> Option<&Item> {
        self.oldest_items(run).find(|item| running_time(item, now) > Some(STRAGGLER_TIME_MIN))?;
        let usual = self.usual_time(training, run)?;
        let limit = Span(usual.0.saturating_mul(STRAGGLER_FACTOR)).max(STRAGGLER_TIME_MIN);
        self.oldest_items(run).find(|item| running_time(item, now) > Some(limit))
    }

    /// Whether a task has failed by its own fault, or hangs. A lost node takes its attempt back, and a slow trainer may have more games.
    pub(super) fn is_failing(&self, training: &Training, run: &Run, now: Moment) -> bool {
        let has_failed = |item: &Item| {
            let time = running_time(item, now);
            u32::from(item.attempts) > u32::from(time.is_some())
                || has_timed_out(item)
                || time.zip(timeout_of(run)).is_some_and(|(time, timeout)| time > timeout)
        };
        run.failures_count > 0
            || self.oldest_items(run).any(has_failed)
            || Stage::of_learning(run.id.as_str()).is_none()
                && self.straggler(training, run, now).is_some()
    }

    /// Gives the newest timeouts to the runs of a Training. Replays of larger shards keep theirs.
    pub(super) fn apply_timeouts(&mut self, id: &RunId) {
        if self.facts.format < FORMAT_11 {
            return;
        }
        let Some(training) = self.facts.trainings.get(id) else { return };
        if training.revision() == 0 {
            return;
        }
        let changed = self.runs_of(training).filter(|run| !has_succeeded(run)).filter_map(|run| {
            let timeout = if run.spec.play().is_some() {
                training.spec.gate.as_ref()?.play.timeout
            } else {
                let mut stages =
                    [Stage::Init, Stage::Prepare, Stage::Train, Stage::Replay].into_iter();
                let stage =
                    stages.find(|stage| stage.is_of(run.id.as_str())).unwrap_or(Stage::Play);
                let own = training.spec_of(stage, training.children.get(&run.id)?.0);
                if stage == Stage::Replay && own.games_per_shard > training.spec.games_per_shard {
                    return None;
                }
                Some(job_of(&training.spec, stage)?.attempt_timeout)
            };
            (timeout != timeout_of(run)).then(|| (run.id.clone(), timeout))
        });
        for (run, timeout) in Vec::from_iter(changed) {
            self.set_timeout(&run, timeout);
        }
    }

    fn set_timeout(&mut self, id: &RunId, timeout: Option<Span>) {
        let Some(run) = self.facts.run_mut(id) else { return };
        match &mut run.spec {
            RunSpec::Job(job) => job.attempt_timeout = timeout.unwrap_or(job.attempt_timeout),
            RunSpec::Gauntlet(it) => it.play.timeout = timeout,
            RunSpec::Tournament(it) => it.play.timeout = timeout,
        }
        run.version += 1;
        let of_item = item_timeout(&run.spec, 0);
        for (_, item) in
            self.index.runs.get(id).map(|it| it.outstanding.clone()).unwrap_or_default()
        {
            self.alter(item, |item| item.request.attempt_timeout = of_item);
        }
    }

    /// Replaces the outdated runs that have failed. New code also replaces all others of a stage that fails.
    pub(super) fn repair_runs(&mut self, id: &RunId) -> Result<(), Refusal> {
        if self.facts.format < FORMAT_11 {
            return Ok(());
        }
        let Some(training) = self.facts.trainings.get(id) else { return Ok(()) };
        let mut replaced = Vec::new();
        for stage in STAGES {
            let first = if stage == Stage::Init { 0 } else { training.settled + 1 };
            let last = if stage == Stage::Init { 1 } else { training.next_generation() };
            let outdated = Vec::from_iter((first..last).filter_map(|number| {
                let run = stage.run(id, number)?;
                let run = self
                    .child(&run, training.children.get(&run)?.1)
                    .filter(|run| !has_succeeded(run))?;
                let old = training.outdated_spec(stage, number, run)?;
                Some((number, run, training.has_new_code(stage, old)))
            }));
            let is_failing =
                outdated.iter().any(|(_, run, _)| self.is_failing(training, run, self.facts.now));
            for (number, run, has_new_code) in outdated {
                if run.ended.is_some()
                    || !run.ledger.tasks.failed.is_empty()
                    || has_new_code && is_failing
                {
                    replaced.push((number, stage));
                }
            }
        }
        replaced.into_iter().try_for_each(|(number, stage)| self.revise_stage(id, number, stage))
    }
}

fn has_succeeded(run: &Run) -> bool {
    matches!(&run.spec, RunSpec::Job(job) if run.ledger.tasks_done == job.completions)
        || matches!(run.outcome, Some(RunOutcome::Verdict(_) | RunOutcome::Standings))
}
