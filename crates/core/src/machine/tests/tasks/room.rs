//! How many tasks of a Job the leader lets wait.

use super::{id, with_job, with_job_of};
use crate::command::FORMAT_10;
use crate::limits;

#[test]
fn more_tasks_wait_while_they_end_fast() {
    let bench = with_job(None);
    let run = bench.machine.run(&id()).expect("the run");
    let room = |ended| bench.machine.room_for_step(run, ended);
    assert_eq!([room(0), room(32), room(500)], [64, 64, 1_000]);
}

#[test]
fn below_format_10_a_job_gets_more_tasks_before_its_nodes_run_out_of_them() {
    let mut bench = with_job_of(100_000, 10_000, None);
    bench.machine.facts.format = FORMAT_10 - 1;
    assert!(bench.step());
    bench.claim("gpu-1", 40);
    assert!(!bench.step_at_pace(8), "24 are left, which is more than half of 40");
    bench.claim("gpu-1", 4);
    assert!(!bench.step_at_pace(7), "the tasks may be long");
    assert!(bench.step_at_pace(8));
    assert_eq!(bench.machine.run_items(&id()).outstanding, 2 * 64 + 8);
    // One step adds at most 1,000, also if more wait.
    for (ended, outstanding) in [(17, 289), (37, 615), (77, 1_307), (164, 2_307), (289, 3_307)] {
        while !bench.claim("gpu-1", 256).is_empty() {}
        assert!(bench.step_at_pace(ended));
        assert_eq!(bench.machine.run_items(&id()).outstanding, outstanding);
    }
}

#[test]
fn nodes_that_take_turns_at_few_short_tasks_get_more() {
    let mut bench = with_job_of(100_000, 512, None);
    assert!(bench.step());
    let mut held = [bench.claim("gpu-1", 32), bench.claim("gpu-2", 32)];
    for turn in 0..8 {
        let done = core::mem::take(&mut held[turn % 2]);
        for claim in &done {
            bench.complete(*claim).expect("completed");
        }
        bench.step_at_pace(u32::try_from(done.len()).expect("few"));
        held[turn % 2] = bench.claim(["gpu-1", "gpu-2"][turn % 2], 256);
    }
    assert_eq!(bench.machine.run_items(&id()).outstanding, 512);
}

#[test]
fn long_tasks_that_run_do_not_let_more_tasks_wait() {
    let mut bench = with_job_of(100_000, 150, None);
    assert!(bench.step());
    let held = bench.claim("gpu-1", 64);
    assert!(bench.machine.step_after(held[0].0).is_some(), "150 is less than three times 64");
    for claim in &held {
        bench.start(*claim).expect("started");
    }
    assert_eq!(bench.machine.step_after(held[0].0), None);
    assert!(bench.step() && !bench.step());
    assert_eq!(bench.machine.run_items(&id()).outstanding, 64 + limits::JOB_WAITING_FEW);
}

#[test]
fn a_job_fills_all_nodes_while_the_first_ones_still_set_its_tasks_up() {
    let mut bench = with_job_of(100_000, 10_000, None);
    for node in 0..500 {
        bench.step();
        assert_eq!(bench.claim(&format!("gpu-{node}"), 4).len(), 4, "node {node}");
    }
    bench.step();
    let ready = bench.machine.counts().ready;
    assert!((2_000 / 32..=2_000 / 16).contains(&ready), "a newer run waits behind {ready}");
}
