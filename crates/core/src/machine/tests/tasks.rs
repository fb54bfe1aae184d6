//! Tasks of Jobs: how they ended, retries, and results, with the real planner.

mod declines;
mod lost;
mod placeholders;
mod replaced;
mod room;
mod stored;

use std::collections::BTreeMap;

use super::{Bench, gauntlet, job};
use crate::command::{Command, FORMAT, Refusal, Reply, WorkResult};
use crate::id::{QueueName, RunId};
use crate::limits;
use crate::machine::{Machine, PageBounds, TaskState};
use crate::plan::next_command;
use crate::queue::item::{Cause, State, Status};
use crate::queue::pool;
use crate::run::change::RunChange;
use crate::run::{RunOutcome, RunSpec};

const ALL: PageBounds = PageBounds { from: 0, tasks: 100, bytes: 10_000 };

fn id() -> RunId {
    "sweep".parse().expect("a name")
}

/// A cluster of this version with a Job of ten tasks, three at once, of which more than `failures_max` may not
/// fail.
fn with_job(failures_max: Option<u32>) -> Bench {
    with_job_of(10, 3, failures_max)
}

fn with_job_of(completions: u32, parallelism: u32, failures_max: Option<u32>) -> Bench {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.completions = completions;
    spec.parallelism = parallelism;
    spec.failures_max = failures_max;
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let spec = RunSpec::Job(spec);
    bench.apply(Command::SubmitRun { run: id(), queue: QueueName::default(), spec }).unwrap();
    bench
}

impl Bench {
    fn step(&mut self) -> bool {
        self.step_at_pace(0)
    }

    /// Steps as the leader does if so many tasks have ended since the last step.
    fn step_at_pace(&mut self, ended: u32) -> bool {
        let run = self.machine.run(&id()).expect("the run").clone();
        let room = self.machine.room_for_step(&run, ended);
        let Some(step) = next_command(&run, room, FORMAT) else { return false };
        self.apply(step).expect("stepped");
        true
    }

    /// Plays until nothing is left to do. The tasks in `bad` fail.
    fn play_out(&mut self, bad: &[u32]) {
        while self.step() {
            for (work_id, token) in self.claim("gpu-1", 10) {
                self.now += 1_000;
                self.start((work_id, token)).expect("started");
                let item = self.machine.item(work_id).expect("an item");
                let index = item.origin().expect("a part of the run").index;
                self.now += 500;
                let command = if bad.contains(&index) {
                    Command::Fail { work_id, token, error: "exit 7".into(), retry: false }
                } else {
                    let text = format!("{{\"loss\":{index}}}");
                    let result = WorkResult { text, pair: None };
                    Command::Complete { work_id, token, result, then: Vec::new() }
                };
                self.apply(command).expect("reported");
            }
        }
    }

    fn states(&self) -> BTreeMap<u32, TaskState> {
        let page = self.machine.tasks(&id(), ALL, |_any| true).expect("a Job");
        page.tasks.iter().map(|task| (task.index, task.state)).collect()
    }

    fn of(&self, state: TaskState) -> Vec<u32> {
        self.states().into_iter().filter(|(_, it)| *it == state).map(|(index, _)| index).collect()
    }

    fn retry(&mut self, index: Option<u32>) -> Result<Reply, Refusal> {
        self.apply(Command::RetryRun { run: id(), index })
    }

    fn cancel_task(&mut self, index: u32) -> Result<Reply, Refusal> {
        self.apply(Command::CancelTask { run: id(), index })
    }

    fn outcome(&self) -> Option<&RunOutcome> {
        self.machine.run(&id())?.outcome.as_ref()
    }
}

#[test]
fn a_job_goes_on_when_tasks_fail_and_keeps_every_end() {
    let mut bench = with_job(None);
    bench.play_out(&[2, 7]);
    let Some(RunOutcome::Failed { message, .. }) = bench.outcome() else { panic!("failed") };
    assert_eq!(message, "2 of 10 tasks failed, 8 are done; task 2: exit 7");
    assert_eq!(bench.of(TaskState::Failed), [2, 7]);
    assert_eq!(bench.of(TaskState::Done).len(), 8);
    let task = bench.machine.task(&id(), 3).expect("a task");
    assert_eq!((task.text, task.attempts), (Some("{\"loss\":3}"), 1));
    assert_eq!(task.took.expect("it ran").0, 500);
    assert_eq!(task.node.map(ToString::to_string).as_deref(), Some("gpu-1"));
    assert_eq!(bench.machine.task(&id(), 10), None);
}

#[test]
fn results_may_come_between_the_plan_of_a_step_and_the_step() {
    let mut bench = with_job(None);
    assert!(bench.step());
    let held = bench.claim("gpu-1", 3);
    bench.complete(held[0]).expect("completed");
    let run = bench.machine.run(&id()).expect("the run").clone();
    let step = next_command(&run, 100, FORMAT).expect("a task can be added");
    bench.complete(held[1]).expect("completed");
    bench.apply(step.clone()).expect("stepped");
    assert_eq!(bench.machine.run_items(&id()).outstanding, 3, "both tasks that ended made room");
    bench.apply(step.clone()).expect("another leader did the same");
    assert_eq!(bench.machine.run_items(&id()).outstanding, 3);

    bench.complete(held[2]).expect("completed");
    let change = RunChange { suspended: Some(true), ..RunChange::default() };
    bench.apply(Command::ChangeRun { run: id(), version: None, change }).expect("suspended");
    bench.apply(step).expect("nothing to do");
    assert_eq!(bench.machine.run_items(&id()).outstanding, 2, "the run is suspended");

    assert!(matches!(next_command(&run, 100, 1), Some(Command::AdvanceRun { .. })), "in format 1");
    let run: RunId = "match".parse().expect("a name");
    let queue = QueueName::default();
    let submit = Command::SubmitRun { run: run.clone(), queue, spec: gauntlet() };
    bench.apply(submit).expect("submitted");
    let refused = bench.apply(Command::StepJob { run, most: 1 });
    assert!(matches!(refused, Err(Refusal::Invalid { field, .. }) if field == "run"));
}

#[test]
fn the_step_after_a_result_adds_the_next_task() {
    let mut bench = with_job(None);
    assert!(bench.step());
    let held = bench.claim("gpu-1", 3);
    let step = bench.machine.step_after(held[0].0).expect("its parallelism is small");
    bench.complete(held[0]).expect("completed");
    assert_eq!(bench.machine.run_items(&id()).outstanding, 2);
    bench.apply(step).expect("stepped");
    assert_eq!(bench.machine.run_items(&id()).outstanding, 3);
}

#[test]
fn failed_tasks_run_again_in_the_same_run() {
    let mut bench = with_job(None);
    bench.play_out(&[2, 7]);
    assert!(bench.retry(Some(3)).is_err(), "task 3 is done");
    assert_eq!(bench.retry(Some(7)), Ok(Reply::RunRetried { tasks: 1 }));
    assert_eq!(bench.outcome(), None);
    assert_eq!(bench.of(TaskState::Waiting), [7]);
    bench.play_out(&[]);
    assert!(matches!(bench.outcome(), Some(RunOutcome::Failed { .. })), "task 2 is still failed");
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 1 }));
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
    assert_eq!(bench.of(TaskState::Done).len(), 10);
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 0 }), "all are done");
    let items = bench.machine.totals().enqueued;
    assert_eq!(items, 12, "ten tasks, and two of them twice");
}

#[test]
fn a_task_is_retried_while_its_run_is_active() {
    let mut bench = with_job(None);
    bench.step();
    let held = bench.claim("gpu-1", 3);
    bench
        .apply(Command::Fail {
            work_id: held[0].0,
            token: held[0].1,
            error: "exit 7".into(),
            retry: false,
        })
        .expect("failed");
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 1 }));
    bench.step();
    assert_eq!(bench.machine.run_items(&id()).outstanding, 3, "the retried task comes first");
    assert_eq!(bench.of(TaskState::Waiting).len(), 10);
}

#[test]
fn a_run_that_too_many_failures_ended_goes_on_where_it_was() {
    let mut bench = with_job(Some(1));
    bench.play_out(&[0, 1, 2]);
    let Some(RunOutcome::Failed { message, .. }) = bench.outcome() else { panic!("failed") };
    let expected = "3 of 10 tasks failed, 0 are done, and the rest was cancelled (max_failures 1)";
    assert!(message.starts_with(expected), "{message}");
    assert_eq!(bench.of(TaskState::Cancelled), [3, 4, 5, 6, 7, 8, 9]);
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 10 }));
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
}

#[test]
fn a_cancelled_run_goes_on_with_the_tasks_that_ran() {
    let mut bench = with_job(None);
    bench.step();
    bench.claim("gpu-1", 2);
    bench.apply(Command::CancelRun { run: id() }).expect("cancelled");
    assert_eq!(bench.of(TaskState::Cancelled).len(), 10);
    bench.now += limits::LEASE_DEFAULT.0;
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 10 }));
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
}

#[test]
fn from_format_10_a_cancelled_task_keeps_its_item_and_its_node() {
    for format in [9, 10] {
        let mut bench = with_job(None);
        bench.machine.facts.format = format;
        assert!(bench.step());
        let claim = bench.claim("gpu-1", 1)[0];
        bench.start(claim).expect("started");
        bench.apply(Command::CancelRun { run: id() }).expect("cancelled");
        let snapshot = postcard::to_allocvec(&bench.machine.freeze()).expect("written");
        bench.machine = postcard::from_bytes(&snapshot).expect("read");
        let task = bench.machine.task(&id(), 0).expect("a task");
        let expected = if format == 10 { (Some(claim.0), true, 1) } else { (None, false, 0) };
        assert_eq!((task.work_id, task.node.is_some(), task.attempts), expected);
        assert_eq!(task.state, TaskState::Cancelled);
        bench.now += limits::LEASE_DEFAULT.0;
        bench.retry(None).expect("retried");
        assert_eq!(bench.of(TaskState::Waiting).len(), 10);
        bench.play_out(&[]);
        let tasks = &bench.machine.run(&id()).expect("the run").ledger.tasks;
        assert_eq!(tasks.bytes, tasks.done.values().map(|end| end.bytes()).sum::<u64>());
    }
}

#[test]
fn a_result_without_room_fails_its_task() {
    let mut bench = with_job(None);
    bench.machine.bounds.task_bytes = 2 * limits::TASK_END_BYTES + 20;
    bench.play_out(&[]);
    assert!(matches!(bench.outcome(), Some(RunOutcome::Failed { .. })));
    assert_eq!(bench.of(TaskState::Done), [0, 1]);
    let error = bench.machine.task(&id(), 9).expect("a task").text;
    assert!(error.is_some_and(|error| error.contains("no room")));
    bench.machine.bounds.task_bytes = limits::TASK_ENDS_BYTES_MAX;
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 8 }));
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
}

#[test]
fn in_format_9_results_without_room_are_counted_and_not_kept() {
    let mut bench = with_job(None);
    bench.machine.facts.format = 9;
    bench.machine.bounds.task_bytes = 2 * limits::TASK_END_BYTES + 20;
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
    let task = |index| bench.machine.task(&id(), index).expect("a task").text;
    assert_eq!((task(0), task(9)), (Some("{\"loss\":0}"), None));
}

#[test]
fn an_ended_run_is_forgotten_on_request_and_after_its_time() {
    let mut bench = with_job(None);
    assert!(bench.apply(Command::ForgetRun { run: id() }).is_err(), "it is active");
    bench.play_out(&[]);
    let mut later = Bench { machine: bench.machine.clone(), now: bench.now, index: bench.index };
    assert_eq!(bench.apply(Command::ForgetRun { run: id() }), Ok(Reply::Done));
    assert_eq!(bench.apply(Command::ForgetRun { run: id() }), Err(Refusal::UnknownRun(id())));
    bench
        .apply(Command::SubmitRun { run: id(), queue: QueueName::default(), spec: job() })
        .expect("the id is free");
    bench.play_out(&[]);
    let run = bench.machine.run(&id()).expect("the new run");
    assert_eq!(
        run.outcome,
        Some(RunOutcome::Succeeded),
        "its tasks are not taken for the old ones"
    );
    later.now += limits::RUN_KEPT.0;
    later.apply(Command::Tick).expect("time passes");
    assert_eq!(later.machine.run(&id()), None);
}

#[test]
fn a_page_of_tasks_is_bounded_and_says_where_the_next_begins() {
    let mut bench = with_job(None);
    bench.play_out(&[4]);
    let page = |from, tasks, bytes| {
        let bounds = PageBounds { from, tasks, bytes };
        let page = bench.machine.tasks(&id(), bounds, |state| state == TaskState::Done);
        let page = page.expect("a Job");
        (page.tasks.iter().map(|task| task.index).collect::<Vec<_>>(), page.next)
    };
    assert_eq!(page(0, 3, 1_000), (vec![0, 1, 2], Some(3)));
    assert_eq!(page(3, 3, 1_000), (vec![3, 5, 6], Some(7)));
    assert_eq!(page(7, 3, 1_000), (vec![7, 8, 9], None));
    assert_eq!(page(0, 10, 11), (vec![0, 1], Some(2)), "a result has ten bytes");
}

#[test]
fn a_snapshot_has_the_ends_of_tasks_from_format_2_on() {
    let mut bench = with_job(None);
    bench.play_out(&[4]);
    let bytes = postcard::to_stdvec(&bench.machine.freeze()).expect("written");
    let read: Machine = postcard::from_bytes(&bytes).expect("read");
    assert_eq!(read, bench.machine);
    let mut old = Bench::default();
    old.apply(Command::SubmitRun { run: id(), queue: QueueName::default(), spec: job() })
        .expect("submitted");
    old.play_out(&[1]);
    assert!(old.of(TaskState::Failed).is_empty(), "format 1 has no place for them");
    let bytes = postcard::to_stdvec(&old.machine.freeze()).expect("written");
    let read: Machine = postcard::from_bytes(&bytes).expect("read");
    assert_eq!(read, old.machine);
}

#[test]
fn a_cancelled_task_runs_again_only_when_its_holder_has_stopped_it() {
    let mut bench = with_job(None);
    bench.step();
    let held = bench.claim("gpu-1", 1);
    bench.start(held[0]).expect("started");
    bench.apply(Command::CancelRun { run: id() }).expect("cancelled");
    assert_eq!(bench.retry(None), Err(Refusal::RunStopping(id())));
    bench.now += 11_000;
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 10 }), "the lease is over");
}

#[test]
fn one_task_is_not_retried_when_the_others_would_end_the_run_again() {
    let mut bench = with_job(Some(1));
    bench.play_out(&[0, 1, 2]);
    assert!(bench.retry(Some(0)).is_err());
    assert_eq!(bench.of(TaskState::Failed), [0, 1, 2], "no error is lost");
}

#[test]
fn a_run_whose_owner_awaits_its_end_is_not_retried() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let queue = QueueName::default();
    let owner = "controller".parse().expect("a name");
    let submit = Command::SubmitOwnedRun { run: id(), queue, spec: job(), owner };
    bench.apply(submit).expect("submitted");
    bench.play_out(&[1]);
    assert!(bench.retry(None).is_err(), "the owner would cancel it when it lets go");
    bench.apply(Command::DisownRun { run: id() }).expect("disowned");
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 1 }));
}

#[test]
fn a_job_that_ended_in_format_1_is_told_as_far_as_it_is_known() {
    let mut old = Bench::default();
    let submit = |run: &str| Command::SubmitRun {
        run: run.parse().expect("a name"),
        queue: QueueName::default(),
        spec: job(),
    };
    old.apply(submit("sweep")).expect("submitted");
    old.play_out(&[]);
    old.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    assert_eq!(old.of(TaskState::Done), [0, 1, 2, 3]);
    let mut old = Bench::default();
    old.apply(submit("sweep")).expect("submitted");
    old.play_out(&[1]);
    old.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    assert!(old.retry(None).is_err(), "nobody knows which task failed");
}

#[test]
fn results_make_room_by_forgetting_jobs_and_nothing_else() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let match_of_yesterday: RunId = "match".parse().expect("a name");
    let run = match_of_yesterday.clone();
    let queue = QueueName::default();
    bench
        .apply(Command::SubmitRun { run: run.clone(), queue, spec: gauntlet() })
        .expect("submitted");
    bench.apply(Command::CancelRun { run }).expect("cancelled");
    bench.machine.bounds.task_bytes = limits::TASK_END_BYTES;
    bench
        .apply(Command::SubmitRun { run: id(), queue: QueueName::default(), spec: job() })
        .expect("submitted");
    bench.play_out(&[]);
    assert!(bench.machine.run(&match_of_yesterday).is_some());
}

#[test]
fn a_task_loses_no_attempt_with_its_node_but_not_for_ever() {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.attempts_max = 1;
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let run = id();
    let queue = QueueName::default();
    let spec = RunSpec::Job(spec);
    bench.apply(Command::SubmitRun { run, queue, spec }).expect("submitted");
    assert!(bench.step());
    let lose = |bench: &mut Bench| {
        let (work_id, token) = bench.claim("gpu-1", 1)[0];
        bench.start((work_id, token)).expect("started");
        let node = "gpu-1".parse().expect("a name");
        bench.apply(Command::ExpireNode { node }).expect("gone");
        work_id
    };
    for _ in 1..limits::CLAIMS_LOST_MAX {
        let work_id = lose(&mut bench);
        assert_eq!((bench.status(work_id), bench.attempts(work_id)), (Status::Ready, 0));
    }
    // The task may be the cause, so it does not go on to kill nodes.
    let work_id = lose(&mut bench);
    let State::Dead { cause, error, .. } = &bench.machine.item(work_id).expect("known").state
    else {
        panic!("dead");
    };
    assert_eq!(*cause, Cause::NodeLost);
    assert_eq!(&**error, "lost 20 nodes; node gpu-1 is gone");
}

#[test]
fn a_task_that_is_cancelled_before_its_turn_does_not_run_until_it_is_retried() {
    let mut bench = with_job(None);
    assert!(bench.step());
    for index in [1, 3, 4, 9, 9] {
        bench.cancel_task(index).expect("cancelled");
    }
    bench.cancel_task(10).expect_err("no such task");
    assert!(bench.step());
    assert_eq!(bench.machine.run_items(&id()).outstanding, 3, "only task 1 made room");
    assert_eq!(bench.machine.task(&id(), 9).expect("a task").work_id, None);
    bench.cancel_task(7).expect("cancelled");
    bench.retry(Some(7)).expect("retried before its turn");
    bench.retry(Some(1)).expect("retried");
    bench.cancel_task(1).expect("cancelled before its second play");
    bench.play_out(&[]);
    assert_eq!(bench.of(TaskState::Failed), [1, 3, 4, 9]);
    assert_eq!(bench.of(TaskState::Done), [0, 2, 5, 6, 7, 8]);
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 4 }));
    bench.play_out(&[]);
    assert_eq!(bench.outcome(), Some(&RunOutcome::Succeeded));
    assert_eq!(bench.machine.run(&id()).expect("the run").ledger.tasks_done, 10);
}

#[test]
fn a_job_that_a_cancelled_task_ended_early_can_be_retried() {
    let mut bench = with_job(Some(0));
    bench.cancel_task(8).expect("cancelled");
    bench.play_out(&[]);
    assert_eq!(bench.of(TaskState::Cancelled).len(), 9);
    assert_eq!(bench.retry(None), Ok(Reply::RunRetried { tasks: 10 }));
    bench.play_out(&[]);
    assert_eq!(bench.of(TaskState::Done).len(), 10);
}

#[test]
fn no_slots_are_wanted_for_cancelled_tasks() {
    let mut bench = with_job(None);
    for index in 1..10 {
        bench.cancel_task(index).expect("cancelled");
    }
    assert_eq!(bench.machine.wanted()[&QueueName::default()].slots, 1);
}

/// Runs a Job of a namespace, whose results have 10,000 bytes each. Returns the number of results that it keeps.
fn kept_of(bench: &mut Bench, namespace: &str, name: &str, completions: u32) -> usize {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.completions = completions;
    spec.parallelism = completions;
    spec.needs.capabilities.insert(pool::capability(&format!("{namespace}:p")));
    let run: RunId = name.parse().expect("a name");
    let submit = Command::SubmitRun {
        run: run.clone(),
        queue: QueueName::default(),
        spec: RunSpec::Job(spec),
    };
    bench.apply(submit).expect("submitted");
    while let Some(step) = bench
        .machine
        .run(&run)
        .and_then(|it| next_command(it, bench.machine.room_for_step(it, 0), FORMAT))
    {
        bench.apply(step).expect("stepped");
        for (work_id, token) in bench.claim_as(super::pools::claim(
            &format!("pool:{namespace}:p:1"),
            &[&format!("{namespace}:p")],
        )) {
            let result = WorkResult {
                text: "x".repeat(10_000 - usize::try_from(limits::TASK_END_BYTES).expect("small")),
                pair: None,
            };
            bench
                .apply(Command::Complete { work_id, token, result, then: Vec::new() })
                .expect("reported");
        }
    }
    (0..completions)
        .filter(|index| bench.machine.task(&run, *index).expect("a task").state == TaskState::Done)
        .count()
}

#[test]
fn the_namespace_that_keeps_most_gives_room_and_none_fills_all() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    bench.machine.bounds.task_bytes = 125_000;
    let is_kept =
        |bench: &Bench, name: &str| bench.machine.run(&name.parse().expect("a name")).is_some();
    assert_eq!(kept_of(&mut bench, "small", "first", 1), 1);
    assert_eq!(kept_of(&mut bench, "large", "flood", 14), 9, "three quarters");
    assert!(is_kept(&bench, "first"));
    assert_eq!(kept_of(&mut bench, "small", "second", 4), 4);
    assert!(is_kept(&bench, "first") && !is_kept(&bench, "flood"));
}

#[test]
fn the_specs_of_a_namespace_that_creates_and_deletes_large_jobs_stay_bounded() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    bench.machine.bounds.task_bytes = 400_000;
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.needs.capabilities.insert(pool::capability("lab:p"));
    spec.completions = 1_000;
    spec.task.persistent = true;
    spec.task.each.names = vec!["s".into()];
    spec.task.each.rows = vec![vec!["7".to_owned()]; 1_000].into();
    let id = |number: u32| format!("r{number}").parse::<RunId>().expect("a name");
    let submit = |number| Command::SubmitRun {
        run: id(number),
        queue: QueueName::default(),
        spec: RunSpec::Job(spec.clone()),
    };
    for number in 0..10 {
        bench.apply(submit(number)).expect("submitted");
        bench.apply(Command::CancelRun { run: id(number) }).expect("cancelled");
    }
    assert_eq!(
        (0..10).filter(|number| bench.machine.run(&id(*number)).is_some()).count(),
        3,
        "each has 97 KB"
    );
    assert!((10..13).all(|number| bench.apply(submit(number)).is_ok()));
    assert_eq!(bench.apply(submit(13)), Err(Refusal::TooManyRuns(3)));
}
