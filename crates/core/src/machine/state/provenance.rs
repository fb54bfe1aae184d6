//! The [provenance](crate::provenance) of all kept runs.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::id::{NodeId, QueueName, RunId};
use crate::limits;
use crate::provenance::{Environment, RunRecord, SnapshotSource};

type Upload = (BlobId, Option<QueueName>, Arc<SnapshotSource>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct ProvenanceState {
    pub(in crate::machine) records: BTreeMap<RunId, Arc<RunRecord>>,
    /// Each distinct one once, with its bytes.
    environments: Arc<BTreeMap<u64, (usize, Arc<Environment>)>>,
    /// The oldest is first.
    uploads: Arc<VecDeque<Upload>>,
    /// Runners, each with the runs that lack its image.
    pub(in crate::machine) without_image: BTreeMap<NodeId, BTreeSet<RunId>>,
}

impl ProvenanceState {
    pub(in crate::machine) fn record_mut(&mut self, id: &RunId) -> &mut RunRecord {
        Arc::make_mut(self.records.entry(id.clone()).or_default())
    }

    pub(in crate::machine) fn forget(&mut self, id: &RunId) {
        self.records.remove(id);
        self.without_image.retain(|_runner, runs| {
            let was_listed = runs.remove(id);
            let was_last = was_listed && runs.is_empty();
            !was_last
        });
    }

    pub(in crate::machine) fn describe(&mut self, new: Upload) {
        let uploads = Arc::make_mut(&mut self.uploads);
        uploads.retain(|(snapshot, queue, _)| (snapshot, queue) != (&new.0, &new.1));
        if uploads.len() >= limits::SOURCES_MAX {
            uploads.pop_front();
        }
        uploads.push_back(new);
    }

    /// Gives the records of a scope's uploads to another one, or drops them.
    pub(in crate::machine) fn move_scope(&mut self, from: &QueueName, to: Option<&QueueName>) {
        Arc::make_mut(&mut self.uploads).retain_mut(|(_, scope, _)| {
            if scope.as_ref() != Some(from) {
                return true;
            }
            *scope = to.cloned();
            to.is_some()
        });
    }

    pub(in crate::machine) fn source(
        &self,
        snapshot: BlobId,
        queue: &QueueName,
        pool: Option<&str>,
    ) -> Option<Arc<SnapshotSource>> {
        let is_own = |scope: &QueueName| scope == queue || crate::queue::pool::is_in(scope, pool);
        let is_it = |it: &&Upload| it.0 == snapshot && it.1.as_ref().is_none_or(is_own);
        self.uploads.iter().rfind(is_it).map(|(_, _, source)| Arc::clone(source))
    }

    pub(in crate::machine) fn environment(&self, number: u64) -> Option<&Environment> {
        self.environments.get(&number).map(|(_, it)| &**it)
    }

    /// The number of an environment; `None` if it is new and has no room. A new one clears out the unused ones.
    pub(in crate::machine) fn intern(&mut self, environment: &Environment) -> Option<u64> {
        let bytes = environment.bytes();
        let known =
            self.environments.iter().rfind(|(_, it)| it.0 == bytes && *it.1 == *environment);
        if let Some((number, _)) = known {
            return Some(*number);
        }
        let groups = self.records.values().flat_map(|it| &it.groups);
        let used = BTreeSet::from_iter(groups.map(|(platform, _)| platform.environment));
        let all = Arc::make_mut(&mut self.environments);
        all.retain(|number, _| used.contains(number));
        let number = used.last().map_or(0, |last| last + 1);
        (all.values().map(|it| it.0).sum::<usize>() + bytes <= limits::ENVIRONMENTS_BYTES_MAX).then(
            || {
                all.insert(number, (bytes, Arc::new(environment.clone())));
                number
            },
        )
    }

    /// Adds the times of the snapshots among these blobs.
    pub(in crate::machine) fn with_times(&self, mut blobs: BTreeSet<BlobId>) -> BTreeSet<BlobId> {
        let mut times: Vec<BlobId> = Vec::new();
        for (snapshot, _, source) in self.uploads.iter() {
            if blobs.contains(snapshot) {
                times.extend(source.times);
            }
        }
        for code in self.records.values().flat_map(|record| &record.code) {
            if blobs.contains(&code.snapshot)
                && let Some(source) = &code.source
            {
                times.extend(source.times);
            }
        }
        blobs.extend(times);
        blobs
    }

    pub(in crate::machine) fn failed_blobs(&self, id: &RunId) -> impl Iterator<Item = BlobId> {
        let record = self.records.get(id);
        let failed = record.into_iter().flat_map(|record| record.failed_outputs.values());
        failed.flat_map(|outputs| outputs.blobs())
    }
}
