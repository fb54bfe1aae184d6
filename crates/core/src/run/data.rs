//! The data that a run reads and writes.

use crate::data::BlobId;
use crate::run::Run;
use crate::run::stored::StoredResult;

impl Run {
    /// The blobs that it reads, and those that its tasks have written.
    pub fn blobs(&self) -> impl Iterator<Item = BlobId> {
        let words = self.spec.data_words().unwrap_or_default();
        let writes = words.iter().any(|word| word.blob().is_none())
            || !self.spec.program().workspace.output.is_empty();
        let results = writes.then_some(&self.ledger.tasks.done).into_iter().flatten();
        let stored =
            self.ledger.tasks.done.values().filter_map(|end| StoredResult::in_record(&end.text));
        words
            .into_iter()
            .filter_map(|word| word.blob())
            .chain(stored.map(|result| result.blob))
            .chain(self.ledger.games.blobs())
            .chain(results.flat_map(|(_, end)| BlobId::all_in(&end.text)))
    }
}
