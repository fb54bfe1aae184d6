//! The costs of moving a training step to each node: the bytes that it would fetch, and the start of its program.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::FORMAT_12;
use crate::id::NodeId;
use crate::machine::Machine;
use crate::plan::training::StepInputs;
use crate::preference::BYTES_THAT_MATTER;
use crate::queue::pool;
use crate::queue::resources::{ReportedCapacity, Reserved};
use crate::time::Span;
use crate::training::{
    PastStep, Stage, TrainerNode, Training, job_of, preferences, start_time, training_priority,
};

/// The bytes of a step's inputs, and the part of them that each node has.
#[derive(Default)]
struct InputBytes<'a> {
    all: u64,
    held: BTreeMap<&'a NodeId, u64>,
}

impl Machine {
    /// The preferences of a step that reads these inputs.
    pub(super) fn place_step(
        &self,
        training: &Training,
        stage: Stage,
        generation: u32,
        inputs: &StepInputs,
    ) -> Vec<String> {
        let spec = training.spec_of(stage, generation);
        let Some(job) = job_of(spec, stage) else { return Vec::new() };
        let needs = &job.needs;
        let steps = self.past_steps(training, stage);
        let visited = BTreeMap::from_iter(steps.iter().map(|step| (step.node, step.generation)));
        let InputBytes { all, held } = self.input_bytes(inputs, &visited);
        let start = if spec.keeps_own_process(job) { start_time(&steps) } else { Span(0) };
        // Only claims tell the labels and the directories that a node has.
        let fits_any_node = needs.labels.is_empty() && job.task.workspace.cwd.is_none();
        let able = self.capacities().filter(|(node, stated, _)| {
            pool::of_runner(node.as_str()) == pool::among(&needs.capabilities)
                && !self.facts.drains.contains_key(*node)
                && Reserved::default().place(&needs.demand, &stated.capacity).is_some()
        });
        let nodes = able.map(|(id, ReportedCapacity { capacity, .. }, reserved)| {
            let needs_gpu = needs.demand.gpus_wanted_milli() > 0;
            let gpu = if needs_gpu { capacity.gpus.values().next() } else { None };
            let gpu = gpu.map_or("", |gpu| &gpu.model);
            let load = 100.0 * reserved.cpu_milli as f64 / f64::from(capacity.cpu_milli.max(1));
            let memory_gb = f64::from(capacity.memory_mib) / 1_024.0;
            let lacking = all.saturating_sub(held.get(id).copied().unwrap_or(0));
            let has_games = lacking < BYTES_THAT_MATTER.max(all / 2);
            let fetching = lacking.saturating_mul(1_000) / BYTES_THAT_MATTER;
            let starting = if visited.contains_key(id) { 0 } else { start.0 };
            let has_room = reserved.place(&needs.demand, capacity).is_some();
            TrainerNode {
                id,
                priority: training_priority(gpu, memory_gb, load, has_games),
                hardware: training_priority(gpu, memory_gb, 0.0, false),
                move_time: Span(fetching.saturating_add(starting)),
                busy_for: if has_room { Span(0) } else { self.until_shard_ends(training, id) },
                is_sure_to_fit: fits_any_node || visited.contains_key(id),
            }
        });
        preferences(nodes.collect(), self.facts.format >= FORMAT_12)
    }

    /// The time that the next of a node's shards has left, if it takes as long as those of the last generation.
    fn until_shard_ends(&self, training: &Training, node: &NodeId) -> Span {
        let mut played = training.generations.iter().rev().flat_map(|it| &it.played);
        let usual = played.find_map(|played| played.cost.0.checked_div(played.shards.len() as u64));
        let held = self.index.nodes.get(node).into_iter().flat_map(|of_node| &of_node.held);
        let left = held.filter_map(|id| {
            let item = self.item(*id)?;
            let run = &item.origin()?.run;
            let started = item.state.lease()?.started.unwrap_or(self.facts.now);
            let is_shard = training.children.contains_key(run) && Stage::Play.is_of(run.as_str());
            is_shard.then_some(usual?.saturating_sub(self.facts.now.since(started).0))
        });
        Span(left.min().unwrap_or(0))
    }

    /// The kept steps of a stage, oldest first.
    fn past_steps<'a>(&'a self, training: &'a Training, stage: Stage) -> Vec<PastStep<'a>> {
        let mut steps = Vec::new();
        for run in self.runs_of(training).filter(|run| stage.is_of(run.id.as_str())) {
            if let Some((generation, _)) = training.children.get(&run.id)
                && let Some(end) = run.ledger.tasks.done.get(&0)
                && let Some(node) = &end.node
            {
                steps.push(PastStep {
                    generation: *generation,
                    node,
                    took: end.took,
                    is_first: false,
                });
            }
        }
        steps.sort_unstable_by_key(|step| step.generation);
        let first_ever = training.manifests().next().map(|(generation, _)| generation);
        let mut seen = BTreeSet::new();
        for step in &mut steps {
            // The node of the oldest one has probably run the forgotten ones too.
            let is_known = !seen.is_empty() || Some(step.generation) == first_ever;
            step.is_first = seen.insert(step.node) && is_known;
        }
        steps
    }

    /// A node also has the inputs up to the last generation for which it was `visited`. The catalog does not list the copies of
    /// runner pods, nor more than a few of each blob.
    fn input_bytes<'a>(
        &'a self,
        inputs: &StepInputs,
        visited: &BTreeMap<&'a NodeId, u32>,
    ) -> InputBytes<'a> {
        let catalog = &self.facts.catalog;
        let mut bytes = InputBytes::default();
        for (generation, blobs) in inputs {
            let readers = visited.iter().filter(|(_, last)| *last >= generation);
            let readers = BTreeSet::from_iter(readers.map(|(node, _)| *node));
            let all = catalog.with_parts(blobs.iter().copied());
            for blob in all.iter().filter_map(|id| catalog.blobs().get(id)) {
                bytes.all = bytes.all.saturating_add(blob.bytes);
                let others = blob.holders.iter().filter(|node| !readers.contains(node));
                for node in others.chain(readers.iter().copied()) {
                    let held = bytes.held.entry(node).or_default();
                    *held = held.saturating_add(blob.bytes);
                }
            }
        }
        bytes
    }
}
