//! Trainings and Jobs whose persistent programs stay from one run to the next: `docs/design/execution.md`.

use alloc::format;
use alloc::string::String;

use crate::machine::Machine;
use crate::queue::pool;
use crate::queue::process::REUSE_VARIABLE;
use crate::run::{Run, RunSpec};
use crate::time::{Moment, Span};
use crate::training::{Training, TrainingState};

/// Programs wait this long for the next Job: a pause in a notebook. They end sooner if their Jobs are forgotten.
const REUSE_IDLE_MAX: Span = Span::seconds(15 * 60);
/// An executor leaves its failed Jobs behind, for their logs.
const REUSE_AFTER_FAILURE_MAX: Span = Span::seconds(60);
/// A key must fit into a capability.
const REUSE_NAME_BYTES_MAX: usize = 32;

impl Run {
    /// The name under which nodes keep the programs of a Job that asks for reuse.
    #[must_use]
    pub fn reuse_key(&self) -> Option<String> {
        let RunSpec::Job(job) = &self.spec else { return None };
        let name = job.task.env.get(REUSE_VARIABLE)?;
        let is_valid =
            name.len() <= REUSE_NAME_BYTES_MAX && name.bytes().all(|it| it.is_ascii_alphanumeric());
        (is_valid && job.task.persistent && job.task.workspace.output.is_empty())
            .then(|| format!("r{name}.{}", self.queue))
    }
}

impl Training {
    /// The name under which nodes keep its programs; `None` if each run starts its own.
    #[must_use]
    pub fn programs_key(&self) -> Option<String> {
        // Code that is not uploaded may have been repaired before the Training was resumed.
        let round = if self.spec.play.task.workspace.upload.is_some() { 0 } else { self.resumed.0 };
        let round = round.max(self.streams_restarted().map_or(0, |moment| moment.0));
        self.spec.keeps_programs().then(|| format!("{}.{round}.{}", self.started.0, self.id))
    }
}

impl Machine {
    /// The Training that has submitted a run.
    #[must_use]
    pub fn training_of_run(&self, run: &Run) -> Option<&Training> {
        self.facts.trainings.values().map(|training| &**training).find(|training| {
            training.children.get(&run.id).is_some_and(|(_, submitted)| *submitted == run.submitted)
        })
    }

    /// The [`Training::programs_key`] or [`Run::reuse_key`] of a run whose program outlasts it.
    #[must_use]
    pub fn programs_key_of(&self, run: &Run) -> Option<String> {
        let is_persistent = run.spec.has_own_runner()
            || matches!(&run.spec, RunSpec::Job(job) if job.task.persistent);
        let training = if is_persistent { self.training_of_run(run) } else { None };
        training.map_or_else(|| run.reuse_key(), Training::programs_key)
    }

    /// Whether the idle programs with this key will get further tasks.
    #[must_use]
    pub fn needs_programs(&self, key: &str, now: Moment) -> bool {
        let is_recent = |run: &&Run| {
            let limit =
                if run.failures_count == 0 { REUSE_IDLE_MAX } else { REUSE_AFTER_FAILURE_MAX };
            run.ended.is_none_or(|it| now.since(it) < limit)
        };
        self.running_trainings().any(|training| training.programs_key().as_deref() == Some(key))
            || self.runs().filter(is_recent).any(|run| run.reuse_key().as_deref() == Some(key))
    }

    /// The pools whose runners may keep such programs.
    pub fn warm_pools(&self) -> impl Iterator<Item = &str> {
        let jobs = self.running_trainings().flat_map(|training| training.spec.programs());
        jobs.filter(|job| job.task.persistent)
            .filter_map(|job| pool::among(&job.needs.capabilities))
    }

    fn running_trainings(&self) -> impl Iterator<Item = &Training> {
        let all = self.facts.trainings.values().map(|training| &**training);
        all.filter(|training| training.state == TrainingState::Running)
    }
}
