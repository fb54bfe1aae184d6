//! The data that a run reads and writes.

use crate::data::BlobId;
use crate::run::Run;
use crate::run::stored::StoredResult;

impl Run {
    /// The blobs that it reads, and those that its tasks have written.
    pub fn blobs(&self) -> impl Iterator<Item = BlobId> {
        self.inputs().chain(self.products())
    }

    pub(crate) fn inputs(&self) -> impl Iterator<Item = BlobId> {
        self.spec.data_words().unwrap_or_default().into_iter().filter_map(|word| word.blob())
    }

    pub(crate) fn products(&self) -> impl Iterator<Item = BlobId> {
        self.ledger.games.blobs().chain(self.written().map(|(_, blob)| blob))
    }

    /// The outputs and stored results of its done tasks, each with the index of its task.
    pub(crate) fn written(&self) -> impl Iterator<Item = (u32, BlobId)> {
        let words = self.spec.data_words().unwrap_or_default();
        let has_named_outputs = words.iter().any(|word| word.blob().is_none());
        let has_output_patterns = !self.spec.program().workspace.output.is_empty();
        let has_outputs = has_named_outputs || has_output_patterns;
        self.ledger.tasks.done.iter().flat_map(move |(index, end)| {
            let stored = StoredResult::blob_in(&end.text);
            // If the run declares no outputs, a digest in a result is ordinary text and retains no blob.
            let searched: &str = if has_outputs { &end.text } else { "" };
            let outputs = BlobId::all_in(searched);
            stored.into_iter().chain(outputs).map(move |blob| (index, blob))
        })
    }
}
