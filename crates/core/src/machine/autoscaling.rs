//! The inputs of autoscaling: how much room the queues and pools could use now.
//!
//! Example: 3 tasks of a queue run, and 7 more could begin. Each needs half a GPU. The queue wants 10 slots and 5 GPUs.

use alloc::collections::BTreeMap;

use crate::id::{NodeId, QueueName};
use crate::machine::Machine;
use crate::queue::pool::{self, Backlog};
use crate::queue::resources::Reserved;
use crate::run::{Run, RunSpec};
use crate::time::Span;
use crate::training::TrainingState;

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
                let queue = &array.request.queue;
                let demand = &array.request.needs.demand;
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

    /// The work of each pool that an active run names, within the limits of the queues.
    #[must_use]
    pub fn backlogs(&self) -> BTreeMap<&str, Backlog> {
        let mut backlogs: BTreeMap<&str, Backlog> = BTreeMap::new();
        let mut taken: BTreeMap<(&str, &QueueName), u64> = BTreeMap::new();
        // The runners of a pool are alike.
        let sizes: BTreeMap<_, _> = self
            .facts
            .capacities
            .iter()
            .filter_map(|(node, stated)| Some((pool::of_runner(node.as_str())?, &stated.capacity)))
            .collect();
        for run in self.active_runs() {
            let Some(pool) = run.spec.pool() else { continue };
            let backlog = backlogs.entry(pool).or_default();
            backlog.runs += 1;
            let items = self.run_items(&run.id);
            let waits = self.run_waits(&run.id).is_some();
            let slots =
                if waits { items.running } else { items.outstanding + self.tasks_to_come(run) };
            // One runner stays for work that is too large, since only its size shows that.
            let is_too_large = sizes.get(pool).is_some_and(|size| {
                Reserved::default().place(&run.spec.needs().demand, size).is_none()
            });
            let slots = if is_too_large { slots.min(1) } else { slots };
            let taken = taken.entry((pool, &run.queue)).or_default();
            let slots = slots.min(self.running_max(run).saturating_sub(*taken));
            *taken += slots;
            backlog.slots += slots;
            let time_left = if waits { None } else { self.time_left(run) };
            match time_left {
                Some(left) => backlog.work = Span(backlog.work.0.saturating_add(left.0)),
                None => backlog.slots_untimed += slots,
            }
        }
        // The pool of a trainer may have no run for hours, and must stay.
        let trainings = self
            .facts
            .trainings
            .values()
            .filter(|training| training.state != TrainingState::Complete);
        for pool in trainings.flat_map(|training| training.pools()) {
            backlogs.entry(pool).or_default().runs += 1;
        }
        backlogs
    }

    /// The runners whose capacity is known, each with its pool and the number of items that it holds.
    pub fn runners(&self) -> impl Iterator<Item = (&str, &NodeId, usize)> {
        self.facts.capacities.keys().filter_map(|node| {
            let held = self.index.nodes.get(node).map_or(0, |of_node| of_node.held.len());
            Some((pool::of_runner(node.as_str())?, node, held))
        })
    }

    /// The number of items like those of this run that its queue lets run at once.
    fn running_max(&self, run: &Run) -> u64 {
        let settings =
            self.facts.queues.get(&run.queue).map(|queue| queue.settings).unwrap_or_default();
        let by_gpus = settings
            .max_gpu_milli
            .and_then(|most| most.checked_div(run.spec.needs().demand.gpus_wanted_milli()));
        settings.max_running.into_iter().chain(by_gpus).min().map_or(u64::MAX, u64::from)
    }

    /// The time that one slot would need for the remaining tasks of a Job; `None` before its first result.
    fn time_left(&self, run: &Run) -> Option<Span> {
        let RunSpec::Job(spec) = &run.spec else { return None };
        let tasks = spec.completions.saturating_sub(run.ledger.tasks_ended());
        let (count, sum) = run
            .ledger
            .tasks
            .last_times()
            .fold((0, 0_u64), |(count, sum), took| (count + 1, sum.saturating_add(took.0)));
        // Quick tasks end first. One that still runs may show that the others take longer.
        let oldest =
            self.index.runs.get(&run.id).and_then(|of_run| {
                self.item(of_run.outstanding.first()?.1)?.state.lease()?.started
            });
        let so_far = oldest.map_or(0, |started| self.facts.now.since(started).0);
        Some(Span(sum.checked_div(count)?.max(so_far).saturating_mul(tasks.into())))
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
