//! Streaming players play on between their tasks, although they reserve nothing then.
//!
//! Example: a player replies, and plays on while its shard is uploaded and the next champion is fetched. Then the trainer gets its
//! GPU, so it is paused. It continues as soon as the node has claimed another shard for that GPU.

use std::sync::Arc;

use ringrift_wire::work::WorkItem;

use super::{IdleProgram, IdlePrograms, gpus_in};
use crate::process::Attempt;

/// The work of a program without a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    /// It does not stream.
    Waits,
    Plays,
    /// It plays, but the last look found no task for it.
    PlaysUnasked,
    Paused,
}

/// Names the streaming players of one Training on the same GPUs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamKey {
    /// The key of the Training's programs.
    pub programs_key: String,
    /// The numbers of the GPUs.
    pub devices: Vec<u16>,
}

impl StreamKey {
    /// `None` unless the item is for a streaming player.
    pub(crate) fn of(item: &WorkItem) -> Option<Self> {
        let part = item.training.as_ref().filter(|part| part.streams)?;
        let devices = item.devices.iter().map(|reserved| reserved.device).collect();
        Some(Self { programs_key: part.programs_key.clone()?, devices })
    }
}

/// A task that is being prepared or handed in. One player may play on until this is dropped.
#[derive(Debug)]
pub struct StreamTask {
    _key: Arc<StreamKey>,
}

impl<L> IdleProgram<L> {
    const fn plays(&self) -> bool {
        matches!(self.activity, Activity::Plays | Activity::PlaysUnasked)
    }

    fn streams_for(&self, key: &StreamKey) -> bool {
        self.activity != Activity::Waits
            && self.programs_key() == Some(&key.programs_key)
            && self.resident.as_ref().is_some_and(|resident| resident.devices == key.devices)
    }
}

impl<L> IdlePrograms<L> {
    /// Notes a task for a streaming player. Also returns the paused player that will get it.
    pub(in crate::process) fn expect_stream(&mut self, key: StreamKey) -> (StreamTask, Option<&L>) {
        let key = Arc::new(key);
        self.stream_tasks.retain(|task| task.strong_count() > 0);
        self.stream_tasks.push(Arc::downgrade(&key));
        let newest = self.programs.iter_mut().rfind(|program| program.streams_for(&key));
        let resumed = newest.and_then(|program| {
            let before = std::mem::replace(&mut program.activity, Activity::Plays);
            (before == Activity::Paused).then_some(&program.supervisor)
        });
        (StreamTask { _key: key }, resumed)
    }

    /// Returns the players that must pause for an attempt: those on its GPUs, and those without a GPU, whose CPUs it may have.
    pub(in crate::process) fn pause_for(&mut self, attempt: &Attempt) -> Vec<&L> {
        let mut paused = Vec::new();
        for program in self.programs.iter_mut().filter(|program| program.plays()) {
            let has_gpus = gpus_in(&program.command.env).next().is_some();
            if (!has_gpus || program.sees_gpu_of(attempt)) && !program.command.is_of(attempt) {
                program.activity = Activity::Paused;
                paused.push(&program.supervisor);
            }
        }
        paused
    }

    /// Returns the players that must pause since two looks in a row have found no task for them. One look could fall between a
    /// result and the next claim.
    pub(in crate::process) fn pause_unasked(&mut self) -> Vec<&L> {
        let mut tasks = Vec::from_iter(self.stream_tasks.iter().filter_map(|task| task.upgrade()));
        let mut paused = Vec::new();
        // The next task goes to the newest one.
        for program in self.programs.iter_mut().rev().filter(|program| program.plays()) {
            if let Some(at) = tasks.iter().position(|key| program.streams_for(key)) {
                tasks.swap_remove(at);
                program.activity = Activity::Plays;
            } else if program.activity == Activity::Plays {
                program.activity = Activity::PlaysUnasked;
            } else {
                program.activity = Activity::Paused;
                paused.push(&program.supervisor);
            }
        }
        paused
    }
}
