//! The window of a training: the newest games, until they have enough positions.

use super::{Planner, Ruling};
use crate::command::FORMAT_12;
use crate::limits;
use crate::training::{Generation, Initial, Played, Stage, TrainingSpec, TrainingStep};

/// The games that a window has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct WindowExtent {
    /// Its oldest generation.
    pub(super) oldest: u32,
    /// The first shards of generation 0, which it lacks although it has that generation.
    pub(super) skipped: u32,
    pub(super) positions: u64,
    /// Whether the limit on shards keeps it below its size.
    pub(super) is_cut: bool,
}

impl Planner<'_> {
    /// The window of a model. It has all games that the trainer has not learnt yet.
    pub(super) fn window(&self, number: u32, spec: &TrainingSpec) -> WindowExtent {
        let wanted = spec.window.positions(self.training.total_positions(number));
        let mut first_new = first_unlearnt(self.training.learnt());
        if self.format >= FORMAT_12 && spec.initial == Initial::Forked {
            first_new = first_new.max(1);
        }
        let mut window = WindowExtent { oldest: number, skipped: 0, positions: 0, is_cut: false };
        let mut shards = 0;
        for (older, generation, played) in self.training.games_until(number).rev() {
            let is_new = older >= first_new;
            if played.shards.is_empty() || !is_new && window.positions >= wanted {
                break;
            }
            if older == 0 && !is_new && self.format >= FORMAT_12 {
                let room = limits::WINDOW_SHARDS_MAX.saturating_sub(shards);
                return self.with_first_games(window, generation, played, wanted, room);
            }
            shards += played.shards.len();
            if !is_new && shards > limits::WINDOW_SHARDS_MAX {
                window.is_cut = self.format >= FORMAT_12;
                break;
            }
            window.oldest = older;
            window.skipped = played.departed;
            window.positions = window.positions.saturating_add(generation.positions_in_window());
        }
        window
    }

    /// Adds at most `room` of the newest shards of generation 0. A Training that continues another one loses them shard by shard,
    /// since they may be all of its window.
    fn with_first_games(
        &self,
        mut window: WindowExtent,
        generation: &Generation,
        played: &Played,
        wanted: u64,
        room: usize,
    ) -> WindowExtent {
        let is_gradual = self.training.spec.fork.is_some() || self.training.positions_before > 0;
        let newer = window.positions;
        let all = u32::try_from(played.shards.len()).unwrap_or(u32::MAX);
        let kept = (played.departed..all).filter(|index| !generation.has_dropped(*index));
        for (taken, index) in kept.rev().enumerate() {
            if taken == room || is_gradual && window.positions >= wanted {
                window.is_cut = window.positions < wanted;
                return window;
            }
            window.oldest = 0;
            window.skipped = index;
            window.positions += u64::from(played.size_of(index as usize)[1]);
        }
        // The sizes of imported shards are rounded means.
        window.positions = newer.saturating_add(generation.positions_in_window());
        window
    }

    /// Lets a smaller window count at once if the catalog is nearly full. Otherwise it would wait for the next training, which
    /// needs new blobs. With room to spare it does wait, so that a mistaken update can be taken back.
    pub(super) fn release(&self) -> Option<Ruling> {
        let training = self.training;
        let window = &training.spec.window;
        let has_shrunk = training.revisions.iter().any(|revision| {
            let old = &revision.replaced.window;
            old.positions_min > window.positions_min || old.positions_max > window.positions_max
        });
        if !self.is_short_of_blobs || !has_shrunk || self.format < FORMAT_12 {
            return None;
        }
        let next = (training.settled + 1).min(training.next_generation().checked_sub(1)?);
        let mut oldest = self.window(next, &training.spec).oldest;
        // A training that has begun keeps its games.
        for (number, generation) in training.numbered().skip(training.settled as usize) {
            if let Some(lesson) = generation.lesson
                && Stage::LEARNING
                    .into_iter()
                    .any(|stage| self.run_of(stage, number).is_some_and(|run| run.ended.is_none()))
            {
                oldest = oldest.min(lesson.oldest);
            }
        }
        training.keeps_games_before(oldest).then_some(Ruling::Record(oldest, TrainingStep::Release))
    }
}

/// The first generation whose games a model has not learnt. The first model has not seen the imported ones.
pub(super) const fn first_unlearnt(model: u32) -> u32 {
    if model == 0 { 0 } else { model + 1 }
}
