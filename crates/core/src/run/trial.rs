//! The trial of the engines: one item before the first pair of a gauntlet or tournament.
//!
//! A node starts each engine, sets its options, and waits until it is ready. If one of them fails, the run ends before any game.

use crate::queue::item::Origin;
use crate::run::{PlanState, Run};

/// The index of that item. No pair has it.
pub const INDEX: u32 = u32::MAX;

/// The number behind those of the match-ups in [`PlanState::next`].
const ADDED: u32 = 0;
const ENDED: u32 = 1;

/// The progress of a trial.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trial {
    /// The run has no item yet.
    Due,
    /// Its item waits or runs.
    Added,
    /// It has ended, or the run has none.
    Over,
}

impl Origin {
    /// Whether the item is the trial of its run.
    #[must_use]
    pub const fn is_trial(&self) -> bool {
        self.index == INDEX
    }
}

impl Run {
    pub(crate) fn trial(&self) -> Trial {
        match self.plan.next.get(self.spec.matchups()) {
            // Only the user's runner knows what a contestant of its game is.
            _ if self.spec.play().is_none() || self.spec.has_own_runner() => Trial::Over,
            None if self.plan.next.iter().all(|next| *next == 0) => Trial::Due,
            Some(&ADDED) => Trial::Added,
            Some(_) | None => Trial::Over,
        }
    }

    pub(crate) fn end_trial(&mut self) {
        if let Some(mark) = self.plan.next.get_mut(self.spec.matchups()) {
            *mark = ENDED;
            self.version += 1;
        }
    }
}

impl PlanState {
    pub(crate) fn add_trial(&mut self) {
        self.next.push(ADDED);
    }
}
