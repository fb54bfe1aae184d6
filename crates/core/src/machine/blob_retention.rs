//! Finds the blobs that the cluster needs. It reads the results of all Jobs with outputs, so it works on a copy of the facts.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::state::history::History;
use super::state::provenance::ProvenanceState;
use super::{Frozen, Machine};
use crate::cow_map::CowMap;
use crate::data::{BlobId, Catalog, DataChange};
use crate::id::{QueueName, RunId};
use crate::limits;
use crate::optimization::Optimization;
use crate::plan::training::prepared;
use crate::run::Run;
use crate::time::{Moment, Span};
use crate::training::{Stage, Training};

/// The facts on which the searches of this module depend. While they stay equal, so do the results. A comparison skips all that
/// two copies share, so its time does not grow with the unchanged blobs.
#[derive(Debug, Clone)]
pub struct BlobFacts {
    catalog: Arc<Catalog>,
    users: BlobUsers,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct BlobUsers {
    runs: BTreeMap<RunId, Arc<Run>>,
    trainings: BTreeMap<RunId, Arc<Training>>,
    optimizations: BTreeMap<RunId, Arc<Optimization>>,
    outputs: BTreeMap<RunId, CowMap<u32, (String, BlobId)>>,
    history: History,
    provenance: ProvenanceState,
}

impl BlobFacts {
    /// The catalog.
    #[must_use]
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }
}

impl PartialEq for BlobFacts {
    fn eq(&self, other: &Self) -> bool {
        self.catalog.has_same_blobs(&other.catalog) && self.users == other.users
    }
}

impl Machine {
    /// A copy of the facts about blobs.
    #[must_use]
    pub fn blob_facts(&self) -> BlobFacts {
        let facts = &self.facts;
        let catalog = Arc::clone(&facts.catalog);
        if catalog.blobs().is_empty() {
            return BlobFacts { catalog, users: BlobUsers::default() };
        }
        let users = BlobUsers {
            runs: facts.runs.clone(),
            trainings: facts.trainings.clone(),
            optimizations: facts.optimizations.clone(),
            outputs: facts.outputs.clone(),
            history: facts.history.clone(),
            provenance: facts.provenance.clone(),
        };
        BlobFacts { catalog, users }
    }
}

/// The result of a search for blobs that nothing retains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CleanUp {
    /// The changes that forget them.
    pub changes: Vec<DataChange>,
    /// The time at which the grace of a further one ends. Until then, the same [`BlobFacts`] need no other search.
    pub next: Moment,
}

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
        let facts = &self.facts;
        let spent = self.spent_inputs();
        let mut roots = self.result_blobs(&spent);
        for (id, run) in &facts.runs {
            roots.extend(run.inputs().filter(|input| spent.get(id) != Some(input)));
            // The spec names only the newest snapshot of the run's code.
            if let Some(record) = facts.provenance.records.get(id) {
                roots.extend(record.code.iter().map(|code| code.snapshot));
            }
        }
        for log in facts.history.logs.iter() {
            roots.extend(log.copy.blobs());
        }
        for id in facts.provenance.records.keys() {
            roots.extend(facts.provenance.failed_blobs(id));
        }
        self.reachable_from(roots)
    }

    /// The live blobs whose loss costs work: all but logs, the files of failed tasks, and the inputs of runs that have ended.
    #[must_use]
    pub fn valuable_blobs(&self) -> BTreeSet<BlobId> {
        let mut roots = self.result_blobs(&self.spent_inputs());
        for run in self.facts.runs.values() {
            if run.outcome.is_none() {
                roots.extend(run.inputs());
            }
        }
        self.reachable_from(roots)
    }

    /// The blobs of a backup file, with their parts: named ones, models, checkpoints, the games of pairs, and those that
    /// unfinished work needs. The self-play games of Trainings are large and can be played again.
    #[must_use]
    pub fn essential_blobs(&self) -> BTreeSet<BlobId> {
        let mut roots = Vec::new();
        for run in self.facts.runs.values() {
            roots.extend(run.ledger.games.blobs());
            if run.outcome.is_none() {
                roots.extend(run.blobs());
            }
        }
        for training in self.facts.trainings.values() {
            roots.extend(training.blobs_without_games());
        }
        self.reachable_from(roots)
    }

    /// The outputs of `prepare` steps that no trainer will read again, by the runs that name them. Each may be as large as a
    /// window, so only the last one stays, and not those of all kept runs.
    fn spent_inputs(&self) -> BTreeMap<RunId, BlobId> {
        let mut spent = BTreeMap::new();
        for training in self.facts.trainings.values() {
            for (id, (generation, _)) in &training.children {
                if *generation < training.settled
                    && Stage::Prepare.is_of(id.as_str())
                    && let Some(output) = self.facts.runs.get(id).and_then(|run| prepared(run))
                {
                    let runs = Stage::LEARNING.map(|stage| stage.run(&training.id, *generation));
                    spent.extend(runs.into_iter().flatten().map(|run| (run, output)));
                }
            }
        }
        spent
    }

    /// The products of all runs, the blobs that Trainings keep, and all recorded output files, without their parts.
    fn result_blobs(&self, spent: &BTreeMap<RunId, BlobId>) -> Vec<BlobId> {
        let facts = &self.facts;
        let mut results = Vec::new();
        for (id, run) in &facts.runs {
            results.extend(run.products().filter(|product| spent.get(id) != Some(product)));
        }
        for training in facts.trainings.values() {
            results.extend(training.blobs());
        }
        for id in facts.outputs.keys() {
            results.extend(facts.output_blobs(id));
        }
        results
    }

    /// The known blobs among `roots` and all that these refer to. Named blobs, the inputs of Optimizations and live checkpoints
    /// are always roots.
    fn reachable_from(&self, mut roots: Vec<BlobId>) -> BTreeSet<BlobId> {
        let catalog = self.catalog();
        roots.extend(catalog.named());
        for optimization in self.facts.optimizations.values() {
            let words = optimization.spec.data_words().unwrap_or_default();
            roots.extend(words.iter().filter_map(|word| word.blob()));
        }
        roots.extend(self.live_checkpoints());

        let mut reachable = self.with_parts_and_times(roots);
        reachable.retain(|id| catalog.blobs().contains_key(id));
        reachable
    }

    /// These blobs, their parts at any depth, and the file times of the snapshots among them.
    fn with_parts_and_times(&self, blobs: Vec<BlobId>) -> BTreeSet<BlobId> {
        let with_parts = self.catalog().with_parts(blobs);
        self.facts.provenance.with_times(with_parts)
    }

    /// The live blobs, and all checkpoints that tasks keep.
    pub(super) fn retained_blobs(&self) -> BTreeSet<BlobId> {
        let mut retained = self.live_blobs();
        retained.extend(self.kept_checkpoints());
        retained
    }

    /// The checkpoints in the histories of all tasks, with their parts.
    #[must_use]
    pub fn kept_checkpoints(&self) -> BTreeSet<BlobId> {
        let mut trees = Vec::new();
        for of_task in self.facts.history.kept.values() {
            trees.extend(of_task.kept().iter().map(|checkpoint| checkpoint.tree));
        }
        self.catalog().with_parts(trees)
    }

    /// The blobs that the runs of a queue have written and those of its Trainings, with their parts.
    #[must_use]
    pub fn outputs_of(&self, queue: &QueueName) -> BTreeSet<BlobId> {
        let facts = &self.facts;
        let mut outputs = Vec::new();
        for run in facts.runs.values() {
            if run.queue == *queue {
                outputs.extend(self.readable_products(&run.id));
                // The leader has packed these.
                outputs.extend(run.ledger.games.blobs());
            }
        }
        for training in facts.trainings.values() {
            if training.queue == *queue {
                outputs.extend(self.readable_products(&training.id));
            }
        }
        for optimization in facts.optimizations.values() {
            if optimization.queue == *queue {
                outputs.extend(self.readable_products(&optimization.id));
            }
        }
        self.catalog().with_parts(outputs)
    }

    /// [`Self::products_of`], without the blobs that are withheld from its namespace.
    fn readable_products(&self, id: &RunId) -> Vec<BlobId> {
        self.products_of(id).filter(|blob| !self.facts.withholds_from(id, blob)).collect()
    }

    /// The blobs that a run or an Optimization has written, or those of a Training.
    pub(super) fn products_of(&self, id: &RunId) -> impl Iterator<Item = BlobId> {
        let facts = &self.facts;
        let of_run = facts.runs.get(id).into_iter().flat_map(|run| run.products());
        // An old manifest is stored again when somebody asks for it.
        let of_training = facts.trainings.get(id).into_iter().flat_map(|training| {
            training.blobs().chain(training.manifests().map(|(_, manifest)| manifest))
        });
        let output_files = facts.output_blobs(id);
        let of_failed_tasks = facts.provenance.failed_blobs(id);
        of_run.chain(of_training).chain(output_files).chain(of_failed_tasks)
    }

    /// The bytes of the blobs of a run or a Training on nodes, with all copies, and in the object store.
    #[must_use]
    pub fn bytes_of(&self, id: &RunId) -> [u64; 2] {
        let catalog = self.catalog();
        let mut on_nodes: u64 = 0;
        let mut in_store: u64 = 0;
        for id in catalog.with_parts(self.products_of(id)) {
            let Some(blob) = catalog.blobs().get(&id) else { continue };
            on_nodes =
                on_nodes.saturating_add(blob.bytes.saturating_mul(blob.holders.len() as u64));
            if catalog.store().blobs.contains(&id) {
                in_store = in_store.saturating_add(blob.bytes);
            }
        }
        [on_nodes, in_store]
    }

    /// Searches for the blobs that nothing retains.
    #[must_use]
    pub fn clean_up(&self, now: Moment) -> CleanUp {
        let unused_since = Moment(now.0.saturating_sub(limits::BLOB_GRACE.0));
        let catalog = self.catalog();
        let retained = self.retained_blobs();
        let mut spare = Vec::new();
        let mut next = Moment::NEVER;
        for (id, blob) in catalog.blobs().iter().filter(|(id, _)| !retained.contains(id)) {
            if catalog.is_spare(id, unused_since) {
                spare.push(*id);
            } else if blob.used >= unused_since {
                next = next.min(blob.used.after(limits::BLOB_GRACE).after(Span(1)));
            }
        }
        if !spare.is_empty() {
            // The catalog protects a blob that is named, pinned or recently used.
            let protected = catalog.blobs().keys().filter(|id| !catalog.is_spare(id, unused_since));
            let protected = self.with_parts_and_times(protected.copied().collect());
            spare.retain(|id| !protected.contains(id));
        }

        // A part can only go with or after the blobs that retain it, so blobs with parts come first.
        let has_no_parts = |id: &BlobId| catalog.parts(id).next().is_none();
        spare.sort_by_cached_key(has_no_parts);
        let batches = spare.chunks(limits::BATCH_ITEMS_MAX);
        let changes =
            batches.map(|blobs| DataChange::Forget { blobs: blobs.to_vec(), unused_since });
        CleanUp { changes: changes.collect(), next }
    }
}
