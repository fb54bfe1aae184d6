//! The record of earlier attempts. A task that succeeds at its first start has no entry.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::data::BlobId;
use crate::id::{RunId, Token, WorkId};
use crate::queue::artifact::{Checkpoint, LogCopy};
use crate::queue::item::Item;
use crate::queue::work_type::PAIR;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct History {
    /// The starts of items with an interrupted attempt, which [`Item::attempts`] leaves out.
    pub(in crate::machine) starts: CowMap<WorkId, u32>,
    /// The latest checkpoint of each task, with the claim that stored it.
    pub(in crate::machine) checkpoints: Arc<BTreeMap<TaskKey, (Token, Checkpoint)>>,
    /// The oldest is first.
    pub(in crate::machine) logs: Arc<VecDeque<KeptLog>>,
}

/// The owner of a checkpoint. A task of a Job keeps its key when a retry gives it a new item.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::machine) enum TaskKey {
    OfJob(RunId, u32),
    Item(WorkId),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct KeptLog {
    pub(in crate::machine) work_id: WorkId,
    pub(in crate::machine) run: Option<RunId>,
    pub(in crate::machine) copy: LogCopy,
    pub(in crate::machine) bytes: u64,
}

impl TaskKey {
    pub(in crate::machine) fn of(item: &Item) -> Self {
        match item.origin().filter(|_| item.request.work_type != PAIR) {
            Some(origin) => Self::OfJob(origin.run.clone(), origin.index),
            None => Self::Item(item.id),
        }
    }
}

impl History {
    /// The blobs that it retains, without their parts.
    pub(in crate::machine) fn blobs(&self) -> impl Iterator<Item = BlobId> {
        let checkpoints = self.checkpoints.values().map(|(_, it)| it.tree);
        checkpoints.chain(self.logs.iter().flat_map(|it| it.copy.blobs()))
    }

    pub(in crate::machine) fn count_start(&mut self, id: WorkId) {
        if let Some(starts) = self.starts.get_mut(&id) {
            *starts = starts.saturating_add(1);
        }
    }

    /// Numbers the attempts of an item from 1 again.
    pub(in crate::machine) fn restart(&mut self, id: WorkId) {
        self.starts.remove(&id);
        Arc::make_mut(&mut self.logs).retain(|it| it.work_id != id);
    }

    pub(in crate::machine) fn drop_checkpoint(&mut self, key: &TaskKey) {
        if self.checkpoints.contains_key(key) {
            Arc::make_mut(&mut self.checkpoints).remove(key);
        }
    }

    pub(in crate::machine) fn drop_run(&mut self, run: &RunId) {
        let [first, last] = [0, u32::MAX].map(|index| TaskKey::OfJob(run.clone(), index));
        while let Some((key, _)) = self.checkpoints.range(&first..=&last).next() {
            self.drop_checkpoint(&key.clone());
        }
        Arc::make_mut(&mut self.logs).retain(|it| it.run.as_ref() != Some(run));
    }
}
