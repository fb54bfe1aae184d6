//! Tenants' queues: their settings, their limits, their service.

use alloc::format;

use crate::command::{FORMAT_10, Refusal, Reply};
use crate::event::Event;
use crate::id::{DEFAULT_QUEUE, QueueName};
use crate::limits;
use crate::machine::state::facts::Queue;
use crate::machine::{Machine, QueueLoad, invalid};
use crate::queue::tenant::QueueSettings;
use crate::queue::why::Reason;
use crate::run::{Run, RunSpec};

/// A Job gets more tasks when its nodes hold more than this many for each one that is ready. So their next claims are full.
const CLAIMED_PER_SPARE_MAX: u64 = 2;
/// Its tasks count as short if at most this many wait for each one that has ended since its last step.
const WAITING_PER_ENDED_MAX: u64 = 8;
/// A wide Job keeps one task ready for so many that nodes hold. A newer run then waits a sixteenth of a task's time.
const HELD_PER_READY: u64 = 16;

impl Machine {
    /// Makes a queue or changes its settings. What it holds stays, even beyond a new limit.
    pub(super) fn set_queue(
        &mut self,
        name: &QueueName,
        settings: QueueSettings,
    ) -> Result<Reply, Refusal> {
        if !(1..=limits::QUEUE_WEIGHT_MAX).contains(&settings.weight) {
            return Err(invalid("weight", format!("must be 1 to {}", limits::QUEUE_WEIGHT_MAX)));
        }
        if settings.max_priority.is_some_and(|cap| cap > limits::PRIORITY_MAX) {
            return Err(invalid("max_priority", format!("must be 0 to {}", limits::PRIORITY_MAX)));
        }
        if !self.facts.queues.contains_key(name) && self.facts.queues.len() >= limits::QUEUES_MAX {
            let problem = format!("would be one more than the {} queues", limits::QUEUES_MAX);
            return Err(invalid("queue", problem));
        }
        let known = self.facts.queues.get(name).map(|queue| queue.settings);
        self.facts.queues.entry(name.clone()).or_default().settings = settings;
        // Setting the same values again records no event.
        if known != Some(settings) {
            let queue = name.clone();
            self.record(match settings.max_priority {
                None => Event::QueueSet { queue, settings },
                Some(_) => Event::QueueCapped { queue, settings },
            });
        }
        Ok(Reply::Done)
    }

    /// Removes an empty queue. A repeat is refused, since the queue is unknown then.
    pub(super) fn remove_queue(&mut self, name: &QueueName) -> Result<Reply, Refusal> {
        if !self.facts.queues.contains_key(name) {
            return Err(Refusal::UnknownQueue(name.clone()));
        }
        let QueueLoad { queued, held, gpu_milli: _ } = self.index.load(name);
        // A run may have no items between two steps, but it still needs its queue for the next one.
        let runs = self.active_runs().filter(|run| run.queue == *name).count() as u64;
        if queued + held + runs > 0 {
            let queue = name.clone();
            let held = queued + held;
            return Err(Refusal::QueueInUse { queue, held, runs });
        }
        self.facts.queues.remove(name);
        self.record(Event::QueueRemoved { queue: name.clone() });
        Ok(Reply::Done)
    }

    /// Whether this number of further items may wait in a queue.
    pub(super) fn check_room(&self, name: &QueueName, more: u64) -> Result<(), Refusal> {
        if name.as_str() != DEFAULT_QUEUE && !self.facts.queues.contains_key(name) {
            return Err(Refusal::UnknownQueue(name.clone()));
        }
        let held = self.index.load(name).queued;
        let settings = self.facts.queues.get(name).map(|queue| queue.settings);
        match settings.and_then(|settings| settings.max_queued).map(u64::from) {
            Some(limit) if more > 0 && held.saturating_add(more) > limit => {
                Err(Refusal::QueueFull { queue: name.clone(), held, limit })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Number of further items that a queue accepts now, which a planner may add.
    #[must_use]
    pub fn room(&self, name: &QueueName) -> u64 {
        if self.check_room(name, 0).is_err() {
            return 0;
        }
        let records = self.bounds.records.saturating_sub(self.records());
        let bytes = self.bounds.bytes.saturating_sub(self.index.bytes);
        let in_all = records.min(bytes / limits::RECORD_BYTES);
        let settings = self.facts.queues.get(name).map(|queue| queue.settings);
        let queued = self.index.load(name).queued;
        let own = settings.and_then(|settings| settings.max_queued).map(u64::from);
        own.map_or(in_all, |limit| limit.saturating_sub(queued).min(in_all))
    }

    /// The same for the items of a run: none while the unfinished items are of too many kinds and its
    /// own are of none of them.
    #[must_use]
    pub fn room_for(&self, run: &Run) -> u64 {
        let is_known = || {
            let classes = self.index.classes_of(run.spec.work_type(), &run.queue);
            classes.is_some_and(|classes| classes.contains_key(&run.spec.needs()))
        };
        if self.index.classes >= limits::CLASSES_MAX && !is_known() {
            return 0;
        }
        self.room(&run.queue)
    }

    /// The reason for which a run has no items: it is suspended, waits for another run, or its queue takes no more.
    #[must_use]
    pub fn why_no_items(&self, run: &Run) -> Option<Reason> {
        self.run_waits(&run.id).or_else(|| self.lacks_room(run))
    }

    fn lacks_room(&self, run: &Run) -> Option<Reason> {
        if !self.run_items(&run.id).wait_for_room() {
            return None;
        }
        match self.check_room(&run.queue, 1) {
            Err(Refusal::QueueFull { queue, held: queued, limit }) => {
                Some(Reason::QueueFull { queue, queued, limit })
            }
            Ok(()) if self.records() >= self.bounds.records => {
                Some(Reason::Full { held: self.records(), limit: self.bounds.records })
            }
            Ok(()) if self.room(&run.queue) == 0 => {
                Some(Reason::TooHeavy { bytes: self.index.bytes, limit: self.bounds.bytes })
            }
            Ok(()) | Err(_) => None,
        }
    }

    /// Items that the planner of a run may add now. A run that is suspended or waits for another gets none.
    ///
    /// Few tasks of a Job wait, so that those of a newer run come soon: [`limits::JOB_WAITING_FEW`], or twice as many as
    /// have ended since the planner last added some. Example: 500 tasks ended in the last 25 ms, so 1,000 may wait. New
    /// ones are added when half of them are claimed. Below format 10, they must have started or ended.
    ///
    /// Replicas call this when they apply a step, so another result needs a new [format](crate::command::FORMAT).
    fn room_to_plan(&self, run: &Run, ended: u32) -> u64 {
        if self.run_waits(&run.id).is_some() {
            return 0;
        }
        let room = self.room_for(run);
        let RunSpec::Job(_) = run.spec else { return room };
        let (mut waiting, claimed) = self.waiting_and_claimed(run);
        let mut most = limits::JOB_WAITING_FEW.max(u64::from(ended) * 2);
        if self.facts.format >= FORMAT_10 {
            // A claimed task may need minutes for its setup and inputs, and other nodes must not wait for that.
            waiting = waiting.saturating_sub(claimed);
            let running = self.index.runs.get(&run.id).map_or(0, |of_run| of_run.running);
            most = most.max((claimed + running) / HELD_PER_READY);
        }
        if waiting > most / 2 {
            return 0;
        }
        room.min(most - waiting)
    }

    /// The tasks that a replica may add when it applies a step that names `most`.
    pub(super) fn room_of_replica(&self, run: &Run, most: u32) -> u64 {
        self.room_to_plan(run, most).min(most.into())
    }

    /// The items that the leader lets a step add. `ended` tasks have ended since the last step. A Job gets more than
    /// `room_to_plan` allows if its nodes run out of short tasks.
    ///
    /// Example: 400 tasks have not started, and 300 of them are claimed. The other 100 are less than half of 300. If 50 have
    /// ended, which is an eighth of 400, the step replaces these and adds 400 more.
    #[must_use]
    pub fn room_for_step(&self, run: &Run, ended: u32) -> u64 {
        let usual = self.room_to_plan(run, ended);
        let (waiting, claimed) = self.waiting_and_claimed(run);
        let runs_low = waiting.saturating_sub(claimed) < claimed / CLAIMED_PER_SPARE_MAX;
        // A long task is only claimed too, until its start is reported.
        let are_short = waiting <= u64::from(ended) * WAITING_PER_ENDED_MAX;
        if !(runs_low && are_short) {
            return usual;
        }
        let wanted = ended.saturating_add(u32::try_from(waiting).unwrap_or(u32::MAX));
        let early = self.room_of_replica(run, wanted);
        // A replica adds no task if more tasks wait than the step has room for.
        if early >= waiting { usual.max(early) } else { usual }
    }

    /// The items of a run that have not started, and how many of them are claimed. The start of a short task is never reported.
    pub(super) fn waiting_and_claimed(&self, run: &Run) -> (u64, u64) {
        self.index.runs.get(&run.id).map_or((0, 0), |of_run| {
            ((of_run.outstanding.len() as u64).saturating_sub(of_run.running), of_run.claimed)
        })
    }

    /// Counts one item that was given away.
    pub(super) fn count_service(&mut self, name: &QueueName) {
        let now = self.facts.now;
        if let Some(queue) = self.facts.queues.get_mut(name) {
            queue.service.serve(now);
        } else if name.as_str() == DEFAULT_QUEUE {
            let mut queue = Queue::default();
            queue.service.serve(now);
            self.facts.queues.insert(name.clone(), queue);
        }
    }
}
