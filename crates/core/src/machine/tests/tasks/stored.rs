//! Rows and results in blobs.

use super::{Bench, id, job};
use crate::command::{Command, FORMAT, FORMAT_10};
use crate::data::{BlobId, DataChange, DataWord};
use crate::id::QueueName;
use crate::limits::BLOB_GRACE;
use crate::run::RunSpec;
use crate::run::packing::PackedTask;
use crate::run::stored::StoredRows;
use crate::time::Moment;

#[test]
fn a_job_retains_its_rows_their_references_and_its_results() {
    let all @ [rows, model, results, spare] = [1, 2, 3, 4].map(|byte| BlobId([byte; 32]));
    let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
    let references = [DataWord::Input(model).to_string()].into();
    spec.task.argv.push("{model}".into());
    spec.task.each.names = vec!["model".into()];
    spec.task.each.stored =
        Some(StoredRows { blobs: vec![(rows, spec.completions)], references }.into());
    let submit =
        Command::SubmitRun { run: id(), queue: QueueName::default(), spec: RunSpec::Job(spec) };
    assert_eq!(submit.format(), FORMAT_10);
    let mut bench = Bench::default();
    bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
    let hold =
        DataChange::Hold { node: "a".parse().unwrap(), blobs: all.map(|blob| (blob, 10)).into() };
    bench.apply(Command::ChangeData(hold)).unwrap();
    bench.apply(submit).unwrap();
    bench.play_out(&[]);
    let work_id = bench.machine.task(&id(), 0).unwrap().work_id.unwrap();
    let tasks = vec![PackedTask { index: 0, work_id, bytes: 10 }];
    bench.apply(Command::PackResults { run: id(), blob: results, tasks }).unwrap();
    let facts = bench.machine.freeze();
    let unused_since = Moment(bench.now + 1);
    assert_eq!(
        facts.clean_up(unused_since.after(BLOB_GRACE)).changes,
        [DataChange::Forget { blobs: vec![spare], unused_since }]
    );
    assert_eq!(Vec::from_iter(facts.outputs_of(&QueueName::default())), [results]);
}
