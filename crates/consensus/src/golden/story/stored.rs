//! Runs whose rows, results or games are in blobs.

use ringrift_core::command::{Command, WorkResult};
use ringrift_core::data::{BlobId, DataChange, DataWord};
use ringrift_core::id::{Owner, RunId};
use ringrift_core::run::RunSpec;
use ringrift_core::run::packing::PackedTask;
use ringrift_core::run::stored::StoredRows;

use super::Story;

impl Story {
    /// Packs the games of a gauntlet, and extends it.
    pub(super) fn long_test(&mut self, run: RunId, owner: Owner) {
        let known = self.machine.shared_run(&run).unwrap();
        let node = "node-a".parse().unwrap();
        let blob = BlobId([178; 32]);
        self.act(Command::ChangeData(DataChange::Hold { node, blobs: vec![(blob, 2)] }));
        let (games, _) = known.ledger.games.next_pack(self.machine.catalog()).unwrap();
        self.act(Command::PackGames { run: run.clone(), blob, games });
        let pairs_max = known.spec.pairs_max() + 1;
        self.act(Command::ExtendRun { run, pairs_max, owner: Some(owner) });
    }

    pub(super) fn stored_values(&mut self, mut spec: RunSpec) {
        let run: RunId = "large".parse().unwrap();
        let blob = BlobId([77; 32]);
        let node = "node-a".parse().unwrap();
        self.act(Command::ChangeData(DataChange::Hold { node, blobs: vec![(blob, 56)] }));
        let RunSpec::Job(job) = &mut spec else { panic!("only a Job has rows") };
        let references = [DataWord::Input(blob).to_string()].into();
        job.task.each.rows = [].into();
        job.task.each.stored =
            Some(StoredRows { blobs: vec![(blob, job.completions)], references }.into());
        self.act(Command::SubmitRun { run: run.clone(), queue: "tenant".parse().unwrap(), spec });
        self.step(&run);
        let (work_id, token) = self.claim("process");
        let result = WorkResult { text: "{}".to_owned(), pair: None };
        self.act(Command::Complete { work_id, token, result, then: Vec::new() });
        let tasks = vec![PackedTask { index: 0, work_id, bytes: 2 }];
        self.act(Command::PackResults { run: run.clone(), blob, tasks });
        self.act(Command::CancelRun { run });
    }
}
