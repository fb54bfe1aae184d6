//! Changes of active runs: suspended or not, parallelism, priority, more pairs.
//!
//! Example: a person suspends a Job with two tasks that run and three that wait. The two go on to their end. The three
//! wait until the person resumes the Job, and its planner adds no others.

use alloc::vec::Vec;

use ringrift_spec::play::threads::ThreadCpus;

use super::check_spec;
use crate::command::{Refusal, Reply};
use crate::event::Event;
use crate::id::{Owner, RunId, WorkId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::queue::item::State;
use crate::queue::why::Reason;
use crate::run::change::{ChangedRun, RunChange};
use crate::run::{Run, RunSpec};

impl Machine {
    /// A caller must not resume a run whose budget is used up, or that of its loop.
    pub(in crate::machine) fn change_run_for_caller(
        &mut self,
        id: &RunId,
        version: Option<u64>,
        change: RunChange,
    ) -> Result<Reply, Refusal> {
        self.active_run(id)?;
        if change.suspended == Some(false) && self.is_suspended(id) {
            self.check_budget(self.paying_run(id))?;
        }
        self.change_run(id, version, change)
    }

    /// Changes an active run. With a `version` only if the run still has that version.
    pub(in crate::machine) fn change_run(
        &mut self,
        id: &RunId,
        version: Option<u64>,
        change: RunChange,
    ) -> Result<Reply, Refusal> {
        let run = self.active_run(id)?;
        let current = run.version;
        if let Some(planned) = version.filter(|planned| *planned != current) {
            return Err(Refusal::StaleRun { run: id.clone(), current, planned });
        }
        let mut spec = run.spec.clone();
        let parallelism = spec.parallelism();
        let priority = spec.priority();
        let before = self.facts.changed_runs.get(id).copied().unwrap_or(ChangedRun {
            suspended: false,
            first_parallelism: parallelism,
            first_priority: priority,
        });
        spec.adjust(change.parallelism.unwrap_or(parallelism), change.priority.unwrap_or(priority));
        if spec.priority() > limits::PRIORITY_MAX {
            return Err(invalid(
                "priority",
                alloc::format!("must be 0 to {}", limits::PRIORITY_MAX),
            ));
        }
        check_spec(&spec).map_err(|refusal| match refusal {
            // In the spec of a gauntlet the field has another name.
            Refusal::Invalid { field: _, problem } => invalid("parallelism", problem),
            other => other,
        })?;
        let suspended = change.suspended.unwrap_or(before.suspended);
        if spec == run.spec && suspended == before.suspended {
            return Ok(Reply::Done);
        }
        let priority = (spec.priority() != priority).then_some(spec.priority());
        if let Some(run) = self.facts.run_mut(id) {
            run.spec = spec;
            run.version += 1;
        }
        self.facts.changed_runs.insert(id.clone(), ChangedRun { suspended, ..before });
        self.change_waiting(id, suspended, priority);
        self.record(Event::RunChanged { run: id.clone(), change });
        Ok(Reply::Done)
    }

    /// Lowers the CPUs of a run's pairs. A pair that a node holds keeps its share.
    pub(in crate::machine) fn reduce_cpus(
        &mut self,
        id: &RunId,
        cpu_milli: u32,
    ) -> Result<Reply, Refusal> {
        if self.active_run(id)?.spec.play().is_none_or(|it| it.demand.cpu_milli <= cpu_milli) {
            return Ok(Reply::Done);
        }
        if let Some(run) = self.facts.run_mut(id)
            && let Some(play) = run.spec.play_mut()
        {
            play.thread_cpus.get_or_insert(ThreadCpus::ReducedFrom(play.demand.cpu_milli));
            play.demand.cpu_milli = cpu_milli;
            run.version += 1;
        }
        for item in self.outstanding_of(id) {
            let Some(item) = self.facts.items.get_mut(&item) else { continue };
            // Its needs decide its class, which `alter` keeps.
            self.index.remove(item);
            self.index.remove_unfinished(item);
            item.request.needs.demand.cpu_milli = cpu_milli;
            self.index.insert_unfinished(item);
            self.index.insert(item);
        }
        Ok(Reply::Done)
    }

    fn outstanding_of(&self, run: &RunId) -> Vec<WorkId> {
        self.index
            .runs
            .get(run)
            .into_iter()
            .flat_map(|it| &it.outstanding)
            .map(|(_, id)| *id)
            .collect()
    }

    /// Gives a gauntlet more pairs. A repeat changes nothing.
    pub(in crate::machine) fn extend(
        &mut self,
        id: &RunId,
        pairs_max: u32,
        owner: Option<&Owner>,
    ) -> Result<Reply, Refusal> {
        let before = self.shared_run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        let is_stopped = self.is_stopped_test(id);
        if before.spec.pairs_max() == pairs_max && self.facts.extended_runs.contains_key(id) {
            if is_stopped && owner.is_none() {
                self.resume_test(id)?;
            }
            return Ok(Reply::Done);
        }
        if let Some(parent) = self.parent_of(id) {
            return Err(invalid(
                "run_id",
                alloc::format!("belongs to {parent}, which sets its pairs"),
            ));
        }
        if let Some(other) = self.facts.owners.get(id).filter(|known| Some(*known) != owner) {
            let problem = alloc::format!("belongs to {other}; raise test.pairsMax in its object");
            return Err(invalid("run_id", problem));
        }
        self.check_room(&before.queue, 0)?;
        let mut run = Run::clone(&before);
        if is_stopped {
            run.outcome = None;
        }
        run.extend(pairs_max).map_err(|error| invalid(error.field, error.problem))?;
        self.replay_stopped(&mut run);
        self.index.remove_run(&before);
        self.index.insert_run(&run, owner.is_some());
        self.facts.runs.insert(id.clone(), run.into());
        self.facts.owners.extend(owner.map(|owner| (id.clone(), owner.clone())));
        self.facts.extended_runs.entry(id.clone()).or_insert(before.spec.pairs_max());
        self.record(Event::RunChanged { run: id.clone(), change: RunChange::default() });
        Ok(Reply::Done)
    }

    /// Brings the waiting items of a run in line with its settings.
    fn change_waiting(&mut self, id: &RunId, suspended: bool, priority: Option<u8>) {
        let now = self.facts.now;
        for id in self.outstanding_of(id) {
            // `alter` lets no item of a suspended run be ready.
            self.alter(id, |item| {
                if let Some(priority) = priority {
                    item.request.priority = priority;
                }
                if !suspended && item.state.is_suspended() {
                    // The suspension gives it no priority.
                    item.state = State::Ready { since: now };
                    if item.request.total_timeout.is_some() {
                        // Its time begins anew.
                        item.created = now;
                    }
                }
            });
        }
    }

    /// Whether this is the spec that the run was submitted with.
    pub(super) fn was_submitted_as(&self, run: &Run, spec: &RunSpec) -> bool {
        let mut first = run.spec.clone();
        if let Some(changed) = self.facts.changed_runs.get(&run.id) {
            first.adjust(changed.first_parallelism, changed.first_priority);
        }
        if let RunSpec::Gauntlet(first) = &mut first
            && self.facts.extended_runs.get(&run.id) == Some(&spec.pairs_max())
        {
            first.stop.pairs_max = spec.pairs_max();
        }
        if let (RunSpec::Job(first), RunSpec::Job(given)) = (&mut first, spec)
            && self.facts.format >= crate::command::FORMAT_WITH_REACTIONS
        {
            // The machine may have added preferences.
            crate::preference::remove(&mut first.needs.capabilities);
            first.needs.capabilities.extend(
                given.needs.capabilities.intersection(&run.spec.needs().capabilities).cloned(),
            );
            // A run from before an upgrade keeps its rule.
            first.task.each.braces = given.task.each.braces;
        }
        if first != *spec && self.facts.format >= crate::command::FORMAT_10 {
            // A run from before an upgrade has no CPUs for its threads.
            first.reserve_threads();
        }
        let mut given = spec.clone();
        if let Some((first, stored)) = first.play_mut().zip(run.spec.play()) {
            first.thread_cpus = stored.thread_cpus;
            if let Some(ThreadCpus::ReducedFrom(cpu_milli)) = stored.thread_cpus {
                first.demand.cpu_milli = cpu_milli;
            }
            given.play_mut().into_iter().for_each(|it| it.adopt_defaults_of(stored));
        }
        first == given
    }

    /// Whether a person has suspended the run.
    #[must_use]
    pub fn is_suspended(&self, run: &RunId) -> bool {
        self.facts.changed_runs.get(run).is_some_and(|changed| changed.suspended)
    }

    /// The reason of a suspended run. If a budget has paused its loop, that is the one to resume.
    pub(in crate::machine) fn suspension_of(&self, run: &RunId) -> Reason {
        let exhausted = self.parent_of(run).filter(|parent| self.is_exhausted_run(parent));
        Reason::Suspended { run: exhausted.unwrap_or(run).clone() }
    }

    /// The reason for which a run gets no new items, whatever the nodes do.
    #[must_use]
    pub fn run_waits(&self, run: &RunId) -> Option<Reason> {
        if self.run(run)?.ended.is_some() {
            return None;
        }
        if self.is_suspended(run) {
            return Some(self.suspension_of(run));
        }
        let awaited = self.facts.awaited_runs.get(run)?;
        let first = awaited.first()?.clone();
        let must_promote =
            self.facts.awaited_tests.get(run).is_some_and(|tests| tests.contains(&first));
        Some(Reason::AfterRun { run: first, others: awaited.len().saturating_sub(1), must_promote })
    }

    /// Items that wait because their run is suspended.
    pub(in crate::machine) fn suspended_items(&self) -> u64 {
        let runs = self.facts.changed_runs.iter().filter(|(_, changed)| changed.suspended);
        let of_run = runs.filter_map(|(run, _)| self.index.runs.get(run));
        let items = of_run.flat_map(|of_run| &of_run.outstanding);
        items.filter(|(_, id)| self.item(*id).is_some_and(|it| it.state.is_suspended())).count()
            as u64
    }
}
