//! The stored files of pairs, and of the runs of Trainings and Optimizations. A Job has its own in its results.

use alloc::format;

use serde::Deserialize;

use crate::data::BlobId;
use crate::id::RunId;
use crate::limits;
use crate::machine::Machine;
use crate::machine::callers::is_kept_for;
use crate::queue::item::Origin;
use crate::run::RunSpec;

/// The part of a result that is named by [`crate::queue::workspace::OUTPUTS_FIELD`].
#[derive(Deserialize)]
struct WithOutputs {
    outputs: BlobId,
}

impl Machine {
    /// Records the outputs of a result. A parent keeps those of its runs, since it outlives them.
    pub(super) fn keep_outputs(&mut self, origin: &Origin, result: &str) {
        let Origin { run: id, matchup, index, replay: _ } = origin;
        let Some(run) = self.run(id).filter(|run| !run.spec.program().workspace.output.is_empty())
        else {
            return;
        };
        let Ok(WithOutputs { outputs }) = serde_json::from_str(result) else { return };
        let mut loops = self.facts.trainings.keys().chain(self.facts.optimizations.keys());
        let (owner, path) = match (loops.find(|parent| is_kept_for(parent, id)), &run.spec) {
            _ if origin.is_trial() => return,
            (None, RunSpec::Job(_)) => return,
            (Some(parent), RunSpec::Job(_)) => (parent.clone(), format!("{id}/{index}")),
            (Some(parent), _) => (parent.clone(), format!("{id}/{matchup}/{index}")),
            (None, _) => (id.clone(), format!("{matchup}/{index}")),
        };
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
