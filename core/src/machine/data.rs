//! The catalog of blobs, and the search for those that nothing needs any more.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Frozen, Machine, invalid};
use crate::command::{FORMAT_WITH_TRAINING, Refusal, Reply};
use crate::data::{BlobId, Catalog, DataChange, DataWord};
use crate::limits;
use crate::time::Moment;

impl Machine {
    /// The catalog. A copy of the pointer stays as it is while the machine goes on.
    #[must_use]
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.facts.catalog
    }

    pub(super) fn change_data(&mut self, change: &DataChange) -> Result<Reply, Refusal> {
        let applied = Arc::make_mut(&mut self.facts.catalog).apply(change, self.facts.now);
        applied.map(|()| Reply::Done).map_err(|problem| invalid("data", problem))
    }

    /// Refuses words for data that no node could fill in, and keeps their blobs from being cleaned up meanwhile.
    pub(super) fn use_data(
        &mut self,
        words: Result<BTreeSet<DataWord>, String>,
    ) -> Result<(), Refusal> {
        if self.facts.format < FORMAT_WITH_TRAINING {
            return Ok(());
        }
        let words = words.map_err(|problem| invalid("data", format!("is wrong: {problem}")))?;
        let blobs: Vec<BlobId> = words.iter().filter_map(DataWord::blob).collect();
        if let Some(unknown) =
            blobs.iter().find(|blob| !self.facts.catalog.blobs().contains_key(blob))
        {
            return Err(invalid(
                "data",
                format!("{unknown} is not known; store it with `ringrift data put`"),
            ));
        }
        for blob in &blobs {
            Arc::make_mut(&mut self.facts.catalog).touch(blob, self.facts.now);
        }
        Ok(())
    }
}

impl Frozen {
    /// The changes that forget all blobs which no run, Training, Optimization or name needs. It reads the results of all Jobs with outputs.
    #[must_use]
    pub fn clean_up(&self, now: Moment) -> Vec<DataChange> {
        let unused_since = Moment(now.0.saturating_sub(limits::BLOB_GRACE.0));
        let spare =
            self.facts.catalog.blobs().iter().filter(|(_, blob)| blob.is_spare(unused_since));
        let mut spare: BTreeSet<BlobId> = spare.map(|(id, _)| *id).collect();
        if spare.is_empty() {
            return Vec::new();
        }
        let of_runs = self.facts.runs.values().flat_map(|run| run.blobs());
        let of_trainings = self.facts.trainings.values().flat_map(|training| training.blobs());
        let words = self.facts.optimizations.values().flat_map(|it| it.spec.data_words()).flatten();
        for needed in of_runs.chain(of_trainings).chain(words.filter_map(|word| word.blob())) {
            spare.remove(&needed);
        }
        let spare = Vec::from_iter(spare);
        spare
            .chunks(limits::BATCH_ITEMS_MAX)
            .map(|blobs| DataChange::Forget { blobs: blobs.to_vec(), unused_since })
            .collect()
    }
}
