//! The room that queues could use.

use super::{Bench, claimer, job, task};
use crate::command::{Claim, Command, FORMAT};
use crate::id::{QueueName, RunId};
use crate::machine::Wanted;
use crate::queue::item::{Needs, NewItem};
use crate::queue::resources::Demand;
use crate::queue::tenant::QueueSettings;
use crate::run::change::RunChange;
use crate::run::{JobSpec, RunSpec};
use crate::time::Span;

fn wanted(bench: &Bench, queue: &str) -> [u64; 2] {
    let queue: QueueName = queue.parse().expect("a name");
    let Wanted { slots, gpu_milli } = bench.machine.wanted().remove(&queue).unwrap_or_default();
    [slots, gpu_milli]
}

#[test]
fn items_that_run_or_could_run_want_room() {
    let mut bench = Bench::default();
    assert_eq!(wanted(&bench, "default"), [0, 0]);
    let later = NewItem { delay: Span::seconds(60), ..task("a") };
    let group = || NewItem { group: Some("g".parse().expect("a name")), ..task("a") };
    let demand = Demand { gpu_milli: 500, ..Demand::default() };
    let needs = Needs { demand, ..Needs::default() };
    // No node has a GPU, so a new one is needed.
    let on_gpu = || NewItem { needs: needs.clone(), ..task("a") };
    bench.enqueue(vec![later, task("a"), task("a"), on_gpu(), on_gpu(), group(), group()]);
    assert_eq!(wanted(&bench, "default"), [5, 1_000], "one of the group at a time");
    assert_eq!(bench.claim_as(Claim { limit: 2, ..claimer("n") }).len(), 2);
    assert_eq!(wanted(&bench, "default"), [5, 1_000]);
    bench.apply(Command::EnqueueArray { request: on_gpu(), count: 100 }).expect("added");
    assert_eq!(wanted(&bench, "default"), [105, 51_000]);
    let settings = QueueSettings {
        max_running: Some(50),
        max_gpu_milli: Some(4_000),
        ..QueueSettings::default()
    };
    let queue = "default".parse().expect("a name");
    bench.apply(Command::SetQueue { queue, settings }).expect("set");
    assert_eq!(wanted(&bench, "default"), [50, 4_000]);
}

#[test]
fn an_item_that_needs_memory_of_a_gpu_wants_one() {
    let mut bench = Bench::default();
    let demand = Demand { gpu_memory_mib: 20_000, ..Demand::default() };
    bench.enqueue(vec![NewItem { needs: Needs { demand, ..Needs::default() }, ..task("a") }]);
    assert_eq!(wanted(&bench, "default"), [1, 1_000]);
}

#[test]
fn a_job_wants_room_for_the_tasks_that_are_still_to_come() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).expect("raised");
    let RunSpec::Job(spec) = job() else { panic!("a job") };
    let spec = RunSpec::Job(JobSpec { completions: 1_000, parallelism: 300, ..spec });
    let run: RunId = "r".parse().expect("a name");
    let submit = Command::SubmitRun { run: run.clone(), queue: QueueName::default(), spec };
    bench.apply(submit).expect("submitted");
    assert_eq!(wanted(&bench, "default"), [300, 0]);
    let suspended = RunChange { suspended: Some(true), ..RunChange::default() };
    bench.apply(Command::ChangeRun { run, version: None, change: suspended }).expect("suspended");
    assert_eq!(wanted(&bench, "default"), [0, 0]);
}
