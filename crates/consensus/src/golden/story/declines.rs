//! A run that a node has declined, and one that has failed for that reason.

use ringrift_core::command::Command;
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::run::{JobSpec, RunSpec};

use super::{Story, job};

impl Story {
    pub(super) fn declines(&mut self) {
        for id in ["declined", "unrunnable"] {
            let RunSpec::Job(job) = job() else { panic!("a Job") };
            let run: RunId = id.parse().unwrap();
            let spec = RunSpec::Job(JobSpec { priority: 100, ..job });
            self.act(Command::SubmitRun { run: run.clone(), queue: QueueName::default(), spec });
            self.act(Command::StepJob { run, most: 1 });
            let (work_id, token) = self.claim("process");
            self.act(Command::Decline { work_id, token, error: "make: not found".to_owned() });
        }
        self.act(Command::FailDeclinedRun("unrunnable".parse().unwrap()));
    }
}
