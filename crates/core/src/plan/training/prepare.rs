//! The step between the window and the trainer.
//!
//! Example: `hex.g7.prepare` shuffles the window on a node without a GPU. Then `hex.g7.train` fetches only its output.

use alloc::boxed::Box;
use alloc::string::ToString as _;

use super::syllabus::trainer_job;
use super::{Planner, Ruling, StepInputs, preferring, results};
use crate::data::DataWord;
use crate::run::Run;
use crate::training::{Lesson, Stage, TrainingStep};

impl Planner<'_> {
    /// The stage of a generation that gets its shards.
    pub(super) fn reader_of_window(&self, number: u32) -> Stage {
        let spec = self.training.spec_of(Stage::Prepare, number);
        if spec.prepare.is_some() { Stage::Prepare } else { Stage::Train }
    }

    /// Leads to the trainer's input; `None` if the trainer has all that it needs.
    pub(super) fn prepare(&self, number: u32) -> Option<Ruling> {
        let has_input = |run: &Run| (self.is_held)(run) || run.ledger.tasks_done > 0;
        if self.reader_of_window(number) == Stage::Train
            || self.run_of(Stage::Train, number).is_some_and(has_input)
        {
            return None;
        }
        let can_begin = self.runs.refusal.is_none();
        let read = |run: &Run| {
            if results::is_too_early(run) { Some(None) } else { results::prepared(run).map(Some) }
        };
        match self.result(number, Stage::Prepare, read) {
            Ok(None) => Some(Ruling::Record(number, TrainingStep::NotYet)),
            Ok(Some(input)) if !self.has_blob(&input) && can_begin => {
                Some(Ruling::Begin(number, Stage::Prepare))
            }
            Ok(Some(_)) => None,
            Err(Ruling::Busy | Ruling::Stuck(_))
                if self.misses_shards(number, Stage::Prepare) && can_begin =>
            {
                Some(Ruling::Begin(number, Stage::Prepare))
            }
            Err(ruling) => Some(ruling),
        }
    }

    /// The step that submits the trainer. Its window is the one that was prepared, but its parent is chosen only now.
    pub(super) fn train_on_prepared(&self, number: u32) -> Option<TrainingStep> {
        let spec = self.training.spec_of(Stage::Train, number);
        let lesson = self.training.generation(number)?.lesson?;
        let input = results::prepared(self.run_of(Stage::Prepare, number)?)?;
        let start = self.trainer_start(spec)?;
        let mut inputs = StepInputs::from([(number, [input].into())]);
        inputs.entry(start.parent).or_default().extend(start.blobs());
        let games = [("PREPARED", DataWord::Input(input).to_string())];
        let samples = self.samples(number, lesson.oldest);
        let job = trainer_job(self.training, number, start, samples, &games);
        let run = preferring(job, (self.placement)(Stage::Train, number, &inputs));
        let lesson = Lesson { parent: start.parent, lacks_state: start.lacks_state, ..lesson };
        Some(TrainingStep::Submit(Stage::Train, Box::new(run), Some(lesson)))
    }
}
