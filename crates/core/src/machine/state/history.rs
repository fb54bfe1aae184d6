//! The record of earlier attempts. A task that succeeds at its first start has no entry.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::data::{BlobId, Catalog};
use crate::id::{RunId, Token, WorkId};
use crate::limits;
use crate::queue::artifact::{Checkpoint, LogCopy};
use crate::queue::checkpoints::{Checkpoints, Fallback, FallbackCause};
use crate::queue::item::Item;
use crate::queue::work_type::PAIR;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct History {
    /// The starts of items with an interrupted attempt, which [`Item::attempts`] leaves out.
    pub(in crate::machine) starts: CowMap<WorkId, u32>,
    /// Below format 11: the latest checkpoint of each task, with the claim that stored it.
    pub(in crate::machine) checkpoints: Arc<BTreeMap<TaskKey, (Token, Checkpoint)>>,
    /// The oldest is first.
    pub(in crate::machine) logs: Arc<VecDeque<KeptLog>>,
    /// From format 11 on, the checkpoints of each task. Written apart, like the next.
    #[serde(skip)]
    pub(in crate::machine) kept: Arc<BTreeMap<TaskKey, Checkpoints>>,
    /// The last fallback of each task. It outlasts the task's success.
    #[serde(skip)]
    pub(in crate::machine) fallbacks: Arc<BTreeMap<TaskKey, Fallback>>,
    /// From format 12 on, the tasks whose last fallback came after a failure, and not after a loss.
    #[serde(skip)]
    pub(in crate::machine) torn: Arc<BTreeMap<TaskKey, ()>>,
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
        if item.request.work_type != PAIR
            && let Some(origin) = item.origin()
        {
            Self::OfJob(origin.run.clone(), origin.index)
        } else {
            Self::Item(item.id)
        }
    }
}

impl History {
    /// The checkpoints that next attempts may get.
    pub(in crate::machine) fn live_checkpoints(
        &self,
        catalog: &Catalog,
    ) -> impl Iterator<Item = BlobId> {
        let below_format_11 = self.checkpoints.values().map(|(_, checkpoint)| checkpoint.tree);
        let of_histories = self.kept.values().flat_map(|of_task| of_task.live(catalog));
        below_format_11.chain(of_histories)
    }

    pub(in crate::machine) fn note_fallback(
        &mut self,
        key: TaskKey,
        fallback: Fallback,
        cause: FallbackCause,
    ) {
        let fallbacks = Arc::make_mut(&mut self.fallbacks);
        if fallbacks.len() >= limits::CHECKPOINTS_MAX
            && let Some((oldest, _)) = fallbacks.pop_first()
        {
            remove(&mut self.torn, &oldest, &oldest);
        }
        fallbacks.insert(key.clone(), fallback);
        if cause == FallbackCause::Torn {
            Arc::make_mut(&mut self.torn).insert(key, ());
        } else {
            remove(&mut self.torn, &key, &key);
        }
    }

    pub(in crate::machine) fn last_fallback(
        &self,
        key: &TaskKey,
    ) -> Option<(Fallback, FallbackCause)> {
        let cause =
            if self.torn.contains_key(key) { FallbackCause::Torn } else { FallbackCause::Lost };
        Some((*self.fallbacks.get(key)?, cause))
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
        remove(&mut self.checkpoints, key, key);
        remove(&mut self.kept, key, key);
    }

    pub(in crate::machine) fn drop_item(&mut self, id: WorkId) {
        self.drop_tasks(&TaskKey::Item(id), &TaskKey::Item(id));
    }

    fn drop_tasks(&mut self, first: &TaskKey, last: &TaskKey) {
        remove(&mut self.checkpoints, first, last);
        remove(&mut self.kept, first, last);
        remove(&mut self.fallbacks, first, last);
        remove(&mut self.torn, first, last);
    }

    /// Drops the checkpoints and fallbacks of all tasks of a run, and its logs.
    pub(in crate::machine) fn drop_run(&mut self, run: &RunId) {
        let first = TaskKey::OfJob(run.clone(), 0);
        let last = TaskKey::OfJob(run.clone(), u32::MAX);
        self.drop_tasks(&first, &last);
        Arc::make_mut(&mut self.logs).retain(|log| log.run.as_ref() != Some(run));
    }
}

/// It copies a shared map only if there is an entry to remove.
fn remove<T: Clone>(map: &mut Arc<BTreeMap<TaskKey, T>>, first: &TaskKey, last: &TaskKey) {
    while let Some(key) = map.range(first..=last).next().map(|(key, _)| key.clone()) {
        Arc::make_mut(map).remove(&key);
    }
}
