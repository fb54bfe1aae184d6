//! Decides when an autoscaler starts, drains and stops machines.
//!
//! A machine counts against the maximum from its start command until its stop command succeeds, so no failure
//! can rent more than the maximum.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_core::machine::Wanted;
use ringrift_core::time::{Moment, Span};

/// The first backoff, and the time before a drain or stop is repeated.
const RETRY: Span = Span::seconds(30);
/// The longest backoff. A provider that lacks capacity usually has it again within hours.
const BACKOFF_MAX: Span = Span::seconds(3_600);

/// The size of a group of equal machines, and its timeouts.
#[derive(Debug, Clone, Copy)]
pub struct ScalePolicy {
    /// Machines to keep without work.
    pub min: u64,
    /// Most machines at once.
    pub max: u64,
    /// Tasks that one machine runs at once.
    pub slots: u64,
    /// GPUs of one machine. If there are any, only the demand for GPUs counts.
    pub gpus: u64,
    /// Time for a started machine to join.
    pub start_timeout: Span,
    /// Time without a task before a machine is drained.
    pub idle_timeout: Span,
    /// Time out of the cluster before a machine is stopped.
    pub lost_timeout: Span,
}

/// The cluster's view of one machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct Presence {
    /// Its agent is in the cluster.
    pub is_alive: bool,
    /// It holds a task.
    pub is_busy: bool,
    /// It was told to leave, and has not finished its handover.
    pub is_leaving: bool,
    /// It can take no task, such as with a full disk.
    pub is_unusable: bool,
}

/// A step for the caller to take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScaleAction {
    /// Start a machine, and [add](Autoscaler::add) it.
    Start,
    /// Tell this machine to leave.
    Drain(String),
    /// Stop this machine, for this reason, and [remove](Autoscaler::remove) it on success.
    Stop(String, &'static str),
}

#[derive(Debug, Clone, Copy)]
enum Instance {
    Starting {
        deadline: Moment,
    },
    Joined {
        idle_since: Moment,
        absent_since: Option<Moment>,
        drained: Option<Moment>,
        has_worked: bool,
    },
    Stopping {
        retry: Moment,
    },
}

/// The machines that one autoscaler has started.
#[derive(Debug)]
pub struct Autoscaler {
    policy: ScalePolicy,
    machines: BTreeMap<String, Instance>,
    /// The demand at the previous step, in machines.
    demand: u64,
    backoff: Span,
    paused_until: Moment,
}

impl Autoscaler {
    /// An autoscaler without machines.
    #[must_use]
    pub const fn new(policy: ScalePolicy) -> Self {
        Self {
            policy,
            machines: BTreeMap::new(),
            demand: 0,
            backoff: Span(0),
            paused_until: Moment(0),
        }
    }

    /// Counts a machine that is being started, or that an earlier autoscaler started.
    pub fn add(&mut self, name: String, now: Moment) {
        self.machines
            .insert(name, Instance::Starting { deadline: now.after(self.policy.start_timeout) });
    }

    /// Stops waiting for a machine whose start command failed.
    pub fn start_failed(&mut self, name: &str) {
        if let Some(Instance::Starting { deadline }) = self.machines.get_mut(name) {
            *deadline = Moment(0);
        }
    }

    /// Forgets a machine whose stop command succeeded.
    pub fn remove(&mut self, name: &str) {
        self.machines.remove(name);
    }

    /// Whether no machine is left.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.machines.is_empty()
    }

    /// The machines of the minimum, which must not exit by themselves when they are idle.
    pub fn kept(&self) -> impl Iterator<Item = &str> {
        let joined = self.machines.iter().filter(|(_, it)| {
            matches!(it, Instance::Joined { drained: None, absent_since: None, .. })
        });
        joined.zip(0..self.policy.min).map(|((name, _), _)| name.as_str())
    }

    /// The end of the latest backoff.
    #[must_use]
    pub const fn paused_until(&self) -> Moment {
        self.paused_until
    }

    /// Decides from the work that is runnable but not running, and from each machine's presence.
    pub fn step(
        &mut self,
        now: Moment,
        waiting: Wanted,
        presence: impl Fn(&str) -> Presence,
    ) -> Vec<ScaleAction> {
        let ScalePolicy { min, max, slots, gpus, .. } = self.policy;
        let current = match gpus {
            0 => waiting.slots.div_ceil(slots.max(1)),
            _ => waiting.gpu_milli.div_ceil(gpus.saturating_mul(1_000)),
        };
        // Work that a free node claims before the next step needs no machine.
        let demand = current.min(core::mem::replace(&mut self.demand, current));

        let mut actions = Vec::new();
        for (name, instance) in self.machines.clone() {
            let (next, action) = self.advance(now, &name, instance, presence(&name));
            actions.extend(action);
            self.machines.insert(name, next);
        }

        let starting = self.count(|it| matches!(it, Instance::Starting { .. }));
        // If work waits beside an idle machine, it does not fit, and more such machines would not help.
        let has_idle = self.count(|it| matches!(it, Instance::Joined { idle_since, absent_since: None, drained: None, .. } if idle_since < now)) > 0;
        let for_work = if has_idle { 0 } else { demand.saturating_sub(starting) };
        let allowed = match self.backoff {
            Span(0) => max,
            _ => u64::from(now >= self.paused_until && starting == 0),
        };
        let room = max.saturating_sub(self.machines.len() as u64);
        let starts = for_work.max(min.saturating_sub(self.staying())).min(allowed).min(room);
        actions.extend((0..starts).map(|_| ScaleAction::Start));
        actions
    }

    fn advance(
        &mut self,
        now: Moment,
        name: &str,
        instance: Instance,
        seen: Presence,
    ) -> (Instance, Option<ScaleAction>) {
        let ScalePolicy { min, max, idle_timeout, lost_timeout, .. } = self.policy;
        let stop = |reason| {
            (
                Instance::Stopping { retry: now.after(RETRY) },
                Some(ScaleAction::Stop(name.into(), reason)),
            )
        };
        match instance {
            Instance::Starting { .. } if seen.is_alive => {
                // It counts as idle until it holds a task.
                let idle_since = Moment(now.0.saturating_sub(1));
                let joined = Instance::Joined {
                    idle_since,
                    absent_since: None,
                    drained: None,
                    has_worked: false,
                };
                self.advance(now, name, joined, seen)
            }
            Instance::Starting { deadline } if now >= deadline => {
                self.back_off(now);
                stop("it did not join")
            }
            Instance::Starting { .. } if max == 0 => stop("it is not needed"),
            Instance::Stopping { retry } if now >= retry => stop("the last attempt failed"),
            Instance::Starting { .. } | Instance::Stopping { .. } => (instance, None),
            Instance::Joined { drained: Some(_), .. } if !seen.is_alive && !seen.is_leaving => {
                stop("it has left")
            }
            Instance::Joined { idle_since, absent_since, drained, has_worked }
                if !seen.is_alive =>
            {
                let since = absent_since.unwrap_or(now);
                if now.since(since) >= lost_timeout {
                    return stop("it is lost");
                }
                (
                    Instance::Joined { idle_since, absent_since: Some(since), drained, has_worked },
                    None,
                )
            }
            Instance::Joined { idle_since, drained, has_worked, .. } => {
                if seen.is_busy && !has_worked {
                    self.backoff = Span(0);
                }
                let has_worked = has_worked || seen.is_busy;
                let idle_since = if seen.is_busy { now } else { idle_since };
                let is_idle = now.since(idle_since) > idle_timeout;
                let is_broken = seen.is_unusable && now.since(idle_since) > RETRY;
                let drains = drained.is_none()
                    && !seen.is_leaving
                    && (is_broken || self.staying() > if is_idle { min } else { max });
                if drains && !has_worked && (is_broken || is_idle && self.demand > 0) {
                    self.back_off(now);
                }
                // A drain that was lost or cancelled expires.
                let drained = if drains || seen.is_leaving {
                    Some(now)
                } else {
                    drained.filter(|at| now.since(*at) < RETRY)
                };
                let next = Instance::Joined { idle_since, absent_since: None, drained, has_worked };
                (next, drains.then(|| ScaleAction::Drain(name.into())))
            }
        }
    }

    /// Machines that fail together double the backoff once.
    fn back_off(&mut self, now: Moment) {
        if self.backoff == Span(0) || now >= self.paused_until {
            self.backoff = Span(self.backoff.0 * 2).clamp(RETRY, BACKOFF_MAX);
            self.paused_until = now.after(self.backoff);
        }
    }

    fn staying(&self) -> u64 {
        self.count(|it| {
            matches!(it, Instance::Starting { .. } | Instance::Joined { drained: None, .. })
        })
    }

    fn count(&self, matches: impl Fn(Instance) -> bool) -> u64 {
        self.machines.values().filter(|it| matches(**it)).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: ScalePolicy = ScalePolicy {
        min: 0,
        max: 3,
        slots: 4,
        gpus: 0,
        start_timeout: Span::seconds(100),
        idle_timeout: Span::seconds(50),
        lost_timeout: Span::seconds(20),
    };
    const ABSENT: Presence =
        Presence { is_alive: false, is_busy: false, is_leaving: false, is_unusable: false };
    const IDLE: Presence = Presence { is_alive: true, ..ABSENT };
    const BUSY: Presence = Presence { is_busy: true, ..IDLE };
    const LEAVING: Presence = Presence { is_leaving: true, ..IDLE };

    /// Steps once a second through phases of (seconds, waiting tasks of half a GPU, presence of all machines).
    fn history(policy: ScalePolicy, phases: &[(usize, u64, Presence)]) -> String {
        let mut scaler = Autoscaler::new(policy);
        let mut log = Vec::new();
        let steps = phases.iter().flat_map(|it| core::iter::repeat_n((it.1, it.2), it.0));
        for (second, (slots, seen)) in (1..).zip(steps) {
            let now = Moment(second * 1_000);
            for action in scaler.step(now, Wanted { slots, gpu_milli: slots * 500 }, |_| seen) {
                let text = match action {
                    ScaleAction::Start => {
                        scaler.add(log.len().to_string(), now);
                        "start"
                    }
                    ScaleAction::Drain(_) => "drain",
                    ScaleAction::Stop(name, reason) => {
                        scaler.remove(&name);
                        reason
                    }
                };
                log.push(format!("{second} {text}"));
            }
        }
        log.join(", ")
    }

    #[test]
    fn lasting_demand_starts_machines_up_to_the_maximum() {
        assert_eq!(history(POLICY, &[(1, 99, ABSENT), (9, 0, ABSENT)]), "");
        assert_eq!(history(POLICY, &[(9, 5, ABSENT), (9, 99, BUSY)]), "2 start, 2 start, 10 start");
        assert_eq!(history(ScalePolicy { gpus: 8, ..POLICY }, &[(9, 16, ABSENT)]), "2 start");
    }

    #[test]
    fn an_idle_machine_is_stopped_after_its_handover_unless_it_is_the_minimum() {
        let phases =
            [(5, 1, ABSENT), (5, 0, BUSY), (51, 0, IDLE), (200, 0, LEAVING), (1, 0, ABSENT)];
        assert_eq!(history(POLICY, &phases), "2 start, 61 drain, 262 it has left");
        assert_eq!(history(ScalePolicy { min: 1, ..POLICY }, &[(500, 0, IDLE)]), "1 start");
    }

    #[test]
    fn an_unusable_machine_is_replaced_although_it_is_the_minimum() {
        let phases = [(32, 6, Presence { is_unusable: true, ..IDLE }), (40, 6, ABSENT)];
        assert_eq!(
            history(ScalePolicy { min: 1, ..POLICY }, &phases),
            "1 start, 32 drain, 33 it has left, 62 start"
        );
    }

    #[test]
    fn a_short_absence_does_not_stop_a_machine() {
        let phases = [(2, 1, ABSENT), (1, 0, BUSY), (19, 0, ABSENT), (1, 0, BUSY), (30, 0, ABSENT)];
        assert_eq!(history(POLICY, &phases), "2 start, 44 it is lost");
    }

    #[test]
    fn machines_that_do_not_join_are_retried_singly_and_ever_later() {
        assert_eq!(
            history(POLICY, &[(300, 8, ABSENT), (1, 8, BUSY)]),
            "2 start, 2 start, 102 it did not join, 102 it did not join, 132 start, 232 it did not join, \
             292 start, 301 start, 301 start"
        );
    }

    #[test]
    fn work_that_fits_no_machine_does_not_grow_the_group() {
        let phases = [(2, 1, ABSENT), (51, 1, IDLE), (40, 1, ABSENT)];
        assert_eq!(history(POLICY, &phases), "2 start, 53 drain, 54 it has left, 83 start");
    }

    #[test]
    fn a_machine_that_cannot_be_stopped_still_counts() {
        let mut scaler = Autoscaler::new(ScalePolicy { min: 1, max: 1, ..POLICY });
        scaler.add("a".into(), Moment(0));
        scaler.start_failed("a");
        for (now, reason) in [(1, "it did not join"), (60_000, "the last attempt failed")] {
            let actions = scaler.step(Moment(now), Wanted::default(), |_| ABSENT);
            assert_eq!(actions, [ScaleAction::Stop("a".into(), reason)]);
        }
    }
}
