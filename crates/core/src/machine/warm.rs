//! Trainings whose persistent programs stay from one run to the next: `docs/design/execution.md`.

use alloc::format;
use alloc::string::String;

use crate::machine::Machine;
use crate::queue::pool;
use crate::run::{Run, RunSpec};
use crate::training::{Training, TrainingState};

impl Training {
    /// The name under which nodes keep its programs; `None` if each run starts its own.
    #[must_use]
    pub fn programs_key(&self) -> Option<String> {
        let (play, train) = (&self.spec.play.task, &self.spec.train.task);
        // Code that is not uploaded may have been repaired before the Training was resumed.
        let round = if play.workspace.upload.is_some() { 0 } else { self.resumed.0 };
        (play.persistent || train.persistent)
            .then(|| format!("{}.{round}.{}", self.started.0, self.id))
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

    /// The [`Training::programs_key`] of a run whose program outlasts it.
    #[must_use]
    pub fn programs_key_of(&self, run: &Run) -> Option<String> {
        let is_persistent = run.spec.has_own_runner()
            || matches!(&run.spec, RunSpec::Job(job) if job.task.persistent);
        self.training_of_run(run).filter(|_| is_persistent)?.programs_key()
    }

    /// Whether the idle programs with this key will get further tasks.
    #[must_use]
    pub fn needs_programs(&self, key: &str) -> bool {
        self.running_trainings().any(|training| training.programs_key().as_deref() == Some(key))
    }

    /// The pools whose runners may keep such programs.
    pub fn warm_pools(&self) -> impl Iterator<Item = &str> {
        let jobs = self.running_trainings().flat_map(|it| [&it.spec.play, &it.spec.train]);
        jobs.filter(|job| job.task.persistent)
            .filter_map(|job| pool::among(&job.needs.capabilities))
    }

    fn running_trainings(&self) -> impl Iterator<Item = &Training> {
        let all = self.facts.trainings.values().map(|training| &**training);
        all.filter(|training| training.state == TrainingState::Running)
    }
}
