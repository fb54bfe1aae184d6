//! The runs and blobs of a namespace. A run belongs to the namespace of its pool.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Machine;
use super::state::history::TaskKey;
use crate::command::Command;
use crate::data::{BlobId, DataChange};
use crate::id::{QueueName, RunId};
use crate::queue::artifact::Artifact;
use crate::queue::pool;
use crate::run::stored::StoredResult;

impl Machine {
    /// The queue and the pool of a run, a Training or an Optimization.
    #[must_use]
    pub fn queue_and_pool(&self, id: &RunId) -> Option<(&QueueName, Option<&str>)> {
        let run = self.run(id).map(|it| (&it.queue, it.spec.pool()));
        let training =
            || self.facts.trainings.get(id).map(|it| (&it.queue, it.spec.pools().next()));
        let optimization =
            || self.facts.optimizations.get(id).map(|it| (&it.queue, it.spec.pool()));
        run.or_else(training).or_else(optimization)
    }

    pub(super) fn scope_of(&self, id: &RunId) -> Option<QueueName> {
        pool::scope(self.queue_and_pool(id)?.1?)
    }

    /// Lets the namespace of a run read a blob that the cluster has chosen for it.
    pub(super) fn grant_to_run(&mut self, id: &RunId, blob: Option<BlobId>) {
        if blob.is_some()
            && self.catalog().isolates()
            && let Some(scope) = self.scope_of(id)
        {
            Arc::make_mut(&mut self.facts.catalog).grant(&scope, blob);
        }
    }

    /// Gives each namespace the blobs that its runs use, so that they continue under isolation.
    pub(super) fn grant_used_blobs(&mut self) {
        let facts = &self.facts;
        let frozen = self.freeze();
        let mut used: BTreeMap<QueueName, Vec<BlobId>> = BTreeMap::new();
        let ids = facts.runs.keys().chain(facts.trainings.keys()).chain(facts.optimizations.keys());
        for (id, scope) in ids.filter_map(|id| Some((id, self.scope_of(id)?))) {
            let words = facts.optimizations.get(id).and_then(|it| it.spec.data_words().ok());
            let blobs = used.entry(scope).or_default();
            blobs.extend(frozen.products_of(id));
            blobs.extend(self.run(id).into_iter().flat_map(|run| run.inputs()));
            blobs.extend(words.iter().flatten().filter_map(|word| word.blob()));
        }
        for (task, history) in facts.history.kept.iter() {
            let run = match task {
                TaskKey::OfJob(run, _) => Some(run),
                TaskKey::Item(id) => self.item(*id).and_then(|it| Some(&it.origin()?.run)),
            };
            if let Some(scope) = run.and_then(|run| self.scope_of(run)) {
                used.entry(scope).or_default().extend(history.kept().iter().map(|it| it.tree));
            }
        }
        // These may be outputs whose results are still on their way.
        let retained = frozen.retained_blobs();
        let unclaimed = facts.catalog.blobs().keys().copied().filter(|id| !retained.contains(id));
        let unclaimed = Vec::from_iter(unclaimed);
        let busy = self.runners().filter(|(_, _, held)| *held > 0);
        for scope in BTreeSet::from_iter(busy.filter_map(|(pool, _, _)| pool::scope(pool))) {
            used.entry(scope).or_default().extend(&unclaimed);
        }
        for (scope, blobs) in used {
            let all = self.facts.provenance.with_times(self.facts.catalog.with_parts(blobs));
            Arc::make_mut(&mut self.facts.catalog).grant(&scope, all);
        }
    }

    /// Checks the digests in the text of a spec for a pool. Returns the uploads of its queue that the namespace still needs.
    ///
    /// # Errors
    /// A sentence about the first blob of somebody else.
    pub fn admit_inputs(
        &self,
        queue: &QueueName,
        pool: &str,
        spec: &str,
    ) -> Result<BTreeSet<BlobId>, String> {
        let catalog = self.catalog();
        let known = BlobId::all_in(spec).filter(|id| catalog.blobs().contains_key(id));
        let lacking = Vec::from_iter(known.filter(|id| catalog.withholds(Some(pool), id)));
        if let Some(foreign) = lacking.iter().find(|id| !catalog.is_upload_of(queue, id)) {
            let namespace = pool.split(':').next().unwrap_or_default();
            return Err(format!(
                "{foreign} is not known in this namespace; store it with `kubectl ringrift -n {namespace} data put`"
            ));
        }
        Ok(catalog.with_parts(lacking))
    }

    /// A blob of others that a runner's command would make the agents read or keep for it.
    pub(super) fn foreign_blob(&self, runner: &str, command: &Command) -> Option<BlobId> {
        let is_foreign = |id: &BlobId| self.catalog().withholds(pool::of_runner(runner), id);
        match command {
            _ if !self.catalog().isolates() => None,
            Command::Complete { result, .. } => {
                StoredResult::blob_in(&result.text).filter(is_foreign)
            }
            Command::Keep { artifact: Artifact::Log(copy), .. } => copy.blobs().find(is_foreign),
            Command::ChangeData(DataChange::Retain { blob, parts }) => {
                parts.iter().chain([blob]).copied().find(is_foreign)
            }
            _ => None,
        }
    }
}
