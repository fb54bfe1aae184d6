//! Signs that a Training does not do what its owner expects, although it goes on.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::limits;
use crate::machine::Machine;
use crate::queue::pool;
use crate::run::Run;
use crate::run::tasks::in_one_line;
use crate::training::Training;

/// Items of a run that are searched for an error. The oldest ones are tried first.
const ITEMS_SEARCHED_MAX: usize = 256;

impl Machine {
    /// One sentence for each such sign.
    #[must_use]
    pub fn training_warnings(&self, training: &Training) -> Vec<String> {
        let active = self.runs_of(training).filter(|run| run.ended.is_none());
        let own = [
            impassable_gate(training),
            self.unused_gpus(training),
            missing_positions(training),
            missing_metrics(training),
            divergence(training),
        ];
        own.into_iter()
            .flatten()
            .chain(active.filter_map(|run| self.failing_attempt(run)))
            .collect()
    }

    fn unused_gpus(&self, Training { spec, .. }: &Training) -> Option<String> {
        let of_gate = spec.gate.as_ref().map(|gate| gate.play.demand);
        let mut demands =
            [spec.play.needs.demand, spec.train.needs.demand].into_iter().chain(of_gate);
        if demands.any(|it| it.gpus_wanted_milli() > 0) {
            return None;
        }
        let pool = pool::among(&spec.train.needs.capabilities);
        let (node, ..) = self.capacities().find(|(node, stated, _)| {
            stated.capacity.gpu_devices > 0 && pool::of_runner(node.as_str()) == pool
        })?;
        Some(format!(
            "{node} has a GPU, but no program asks for one, so none sees it; set train.resources.gpus, and likewise for play and gate"
        ))
    }

    pub(super) fn failing_attempt(&self, run: &Run) -> Option<String> {
        let items = self.index.runs.get(&run.id).into_iter().flat_map(|it| &it.outstanding);
        let retried = items
            .take(ITEMS_SEARCHED_MAX)
            .find_map(|(_, id)| self.item(*id)?.last_error.as_deref());
        let error =
            retried.or_else(|| run.ledger.tasks.failed.values().next().map(|end| &*end.text))?;
        Some(format!("an attempt of {} failed: {}", run.id, in_one_line(error)))
    }
}

fn impassable_gate(training: &Training) -> Option<String> {
    let gate = training.spec.gate.as_ref()?;
    let (needed, most) = (gate.pairs_lacking()?, gate.stop.pairs_max);
    Some(format!(
        "no model can pass the gate: one that wins every game needs {needed} pairs, but gate.stop.pairs_max is {most}; raise it, or set gate.mode to not_worse"
    ))
}

fn missing_positions(training: &Training) -> Option<String> {
    let (number, played) =
        training.numbered().rev().find_map(|(number, it)| Some((number, it.played.as_ref()?)))?;
    played.lacks_positions.then(|| format!("a player of g{number} reported no positions, so each of its games counts as one; write {{\"positions\": N}} to the file RINGRIFT_RESULT"))
}

fn missing_metrics(training: &Training) -> Option<String> {
    let (number, it) = training.numbered().rev().find(|(_, it)| it.model.is_some())?;
    let is_partial =
        it.metrics.is_partial || it.played.as_ref().is_some_and(|it| it.metrics.is_partial);
    is_partial.then(|| format!(
        "some metrics of g{number} were not kept: a result may have {} KiB and {} numbers with names of {} bytes, and a Training {} numbers",
        limits::RESULT_BYTES_MAX / 1_024, limits::METRICS_MAX, limits::NAME_BYTES_MAX, limits::TRAINING_METRICS_MAX))
}

fn divergence(training: &Training) -> Option<String> {
    let (number, it) = training.numbered().rev().find(|(_, it)| it.model.is_some())?;
    let (name, value) = it.metrics.iter().find(|(_, value)| !value.is_finite())?;
    Some(format!(
        "the trainer of g{number} reported {value} as {name:?}; if it has diverged, go back with `ringrift training retrain`"
    ))
}
