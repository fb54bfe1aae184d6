//! The gate of a candidate, and the rating matches of the champions.

use alloc::format;
use alloc::vec::Vec;

use super::{Planner, Ruling, results};
use crate::command::FORMAT_10;
use crate::run::{Run, RunSpec};
use crate::training::{GateMode, Stage, TrainingStep};

/// Meetings for the rating that are played at the same time.
const MEETINGS_AT_ONCE_MAX: usize = 4;
/// Beyond so many failed meetings, the runner is broken, and no further one begins.
const MEETINGS_FAILED_MAX: usize = 16;
/// Champions that may wait for their first match where nearly every model is one. Beyond that, the oldest gets no rating.
const CHAMPIONS_WAITING_MAX: usize = 8;

impl Planner<'_> {
    /// Leads to the verdict on a candidate.
    pub(super) fn verdict(&self, number: u32, champion: u32) -> Ruling {
        let mode = self.training.spec_of(Stage::Gate, number).gate_mode();
        if mode == GateMode::None {
            return Ruling::Record(number, TrainingStep::Ungated);
        }
        let judged = |run: &Run| results::gate(run, champion, mode).map(TrainingStep::Judged);
        match self.of_run(number, Stage::Gate, judged) {
            Ruling::Stuck(sentence) => Ruling::Stuck(format!(
                "{sentence}. If the model is at fault, type `ringrift training drop {} g{number}`",
                self.training.id
            )),
            ruling => ruling,
        }
    }

    /// Lets each champion meet some older ones, and the baselines.
    pub(super) fn meetings(&self) -> Vec<(u32, Ruling)> {
        let mut due = self.training.due_matches();
        due.retain(|(model, stage)| {
            !self.is_lost(*model) && stage.older().is_none_or(|it| !self.is_lost(it))
        });
        if !self.waits_for_scores(&self.training.spec)
            && let Some(model) = self.overdue(&due)
        {
            return [(model, Ruling::Record(model, TrainingStep::Unrated))].into();
        }
        let rule = |(model, stage): (u32, Stage)| {
            let rated = |run: &Run| {
                let pairs = results::pairs(run)?;
                Some(match stage.older() {
                    Some(older) => TrainingStep::Rated(older, pairs),
                    None => TrainingStep::Scored(run.spec.players().last()?.name.clone(), pairs),
                })
            };
            (model, self.of_run(model, stage, rated))
        };
        let mut active = 0;
        let mut failed = 0;
        let has_room = |(_, ruling): &(u32, Ruling)| {
            *(if matches!(ruling, Ruling::Stuck(_)) { &mut failed } else { &mut active }) += 1;
            active <= MEETINGS_AT_ONCE_MAX && failed <= MEETINGS_FAILED_MAX
        };
        due.into_iter().map(rule).take_while(has_room).collect()
    }

    /// The champion to leave out because the matches have fallen behind.
    fn overdue(&self, due: &[(u32, Stage)]) -> Option<u32> {
        let training = self.training;
        let mut waiting = due.chunk_by(|one, other| one.0 == other.0).filter_map(|matches| {
            let model = matches.first().map(|it| it.0).filter(|it| training.is_routine(*it))?;
            let generation = training.generation(model)?;
            let has_begun = !generation.meetings.is_empty()
                || !generation.baselines.is_empty()
                || matches.iter().any(|(_, stage)| training.has_run(*stage, model));
            (!has_begun).then_some(model)
        });
        let oldest = waiting.next()?;
        (waiting.count() >= CHAMPIONS_WAITING_MAX).then_some(oldest)
    }

    /// The run of a gate or a rating match.
    pub(super) fn contest(&self, stage: Stage, number: u32) -> Option<RunSpec> {
        let spec = self.training.spec_of(stage, number);
        let gate = spec.gate.as_ref()?;
        let model = |it: u32| Some(gate.model(format!("g{it}"), self.training.digest(it)?));
        let opponent = if let Stage::Baseline(at) = stage {
            gate.opponent(spec.baseline(self.training.baseline_names().get(at as usize)?)?)
        } else {
            model(stage.older().or(self.training.champion())?)?
        };
        let counts_repeats_once = self.format >= FORMAT_10;
        spec.contest(stage, number, model(number)?, opponent, counts_repeats_once)
    }
}
