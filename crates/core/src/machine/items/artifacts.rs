//! Numbers the starts of an item, and keeps the logs of its unsuccessful attempts.

use alloc::format;
use alloc::sync::Arc;

use crate::command::{FORMAT_10, Refusal, Reply};
use crate::data::BlobId;
use crate::id::WorkId;
use crate::limits;
use crate::machine::state::history::KeptLog;
use crate::machine::{Machine, invalid};
use crate::queue::artifact::{Artifact, LogCopy};
use crate::queue::checkpoints::CheckpointSource;

/// Oldest counts of starts among which one of an ended item is sought to make room.
const COUNTS_SCANNED_MAX: usize = 1_000;

impl Machine {
    /// How often an item was started; `None` if that is the number of its attempts, since none was interrupted.
    #[must_use]
    pub fn starts(&self, id: WorkId) -> Option<u32> {
        self.facts.history.starts.get(&id).copied()
    }

    /// The stored log of an attempt.
    #[must_use]
    pub fn log_copy(&self, id: WorkId, attempt: u32) -> Option<LogCopy> {
        let of_item = self.facts.history.logs.iter().filter(|it| it.work_id == id);
        of_item.map(|it| it.copy).find(|copy| copy.attempt == attempt)
    }

    /// Takes back an attempt that was interrupted through no fault of its item. It remains a start.
    pub(in crate::machine) fn take_attempt_back(&mut self, id: WorkId) {
        if self.facts.format >= FORMAT_10 && self.starts(id).is_none() {
            let starts = &self.facts.history.starts;
            if starts.len() >= limits::INTERRUPTED_ITEMS_MAX {
                let has_ended =
                    |id: &WorkId| self.item(*id).is_none_or(|it| it.state.ended().is_some());
                let ended = starts.keys().take(COUNTS_SCANNED_MAX).find(has_ended);
                if let Some(oldest) = ended.or_else(|| starts.first_key()) {
                    self.facts.history.restart(oldest);
                }
            }
            let attempts = self.item(id).map_or(0, |item| item.attempts.into());
            self.facts.history.starts.insert(id, attempts);
        }
        self.alter(id, |item| item.attempts = item.attempts.saturating_sub(1));
    }

    pub(in crate::machine) fn keep_artifact(
        &mut self,
        id: WorkId,
        artifact: Artifact,
    ) -> Result<Reply, Refusal> {
        let (token, stored) = match artifact {
            Artifact::Checkpoint { token, checkpoint } => {
                (token, checkpoint.map(|checkpoint| (checkpoint, CheckpointSource::of(checkpoint))))
            }
            Artifact::CheckpointAfterError { token, checkpoint } => {
                (token, Some((checkpoint, CheckpointSource::Error)))
            }
            Artifact::Log(copy) => return self.keep_log(id, copy),
        };
        self.held_under(id, token)?;
        if let Some((checkpoint, source)) = stored {
            self.keep_checkpoint(id, token, checkpoint, source)?;
            self.note_checkpoint(id, token);
        }
        Ok(Reply::Done)
    }

    fn keep_log(&mut self, work_id: WorkId, copy: LogCopy) -> Result<Reply, Refusal> {
        let item = self.item(work_id).ok_or(Refusal::UnknownWork(work_id))?;
        let starts = self.starts(work_id).unwrap_or_else(|| item.attempts.into());
        if !(1..=starts).contains(&copy.attempt) {
            return Err(invalid("attempt", format!("must be 1 to {starts}")));
        }
        let add = |sum: u64, blob| self.length_of("log", blob).map(|it| sum.saturating_add(it));
        let bytes = copy.blobs().try_fold(0, add)?;
        if bytes > limits::LOG_COPIES_BYTES_MAX {
            return Err(invalid("log", format!("is too long: it has {bytes} bytes")));
        }
        if self.log_copy(work_id, copy.attempt).is_some() {
            return Ok(Reply::Done);
        }
        let run = item.origin().map(|origin| origin.run.clone());
        let logs = Arc::make_mut(&mut self.facts.history.logs);
        logs.push_back(KeptLog { work_id, run, copy, bytes });
        let mut total: u64 = logs.iter().map(|it| it.bytes).sum();
        while (logs.len() > limits::LOG_COPIES_MAX || total > limits::LOG_COPIES_BYTES_MAX)
            && let Some(oldest) = logs.pop_front()
        {
            total -= oldest.bytes;
        }
        Ok(Reply::Done)
    }

    /// Checks that a blob is stored, and returns its length.
    pub(super) fn length_of(&self, field: &str, id: BlobId) -> Result<u64, Refusal> {
        let blob = self.facts.catalog.blobs().get(&id);
        blob.map(|it| it.bytes)
            .ok_or_else(|| invalid(field, format!("{id} is not known; store it first")))
    }
}
