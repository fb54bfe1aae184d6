//! Runs that are changed while they are active, and runs that wait for others.

use super::{Bench, gauntlet, job, task};
use crate::command::{Command, FORMAT, Refusal, Reply};
use crate::id::{QueueName, RunId, Token, WorkId};
use crate::limits;
use crate::plan::next_command;
use crate::queue::item::{NewItem, State, Status};
use crate::queue::why::Reason;
use crate::run::change::RunChange;
use crate::run::{Advance, RunOutcome, RunSpec, Verdict};
use crate::time::Span;

fn id(name: &str) -> RunId {
    name.parse().expect("a name")
}

/// A Job of four tasks, two at once.
fn small_job() -> RunSpec {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.parallelism = 2;
    RunSpec::Job(spec)
}

pub(super) fn submit(name: &str, spec: RunSpec, after: &[&str]) -> Command {
    let run = id(name);
    let queue = QueueName::default();
    let after = after.iter().map(|it| id(it));
    Command::SubmitRunAfter { run, queue, spec, owner: None, after: after.collect() }
}

fn change(name: &str, change: RunChange) -> Command {
    Command::ChangeRun { run: id(name), version: None, change }
}

fn suspended(suspended: bool) -> RunChange {
    RunChange { suspended: Some(suspended), ..RunChange::default() }
}

impl Bench {
    /// Lets the planner add what it wants to add.
    pub(super) fn plan(&mut self, name: &str) {
        let run = self.machine.run(&id(name)).expect("the run").clone();
        let room = self.machine.room_for_step(&run, 0);
        if let Some(step) = next_command(&run, room, self.machine.format()) {
            self.apply(step).expect("stepped");
        }
    }

    fn finish(&mut self, name: &str) {
        for _ in 0..4 {
            self.plan(name);
            for held in self.claim("n", 9) {
                self.complete(held).expect("completed");
            }
        }
        self.plan(name);
    }

    pub(super) fn outcome_of(&self, name: &str) -> Option<&RunOutcome> {
        self.machine.run(&id(name))?.outcome.as_ref()
    }

    fn waits(&self, work_id: WorkId) -> Vec<Reason> {
        self.machine.explain(&[]).why(work_id)
    }
}

#[test]
fn a_suspended_run_begins_nothing_and_ends_what_runs() {
    let mut bench = Bench::default();
    bench.apply(submit("r", small_job(), &[])).expect("submitted");
    bench.plan("r");
    let held: Vec<(WorkId, Token)> = bench.claim("n", 1);
    bench.start(held[0]).expect("started");
    bench.apply(change("r", suspended(true))).expect("suspended");
    assert!(bench.claim("n", 9).is_empty());
    let waiting = bench.machine.first_waiting(&id("r")).expect("one waits");
    assert_eq!(bench.waits(waiting), [Reason::Suspended { run: id("r") }]);
    assert_eq!(bench.machine.explain(&[]).counts()["suspended"], 1);
    assert_eq!(bench.machine.explain(&[]).counts()["delayed"], 0);

    // The one that runs fails. Its next attempt waits too, also when its pause is over.
    bench.fail(held[0]).expect("another attempt");
    bench.now += limits::BACKOFF_CAP.0;
    bench.plan("r");
    assert!(bench.claim("n", 9).is_empty());
    assert_eq!(bench.machine.next_due(), None, "no time ends a suspension");
    assert_eq!(bench.machine.run_items(&id("r")).outstanding, 2, "the planner adds none");

    bench.apply(change("r", suspended(false))).expect("resumed");
    bench.finish("r");
    assert_eq!(bench.outcome_of("r"), Some(&RunOutcome::Succeeded));
}

#[test]
fn a_task_in_line_names_the_run_before_its_own() {
    let mut bench = Bench::default();
    for name in ["first", "second"] {
        bench.apply(submit(name, small_job(), &[])).expect("submitted");
        bench.plan(name);
    }
    let said = |name| {
        let waiting = bench.machine.first_waiting(&id(name)).expect("one waits");
        bench.waits(waiting)[0].to_string()
    };
    let expected = "tasks ahead of it in the queue: 2, including tasks of run first; a higher priority lets it go first (`ringrift update`)";
    assert_eq!(said("second"), expected);
    assert_eq!(said("first"), "it waits for a free slot");
    let first = bench.machine.first_waiting(&id("first")).expect("one waits");
    let reasons = bench.machine.explain(&[]).with_failed(&[].into()).why(first);
    assert!(reasons[0].to_string().starts_with("no node that runs tasks is alive"));
}

#[test]
fn a_suspension_does_not_count_for_the_deadline_of_a_task() {
    let mut bench = Bench::default();
    let RunSpec::Job(mut spec) = small_job() else { panic!("a Job") };
    spec.task_deadline = Some(Span::seconds(60));
    bench.apply(submit("r", RunSpec::Job(spec), &[])).expect("submitted");
    bench.plan("r");
    bench.apply(change("r", suspended(true))).expect("suspended");
    bench.now += 3_600_000;
    bench.apply(Command::Tick).expect("ticked");
    bench.apply(change("r", suspended(false))).expect("resumed");
    bench.now += 59_000;
    assert_eq!(bench.claim("n", 9).len(), 2);
    bench.now += 1_000;
    bench.apply(Command::Tick).expect("ticked");
    assert_eq!(bench.machine.counts().dead, 2, "their time is over now");
}

#[test]
fn a_change_of_priority_reaches_the_items_that_wait() {
    let mut bench = Bench::default();
    for name in ["one", "two"] {
        bench.apply(submit(name, small_job(), &[])).expect("submitted");
        bench.plan(name);
    }
    let urgent = RunChange { priority: Some(90), ..RunChange::default() };
    bench.apply(change("two", urgent)).expect("changed");
    let first = bench.claim("n", 1)[0].0;
    let run = &bench.machine.item(first).and_then(|item| item.origin()).expect("of a run").run;
    assert_eq!(*run, id("two"));
    let wide = RunChange { parallelism: Some(4), ..RunChange::default() };
    bench.apply(change("two", wide)).expect("changed");
    bench.plan("two");
    assert_eq!(bench.machine.run_items(&id("two")).outstanding, 4);
    // The same request again finds the run that it made.
    let again = bench.apply(submit("two", small_job(), &[]));
    assert_eq!(again, Ok(Reply::RunAccepted { fresh: false }));
    assert_eq!(bench.apply(submit("two", job(), &[])), Err(Refusal::RunConflict(id("two"))));
}

#[test]
fn a_change_is_refused_for_another_version_and_beyond_bounds() {
    let mut bench = Bench::default();
    bench.apply(submit("g", gauntlet(), &[])).expect("submitted");
    let by_version = |version| Command::ChangeRun {
        run: id("g"),
        version: Some(version),
        change: suspended(true),
    };
    let stale = Refusal::StaleRun { run: id("g"), current: 0, planned: 7 };
    assert_eq!(bench.apply(by_version(7)), Err(stale));
    assert_eq!(bench.apply(by_version(0)), Ok(Reply::Done));
    let none = Some(0);
    let urgent = Some(limits::PRIORITY_MAX + 1);
    for bad in [
        RunChange { parallelism: none, ..RunChange::default() },
        RunChange { priority: urgent, ..RunChange::default() },
    ] {
        let expected = if bad.priority.is_some() { "priority" } else { "parallelism" };
        match bench.apply(change("g", bad)) {
            Err(Refusal::Invalid { field, .. }) => assert_eq!(field, expected),
            other => panic!("{bad:?}: {other:?}"),
        }
    }
    bench.apply(Command::CancelRun { run: id("g") }).expect("cancelled");
    assert_eq!(bench.apply(change("g", suspended(false))), Err(Refusal::RunEnded(id("g"))));
}

#[test]
fn a_run_begins_when_those_before_it_have_ended() {
    let mut bench = Bench::default();
    for name in ["a", "b"] {
        bench.apply(submit(name, small_job(), &[])).expect("submitted");
    }
    bench.apply(submit("c", small_job(), &["a", "b", "a"])).expect("submitted");
    bench.plan("c");
    assert_eq!(bench.machine.run_items(&id("c")).outstanding, 0);
    let reason = Reason::AfterRun { run: id("a"), others: 1, must_promote: false };
    assert_eq!(bench.machine.run_waits(&id("c")), Some(reason));
    bench.finish("a");
    bench.finish("b");
    assert_eq!(bench.machine.run_waits(&id("c")), None);
    bench.finish("c");
    assert_eq!(bench.outcome_of("c"), Some(&RunOutcome::Succeeded));
}

#[test]
fn a_run_fails_with_the_one_that_it_waits_for() {
    let mut bench = Bench::default();
    bench.apply(submit("a", small_job(), &[])).expect("submitted");
    bench.apply(submit("b", small_job(), &["a"])).expect("submitted");
    bench.apply(submit("c", small_job(), &["a", "b"])).expect("submitted");
    bench.apply(Command::CancelRun { run: id("a") }).expect("cancelled");
    for (name, cause) in [("b", "run a, which it waited for, was cancelled"), ("c", "run a")] {
        let Some(RunOutcome::Failed { reason, message }) = bench.outcome_of(name) else {
            panic!("{name} has not failed")
        };
        assert_eq!(reason, "DependencyFailed");
        assert!(message.contains(cause), "{message}");
    }
    let retried = bench.apply(Command::RetryRun { run: id("b"), index: None });
    assert!(
        matches!(retried, Err(Refusal::Invalid { .. })),
        "it would not wait again: {retried:?}"
    );
    for after in ["a", "unknown"] {
        let refused = bench.apply(submit("d", small_job(), &[after]));
        assert!(matches!(refused, Err(Refusal::Invalid { field, .. }) if field == "after"));
    }
}

#[test]
fn a_snapshot_keeps_changes_and_order() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    bench.apply(submit("a", small_job(), &[])).expect("submitted");
    bench.apply(submit("b", small_job(), &["a"])).expect("submitted");
    bench.plan("a");
    bench.apply(change("a", suspended(true))).expect("suspended");
    let written = postcard::to_stdvec(&bench.machine.freeze()).expect("written");
    let read: crate::machine::Machine = postcard::from_bytes(&written).expect("read");
    assert_eq!(read, bench.machine);
    let item = read.item(read.first_waiting(&id("a")).expect("one waits")).expect("an item");
    assert!(matches!(item.state, State::Delayed { .. }) && item.status() == Status::Delayed);
}

#[test]
fn a_retried_run_waits_again_for_those_before_it() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    bench.apply(submit("a", job(), &[])).expect("submitted");
    bench.apply(submit("b", job(), &["a"])).expect("submitted");
    let retry = |bench: &mut Bench| {
        bench.apply(Command::CancelRun { run: id("b") }).expect("cancelled");
        bench.apply(Command::RetryRun { run: id("b"), index: None })
    };
    assert_eq!(retry(&mut bench), Ok(Reply::RunRetried { tasks: 4 }));
    let waits = Reason::AfterRun { run: id("a"), others: 0, must_promote: false };
    assert_eq!(bench.machine.run_waits(&id("b")), Some(waits));
    bench.apply(Command::CancelRun { run: id("b") }).expect("cancelled");
    bench.apply(Command::CancelRun { run: id("a") }).expect("cancelled");
    assert!(matches!(retry(&mut bench), Err(Refusal::Invalid { .. })));
}

#[test]
fn a_resumed_run_overtakes_none() {
    let mut bench = Bench::default();
    bench.apply(submit("r", small_job(), &[])).expect("submitted");
    bench.plan("r");
    bench.apply(change("r", suspended(true))).expect("suspended");
    bench.now += 3_600_000;
    bench.apply(change("r", suspended(false))).expect("resumed");
    let urgent = NewItem { priority: 90, ..task("a") };
    let urgent = bench.enqueue(vec![urgent])[0];
    assert_eq!(bench.claim("n", 1)[0].0, urgent);
}

#[test]
fn a_waiting_task_learns_when_a_node_should_be_free() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.parallelism = 4;
    spec.attempt_timeout = Span::seconds(590);
    bench.apply(submit("r", RunSpec::Job(spec), &[])).expect("submitted");
    bench.plan("r");
    let said = |bench: &mut Bench, after_ms| {
        bench.now += after_ms;
        bench.apply(Command::Tick).expect("time passes");
        let waiting = bench.machine.first_waiting(&id("r")).expect("one waits");
        bench.waits(waiting)[0].to_string().replace("it waits for a free slot; ", "")
    };
    let first = bench.claim("n", 1)[0];
    assert_eq!(bench.machine.first_held_up(&id("r")), None, "short tasks report no start");
    bench.start(first).expect("started");
    assert!(bench.machine.first_held_up(&id("r")).is_some());
    assert_eq!(said(&mut bench, 5_500), "busy: n; r/0 on n ends within 10 min");
    bench.complete(first).expect("completed");
    let second = bench.claim("n", 1)[0];
    bench.start(second).expect("started");
    assert_eq!(
        said(&mut bench, 2_000),
        "busy: n; a task there should end in about 4 s, perhaps r/1 on n"
    );
    assert_eq!(said(&mut bench, 4_000), "busy: n; r/1 on n ends within 10 min", "it is overdue");
}

#[test]
fn a_run_that_requires_a_promotion_fails_after_any_other_verdict() {
    let after_test = |name: &str, test: &str| Command::SubmitRunAfterTests {
        run: id(name),
        queue: QueueName::default(),
        spec: small_job(),
        owner: None,
        after: vec![id(test)],
        tests: vec![id(test)],
    };
    for verdict in [Verdict::Promote, Verdict::Reject, Verdict::Inconclusive] {
        let mut bench = Bench::with_nodes(&[]);
        bench.apply(submit("stc", gauntlet(), &[])).unwrap();
        bench.apply(submit("report", small_job(), &["stc"])).unwrap();
        bench.apply(after_test("publish", "stc")).unwrap();
        assert!(bench.apply(after_test("other", "report")).is_err(), "a Job has no verdict");
        let again = bench.apply(after_test("publish", "stc"));
        assert_eq!(again, Ok(Reply::RunAccepted { fresh: false }));
        let stricter = bench.apply(after_test("report", "stc"));
        assert_eq!(stricter, Err(Refusal::RunConflict(id("report"))));
        let reason = bench.machine.run_waits(&id("publish")).unwrap();
        assert_eq!(reason.to_string(), "it begins if run stc promotes its candidate");

        let plan = bench.machine.run(&id("stc")).unwrap().plan.clone();
        let outcome = Some(RunOutcome::Verdict(verdict));
        let advance = Advance { plan, enqueue: vec![], fallen_handled: 0, close: vec![], outcome };
        bench.apply(Command::AdvanceRun { run: id("stc"), version: 0, advance }).unwrap();
        let is_promoted = verdict == Verdict::Promote;
        assert_eq!(bench.outcome_of("publish").is_none(), is_promoted);
        assert_eq!(bench.machine.run_waits(&id("publish")), None);
        assert_eq!(bench.outcome_of("report"), None);
        assert_eq!(bench.apply(after_test("late", "stc")).is_ok(), is_promoted);
    }
}
