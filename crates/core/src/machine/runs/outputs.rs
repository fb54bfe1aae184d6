//! The stored files of pairs, of failed tasks, and of the runs of Trainings and Optimizations. A Job has its own in its results.

use alloc::format;
use alloc::string::{String, ToString as _};

use serde::Deserialize;

use crate::command::{FORMAT_11, Refusal};
use crate::data::{BlobId, DataWord};
use crate::id::RunId;
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::provenance::FailedOutputs;
use crate::queue::item::Origin;
use crate::run::RunSpec;

/// The part of a result that is named by [`crate::queue::workspace::OUTPUTS_FIELD`].
#[derive(Deserialize)]
struct WithOutputs {
    outputs: BlobId,
}

impl Machine {
    /// The owner and the path of an item's outputs. A parent keeps those of its runs, since it outlives them.
    fn place_of_outputs(
        &self,
        Origin { run: id, matchup, index, replay: _ }: &Origin,
    ) -> (RunId, String) {
        let is_job = self.run(id).is_some_and(|run| matches!(run.spec, RunSpec::Job(_)));
        let path = if is_job { index.to_string() } else { format!("{matchup}/{index}") };
        match self.parent_of(id) {
            Some(parent) => (parent.clone(), format!("{id}/{path}")),
            None => (id.clone(), path),
        }
    }

    /// Those of a later attempt replace them, and a success releases them.
    pub(super) fn keep_failed_outputs(
        &mut self,
        origin: &Origin,
        outputs: FailedOutputs,
    ) -> Result<(), Refusal> {
        self.use_data(Ok(outputs.blobs().map(DataWord::Input).collect()))?;
        let (owner, path) = self.place_of_outputs(origin);
        let kept = &mut self.facts.provenance.record_mut(&owner).failed_outputs;
        if kept.len() >= limits::FAILED_OUTPUTS_MAX && !kept.contains_key(&path) {
            return Err(invalid(
                "outputs",
                format!("have no room: the run keeps those of {} failed tasks", kept.len()),
            ));
        }
        kept.insert(path, outputs);
        Ok(())
    }

    /// Records the outputs of a result.
    pub(super) fn keep_outputs(&mut self, origin: &Origin, result: &str) {
        if origin.is_trial() {
            return;
        }
        let Some(run) = self.run(&origin.run) else { return };
        let has_patterns = !run.spec.program().workspace.output.is_empty();
        let is_job = matches!(run.spec, RunSpec::Job(_));
        if !has_patterns
            && self.provenance(&origin.run).is_none_or(|record| record.failed_outputs.is_empty())
        {
            return;
        }
        let (owner, path) = self.place_of_outputs(origin);
        if self.provenance(&owner).is_some_and(|record| record.failed_outputs.contains_key(&path)) {
            self.facts.provenance.record_mut(&owner).failed_outputs.remove(&path);
        }
        if !has_patterns {
            return;
        }
        let Ok(WithOutputs { outputs }) = serde_json::from_str(result) else {
            // The programs of a Training share its patterns, and few of them write files.
            if self.facts.format >= FORMAT_11 && owner == origin.run {
                self.facts.provenance.record_mut(&owner).unmatched += 1;
            }
            return;
        };
        if is_job && owner == origin.run {
            return;
        }
        let kept = self.facts.outputs.entry(owner).or_default();
        kept.insert(kept.last_key().map_or(0, |last| last.saturating_add(1)), (path, outputs));
        if kept.len() > limits::OUTPUTS_MAX as usize {
            kept.pop_first();
        }
    }

    /// The outputs of a gauntlet, tournament, Training or Optimization in the order of their arrival, each with its number
    /// and a relative path. `None` if the id is unknown.
    #[must_use]
    pub fn outputs(&self, id: &RunId) -> Option<impl Iterator<Item = (u32, &str, BlobId)>> {
        let kept = self.facts.outputs.get(id).into_iter().flatten();
        self.is_id_taken(id)
            .then(|| kept.map(|(number, (path, blob))| (number, path.as_str(), *blob)))
    }
}
