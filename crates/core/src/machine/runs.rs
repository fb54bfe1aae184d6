//! Runs: submission, planner steps, the ledger, the end.

pub(super) mod batches;
mod changes;
mod children;
mod copies;
mod declines;
mod order;
mod outputs;
mod pins;
mod provenance;
mod retry;
pub(super) mod tasks;

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

pub(super) use self::order::Awaited;
use super::items::admission::Source;
use super::{Machine, clip, invalid};
use crate::command::{FORMAT_10, FORMAT_WITH_TASKS, PairResult, Refusal, Reply, WorkResult};
use crate::event::Event;
use crate::id::{Owner, QueueName, RunId, WorkId};
use crate::limits;
use crate::machine::state::index::results::{self, ResultRoom};
use crate::plan::plan;
use crate::queue::item::{Lease, NewItem, Origin, Payload};
use crate::run::report::RunKind;
use crate::run::trial::Trial;
use crate::run::{
    Advance, Fallen, Ledger, Pair, Pairs, PlanState, Run, RunOutcome, RunSpec, ScoredGame,
};
use crate::time::Moment;

impl Machine {
    /// Registers a run. Submitting the same spec again, for the same queue and under the same id, adds no
    /// new run. A run that was forgotten, or disowned before it was submitted, does not start again.
    pub(super) fn submit_run(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        owner: Option<&Owner>,
        awaited: Awaited<'_>,
    ) -> Result<Reply, Refusal> {
        if let Some(known) = self.facts.runs.get(id) {
            let is_same = known.queue == *queue
                && self.was_submitted_as(known, spec)
                && self.requires_promotions(known, awaited.tests);
            return if is_same {
                Ok(Reply::RunAccepted { fresh: false })
            } else {
                Err(Refusal::RunConflict(id.clone()))
            };
        }
        if self.index.past_runs.contains_key(id) {
            return Err(Refusal::RunEnded(id.clone()));
        }
        if self.is_id_taken(id) {
            return Err(Refusal::RunConflict(id.clone()));
        }
        let open = self.check_new_run(id, queue, spec, awaited)?;
        if spec.pool().is_some() && !self.make_room(spec.pool(), spec.bytes()) {
            return Err(Refusal::TooManyRuns(self.facts.runs.len() as u64));
        }
        if self.facts.runs.len() >= self.bounds.runs && !self.forget_oldest_run() {
            return Err(Refusal::TooManyRuns(self.facts.runs.len() as u64));
        }
        let matchups = spec.matchups();
        let planned = matchups.max(1);
        let run = Run {
            id: id.clone(),
            queue: queue.clone(),
            spec: self.near_holders(spec.clone()),
            version: 0,
            submitted: self.facts.now,
            ended: None,
            plan: PlanState {
                next: vec![0; planned],
                decided: vec![None; planned],
                ..PlanState::default()
            },
            ledger: Ledger { pairs: vec![Pairs::default(); matchups], ..Ledger::default() },
            fallen: Vec::new(),
            failures: Vec::new(),
            failures_count: 0,
            outcome: None,
        };
        self.index.insert_run(&run, owner.is_some());
        self.index.results.resize(&run, 0, results::bytes_of(&run));
        self.facts.runs.insert(id.clone(), Arc::new(run));
        self.record_code(id);
        self.await_runs(id, open, awaited.tests);
        if let Some(owner) = owner {
            self.facts.owners.insert(id.clone(), owner.clone());
        }
        self.record(Event::RunSubmitted { run: id.clone(), kind: RunKind::of(spec) });
        Ok(Reply::RunAccepted { fresh: true })
    }

    /// The same for a run that is kept until its owner disowns it.
    pub(super) fn own_run(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        owner: &Owner,
    ) -> Result<Reply, Refusal> {
        self.submit_run(id, queue, spec, Some(owner), Awaited::NOTHING)
    }

    /// Forgets an ended run and registers another under its id. A refusal leaves the old run as it is.
    pub(super) fn replace_run(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        awaited: Awaited<'_>,
    ) -> Result<Reply, Refusal> {
        if self.run(id).is_none() {
            return Err(Refusal::UnknownRun(id.clone()));
        }
        if self.is_loop(id) {
            return Err(Refusal::RunConflict(id.clone()));
        }
        // Whether the spec of a pool's run has room shows only after other runs are dropped.
        if spec.pool().is_some() {
            return Err(invalid("pool", "is not for a run that replaces another"));
        }
        if awaited.after.contains(id) {
            return Err(invalid("after", format!("must not name {id}, which this run replaces")));
        }
        self.check_new_run(id, queue, spec, awaited)?;
        self.forget_run(id)?;
        // The old run has freed its id and its place, so this is accepted.
        self.submit_run(id, queue, spec, None, awaited)
    }

    /// Checks all of a new run but its id and its room. Returns the runs that it must wait for.
    fn check_new_run(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        awaited: Awaited<'_>,
    ) -> Result<Vec<RunId>, Refusal> {
        check_spec(spec)?;
        let open = self.check_awaited_runs(awaited)?;
        self.use_data(spec.data_words_by(self.placement(Some(id), self.facts.now)))?;
        // A full queue accepts a run; the run's items wait until there is room.
        self.check_room(queue, 0)?;
        Ok(open)
    }

    /// Carries out a planner's step, if the run is still as the planner saw it.
    pub(super) fn step_run(
        &mut self,
        id: &RunId,
        version: u64,
        advance: &Advance,
    ) -> Result<Reply, Refusal> {
        let current = self.active_run(id)?.version;
        if current != version {
            return Err(Refusal::StaleRun { run: id.clone(), current, planned: version });
        }
        self.take_step(id, advance.clone())
    }

    /// Plans the next step of a Job and carries it out.
    pub(super) fn step_job(&mut self, id: &RunId, most: u32) -> Result<Reply, Refusal> {
        let run = self.active_run(id)?;
        if !matches!(run.spec, RunSpec::Job(_)) {
            return Err(invalid("run", "must be a Job"));
        }
        // Since the leader looked, the Job may have been suspended, or another leader has added tasks.
        match plan(run, self.room_of_replica(run, most)) {
            Some(advance) => self.take_step(id, advance),
            None => Ok(Reply::Done),
        }
    }

    fn take_step(&mut self, id: &RunId, advance: Advance) -> Result<Reply, Refusal> {
        let run = self.active_run(id)?;
        let Advance { plan, enqueue, fallen_handled, close, outcome } = advance;
        let handled = usize::try_from(fallen_handled).unwrap_or(usize::MAX);
        if handled > run.fallen.len() {
            let problem = format!("is {handled} of {} fallen items", run.fallen.len());
            return Err(invalid("fallen_handled", problem));
        }
        check_parts(run, &enqueue)?;
        let outstanding = self.run_items(id).outstanding.saturating_add(enqueue.len() as u64);
        if outstanding > u64::from(limits::RUN_OUTSTANDING_MAX) {
            let problem = format!(
                "would make {outstanding} outstanding items of at most {}",
                limits::RUN_OUTSTANDING_MAX
            );
            return Err(invalid("enqueue", problem));
        }
        let admissions = self.examine(&enqueue, Source::Planner)?;

        if let Some(run) = self.facts.run_mut(id) {
            run.version += 1;
            run.plan = plan;
            run.fallen.drain(..handled);
            for request in &enqueue {
                if let Payload::OfRun(origin) = &request.payload {
                    run.ledger.tasks.again.remove(&origin.index);
                }
            }
        }
        let numbers = self.admit_all(enqueue, admissions);
        self.facts.totals.planned += numbers.iter().filter(|(_, fresh)| *fresh).count() as u64;
        for matchup in close {
            self.close_matchup(id, matchup);
        }
        if let Some(outcome) = outcome {
            self.end_run(id, outcome);
        }
        Ok(Reply::Done)
    }

    /// Cancels a run. A repeat changes nothing.
    pub(super) fn cancel_run(&mut self, id: &RunId) -> Result<Reply, Refusal> {
        if self.run(id).is_some_and(|run| run.outcome == Some(RunOutcome::Cancelled)) {
            return Ok(Reply::Done);
        }
        if self.run(id).is_none() && self.is_id_taken(id) {
            return Err(invalid(
                "run_id",
                "is a Training or an Optimization; pause it, or delete its object",
            ));
        }
        self.active_run(id)?;
        self.mark_run_cancelled(id);
        Ok(Reply::Done)
    }

    fn mark_run_cancelled(&mut self, id: &RunId) {
        if let Some(run) = self.facts.run_mut(id) {
            run.version += 1;
        }
        self.end_run(id, RunOutcome::Cancelled);
    }

    /// The owner does not need the run any more. A repeat changes nothing.
    pub(super) fn disown_run(&mut self, id: &RunId) -> Reply {
        if self.active_run(id).is_ok() {
            self.mark_run_cancelled(id);
        }
        self.facts.owners.remove(id);
        self.disown_training(id);
        self.disown_optimization(id);
        match self.facts.runs.get(id) {
            Some(run) => self.index.insert_run(run, false),
            None => self.remember_past_run(id),
        }
        Reply::Done
    }

    fn active_run(&self, id: &RunId) -> Result<&Run, Refusal> {
        let run = self.facts.runs.get(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        if run.ended.is_some() { Err(Refusal::RunEnded(id.clone())) } else { Ok(run) }
    }

    /// Ends a run, and those that fail because they waited for it.
    fn end_run(&mut self, id: &RunId, outcome: RunOutcome) {
        let mut ending = vec![(id.clone(), outcome)];
        while let Some((id, outcome)) = ending.pop() {
            // A run may have waited for two that failed.
            if self.active_run(&id).is_ok() {
                // A cancelled run can be retried, and waits again.
                if outcome != RunOutcome::Cancelled {
                    self.stop_awaiting(&id);
                }
                for (follower, outcome) in self.tell_followers(&id, &outcome) {
                    if let Some(run) = self.facts.run_mut(&follower) {
                        run.version += 1;
                    }
                    ending.push((follower, outcome));
                }
                self.end_one_run(&id, outcome);
            }
        }
    }

    fn end_one_run(&mut self, id: &RunId, outcome: RunOutcome) {
        self.facts.declines.remove(id);
        self.facts.playing_times.forget(id);
        let outstanding = self.index.runs.get(id).map(|of_run| of_run.outstanding.clone());
        for (_, item) in outstanding.unwrap_or_default() {
            self.keep_cancelled_task(item);
            self.mark_cancelled(item);
        }
        let now = self.facts.now;
        let owned = self.facts.owners.contains_key(id);
        if let Some(run) = self.facts.run_mut(id) {
            self.index.remove_run(run);
            run.ended = Some(now);
            run.outcome = Some(outcome.clone());
            self.index.insert_run(run, owned);
            // If the run is retried, it goes on at once.
            if let Some(changed) = self.facts.changed_runs.get_mut(id) {
                changed.suspended = false;
            }
            let is_rated = outcome == RunOutcome::Standings;
            self.record(Event::RunEnded { run: id.clone(), outcome });
            if is_rated {
                self.rate_tournament(id);
            }
        }
    }

    fn close_matchup(&mut self, id: &RunId, matchup: u16) {
        let Some(of_run) = self.index.runs.get(id) else {
            return;
        };
        let span = (matchup, WorkId(u64::MIN))..=(matchup, WorkId(u64::MAX));
        let outstanding: Vec<_> = of_run.outstanding.range(span).map(|(_, item)| *item).collect();
        for item in outstanding {
            self.mark_cancelled(item);
        }
    }

    /// Forgets ended runs while all runs keep too much. Returns whether `more` bytes of a run of this pool have room then.
    fn make_room(&mut self, pool: Option<&str>, more: u64) -> bool {
        // Each round forgets a run.
        loop {
            match self.index.results.room(pool, more, self.bounds.task_bytes) {
                ResultRoom::Enough => return true,
                ResultRoom::After(oldest) => self.drop_run(&oldest),
                ResultRoom::None => return false,
            }
        }
    }

    fn forget_oldest_run(&mut self) -> bool {
        let Some((_, id)) = self.index.ended.first().cloned() else {
            return false;
        };
        self.drop_run(&id);
        true
    }

    /// Forgets a run that ended long ago, at most one for each command.
    pub(super) fn forget_old_run(&mut self) {
        if self.facts.format < FORMAT_WITH_TASKS {
            return;
        }
        let Some((ended, _)) = self.index.ended.first() else { return };
        if ended.after(limits::RUN_KEPT) <= self.facts.now {
            self.forget_oldest_run();
        }
    }

    /// Removes a run with its results and its records, and keeps its id from being used again. No blob is deleted here: the
    /// next clean-up forgets those that are no longer retained.
    pub(super) fn drop_run(&mut self, id: &RunId) {
        self.forget_run_usage(id);
        if let Some(run) = self.facts.runs.remove(id) {
            self.index.remove_run(&run);
            self.index.results.resize(&run, results::bytes_of(&run), 0);

            // These retain blobs: output files, code snapshots, the files of failed tasks, checkpoints and logs.
            self.facts.outputs.remove(id);
            self.facts.provenance.forget(id);
            self.facts.history.drop_run(id);

            self.facts.changed_runs.remove(id);
            self.facts.extended_runs.remove(id);
            self.facts.copies.remove(id);
            self.facts.pins.remove(id);
            self.facts.stopped_tests.remove(id);
            self.facts.authors.runs.remove(id);
            self.stop_awaiting(id);
        }
        self.remember_past_run(id);
    }

    /// Makes sure that this id is not used again by mistake: a late submitter would repeat the run's work.
    fn remember_past_run(&mut self, id: &RunId) {
        if self.index.past_runs.contains_key(id) {
            return;
        }
        let number = self.facts.past_runs.last_key().map_or(0, |last| last + 1);
        self.index.past_runs.insert(id.clone(), number);
        self.facts.past_runs.insert(number, id.clone());
        if self.facts.past_runs.len() > limits::PAST_RUNS_MAX
            && let Some((_, oldest)) = self.facts.past_runs.pop_first()
        {
            self.index.past_runs.remove(&oldest);
        }
    }

    /// Lets this id be used again. Returns whether it could not.
    pub(super) fn free_past_run(&mut self, id: &RunId) -> bool {
        let number = self.index.past_runs.remove(id);
        number.is_some_and(|number| self.facts.past_runs.remove(&number).is_some())
    }

    /// Records the result of a completed item in its run. The first accepted result of a pair stays.
    pub(super) fn credit(&mut self, id: WorkId, lease: &Lease, result: &WorkResult) {
        let Some(origin) = self.origin_in_active_run(id) else {
            return;
        };
        self.count_playing_time(id, lease);
        if !self.accept_files(&origin, &lease.node, result) {
            return;
        }
        self.withdraw_decline(&origin.run, &lease.node);
        self.keep_outputs(&origin, &result.text);
        let at = self.facts.now;
        let format = self.facts.format;
        let Some(run) = self.facts.run_mut(&origin.run) else {
            return;
        };
        if let Err(error) = run.ledger.checks.accept_bench(&run.spec, &result.text) {
            return self.count_failure(origin, clip(&format!("on {}: {error}", lease.node)));
        }
        if origin.is_trial() {
            let mut games = result.pair.iter().flat_map(|pair| &pair.games);
            let fault = games.find_map(|game| game.score.as_ref().err());
            let error = fault.map(|fault| clip(&format!("on {}: {fault}", lease.node)));
            run.fallen.extend(error.map(|error| Fallen { origin, error }));
            return run.end_trial();
        }
        if run.spec.play().is_some_and(|play| play.batch.is_some()) {
            if self.credit_batch(id, &origin, &lease.node, &result.text).is_none() {
                self.fail_part(
                    id,
                    None,
                    clip(&format!("on {}: the result lacks pairs of its batch", lease.node)),
                );
            }
            return;
        }
        let Some(pairs) = run.ledger.pairs.get_mut(usize::from(origin.matchup)) else {
            return self.credit_task(id, &origin.run, lease.started, &result.text);
        };
        let node = &lease.node;
        match scored(result.pair.as_ref()) {
            Ok(games) if pairs.contains_key(&origin.index) => {
                self.compare_copy(&origin, node, games)
            }
            Err(_) if pairs.contains_key(&origin.index) => {}
            Ok(games) => {
                pairs.insert(origin.index, Pair { work_id: id, node: node.clone(), at, games });
                if format >= crate::command::FORMAT_11 {
                    run.ledger.checks.count_disputes(&result.text);
                }
                if format >= FORMAT_10 {
                    run.ledger.games.add(origin.matchup, origin.index, id, &result.text);
                }
                run.version += 1;
                self.cancel_twin(&origin);
            }
            Err(error) => self.fail_part(id, None, clip(&format!("on {node}: {error}"))),
        }
    }

    /// Tells the run of an item that the item will give no result. `begun` is the start of its last attempt.
    pub(super) fn fail_part(&mut self, id: WorkId, begun: Option<Moment>, error: String) {
        let Some(origin) = self.origin_in_active_run(id) else {
            return;
        };
        if self.run(&origin.run).is_some_and(|run| matches!(run.spec, RunSpec::Job(_))) {
            self.keep_task(id, begun, &error, false);
        }
        self.count_failure(origin, error);
    }

    fn count_failure(&mut self, origin: Origin, error: String) {
        let Some(run) = self.facts.run_mut(&origin.run) else {
            return;
        };
        // A trial without a report says nothing about the engines. The first pairs will show whether they play.
        if origin.is_trial() {
            return run.end_trial();
        }
        if matches!(run.spec, RunSpec::Job(_)) {
            run.ledger.tasks_failed = run.ledger.tasks_failed.saturating_add(1);
        } else if origin.is_copy() {
            // The first item of the pair goes on, or has its result.
            return;
        }
        let fallen = Fallen { origin, error };
        if run.failures.len() < limits::RUN_FAILURES_KEPT {
            run.failures.push(fallen.clone());
        }
        run.failures_count += 1;
        run.fallen.push(fallen);
        run.version += 1;
    }

    fn origin_in_active_run(&self, id: WorkId) -> Option<Origin> {
        let origin = self.item(id)?.origin()?;
        let run = self.run(&origin.run)?;
        run.ended.is_none().then(|| origin.clone())
    }
}

/// The two games, if both have a score.
fn scored(brought: Option<&PairResult>) -> Result<[ScoredGame; 2], String> {
    let Some(result) = brought else {
        return Err("the result holds no pair".to_string());
    };
    let [first, second] = result.games.clone().map(ScoredGame::try_from);
    Ok([
        first.map_err(|error| format!("game 1: {error}"))?,
        second.map_err(|error| format!("game 2: {error}"))?,
    ])
}

/// The bounds that the machine itself relies on. What makes sense is judged at the edge.
fn check_spec(spec: &RunSpec) -> Result<(), Refusal> {
    let (contestants, window, field) = match spec {
        RunSpec::Job(job) => {
            if job.completions > limits::RUN_ITEMS_MAX {
                let problem = format!("must be at most {}", limits::RUN_ITEMS_MAX);
                return Err(invalid("completions", problem));
            }
            (1, job.parallelism, "parallelism")
        }
        RunSpec::Gauntlet(gauntlet) => {
            (gauntlet.baselines.len().saturating_add(1), gauntlet.play.window, "play.window")
        }
        RunSpec::Tournament(tournament) => {
            (tournament.contestants.len(), tournament.play.window, "play.window")
        }
    };
    let most =
        if spec.has_duels() { 2 * limits::DUELS_MAX as usize } else { limits::CONTESTANTS_MAX };
    if contestants > most {
        let problem = format!("are {contestants} of at most {most}");
        return Err(invalid("contestants", problem));
    }
    let lines = spec.matchups().max(1) as u64;
    let outstanding = lines.saturating_mul(u64::from(window));
    if window == 0 || outstanding > u64::from(limits::RUN_OUTSTANDING_MAX) {
        let most = u64::from(limits::RUN_OUTSTANDING_MAX) / lines;
        return Err(invalid(field, format!("must be 1 to {most}, not {window}")));
    }
    Ok(())
}

/// Whether a planner's items are parts of its own run.
fn check_parts(run: &Run, enqueue: &[NewItem]) -> Result<(), Refusal> {
    let lines = run.spec.matchups().max(1);
    let needs = run.spec.needs();
    for (at, request) in enqueue.iter().enumerate() {
        let own = match &request.payload {
            Payload::OfRun(origin @ Origin { run: of, matchup, index, replay: _ }) => {
                let is_trial = origin.is_trial() && run.trial() == Trial::Due;
                *of == run.id
                    && usize::from(*matchup) < lines
                    && (*index < limits::RUN_ITEMS_MAX || is_trial)
            }
            Payload::Opaque(_) | Payload::OfArray(_) => false,
        };
        if !own {
            return Err(invalid(format!("enqueue[{at}].payload"), "is no part of this run"));
        }
        if request.queue != run.queue {
            let problem = format!("must be {}, the run's own", run.queue);
            return Err(invalid(format!("enqueue[{at}].queue"), problem));
        }
        if request.needs != needs {
            return Err(invalid(format!("enqueue[{at}].needs"), "must be the run's own"));
        }
    }
    Ok(())
}
