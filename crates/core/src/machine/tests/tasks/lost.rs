//! Tasks whose checkpoints or outputs are lost.

use super::*;
use crate::command::FORMAT_10;
use crate::data::{BlobId, DataChange};
use crate::event::EventKind;
use crate::id::{NodeId, Token, WorkId};
use crate::queue::artifact::{Artifact, Checkpoint};
use crate::queue::why::Reason;

const INPUT: u8 = 99;

fn blob(step: u8) -> BlobId {
    BlobId([step; 32])
}

/// Each blob has its own holder.
fn holder(step: u8) -> NodeId {
    format!("n{step}").parse().unwrap()
}

fn with_outputs(completions: u32, format: u16) -> Bench {
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    spec.task.argv.push("ringrift-output:net".into());
    spec.task.argv.push(format!("ringrift-data:{}", blob(INPUT)));
    spec.completions = completions;
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format }).unwrap();
    bench.hold_step(INPUT);
    bench
        .apply(Command::SubmitRun {
            run: id(),
            queue: QueueName::default(),
            spec: RunSpec::Job(spec),
        })
        .unwrap();
    bench.step();
    bench
}

impl Bench {
    fn change_blobs(&mut self, change: DataChange) {
        self.apply(Command::ChangeData(change)).unwrap();
    }

    fn hold_step(&mut self, step: u8) {
        self.change_blobs(DataChange::Hold { node: holder(step), blobs: vec![(blob(step), 1)] });
    }

    fn give_up_step(&mut self, step: u8) {
        self.change_blobs(DataChange::GiveUp { node: holder(step), blobs: vec![blob(step)] });
    }

    /// Runs an attempt that stores these steps and is evicted. Returns the step that it got; `None` if the task waits.
    fn attempt_with(&mut self, steps: &[u8]) -> Option<u8> {
        let (work_id, token) = self.claim("a", 1).pop()?;
        let first = self.machine.checkpoint_of(self.machine.item(work_id)?).map_or(0, |it| it.0[0]);
        for &step in steps {
            self.hold_step(step);
            let checkpoint =
                Some(Checkpoint { tree: blob(step), sequence: step.into(), is_whole: true });
            self.apply(Command::Keep {
                work_id,
                artifact: Artifact::Checkpoint { token, checkpoint },
            })
            .unwrap();
        }
        self.apply(Command::Release { work_id, token, delay: Default::default() }).unwrap();
        Some(first)
    }

    /// Runs an attempt that is evicted, and leaves this step as it exits with an error.
    fn exit_with_error(&mut self, step: u8) {
        let (work_id, token) = self.claim("a", 1).pop().unwrap();
        self.hold_step(step);
        let checkpoint = Checkpoint { tree: blob(step), sequence: 1, is_whole: true };
        let artifact = Artifact::CheckpointAfterError { token, checkpoint };
        self.apply(Command::Keep { work_id, artifact }).unwrap();
        self.apply(Command::Release { work_id, token, delay: Default::default() }).unwrap();
    }

    /// Runs an attempt that fails for good. Returns the step that it got, and whether another attempt follows.
    fn fail_at_once(&mut self) -> (u8, bool) {
        let (work_id, token) = self.claim("a", 1).pop().unwrap();
        self.apply(Command::Start { work_id, token }).unwrap();
        let checkpoint = self.machine.checkpoint_of(self.machine.item(work_id).unwrap());
        self.apply(Command::Fail { work_id, token, error: "EOFError".into(), retry: false })
            .unwrap();
        let goes_on = self.machine.item(work_id).is_some_and(|item| item.attempts == 0);
        (checkpoint.map_or(0, |tree| tree.0[0]), goes_on)
    }

    fn complete_with_step(&mut self, (work_id, token): (WorkId, Token), step: u8) {
        self.hold_step(step);
        let result = WorkResult { text: format!(r#"{{"net":"{}"}}"#, blob(step)), pair: None };
        self.apply(Command::Complete { work_id, token, result, then: Vec::new() }).unwrap();
        self.step();
    }
}

#[test]
fn a_task_waits_for_absent_holders_and_then_falls_back_to_the_newest_safe_checkpoint() {
    let mut bench = with_outputs(1, FORMAT);
    bench.change_blobs(DataChange::SetLasting { nodes: [holder(1), holder(2)].into() });
    bench.attempt_with(&[1, 2, 3, 4, 5, 6]);
    (4..=6).for_each(|step| bench.give_up_step(step));
    bench.now += 5 * limits::CHECKPOINT_WAIT.0;
    assert_eq!(bench.attempt_with(&[]), None);
    assert_eq!(
        bench.machine.explain(&[]).why(WorkId(1)),
        [Reason::AbsentHolders(limits::CHECKPOINT_WAIT)]
    );
    bench.hold_step(6);
    assert_eq!((bench.attempt_with(&[]), bench.count(EventKind::CheckpointLost)), (Some(6), 0));

    bench.give_up_step(6);
    for (pause, expected) in
        [(0, None), (limits::CHECKPOINT_WAIT.0 - 1, None), (1, Some(2)), (0, Some(2))]
    {
        bench.now += pause;
        assert_eq!(bench.attempt_with(&[]), expected);
    }
    bench.hold_step(5);
    assert_eq!((bench.attempt_with(&[]), bench.count(EventKind::CheckpointLost)), (Some(5), 1));
}

#[test]
fn a_failure_after_an_exit_with_an_error_falls_back_to_the_last_clean_checkpoint_for_free() {
    let mut bench = with_outputs(1, FORMAT);
    bench.attempt_with(&[1, 2]);
    (3..=9).for_each(|step| bench.exit_with_error(step));
    // An attempt that leaves the directory as it got it does not vouch for it.
    assert_eq!(bench.attempt_with(&[9]), Some(9));
    assert!(bench.machine.freeze().live_checkpoints().any(|tree| tree == blob(2)));
    assert_eq!([bench.fail_at_once(), bench.fail_at_once()], [(9, true), (2, false)]);
    assert_eq!(bench.count(EventKind::CheckpointLost), 1);
}

#[test]
fn without_a_clean_checkpoint_each_failure_gives_up_only_one() {
    let mut bench = with_outputs(1, FORMAT);
    (1..=2).for_each(|step| bench.exit_with_error(step));
    assert_eq!([(); 3].map(|()| bench.fail_at_once()), [(2, true), (1, true), (0, false)]);
}

#[test]
fn an_unchanged_directory_stays_clean_after_an_exit_with_an_error() {
    let mut bench = with_outputs(1, FORMAT);
    bench.attempt_with(&[1]);
    bench.exit_with_error(1);
    assert_eq!(bench.fail_at_once(), (1, false));
}

#[test]
fn a_checkpoint_of_format_10_can_be_chosen_and_that_ends_a_wait() {
    let mut bench = with_outputs(1, FORMAT_10);
    bench.attempt_with(&[1, 2]);
    bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
    assert_eq!(bench.attempt_with(&[3, 4]), Some(2));
    bench.give_up_step(4);
    for (choice, expected) in
        [(Some(1), None), (Some(4), None), (None, Some(0)), (Some(2), Some(2))]
    {
        let reply =
            bench.apply(Command::RetryFrom { run: id(), index: 0, checkpoint: choice.map(blob) });
        assert_eq!((reply.is_ok(), bench.attempt_with(&[])), (expected.is_some(), expected));
    }
    bench.attempt_with(&[5]);
    bench.change_blobs(DataChange::Lose { node: holder(5), blobs: vec![blob(5)] });
    assert_eq!(bench.attempt_with(&[]), Some(2), "step 3 was rejected");
}

#[test]
fn only_the_tasks_whose_outputs_are_lost_are_computed_again() {
    let mut bench = with_outputs(3, FORMAT);
    for (step, held) in (0..).zip(bench.claim("a", 3)) {
        bench.complete_with_step(held, step);
    }
    bench.give_up_step(1);
    bench.give_up_step(INPUT);
    assert!(bench.apply(Command::RetryLost { run: id(), index: None }).is_err());
    bench.hold_step(INPUT);
    for (index, tasks) in [(Some(0), 0), (None, 1), (None, 0)] {
        assert_eq!(
            bench.apply(Command::RetryLost { run: id(), index }),
            Ok(Reply::RunRetried { tasks })
        );
    }
    bench.step();
    assert_eq!((bench.of(TaskState::Waiting), bench.outcome()), (vec![1], None));
    let held = bench.claim("a", 3)[0];
    bench.complete_with_step(held, 7);
    assert_eq!(
        (bench.of(TaskState::Done).len(), bench.outcome()),
        (3, Some(&RunOutcome::Succeeded))
    );
}

#[test]
fn lost_checkpoints_do_not_push_out_the_one_that_survives() {
    let mut bench = with_outputs(1, FORMAT);
    for steps in [&[1, 2, 3][..], &[4]] {
        bench.attempt_with(steps);
        for &step in steps.iter().filter(|step| **step > 1) {
            bench.change_blobs(DataChange::Lose { node: holder(step), blobs: vec![blob(step)] });
        }
    }
    assert_eq!(bench.attempt_with(&[]), Some(1));
}

#[test]
fn the_input_of_an_ended_run_is_kept_but_raises_no_alarm() {
    let mut bench = with_outputs(1, FORMAT);
    assert_eq!(bench.machine.freeze().valuable_blobs(), [blob(INPUT)].into());
    let held = bench.claim("a", 1)[0];
    bench.complete_with_step(held, 1);
    assert_eq!(bench.machine.freeze().valuable_blobs(), [blob(1)].into());
    assert_eq!(bench.machine.freeze().live_blobs(), [blob(1), blob(INPUT)].into());
}
