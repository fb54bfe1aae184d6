//! The runs and blobs of a namespace. A run belongs to the namespace of its pool, until that is deleted.

mod succession;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Machine;
use super::callers::is_kept_for;
use super::state::facts::Facts;
use super::state::history::TaskKey;
use crate::command::Command;
use crate::data::{BlobId, DataChange};
use crate::id::{QueueName, RunId};
use crate::provenance::{AttemptReport, ProvenanceChange};
use crate::queue::artifact::Artifact;
use crate::queue::pool;
use crate::run::stored::StoredResult;

impl Facts {
    fn queue_and_pool(&self, id: &RunId) -> Option<(&QueueName, Option<&str>)> {
        let run = self.runs.get(id).map(|run| (&run.queue, run.spec.pool()));
        let training = || {
            self.trainings.get(id).map(|training| (&training.queue, training.spec.pools().next()))
        };
        let optimization =
            || self.optimizations.get(id).map(|search| (&search.queue, search.spec.pool()));
        run.or_else(training).or_else(optimization)
    }

    fn scope_of(&self, id: &RunId) -> Option<QueueName> {
        let pool = self.queue_and_pool(id)?.1?;
        let deleted = &self.namespaces.deleted_runs;
        // The runs of a loop have ids such as `hex.g7.train`, and follow that loop.
        let of_parent = || {
            let mut ends = id.as_str().match_indices(".g").map(|(at, _)| at);
            ends.find_map(|at| {
                let parent: RunId = id.as_str()[..at].parse().ok()?;
                let is_loop = self.trainings.contains_key(&parent)
                    || self.optimizations.contains_key(&parent);
                deleted.get(&parent).filter(|_| is_loop && is_kept_for(&parent, id))
            })
        };
        deleted.get(id).or_else(of_parent).cloned().or_else(|| pool::scope(pool))
    }

    /// Whether isolation keeps a blob from the namespace of a run.
    pub(super) fn withholds_from(&self, id: &RunId, blob: &BlobId) -> bool {
        self.catalog.isolates()
            && self.scope_of(id).is_some_and(|scope| !self.catalog.belongs_to(&scope, blob))
    }
}

impl Machine {
    /// The queue and the pool of a run, a Training or an Optimization.
    #[must_use]
    pub fn queue_and_pool(&self, id: &RunId) -> Option<(&QueueName, Option<&str>)> {
        self.facts.queue_and_pool(id)
    }

    pub(super) fn scope_of(&self, id: &RunId) -> Option<QueueName> {
        self.facts.scope_of(id)
    }

    /// Whether isolation keeps a blob from the namespace of a run.
    #[must_use]
    pub fn withholds_from(&self, id: &RunId, blob: &BlobId) -> bool {
        self.facts.withholds_from(id, blob)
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
        if !self.catalog().isolates() {
            return None;
        }
        let pool = pool::of_runner(runner)?;
        blobs_from_runner(command).into_iter().find(|id| self.catalog().withholds(Some(pool), id))
    }
}

/// The blobs that a command makes the agents read or keep, if a runner may send it.
fn blobs_from_runner(command: &Command) -> Vec<BlobId> {
    match command {
        Command::InSession { command, .. } | Command::By { command, .. } => {
            blobs_from_runner(command)
        }
        Command::Complete { result, .. } => Vec::from_iter(StoredResult::blob_in(&result.text)),
        Command::Keep { work_id: _, artifact } => match artifact {
            Artifact::Checkpoint { token: _, checkpoint } => {
                checkpoint.iter().map(|checkpoint| checkpoint.tree).collect()
            }
            Artifact::CheckpointAfterError { token: _, checkpoint } => Vec::from([checkpoint.tree]),
            Artifact::Log(copy) => copy.blobs().collect(),
        },
        Command::Provenance(change) => match change {
            ProvenanceChange::Report { work_id: _, node: _, report } => match &**report {
                AttemptReport::FailedOutputs(outputs) => outputs.blobs().collect(),
                AttemptReport::SettingUp | AttemptReport::Environment(_, _) => Vec::new(),
            },
            ProvenanceChange::Describe { .. } | ProvenanceChange::Image { .. } => Vec::new(),
        },
        Command::ChangeData(change) => data_from_runner(change),
        Command::Enqueue(_)
        | Command::EnqueueArray { .. }
        | Command::Claim(_)
        | Command::Start { .. }
        | Command::Heartbeat { .. }
        | Command::Fail { .. }
        | Command::Release { .. }
        | Command::Cancel { .. }
        | Command::CancelArray { .. }
        | Command::Redrive { .. }
        | Command::SetQueue { .. }
        | Command::RemoveQueue { .. }
        | Command::SetCapacity { .. }
        | Command::ExpireNode { .. }
        | Command::OpenSession
        | Command::CloseSession { .. }
        | Command::LockAcquire { .. }
        | Command::LockLeave { .. }
        | Command::LockRelease { .. }
        | Command::SubmitRun { .. }
        | Command::AdvanceRun { .. }
        | Command::CancelRun { .. }
        | Command::Tick
        | Command::InitCluster { .. }
        | Command::ChangeMembers { .. }
        | Command::RaiseFormat { .. }
        | Command::SubmitOwnedRun { .. }
        | Command::DisownRun { .. }
        | Command::RetryRun { .. }
        | Command::ForgetRun { .. }
        | Command::ClaimItem { .. }
        | Command::DrainNode { .. }
        | Command::ChangeRun { .. }
        | Command::ChangeUsage(_)
        | Command::SubmitRunAfter { .. }
        | Command::SubmitRunAfterTests { .. }
        | Command::StepJob { .. }
        | Command::CancelTask { .. }
        | Command::RecordIncident { .. }
        | Command::ChangeMode(_)
        | Command::ChangeAccess(_)
        | Command::ChangeTraining { .. }
        | Command::ChangeOptimization { .. }
        | Command::CopyPair { .. }
        | Command::ChangeRatings { .. }
        | Command::SetHealth(_)
        | Command::Notify(_)
        | Command::PackResults { .. }
        | Command::Decline { .. }
        | Command::FailDeclinedRun(_)
        | Command::PackGames { .. }
        | Command::ExtendRun { .. }
        | Command::RetryLost { .. }
        | Command::RetryFrom { .. }
        | Command::RetryWith { .. }
        | Command::ReduceCpus { .. }
        | Command::ChangeNamespace { .. }
        | Command::ReplaceRun { .. } => Vec::new(),
    }
}

/// The same for a change of the catalog.
fn data_from_runner(change: &DataChange) -> Vec<BlobId> {
    match change {
        DataChange::Retain { blob, parts } => parts.iter().chain([blob]).copied().collect(),
        // Its route leaves out the blobs of others.
        DataChange::Renew { .. } => Vec::new(),
        DataChange::Hold { .. }
        | DataChange::Lose { .. }
        | DataChange::Name { .. }
        | DataChange::Forget { .. }
        | DataChange::Charge { .. }
        | DataChange::NameInQueue { .. }
        | DataChange::SetQuota { .. }
        | DataChange::SetStore { .. }
        | DataChange::SetStored { .. }
        | DataChange::GiveUp { .. }
        | DataChange::SetLasting { .. }
        | DataChange::Pin { .. }
        | DataChange::Unpin
        | DataChange::AnnounceBackup { .. }
        | DataChange::Want { .. }
        | DataChange::SetAlarm(_)
        | DataChange::Isolate(_)
        | DataChange::Grant { .. } => Vec::new(),
    }
}
