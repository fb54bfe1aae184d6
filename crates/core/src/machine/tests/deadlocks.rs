//! Nested runs that cannot start.

use super::changes::submit;
use super::{Bench, job};
use crate::command::Command;
use crate::id::{QueueName, WorkId};
use crate::queue::process::CALLER_VARIABLE;
use crate::queue::tenant::QueueSettings;
use crate::queue::why::Reason;
use crate::run::RunSpec;

impl Bench {
    /// Returns the first task of the new run.
    fn nest(&mut self, name: &str, caller: Option<WorkId>, tasks: u32) -> WorkId {
        let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
        spec.completions = tasks;
        spec.parallelism = tasks;
        spec.task.env.extend(caller.map(|caller| (CALLER_VARIABLE.into(), caller.to_string())));
        self.apply(submit(name, RunSpec::Job(spec), &[])).expect("submitted");
        self.plan(name);
        self.machine.first_waiting(&name.parse().expect("a name")).expect("one waits")
    }

    fn pass_three_seconds(&mut self) {
        self.now += 3_000;
        self.report("n");
    }

    fn deadlock_of(&self, id: WorkId) -> Option<String> {
        let first = self.machine.explain(&[]).why(id).into_iter().next()?;
        matches!(first, Reason::Deadlock(_)).then(|| first.to_string())
    }
}

#[test]
fn callers_that_hold_all_slots_are_a_deadlock_until_one_ends() {
    let mut bench = Bench::default();
    bench.nest("outer", None, 2);
    let held = bench.claim("n", 2);
    let inner = bench.nest("a", Some(held[0].0), 1);
    bench.pass_three_seconds();
    assert_eq!(bench.deadlock_of(inner), None, "the second task still works");

    bench.nest("b", Some(held[1].0), 1);
    let bystander = bench.nest("other", None, 1);
    assert_eq!(bench.deadlock_of(bystander), None, "a free slot may be about to claim it");
    bench.pass_three_seconds();
    let expected = "deadlock: outer/0 waits for its nested run a, and 2 such tasks hold all the room that their runs \
                    need; add slots, or cancel outer and submit it with a lower parallelism";
    let caller = bench.machine.first_caller(&"outer".parse().expect("a name")).expect("a caller");
    for id in [inner, bystander, caller] {
        assert_eq!(bench.deadlock_of(id).as_deref(), Some(expected));
    }

    bench.claim("joined", 1);
    assert_eq!([bench.deadlock_of(bystander), bench.deadlock_of(caller)], [None, None]);
}

#[test]
fn the_moment_between_two_nested_tasks_in_one_slot_is_none() {
    let mut bench = Bench::default();
    let outer = bench.nest("outer", None, 1);
    bench.claim("n", 1);
    bench.nest("inner", Some(outer), 2);
    let first = bench.claim("n", 1)[0];
    bench.pass_three_seconds();
    bench.complete(first).expect("completed");
    assert_eq!(bench.deadlock_of(outer), None);
    bench.pass_three_seconds();
    assert!(bench.deadlock_of(outer).is_some(), "the slot has gone");
}

#[test]
fn a_deadlock_may_have_several_levels() {
    let mut bench = Bench::default();
    let outer = bench.nest("outer", None, 1);
    bench.claim("n", 1);
    let middle = bench.nest("middle", Some(outer), 1);
    bench.claim("n", 1);
    bench.pass_three_seconds();
    assert_eq!(bench.deadlock_of(outer), None);
    let inner = bench.nest("inner", Some(middle), 1);
    bench.pass_three_seconds();
    assert!([outer, middle, inner].iter().all(|id| bench.deadlock_of(*id).is_some()));
}

#[test]
fn the_limit_of_a_queue_can_cause_one_while_other_queues_work() {
    let mut bench = Bench::default();
    let queue: QueueName = "other".parse().expect("a name");
    let settings = QueueSettings::default();
    bench.apply(Command::SetQueue { queue: queue.clone(), settings }).expect("set");
    bench.enqueue(vec![crate::queue::item::NewItem { queue, ..super::task("a") }]);
    let outer = bench.nest("outer", None, 1);
    assert_eq!(bench.claim("n", 2).len(), 2);
    let inner = bench.nest("inner", Some(outer), 1);
    bench.pass_three_seconds();
    assert_eq!(bench.deadlock_of(inner), None);
    let settings = QueueSettings { max_running: Some(1), ..QueueSettings::default() };
    bench.apply(Command::SetQueue { queue: QueueName::default(), settings }).expect("set");
    assert!(bench.deadlock_of(inner).is_some_and(|text| text.contains("itself holds")));
}
