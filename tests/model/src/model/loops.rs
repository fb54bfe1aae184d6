//! The life cycle of Trainings and Optimizations, without their runs, models and blobs.
//!
//! Neither modelled nor issued: of a Training `Crown`, `Replay`, `Update`, `Retrain`, and all steps but `Open`, `Rated`,
//! `Matched`, `Release`, `NotYet`, `Diverged` and `End`; of an Optimization the step `Submit`. The model panics on them.

use ringrift_core::event::{Event, TrainingNews};
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::optimization::{
    NewRange, OptimizationChange, OptimizationSpec, OptimizationStep,
};
use ringrift_core::run::Verdict;
use ringrift_core::training::{Finding, TrainingChange, TrainingSpec, TrainingState, TrainingStep};

use super::{Answer, INVALID, Model};

#[derive(Debug, Clone, PartialEq)]
enum Spec {
    Training(Box<TrainingSpec>),
    Optimization(Box<OptimizationSpec>),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Loop {
    /// Id, queue and spec, as it was started.
    start: Option<(RunId, QueueName, Spec)>,
    pub(crate) owned: bool,
    pub(crate) started: u64,
    pub(crate) version: u64,
    pub(crate) resumed: u64,
    pub(crate) is_paused: bool,
    pub(crate) is_complete: bool,
    /// Those that were opened, or learnt from.
    pub(crate) generations: u32,
    /// The last generation, if a person has changed it.
    pub(crate) last: Option<u32>,
    settled: u32,
}

impl Loop {
    pub(crate) fn is(&self, id: &RunId) -> bool {
        self.start.as_ref().is_some_and(|it| it.0 == *id)
    }

    pub(crate) fn is_training(&self) -> bool {
        matches!(self.start, Some((_, _, Spec::Training(_))))
    }

    /// `None` if a range has no parameter, or no value.
    fn with_ranges(&self, ranges: &[NewRange]) -> Option<Self> {
        let mut changed = self.clone();
        let Some((_, _, Spec::Optimization(spec))) = &mut changed.start else { return None };
        for NewRange { name, ends: [min, max] } in ranges {
            let parameter = spec.parameters.iter_mut().find(|parameter| parameter.name == *name)?;
            if min.get() > max.get() {
                return None;
            }
            parameter.min = *min;
            parameter.max = *max;
        }
        Some(changed)
    }

    fn enter(&mut self, state: TrainingState) -> Option<(u32, TrainingNews)> {
        let old = (self.is_paused, self.is_complete);
        self.is_paused = state == TrainingState::Paused;
        self.is_complete = state == TrainingState::Complete;
        (old != (self.is_paused, self.is_complete))
            .then_some((self.settled, TrainingNews::State(state)))
    }
}

impl Model {
    fn start_loop(&mut self, id: &RunId, queue: QueueName, spec: Spec, owned: bool) -> Answer {
        let has_queue = self.has_queue(queue.as_str());
        let start = Some((id.clone(), queue, spec));
        let new = Loop { start, owned, started: self.now, ..Loop::default() };
        match self.loops.iter().find(|it| it.is(id)) {
            Some(known) if known.start == new.start => Answer::Run(false),
            Some(known) if known.is_training() == new.is_training() => INVALID,
            Some(_) => Answer::Refused("RunConflict"),
            None if self.runs.iter().any(|it| it.id == *id) => Answer::Refused("RunConflict"),
            None if owned && self.past_runs.contains(id) => Answer::Refused("RunEnded"),
            None if !has_queue => Answer::Refused("UnknownQueue"),
            None => {
                let news = TrainingNews::State(TrainingState::Running);
                self.tell(if new.is_training() {
                    Event::OfTraining { training: id.clone(), generation: 0, news }
                } else {
                    Event::OptimizationStarted { optimization: id.clone() }
                });
                self.loops.push(new);
                Answer::Run(true)
            }
        }
    }

    fn forget_loop(&mut self, id: &RunId) -> Answer {
        let may_go = |row: &Loop| !row.owned && (row.is_paused || row.is_complete);
        if self.drop_loop(id, may_go) { Answer::Done } else { INVALID }
    }

    /// Returns whether there was such a loop.
    pub(super) fn drop_loop(&mut self, id: &RunId, is_meant: impl Fn(&Loop) -> bool) -> bool {
        let was_there = self.loops.extract_if(.., |row| row.is(id) && is_meant(row)).count() > 0;
        if was_there {
            self.forget_spending(id);
        }
        was_there
    }

    pub(super) fn change_training(&mut self, id: &RunId, change: &TrainingChange) -> Answer {
        use TrainingChange as T;
        let is_out_of_budget = self.is_out_of_budget(id);
        let row = match (
            change.clone(),
            self.loops.iter_mut().find(|row| row.is(id) && row.is_training()),
        ) {
            (T::Start { queue, spec, owner }, _) => {
                return self.start_loop(id, queue, Spec::Training(spec), owner.is_some());
            }
            (T::Discard, _) => {
                self.drop_loop(id, |row| row.is_training() && row.owned);
                return Answer::Done;
            }
            (_, None) => return Answer::Refused("UnknownRun"),
            (_, Some(row)) => row,
        };
        let mut found = None;
        let news = match *change {
            T::Forget => return self.forget_loop(id),
            // No generation of the model has games.
            T::Replace { .. } | T::DropGames { .. } => return INVALID,
            T::Archived(_) => return Answer::Done,
            T::Pause => row.enter(TrainingState::Paused),
            T::Resume { .. } if is_out_of_budget => return self.refuse_to_resume(),
            T::Resume { generations: Some(last) } if last < row.generations.max(1) => {
                return INVALID;
            }
            T::Resume { generations } => {
                row.resumed = self.now;
                row.last = generations.or(row.last);
                row.enter(TrainingState::Running)
            }
            T::Step { version, .. } if version != row.version => {
                return Answer::Refused("StaleRun");
            }
            T::Step { step: TrainingStep::End, .. } => row.enter(TrainingState::Complete),
            T::Step { step: TrainingStep::Open(_), .. } => {
                row.generations += 1;
                None
            }
            T::Step { generation, .. } if generation > row.generations => return INVALID,
            T::Step { step: TrainingStep::Rated(against, pairs), generation, .. } => {
                Some((generation, TrainingNews::Rated { against, pairs }))
            }
            T::Step { step: TrainingStep::Matched(_) | TrainingStep::Release, .. } => None,
            T::Step { step: TrainingStep::NotYet, generation, .. } => {
                row.settled = generation;
                None
            }
            T::Step { step: TrainingStep::Diverged { pauses }, generation: model, .. } => {
                row.settled = model;
                found = Some((
                    model,
                    TrainingNews::Found(Finding::Diverged { model, champion: 0, pauses }),
                ));
                if pauses && !row.is_complete { row.enter(TrainingState::Paused) } else { None }
            }
            _ => panic!("the model lacks {change:?}"),
        };
        row.version += 1;
        for (generation, news) in found.into_iter().chain(news) {
            self.tell(Event::OfTraining { training: id.clone(), generation, news });
        }
        Answer::Done
    }

    pub(super) fn change_optimization(
        &mut self,
        id: &RunId,
        change: &OptimizationChange,
    ) -> Answer {
        use OptimizationChange as O;
        if let O::Start { queue, spec, owner } = change.clone() {
            return self.start_loop(id, queue, Spec::Optimization(spec), owner.is_some());
        }
        let Some(at) = self.loops.iter().position(|row| row.is(id) && !row.is_training()) else {
            return Answer::Refused("UnknownRun");
        };
        let is_out_of_budget = self.is_out_of_budget(id);
        let row = &mut self.loops[at];
        match change {
            O::Forget => return self.forget_loop(id),
            O::Pause => row.is_paused = true,
            O::Resume if is_out_of_budget => return self.refuse_to_resume(),
            O::Resume => {
                row.is_paused = false;
                row.resumed = self.now;
            }
            O::Step { started, version, .. }
                if (started.0, *version) != (row.started, row.version) =>
            {
                return Answer::Refused("StaleRun");
            }
            O::Step { step: OptimizationStep::Learnt(_), .. } => row.generations += 1,
            O::Step { step: OptimizationStep::Judged(test), .. } => {
                row.is_complete = true;
                self.tell(Event::OptimizationEnded {
                    optimization: id.clone(),
                    verdict: test.verdict,
                });
            }
            O::Step { step: OptimizationStep::Unconfirmed { .. }, .. } => {
                row.is_complete = true;
                let verdict = Verdict::Inconclusive;
                self.tell(Event::OptimizationEnded { optimization: id.clone(), verdict });
            }
            // The model keeps the ranges that a person has given.
            O::Step { step: OptimizationStep::Clamp(range), .. } => {
                let any = NewRange { ends: [range.ends[0]; 2], ..range.clone() };
                if row.with_ranges(&[any]).is_none() {
                    return INVALID;
                }
            }
            O::SetRanges(ranges) => match row.with_ranges(ranges) {
                Some(changed) if changed.start == row.start => return Answer::Done,
                Some(changed) if !row.is_complete => *row = changed,
                Some(_) | None => return INVALID,
            },
            _ => panic!("the model lacks {change:?}"),
        }
        self.loops[at].version += 1;
        Answer::Done
    }
}
