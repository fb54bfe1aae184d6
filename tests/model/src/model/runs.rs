//! The model's runs.

use ringrift_core::command::{Command, WorkResult};
use ringrift_core::event::Event;
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::machine::TaskState;
use ringrift_core::queue::item::{Needs, NewItem, Origin, Payload};
use ringrift_core::run::change::RunChange;
use ringrift_core::run::report::RunKind;
use ringrift_core::run::{Advance, RunOutcome, RunSpec, Verdict};

use super::jobs::Job;
use super::pairs::{COPY, Games};
use super::provenance::Record;
use super::{Answer, By, INVALID, Model, Row, RunRow, Standing};

/// The runs that must end first, and those of them that must promote.
type Awaited<'a> = [&'a [RunId]; 2];

/// The model has no texts for people.
pub(super) fn failed(reason: &str) -> RunOutcome {
    RunOutcome::Failed { reason: reason.into(), message: String::new() }
}

impl RunRow {
    /// Whether a run that waits for it, and requires these tests to promote, may still begin.
    fn may_release(&self, tests: &[RunId]) -> bool {
        let must_promote = tests.contains(&self.id);
        match self.outcome {
            Some(RunOutcome::Failed { .. } | RunOutcome::Cancelled) => false,
            Some(RunOutcome::Verdict(Verdict::Reject | Verdict::Inconclusive)) => !must_promote,
            _ => !must_promote || matches!(self.spec, RunSpec::Gauntlet(_)),
        }
    }

    pub(super) fn count_failure(&mut self, origin: Origin) {
        self.tasks.1 += u32::from(matches!(self.spec, RunSpec::Job(_)));
        self.fallen.push(origin);
        self.failures += 1;
        self.version += 1;
    }
}

impl Model {
    /// The commands that need a known run.
    pub(super) fn on_run(&mut self, id: &RunId, command: &Command) -> Answer {
        use Command as C;
        let Some(at) = self.runs.iter().position(|row| row.id == *id) else {
            return Answer::Refused("UnknownRun");
        };
        match command {
            C::RetryRun { index, .. } => self.retry(at, *index, false),
            C::RetryLost { index, .. } => self.retry(at, *index, true),
            C::RetryFrom { index, checkpoint, .. } => self.retry_from(at, *index, *checkpoint),
            C::RetryWith { index, upload, .. } => self.retry_with(at, *index, *upload),
            C::CancelTask { index, .. } => self.cancel_task(at, *index),
            C::PackResults { blob, tasks, .. } => self.pack_results(at, *blob, tasks),
            C::PackGames { blob, games, .. } => self.pack_games(at, *blob, *games),
            C::ExtendRun { pairs_max, owner, .. } => self.extend(at, *pairs_max, owner.is_some()),
            _ if self.runs[at].outcome.is_some() => Answer::Refused("RunEnded"),
            C::StepJob { most, .. } => self.step_job(at, *most),
            C::CopyPair { matchup, index, .. } => self.copy_pair(at, *matchup, *index),
            C::FailDeclinedRun(_) => self.fail_declined(at),
            C::ReduceCpus { cpu_milli, .. } => self.reduce_cpus(at, *cpu_milli),
            other => panic!("not about a run: {other:?}"),
        }
    }

    fn reduce_cpus(&mut self, at: usize, cpu_milli: u32) -> Answer {
        let run = &mut self.runs[at];
        if run.cpu_milli.or(run.spec.play().map(|play| play.demand.cpu_milli)) > Some(cpu_milli) {
            run.cpu_milli = Some(cpu_milli);
            run.version += 1;
            for row in self.rows.iter_mut().filter(|row| row.unfinished()) {
                if row.origin().is_some_and(|origin| origin.run == run.id) {
                    row.request.needs.demand.cpu_milli = cpu_milli;
                }
            }
        }
        Answer::Done
    }

    /// The unfinished rows of a task or pair.
    pub(super) fn parts(&self, run: &RunId, matchup: u16, index: u32) -> Vec<usize> {
        let is_it = |it: Origin| (&it.run, it.matchup, it.index) == (run, matchup, index);
        let unfinished = (0..self.rows.len()).filter(|at| self.rows[*at].unfinished());
        unfinished.filter(|at| self.rows[*at].origin().is_some_and(is_it)).collect()
    }

    pub(super) fn drop_run(&mut self, id: &RunId) {
        self.runs.retain(|row| row.id != *id);
        self.forget_spending(id);
        self.histories.retain(|it| it.key.0.as_ref() != Some(id));
        let own = self.rows.iter_mut().filter(|row| row.origin().is_some_and(|it| it.run == *id));
        own.for_each(|row| row.past.logs.clear());
    }

    fn refusal_of_run(
        &mut self,
        queue: &str,
        spec: &RunSpec,
        [after, tests]: Awaited<'_>,
    ) -> Option<Answer> {
        let may_succeed = |id| self.runs.iter().any(|row| &row.id == id && row.may_release(tests));
        // The input counts as used even if the run is refused later.
        if !after.iter().all(may_succeed)
            || Job::of(spec).input.is_some_and(|input| !self.data.touch(input, self.now))
        {
            return Some(INVALID);
        }
        if self.has_queue(queue) { None } else { Some(Answer::Refused("UnknownQueue")) }
    }

    pub(super) fn submit(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        owned: bool,
        awaited @ [after, tests]: Awaited<'_>,
    ) -> Answer {
        let queue = queue.as_str();
        let job = Job::of(spec);
        if let Some(known) = self.runs.iter().find(|row| row.id == *id) {
            let is_unmet = |test: &RunRow| {
                tests.contains(&test.id)
                    && !known.tests.contains(&test.id)
                    && test.outcome != Some(RunOutcome::Verdict(Verdict::Promote))
            };
            let adds_condition = known.outcome.is_none() && self.runs.iter().any(is_unmet);
            let same = known.spec == *spec && known.queue == queue && !adds_condition;
            return if same { Answer::Run(false) } else { Answer::Refused("RunConflict") };
        }
        if self.past_runs.contains(id) {
            return Answer::Refused("RunEnded");
        }
        if self.loops.iter().any(|it| it.is(id)) {
            return Answer::Refused("RunConflict");
        }
        if let Some(refused) = self.refusal_of_run(queue, spec, awaited) {
            return refused;
        }
        let open = self.runs.iter().filter(|it| after.contains(&it.id) && it.outcome.is_none());
        let tests =
            open.clone().map(|run| run.id.clone()).filter(|run| tests.contains(run)).collect();
        let after = open.map(|it| it.id.clone()).collect();
        if self.runs.len() >= self.bounds.runs {
            let told = self.runs.iter().filter(|row| row.outcome.is_some() && !row.owned);
            let oldest =
                told.min_by_key(|row| (row.ended, row.id.clone())).map(|row| row.id.clone());
            let Some(oldest) = oldest else { return Answer::Refused("TooManyRuns") };
            self.drop_run(&oldest);
            self.past_runs.push(oldest);
        }
        self.runs.push(RunRow {
            id: id.clone(),
            queue: queue.to_owned(),
            spec: spec.clone(),
            priority: spec.priority(),
            cpu_milli: None,
            suspended: false,
            version: 0,
            job,
            games: Games::default(),
            record: Record::since(self.now),
            stopped: None,
            after,
            tests,
            declines: vec![],
            author: None,
            tasks: (0, 0),
            fallen: vec![],
            failures: 0,
            outcome: None,
            ended: 0,
            owned,
        });
        self.note_code(self.runs.len() - 1);
        let kind = match spec {
            RunSpec::Job(_) => RunKind::Job,
            RunSpec::Gauntlet(_) => RunKind::Gauntlet,
            RunSpec::Tournament(_) => RunKind::Tournament,
        };
        self.tell(Event::RunSubmitted { run: id.clone(), kind });
        Answer::Run(true)
    }

    pub(super) fn replace(
        &mut self,
        id: &RunId,
        queue: &QueueName,
        spec: &RunSpec,
        awaited @ [after, _]: Awaited<'_>,
    ) -> Answer {
        if !self.runs.iter().any(|row| row.id == *id) {
            return Answer::Refused("UnknownRun");
        }
        if after.contains(id) {
            return INVALID;
        }
        if let Some(refused) = self.refusal_of_run(queue.as_str(), spec, awaited) {
            return refused;
        }
        match self.forget_run(id) {
            Answer::Done => self.submit(id, queue, spec, false, awaited),
            refused => refused,
        }
    }

    pub(super) fn change_run(&mut self, id: &RunId, change: RunChange) -> Answer {
        let now = self.now;
        let is_out_of_budget = self.is_out_of_budget(id);
        let Some(run) = self.runs.iter_mut().find(|row| row.id == *id) else {
            return Answer::Refused("UnknownRun");
        };
        if run.outcome.is_some() {
            return Answer::Refused("RunEnded");
        }
        let before = (run.suspended, run.priority);
        let after = (change.suspended.unwrap_or(before.0), change.priority.unwrap_or(before.1));
        if after.1 > 100 {
            return Answer::Refused("Invalid");
        }
        if is_out_of_budget && before.0 && !after.0 {
            return self.refuse_to_resume();
        }
        if after == before {
            return Answer::Done;
        }
        (run.suspended, run.priority) = after;
        run.version += 1;
        let of_run =
            |row: &&mut Row| row.unfinished() && row.origin().is_some_and(|part| part.run == *id);
        for row in self.rows.iter_mut().filter(of_run) {
            if after.1 != before.1 {
                row.request.priority = after.1;
            }
            if !after.0 && row.standing == (Standing::Waiting { until: u64::MAX }) {
                row.standing = Standing::Open { since: now };
            }
        }
        self.tell(Event::RunChanged { run: id.clone(), change });
        Answer::Done
    }

    /// No item of a suspended run can be claimed.
    pub(super) fn hold_suspended(&mut self) {
        let suspended = self.runs.iter().filter(|run| run.suspended);
        let suspended: Vec<_> = suspended.map(|run| run.id.clone()).collect();
        for row in &mut self.rows {
            if matches!(row.standing, Standing::Open { .. })
                && row.origin().is_some_and(|part| suspended.contains(&part.run))
            {
                row.standing = Standing::Waiting { until: u64::MAX };
            }
        }
    }

    pub(super) fn disown(&mut self, id: &RunId) -> Answer {
        self.drop_loop(id, |row| row.owned);
        match self.runs.iter().position(|row| row.id == *id) {
            Some(at) => {
                if self.runs[at].outcome.is_none() {
                    self.cancel_run(id);
                }
                self.runs[at].owned = false;
            }
            None => self.past_runs.push(id.clone()),
        }
        Answer::Done
    }

    pub(super) fn forget_run(&mut self, id: &RunId) -> Answer {
        let Some(at) = self.runs.iter().position(|row| row.id == *id) else {
            let before = self.past_runs.len();
            self.past_runs.retain(|past| past != id);
            let was_known = self.past_runs.len() < before;
            return if was_known { Answer::Done } else { Answer::Refused("UnknownRun") };
        };
        if self.runs[at].outcome.is_none() || self.runs[at].owned {
            return Answer::Refused("Invalid");
        }
        self.drop_run(id);
        Answer::Done
    }

    pub(super) fn advance(&mut self, id: &RunId, version: u64, advance: &Advance) -> Answer {
        let Some(at) = self.runs.iter().position(|row| row.id == *id) else {
            return Answer::Refused("UnknownRun");
        };
        if self.runs[at].outcome.is_some() {
            return Answer::Refused("RunEnded");
        }
        if self.runs[at].version != version {
            return Answer::Refused("StaleRun");
        }
        if advance.fallen_handled as usize > self.runs[at].fallen.len() {
            return Answer::Refused("Invalid");
        }
        let lines = match &self.runs[at].spec {
            RunSpec::Job(_) => 1,
            RunSpec::Gauntlet(spec) => spec.baselines.len(),
            RunSpec::Tournament(spec) => spec.contestants.len() * (spec.contestants.len() - 1) / 2,
        };
        let queue = self.runs[at].queue.clone();
        let pair = |demand| {
            let mut needs = Needs { demand, ..Needs::default() };
            needs.demand.cpu_milli = self.runs[at].cpu_milli.unwrap_or(needs.demand.cpu_milli);
            needs
        };
        let needs = match &self.runs[at].spec {
            RunSpec::Job(spec) => spec.needs.clone(),
            RunSpec::Gauntlet(spec) => pair(spec.play.demand),
            RunSpec::Tournament(spec) => pair(spec.play.demand),
        };
        let own = |item: &NewItem| match &item.payload {
            Payload::OfRun(origin) => {
                origin.run == *id
                    && usize::from(origin.matchup) < lines
                    && item.queue.as_str() == queue
                    && item.needs == needs
            }
            Payload::Opaque(_) | Payload::OfArray(_) => false,
        };
        if !advance.enqueue.iter().all(own) {
            return Answer::Refused("Invalid");
        }
        if let refused @ Answer::Refused(_) = self.enqueue(&advance.enqueue, By::Planner) {
            return refused;
        }
        self.runs[at].version += 1;
        self.runs[at].fallen.drain(..advance.fallen_handled as usize);
        self.end_parts(|part| part.run == *id && advance.close.contains(&part.matchup));
        if let Some(outcome) = &advance.outcome {
            self.end_run(at, outcome.clone());
        }
        Answer::Done
    }

    pub(super) fn end_run(&mut self, at: usize, outcome: RunOutcome) {
        self.runs[at].outcome = Some(outcome.clone());
        self.runs[at].ended = self.now;
        self.runs[at].suspended = false;
        let id = self.runs[at].id.clone();
        self.runs[at].declines.clear();
        self.forget_playing_time(&id);
        // A cancelled run waits again if it is retried.
        if outcome != RunOutcome::Cancelled {
            self.runs[at].after.clear();
            self.runs[at].tests.clear();
        }
        for part in self.rows.iter().filter(|row| row.unfinished()).filter_map(Row::origin) {
            if part.run == id
                && let Some(task) = self.runs[at].job.tasks.get_mut(part.index as usize)
            {
                task.replay += 1;
            }
        }
        self.end_parts(|part| part.run == id);
        self.tell(Event::RunEnded { run: id.clone(), outcome });
        let ended = self.runs[at].clone();
        for run in self.runs.iter_mut().filter(|run| ended.may_release(&run.tests)) {
            run.after.retain(|awaited| *awaited != id);
        }
        let mut followers = Vec::from_iter(0..self.runs.len());
        followers.retain(|at| self.runs[*at].after.contains(&id));
        followers.sort_by_key(|at| self.runs[*at].id.clone());
        followers.iter().for_each(|at| self.runs[*at].version += 1);
        for at in followers.into_iter().rev() {
            if self.runs[at].outcome.is_none() {
                let is_rejected = ended.may_release(&[]);
                self.reached.push(if is_rejected {
                    "a run that lacks its promotion"
                } else {
                    "a run that fails with another"
                });
                self.end_run(at, failed("DependencyFailed"));
            }
        }
    }

    fn end_parts(&mut self, which: impl Fn(&Origin) -> bool) {
        for at in 0..self.rows.len() {
            let row = &self.rows[at];
            if row.unfinished() && row.origin().is_some_and(|part| which(&part)) {
                self.stop(at);
                self.rows[at].standing = Standing::Cancelled;
            }
        }
    }

    /// The active run of an item.
    pub(super) fn run_of(&mut self, at: usize) -> Option<(Origin, &mut RunRow)> {
        let origin = self.rows[at].origin()?;
        let run = self.runs.iter_mut().find(|row| row.id == origin.run)?;
        run.outcome.is_none().then_some((origin, run))
    }

    pub(super) fn bring(&mut self, at: usize, brought: &WorkResult) {
        let item = self.rows[at].id;
        let node = self.rows[at].past.node.clone();
        let format = self.format;
        let Some((origin, run)) = self.run_of(at) else { return };
        run.declines.retain(|it| Some(&it.1) != node.as_ref());
        run.record.failed.remove(&run.path_of(&origin));
        if !matches!(run.spec, RunSpec::Job(_)) {
            return self.bring_pair(at, brought.pair.as_ref(), &brought.text);
        }
        if format >= 2 {
            run.job.finish(origin.index, item, &brought.text);
        }
        run.tasks.0 += 1;
        run.version += 1;
    }

    pub(super) fn lose(&mut self, at: usize) {
        let item = self.rows[at].id;
        let format = self.format;
        let Some((origin, run)) = self.run_of(at).filter(|(origin, _)| origin.replay != COPY)
        else {
            return;
        };
        if format >= 2
            && let Some(task) = run.job.tasks.get_mut(origin.index as usize)
        {
            task.end = Some((TaskState::Failed, Some(item)));
        }
        run.count_failure(origin);
    }
}
