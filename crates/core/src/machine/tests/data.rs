//! References inside arguments, and the parts of blobs.

use super::*;
use crate::data::{BlobId, DataChange, DataWord, Placement};

const ROOT: BlobId = BlobId([1; 32]);

fn submit(run: &str) -> Command {
    let RunSpec::Job(mut job) = job() else { panic!("a Job") };
    job.task.argv.push(format!("--model={}/net", DataWord::Input(ROOT)));
    Command::SubmitRun {
        run: run.parse().unwrap(),
        queue: QueueName::default(),
        spec: RunSpec::Job(job),
    }
}

#[test]
fn a_reference_inside_an_argument_stays_text_in_a_run_of_format_9() {
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: 9 }).unwrap();
    bench.apply(submit("old")).unwrap();
    bench.now += 1;
    bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
    let old = bench.machine.run(&"old".parse().unwrap()).unwrap();
    assert_eq!(bench.machine.placement(Some(&old.id), old.submitted), Placement::Whole);
    assert!(format!("{:?}", bench.apply(submit("new"))).contains("is not known"));
}

#[test]
fn a_run_keeps_the_parts_of_its_input_but_does_not_show_them_to_its_queue() {
    let mut bench = Bench::with_nodes(&[]);
    let part = BlobId([2; 32]);
    let spare = BlobId([3; 32]);
    let blobs = vec![(ROOT, 1), (part, 1), (spare, 1)];
    bench
        .apply(Command::ChangeData(DataChange::Hold { node: "a".parse().unwrap(), blobs }))
        .unwrap();
    bench.apply(Command::ChangeData(DataChange::Retain { blob: ROOT, parts: vec![part] })).unwrap();
    bench.apply(submit("run")).unwrap();
    let facts = bench.machine.freeze();
    assert_eq!(
        facts.clean_up(Moment(crate::limits::BLOB_GRACE.0 + 9)).changes,
        [DataChange::Forget { blobs: vec![spare], unused_since: Moment(9) }]
    );
    assert!(facts.outputs_of(&QueueName::default()).is_empty());
}

#[test]
fn a_blob_that_an_object_names_stays_until_its_controller_releases_it_or_is_long_gone() {
    let month = 30 * 24 * 3_600_000;
    let want = |owner: &str, blobs, is_wanted| {
        Command::ChangeData(DataChange::Want { owner: owner.parse().unwrap(), blobs, is_wanted })
    };
    for (later, news, is_spare) in [
        (month, want("west", vec![], true), false),
        (month, want("west", vec![ROOT], false), false),
        (month - 1, want("east", vec![ROOT], false), false),
        (month, want("east", vec![], true), true),
    ] {
        let mut bench = Bench::default();
        bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        bench
            .apply(Command::ChangeData(DataChange::Hold {
                node: "a".parse().unwrap(),
                blobs: vec![(ROOT, 1)],
            }))
            .unwrap();
        bench.apply(want("west", vec![ROOT], true)).unwrap();
        bench.now += later;
        bench.apply(news.clone()).unwrap();
        let changes = bench.machine.freeze().clean_up(bench.machine.now()).changes;
        assert_eq!(!changes.is_empty(), is_spare, "{news:?}");
    }
}
