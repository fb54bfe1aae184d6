//! Keeps the [checkpoints](crate::queue::checkpoints) of items, and holds an item back while their holders are absent.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::{FORMAT_11, FORMAT_12, Refusal, Reply};
use crate::data::BlobId;
use crate::event::Event;
use crate::id::{RunId, Token, WorkId};
use crate::limits;
use crate::machine::state::history::TaskKey;
use crate::machine::{Machine, invalid};
use crate::queue::artifact::Checkpoint;
use crate::queue::checkpoints::{
    CheckpointSource, Checkpoints, Fallback, FallbackCause, KeptCheckpoint, Resumption,
};
use crate::queue::item::{Item, State};

impl Machine {
    /// The checkpoint that an attempt gets. Below format 11, a task whose only one is lost starts afresh.
    #[must_use]
    pub fn checkpoint_of(&self, item: &Item) -> Option<BlobId> {
        let single = &self.facts.history.checkpoints;
        if single.is_empty() {
            return self.history_of(item)?.current();
        }
        let tree = single.get(&TaskKey::of(item))?.1.tree;
        self.facts.catalog.is_available(tree).then_some(tree)
    }

    /// The checkpoints of an item's task, the newest first.
    #[must_use]
    pub fn checkpoints_of(&self, item: &Item) -> &[KeptCheckpoint] {
        self.history_of(item).map_or(&[], Checkpoints::kept)
    }

    /// The last time that an item's task started without its newest checkpoint.
    #[must_use]
    pub fn fallback_of(&self, item: &Item) -> Option<(Fallback, FallbackCause)> {
        if self.facts.history.fallbacks.is_empty() {
            return None;
        }
        self.facts.history.last_fallback(&TaskKey::of(item))
    }

    /// The checkpoints and the last fallback of a Job's task. They outlast its items.
    #[must_use]
    pub fn checkpoints_of_task(
        &self,
        run: &RunId,
        index: u32,
    ) -> (&[KeptCheckpoint], Option<(Fallback, FallbackCause)>) {
        let history = &self.facts.history;
        let key = TaskKey::OfJob(run.clone(), index);
        (history.kept.get(&key).map_or(&[], Checkpoints::kept), history.last_fallback(&key))
    }

    /// Most clusters have no checkpoint, and then a claim needs no key.
    fn history_of(&self, item: &Item) -> Option<&Checkpoints> {
        Some(&self.facts.history.kept).filter(|all| !all.is_empty())?.get(&TaskKey::of(item))
    }

    pub(in crate::machine) fn waits_for_holders(&self, item: &Item) -> bool {
        let State::Delayed { until } = item.state else { return false };
        self.history_of(item).is_some_and(|it| it.wait == Some((item.id, until)))
    }

    /// Chooses the checkpoint of an item that is about to be granted. Returns false if the item must wait instead.
    pub(super) fn resume_checkpoint(&mut self, id: WorkId) -> bool {
        if self.facts.history.kept.is_empty() {
            return true;
        }
        let item = self.item(id).filter(|item| self.history_of(item).is_some());
        let Some(key) = item.map(TaskKey::of) else { return true };
        let history = Arc::make_mut(&mut self.facts.history.kept).get_mut(&key);
        match history.map(|it| it.resume(id, &self.facts.catalog, self.facts.now)) {
            Some(Resumption::WaitUntil(until)) => {
                self.alter(id, |item| item.state = State::Delayed { until });
                return false;
            }
            Some(Resumption::Start(Some(fallback))) => {
                self.facts.history.note_fallback(key, fallback, FallbackCause::Lost);
                self.record(Event::CheckpointLost { work_id: id, fallback });
            }
            Some(Resumption::Start(None)) | None => {}
        }
        true
    }

    /// Rejects the checkpoint of a failed attempt if it may be torn. Returns whether it did.
    pub(super) fn reject_torn_checkpoint(&mut self, id: WorkId) -> bool {
        if self.facts.format < FORMAT_12 {
            return false;
        }
        let item = self.item(id).filter(|item| self.history_of(item).is_some());
        let Some(key) = item.map(TaskKey::of) else { return false };
        let history = Arc::make_mut(&mut self.facts.history.kept).get_mut(&key);
        let Some(fallback) = history.and_then(Checkpoints::fall_back) else { return false };
        self.facts.history.note_fallback(key, fallback, FallbackCause::Torn);
        self.record(Event::CheckpointTorn { work_id: id, fallback });
        true
    }

    /// Makes the items claimable that have no more cause to wait for holders.
    pub(in crate::machine) fn end_waits_for_holders(&mut self) {
        let mut over = Vec::new();
        for (key, checkpoints) in self.facts.history.kept.iter() {
            if let Some((id, _until)) = checkpoints.wait
                && !checkpoints.has_absent_holders(&self.facts.catalog)
            {
                over.push((key.clone(), id));
            }
        }
        for (key, id) in over {
            if self.item(id).is_some_and(|item| self.waits_for_holders(item)) {
                self.put_back(id, None);
            }
            Arc::make_mut(&mut self.facts.history.kept)
                .entry(key)
                .and_modify(|checkpoints| checkpoints.wait = None);
        }
    }

    /// Releases the checkpoints of a task that has succeeded.
    pub(super) fn drop_checkpoint(&mut self, id: WorkId) {
        if self.tasks_with_checkpoints() > 0
            && let Some(key) = self.item(id).map(TaskKey::of)
        {
            self.facts.history.drop_checkpoint(&key);
        }
    }

    pub(in crate::machine) fn tasks_with_checkpoints(&self) -> usize {
        self.facts.history.checkpoints.len() + self.facts.history.kept.len()
    }

    pub(super) fn keep_checkpoint(
        &mut self,
        id: WorkId,
        token: Token,
        new: Checkpoint,
        mut source: CheckpointSource,
    ) -> Result<Reply, Refusal> {
        self.length_of("digest", new.tree)?;
        let key = TaskKey::of(self.item(id).ok_or(Refusal::UnknownWork(id))?);
        let most = limits::CHECKPOINTS_MAX;
        let count = self.tasks_with_checkpoints();
        let history = &mut self.facts.history;
        let catalog = &self.facts.catalog;
        let now = self.facts.now;
        if count >= most
            && !history.checkpoints.contains_key(&key)
            && !history.kept.contains_key(&key)
        {
            let problem =
                format!("has no room: the cluster keeps {most}. Forget failed or cancelled runs");
            return Err(invalid("checkpoint", problem));
        }
        if self.facts.format >= FORMAT_12
            && let Some(known) = history.kept.get(&key).and_then(|kept| kept.source_of(new.tree))
        {
            source = known;
        }
        if self.facts.format >= FORMAT_11 {
            Arc::make_mut(&mut history.kept)
                .entry(key)
                .and_modify(|it| it.add(token, new, source, catalog, now))
                .or_insert_with(|| Checkpoints::new(token, new, source, now));
            return Ok(Reply::Done);
        }
        match history.checkpoints.get(&key) {
            Some((by, old)) if *by == token && old.sequence > new.sequence => {}
            Some((_, old)) if catalog.is_available(old.tree) && old.is_whole && !new.is_whole => {}
            Some(_) | None => {
                Arc::make_mut(&mut history.checkpoints).insert(key, (token, new));
            }
        }
        Ok(Reply::Done)
    }

    /// Turns the single checkpoints of format 10 into histories, once the cluster has reached format 11.
    pub(in crate::machine) fn migrate_checkpoints(&mut self) {
        if self.facts.format >= FORMAT_11 {
            let history = &mut self.facts.history;
            for (key, (token, only)) in
                Arc::unwrap_or_clone(core::mem::take(&mut history.checkpoints))
            {
                Arc::make_mut(&mut history.kept).insert(
                    key,
                    Checkpoints::new(token, only, CheckpointSource::of(only), self.facts.now),
                );
            }
        }
    }
}
