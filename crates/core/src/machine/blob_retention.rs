//! Finds the blobs that the cluster needs. It reads the results of all Jobs with outputs, so it works on a copy of the facts.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Frozen;
use crate::data::{BlobId, Catalog, DataChange};
use crate::id::{QueueName, RunId};
use crate::limits;
use crate::time::Moment;

impl Frozen {
    /// The catalog.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.facts.catalog
    }

    /// The checkpoints that next attempts may get, without their parts.
    pub fn live_checkpoints(&self) -> impl Iterator<Item = BlobId> {
        self.facts.history.live_checkpoints(self.catalog())
    }

    /// The blobs that a run, Training, Optimization, log or name needs, with their parts. Replaced checkpoints are not live.
    #[must_use]
    pub fn live_blobs(&self) -> BTreeSet<BlobId> {
        let logs = self.facts.history.logs.iter().flat_map(|it| it.copy.blobs());
        let runs = &self.facts.runs;
        let provenance = &self.facts.provenance;
        let failed = provenance.records.keys().flat_map(|id| provenance.failed_blobs(id));
        let code = runs.keys().filter_map(|id| provenance.records.get(id)).flat_map(|it| &it.code);
        let inputs = runs.values().flat_map(|run| run.inputs()).chain(code.map(|it| it.snapshot));
        self.with_results(inputs.chain(logs).chain(failed))
    }

    /// The live blobs whose loss costs work: all but logs, the files of failed tasks, and the inputs of runs that have ended.
    #[must_use]
    pub fn valuable_blobs(&self) -> BTreeSet<BlobId> {
        let open = self.facts.runs.values().filter(|run| run.outcome.is_none());
        self.with_results(open.flat_map(|run| run.inputs()))
    }

    fn with_results(&self, blobs: impl Iterator<Item = BlobId>) -> BTreeSet<BlobId> {
        let facts = &self.facts;
        let of_runs = facts.runs.values().flat_map(|run| run.products());
        let of_trainings = facts.trainings.values().flat_map(|training| training.blobs());
        let outputs = facts.outputs.keys().flat_map(|id| facts.output_blobs(id));
        self.completed(blobs.chain(of_runs).chain(of_trainings).chain(outputs))
    }

    /// Adds the named blobs, those of Optimizations, the live checkpoints and all parts.
    fn completed(&self, blobs: impl Iterator<Item = BlobId>) -> BTreeSet<BlobId> {
        let catalog = self.catalog();
        let named = catalog.blobs().keys().copied().filter(|id| catalog.name(id, None).is_some());
        let words = self.facts.optimizations.values().flat_map(|it| it.spec.data_words()).flatten();
        let blobs = blobs.chain(named).chain(words.filter_map(|it| it.blob()));
        let all = catalog.with_parts(blobs.chain(self.live_checkpoints()));
        let mut all = self.facts.provenance.with_times(all);
        all.retain(|id| catalog.blobs().contains_key(id));
        all
    }

    /// The live blobs, and all checkpoints that tasks keep.
    pub(super) fn retained_blobs(&self) -> BTreeSet<BlobId> {
        &self.live_blobs() | &self.kept_checkpoints()
    }

    /// The checkpoints in the histories of all tasks, with their parts.
    #[must_use]
    pub fn kept_checkpoints(&self) -> BTreeSet<BlobId> {
        self.catalog()
            .with_parts(self.facts.history.kept.values().flat_map(|it| it.kept()).map(|it| it.tree))
    }

    /// The blobs of a backup file, with their parts: named ones, models, checkpoints, the games of pairs, and those that
    /// unfinished work needs. The self-play games of Trainings are large and can be played again.
    #[must_use]
    pub fn essential_blobs(&self) -> BTreeSet<BlobId> {
        let unfinished = self.facts.runs.values().filter(|run| run.outcome.is_none());
        let of_trainings = self.facts.trainings.values().flat_map(|it| it.blobs_without_games());
        let games = self.facts.runs.values().flat_map(|it| it.ledger.games.blobs());
        self.completed(unfinished.flat_map(|run| run.blobs()).chain(of_trainings).chain(games))
    }

    /// The blobs that the runs of a queue have written and those of its Trainings, with their parts.
    #[must_use]
    pub fn outputs_of(&self, queue: &QueueName) -> BTreeSet<BlobId> {
        let facts = &self.facts;
        let catalog = self.catalog();
        let runs = facts.runs.values().map(|it| (&it.id, &it.queue, it.spec.pool()));
        let trainings =
            facts.trainings.values().map(|it| (&it.id, &it.queue, it.spec.pools().next()));
        let searches = facts.optimizations.values().map(|it| (&it.id, &it.queue, it.spec.pool()));
        let own = runs.chain(trainings).chain(searches).filter(|(_, of, _)| *of == queue);
        let written = own.flat_map(|(id, _, pool)| {
            self.products_of(id).filter(move |blob| !catalog.withholds(pool, blob))
        });
        // The leader has packed these.
        let games = facts
            .runs
            .values()
            .filter(|it| it.queue == *queue)
            .flat_map(|it| it.ledger.games.blobs());
        catalog.with_parts(written.chain(games))
    }

    /// The blobs that a run or an Optimization has written, or those of a Training.
    pub(super) fn products_of(&self, id: &RunId) -> impl Iterator<Item = BlobId> {
        let facts = &self.facts;
        let of_run = facts.runs.get(id).into_iter().flat_map(|it| it.products());
        let of_training = facts.trainings.get(id).into_iter().flat_map(|it| it.blobs());
        of_run
            .chain(of_training)
            .chain(facts.output_blobs(id))
            .chain(facts.provenance.failed_blobs(id))
    }

    /// The changes that forget all blobs which nothing retains.
    #[must_use]
    pub fn clean_up(&self, now: Moment) -> Vec<DataChange> {
        let unused_since = Moment(now.0.saturating_sub(limits::BLOB_GRACE.0));
        let catalog = &self.facts.catalog;
        let (mut spare, in_use): (Vec<BlobId>, Vec<BlobId>) =
            catalog.blobs().keys().partition(|id| catalog.is_spare(id, unused_since));
        if spare.is_empty() {
            return Vec::new();
        }
        let in_use = self.facts.provenance.with_times(catalog.with_parts(in_use));
        let retained = self.retained_blobs();
        spare.retain(|id| !retained.contains(id) && !in_use.contains(id));
        // A part can only go with or after the blobs that retain it.
        spare.sort_by_key(|id| catalog.parts(id).next().is_none());
        spare
            .chunks(limits::BATCH_ITEMS_MAX)
            .map(|blobs| DataChange::Forget { blobs: blobs.to_vec(), unused_since })
            .collect()
    }
}
