//! Models whose loss is not finite.

use alloc::format;
use alloc::string::String;

use super::{Finding, Generation, OnDivergence, Training, TrainingStep};
use crate::limits;

impl Generation {
    pub(crate) fn has_diverged(&self) -> bool {
        ["loss", "loss_ppm"]
            .into_iter()
            .filter_map(|name| self.metrics.get(name))
            .any(|loss| !loss.is_finite())
    }

    /// Whether the Training paused when it dropped this model as diverged; `None` if it did not drop it.
    pub(crate) fn paused_for_divergence(&self) -> Option<bool> {
        self.findings.iter().find_map(|finding| match finding {
            Finding::Diverged { pauses, .. } => Some(*pauses),
            _ => None,
        })
    }
}

impl Training {
    /// The step that drops a candidate; `None` if it may play.
    pub(crate) fn divergence_step(&self, candidate: &Generation) -> Option<TrainingStep> {
        if !candidate.has_diverged() {
            return None;
        }
        let default = self.pauses_by_default.then_some(OnDivergence::Pause);
        let pauses = match self.spec.on_divergence.or(default)? {
            OnDivergence::Continue => return None,
            OnDivergence::Pause => true,
            OnDivergence::Rollback if self.champion() != Some(self.last_good()) => true,
            OnDivergence::Rollback => {
                let dropped =
                    self.generations.iter().rev().filter_map(Generation::paused_for_divergence);
                dropped.take_while(|has_paused| !has_paused).count() >= limits::DIVERGENCES_MAX
            }
        };
        Some(TrainingStep::Diverged { pauses })
    }

    /// The diverged model for which it is paused.
    #[must_use]
    pub const fn diverged(&self) -> Option<u32> {
        if let Some(Finding::Diverged { model, .. }) = self.paused_for { Some(model) } else { None }
    }

    /// The newest champion that has not diverged.
    pub(crate) fn last_good(&self) -> u32 {
        let is_good = |model: &u32| self.generation(*model).is_some_and(|it| !it.has_diverged());
        self.reigns.iter().rev().map(|it| it.model).find(is_good).unwrap_or(0)
    }

    /// The way on after a divergence, for people.
    pub(crate) fn cure(&self) -> String {
        let id = &self.id;
        let good = self.last_good();
        if self.owner.is_some() && self.champion() == Some(good) {
            return "remove the cause in its object, and apply that".into();
        }
        format!(
            "remove the cause with `ringrift training update {id}`, and type `ringrift training retrain {id} --from g{good}`"
        )
    }

    /// The newest generation whose games the trainer has learnt. A diverged or an outside model has used up none.
    pub(crate) fn learnt(&self) -> u32 {
        let has_learnt = |it: &Generation| match it.model {
            Some(_) => it.lesson.is_some() && it.paused_for_divergence().is_none(),
            None => it.is_excluded && !it.is_dropped(),
        };
        let mut settled = self.numbered().rev().skip_while(|(number, _)| *number > self.settled);
        settled.find(|(_, it)| has_learnt(it)).map_or(0, |(number, _)| number)
    }
}
