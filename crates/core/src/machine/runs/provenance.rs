//! Keeps the [provenance](crate::provenance) of runs.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::{FORMAT_11, Refusal, Reply};
use crate::data::DataWord;
use crate::id::{NodeId, RunId, WorkId};
use crate::limits;
use crate::machine::{Machine, clip, invalid};
use crate::provenance::{
    AttemptReport, CodeVersion, Environment, GitState, Platform, ProvenanceChange, RunRecord,
};
use crate::queue::item::{Item, State};
use crate::queue::pool;
use crate::queue::why::Reason;

impl Machine {
    /// The record of a run, a Training or an Optimization; `None` while it is empty.
    #[must_use]
    pub fn provenance(&self, id: &RunId) -> Option<&RunRecord> {
        self.facts.provenance.records.get(id).map(|it| &**it)
    }

    /// The environment of some nodes of a run.
    #[must_use]
    pub fn environment(&self, platform: &Platform) -> Option<&Environment> {
        self.facts.provenance.environment(platform.environment)
    }

    /// Whether a run still has to learn the image of this runner.
    #[must_use]
    pub fn lacks_image(&self, runner: &NodeId) -> bool {
        self.facts.provenance.without_image.contains_key(runner)
    }

    /// Names the nodes that are setting up a run, or only the one that is asked for.
    #[must_use]
    pub fn setting_up(&self, run: &RunId, only: Option<&NodeId>) -> Option<Reason> {
        let mut all = self.provenance(run)?.setups.iter().filter(|(node, (id, token))| {
            only.is_none_or(|only| only == *node)
                && self.lease_under(*id, *token).is_some_and(|it| it.started.is_none())
        });
        let (node, (work_id, _)) = all.next()?;
        Some(Reason::SettingUp { node: node.clone(), work_id: *work_id, others: all.count() })
    }

    /// Records the snapshot that a run's next items use. All runs of one parent have the origin that the first one found.
    pub(super) fn record_code(&mut self, id: &RunId) {
        if self.facts.format < FORMAT_11 {
            return;
        }
        let Some(run) = self.run(id) else { return };
        let Some(snapshot) = run.spec.program().workspace.upload else { return };
        let parent = self.parent_of(id).cloned();
        let known = parent.as_ref().and_then(|parent| {
            self.provenance(parent)?.code.iter().find(|code| code.snapshot == snapshot)
        });
        let mut source = known.map_or_else(
            || self.facts.provenance.source(snapshot, &run.queue, run.spec.pool()),
            |code| code.source.clone(),
        );
        let parent_to_update = if known.is_none() { parent.clone() } else { None };
        // They may have been cleaned up with the snapshot, which an older client has then stored again.
        if let Some(source) = &mut source
            && self.use_data(Ok(source.times.into_iter().map(DataWord::Input).collect())).is_err()
        {
            Arc::make_mut(source).times = None;
        }
        self.grant_to_run(id, source.as_ref().and_then(|source| source.times));
        let code =
            CodeVersion { snapshot, source, first_item: WorkId(self.facts.totals.enqueued + 1) };
        for id in parent_to_update.iter().chain([id]) {
            self.facts.provenance.record_mut(id).add_code(code.clone());
        }
    }

    pub(in crate::machine) fn change_provenance(
        &mut self,
        change: &ProvenanceChange,
    ) -> Result<Reply, Refusal> {
        match change {
            ProvenanceChange::Describe { snapshot, queue, source } => {
                check_size("source", source.bytes(), limits::SOURCE_BYTES_MAX)?;
                self.use_data(Ok(source
                    .times
                    .into_iter()
                    .chain([*snapshot])
                    .map(DataWord::Input)
                    .collect()))?;
                self.facts.provenance.describe((*snapshot, queue.clone(), Arc::clone(source)));
            }
            ProvenanceChange::Report { work_id, node, report } => {
                self.take_report(*work_id, node, report)?
            }
            ProvenanceChange::Image { node, image } => {
                for id in self.facts.provenance.without_image.remove(node).unwrap_or_default() {
                    self.facts.provenance.record_mut(&id).set_image(node, &clip(image));
                }
            }
        }
        Ok(Reply::Done)
    }

    fn take_report(
        &mut self,
        id: WorkId,
        node: &NodeId,
        report: &AttemptReport,
    ) -> Result<(), Refusal> {
        let item = self.item(id).ok_or(Refusal::UnknownWork(id))?;
        let Item { last_node, created, state, .. } = item;
        // A later run may have the same id.
        let origin = item
            .origin()
            .filter(|origin| self.run(&origin.run).is_some_and(|run| run.submitted <= *created));
        let is_last_node = last_node.as_ref() == Some(node);
        let origin = if is_last_node { origin.cloned() } else { None };
        let Some(origin) = origin else {
            return Err(invalid("work_id", "must be part of a run, and last claimed by this node"));
        };
        match report {
            AttemptReport::SettingUp => {
                let claim = state.lease().map(|lease| (node.clone(), (id, lease.token)));
                let setups = &mut self.facts.provenance.record_mut(&origin.run).setups;
                if setups.len() >= limits::NODES_MAX {
                    setups.pop_first();
                }
                setups.extend(claim);
                Ok(())
            }
            AttemptReport::Environment(environment, git) => {
                self.record_node(&origin.run, id, node, environment, git.as_ref())
            }
            AttemptReport::FailedOutputs(_) if matches!(state, State::Completed(_)) => Ok(()),
            AttemptReport::FailedOutputs(outputs) => self.keep_failed_outputs(&origin, *outputs),
        }
    }

    fn record_node(
        &mut self,
        run: &RunId,
        item: WorkId,
        node: &NodeId,
        environment: &Environment,
        git: Option<&GitState>,
    ) -> Result<(), Refusal> {
        check_size("environment", environment.bytes(), limits::ENVIRONMENT_BYTES_MAX)?;
        check_size("git.commit", git.map_or(0, |git| git.commit.len()), limits::NAME_BYTES_MAX)?;
        let ids = Vec::from_iter(self.parent_of(run).into_iter().chain([run]).cloned());
        let state = &mut self.facts.provenance;
        let Some(environment) = state.intern(environment) else {
            ids.iter().for_each(|id| state.record_mut(id).lacks_environments = true);
            return Ok(());
        };
        let record = state.record_mut(run);
        record.setups.remove(node);
        let snapshot = record.code_of(item).map(|code| code.snapshot);
        for id in &ids {
            state
                .record_mut(id)
                .add_node(Platform { environment, snapshot, git: git.cloned(), image: None }, node);
        }
        if pool::of_runner(node.as_str()).is_some() {
            state.without_image.retain(|runner, _| self.facts.capacities.contains_key(runner));
            state.without_image.entry(node.clone()).or_default().extend(ids);
        }
        Ok(())
    }
}

fn check_size(field: &str, bytes: usize, most: usize) -> Result<(), Refusal> {
    if bytes > most {
        return Err(invalid(field, format!("has {bytes} bytes of at most {most}")));
    }
    Ok(())
}
