//! How much room the queues could use now. Programs that start and stop machines look at this.
//!
//! Example: 3 tasks of a queue run, and 7 more could begin. Each needs half a GPU. The queue wants 10 slots and 5 GPUs.

use alloc::collections::BTreeMap;

use crate::id::QueueName;
use crate::machine::Machine;
use crate::run::{Run, RunSpec};

/// The room that a queue could use now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Slots: items that are held, and those that could be claimed if there were a node for them.
    pub slots: u64,
    /// Thousandths of GPU devices that these items need.
    pub gpu_milli: u64,
}

impl Machine {
    /// The room that each queue could use now, within its limits. Items that wait for their time, for other items or for
    /// their run do not count.
    #[must_use]
    pub fn wanted(&self) -> BTreeMap<&QueueName, Wanted> {
        let mut wanted: BTreeMap<&QueueName, Wanted> = BTreeMap::new();
        for (queue, load) in &self.index.queues {
            wanted.insert(queue, Wanted { slots: load.held, gpu_milli: load.gpu_milli });
        }
        let mut add = |queue, items: u64, gpu_milli: u32| {
            let of_queue = wanted.entry(queue).or_default();
            of_queue.slots = of_queue.slots.saturating_add(items);
            let gpus = items.saturating_mul(gpu_milli.into());
            of_queue.gpu_milli = of_queue.gpu_milli.saturating_add(gpus);
        };
        let lanes = self.index.types.values().flat_map(|of_type| &of_type.lanes);
        for (queue, classes) in lanes {
            for (needs, class) in classes {
                let places = class.ready.values().map(|line| line.len() as u64).sum();
                add(queue, places, needs.demand.gpus_wanted_milli());
            }
        }
        // A range of an array has one place in its class.
        for (first, range) in self.facts.ranges.iter().filter(|(_, range)| range.ready) {
            if let Some(array) = self.facts.arrays.get(&range.array) {
                let (queue, demand) = (&array.request.queue, &array.request.needs.demand);
                add(queue, range.len(*first).saturating_sub(1), demand.gpus_wanted_milli());
            }
        }
        for run in self.active_runs() {
            add(&run.queue, self.tasks_to_come(run), run.spec.needs().demand.gpus_wanted_milli());
        }
        for (queue, wanted) in &mut wanted {
            let settings = self.facts.queues.get(queue).map(|queue| queue.settings);
            let settings = settings.unwrap_or_default();
            let within =
                |most: Option<u32>, number: u64| most.map_or(number, |it| number.min(it.into()));
            wanted.slots = within(settings.max_running, wanted.slots);
            wanted.gpu_milli = within(settings.max_gpu_milli, wanted.gpu_milli);
        }
        wanted
    }

    /// Tasks of a Job that could run now, and that its planner has not added yet: it lets few of them wait.
    fn tasks_to_come(&self, run: &Run) -> u64 {
        let RunSpec::Job(spec) = &run.spec else { return 0 };
        if run.outcome.is_some() || self.run_waits(&run.id).is_some() {
            return 0;
        }
        let outstanding = self.index.runs.get(&run.id).map_or(0, |of_run| of_run.outstanding.len());
        let next = run.plan.next_task();
        let cancelled = run.ledger.tasks.failed.count_from(next);
        let left = u64::from(spec.completions.saturating_sub(next).saturating_sub(cancelled));
        left.min(u64::from(spec.parallelism).saturating_sub(outstanding as u64))
    }
}
