//! A Job that fails, leaves files, and is retried with new code.

use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::RunId;
use ringrift_core::provenance::{
    AttemptReport, Environment, FailedOutputs, GitState, ProvenanceChange, SnapshotSource,
};
use ringrift_core::run::RunSpec;

use super::{Story, claimer, job};

impl Story {
    pub(super) fn provenance(&mut self) {
        let old = BlobId([0xd1; 32]);
        let new = BlobId([0xd2; 32]);
        let node = claimer("process").node;
        self.act(Command::ChangeData(DataChange::Hold {
            node: node.clone(),
            blobs: vec![(old, 9), (new, 9)],
        }));
        let git = Some(GitState { commit: "c0ffee".into(), dirty: true });
        let source = SnapshotSource {
            directory: "/project".into(),
            git: git.clone(),
            describe: Some("v1-0-gc0ffee".into()),
            revisions: [("old".into(), "decade".into())].into(),
            times: Some(new),
        };
        self.act(Command::Provenance(ProvenanceChange::Describe {
            snapshot: old,
            queue: Some("tenant".parse().unwrap()),
            source: source.into(),
        }));
        let run: RunId = "proven".parse().unwrap();
        let RunSpec::Job(mut spec) = job() else { panic!("a Job") };
        spec.task.workspace.cwd = None;
        spec.task.workspace.upload = Some(old);
        spec.priority = 100;
        self.act(Command::SubmitRun {
            run: run.clone(),
            queue: "tenant".parse().unwrap(),
            spec: RunSpec::Job(spec),
        });
        self.step(&run);
        let (work_id, token) = self.claim("process");
        let environment = Environment {
            python: Some("3.12.1".into()),
            packages: [("torch".into(), "2.5.1".into())].into(),
            gpus: ["H100".into()].into(),
            driver: Some("550.54".into()),
        };
        let files = FailedOutputs { matching: Some(old), named: Some(new) };
        for report in [
            AttemptReport::Environment(environment, git),
            AttemptReport::SettingUp,
            AttemptReport::FailedOutputs(files),
        ] {
            self.act(Command::Provenance(ProvenanceChange::Report {
                work_id,
                node: node.clone(),
                report: report.into(),
            }));
        }
        self.act(Command::Provenance(ProvenanceChange::Image {
            node,
            image: "trainer@sha256:ab".into(),
        }));
        self.act(Command::Fail { work_id, token, error: "exit 1".into(), retry: false });
        self.act(Command::CancelRun { run: run.clone() });
        self.act(Command::RetryWith { run: run.clone(), index: None, upload: new });
        self.act(Command::CancelRun { run });
    }
}
