//! Starts, checkpoints and stored logs.

use super::*;
use crate::data::{BlobId, DataChange};
use crate::queue::artifact::{Artifact, Checkpoint, LogCopy};

const BLOBS: [BlobId; 3] = [BlobId([1; 32]), BlobId([2; 32]), BlobId([3; 32])];

fn with_item() -> (Bench, WorkId) {
    let mut bench = Bench::with_nodes(&[]);
    let blobs = BLOBS.map(|id| (id, crate::limits::LOG_COPIES_BYTES_MAX / 2)).into();
    bench
        .apply(Command::ChangeData(DataChange::Hold { node: "a".parse().unwrap(), blobs }))
        .unwrap();
    let id = bench.enqueue(vec![task("long")])[0];
    (bench, id)
}

fn evict(bench: &mut Bench, (work_id, token): (WorkId, Token)) {
    bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap();
}

fn checkpoint((work_id, token): (WorkId, Token), number: usize, is_whole: bool) -> Command {
    let checkpoint = Some(Checkpoint { tree: BLOBS[number], sequence: number as u64, is_whole });
    Command::Keep { work_id, artifact: Artifact::Checkpoint { token, checkpoint } }
}

fn unneeded(bench: &Bench) -> Vec<BlobId> {
    match bench.machine.freeze().clean_up(Moment::NEVER).changes.pop() {
        Some(DataChange::Forget { blobs, .. }) => blobs,
        _ => Vec::new(),
    }
}

#[test]
fn a_whole_checkpoint_is_replaced_by_no_late_doubtful_or_fenced_one() {
    let (mut bench, id) = with_item();
    let kept = |bench: &Bench| bench.machine.checkpoint_of(bench.machine.item(id).unwrap());
    let first = bench.claim("a", 1)[0];
    for (number, is_whole, expected) in [(0, false, 0), (1, true, 1), (0, true, 1), (2, false, 1)] {
        bench.apply(checkpoint(first, number, is_whole)).unwrap();
        assert_eq!(kept(&bench), Some(BLOBS[expected]));
    }
    evict(&mut bench, first);
    let second = bench.claim("b", 1)[0];
    assert!(fenced(&bench.apply(checkpoint(first, 2, true))));
    assert_eq!(unneeded(&bench), [BLOBS[2]]);

    let lose = DataChange::Lose { node: "a".parse().unwrap(), blobs: vec![BLOBS[1]] };
    bench.apply(Command::ChangeData(lose)).unwrap();
    bench.apply(checkpoint(second, 0, false)).unwrap();
    assert_eq!(kept(&bench), Some(BLOBS[0]));
    bench.complete(second).unwrap();
    assert_eq!(unneeded(&bench), BLOBS);
}

#[test]
fn each_start_has_a_number_and_the_oldest_logs_make_room() {
    let (mut bench, work_id) = with_item();
    for (attempt, log) in (1..).zip(BLOBS) {
        let keep = Command::Keep {
            work_id,
            artifact: Artifact::Log(LogCopy { attempt, log, switches: None }),
        };
        let unstarted = bench.claim("a", 1)[0];
        evict(&mut bench, unstarted);
        assert!(bench.apply(keep.clone()).is_err());
        let held = bench.claim("a", 1)[0];
        bench.start(held).unwrap();
        evict(&mut bench, held);
        bench.apply(keep).unwrap();
        assert_eq!((bench.machine.starts(work_id), bench.attempts(work_id)), (Some(attempt), 0));
    }
    let logs = [1, 2, 3].map(|attempt| bench.machine.log_copy(work_id, attempt).map(|it| it.log));
    assert_eq!(logs, [None, Some(BLOBS[1]), Some(BLOBS[2])]);
    assert_eq!(unneeded(&bench), [BLOBS[0]]);
}
