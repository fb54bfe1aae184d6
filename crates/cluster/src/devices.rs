//! Finds GPUs that fail tasks which other GPUs do, and gives them no tasks for a while.
//!
//! Example: GPU-a fails seven tasks of a run in a row, while other devices fail 1 of 60 of the same run. It rests for ten
//! minutes, and gets tasks again. If it fails the next ones too, it rests for twenty.
//!
//! After each task of a device that has failed one, a sum grows by the logarithm of this ratio: how likely the outcome is if
//! the device fails half of its tasks, to how likely it is if the device fails as often as others. The sum never falls below
//! 0, so a long good record does not hide a sudden fault (E. S. Page, "Continuous inspection schemes", 1954).
//!
//! Only tasks of one run at the same time are compared. The tasks of a run are often sorted, and all with large batches may
//! fail on every device. Tasks that still run elsewhere count as well: they may take an hour, and a broken device fails its
//! tasks in a second.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};

use libm::log;
use ringrift_core::time::Span;

/// The sum at which a device counts as broken: the logarithm of 10^8. A good device reaches it by chance less than once in
/// that many tasks.
const ALARM: f64 = 18.42;
/// A broken device fails this share of its tasks, or more.
const BROKEN: f64 = 0.5;
/// No program fails less often than this in the long run.
const USUAL_MIN: f64 = 0.01;
/// The sum of a device after its rest. Half of the evidence is then enough.
const AFTER_REST: f64 = ALARM / 2.0;
/// After so many failures of other runs, the run that is compared has most likely ended.
const OTHERS_MAX: u32 = 8;
/// How long a device rests for the first time. It doubles with each further one.
const REST_FIRST: Span = Span::seconds(600);
const REST_MAX: Span = Span::seconds(24 * 3_600);

/// Runs whose tasks a node counts itself. It has fewer devices than this, so it works for fewer runs at a time.
const RUNS_COUNTED_MAX: usize = 256;

/// Tasks that have begun.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Outcomes {
    /// Those that failed.
    pub failed: u64,
    /// Those that ended, well or not.
    pub ended: u64,
    /// Those that run now.
    pub running: u64,
}

impl Outcomes {
    /// The same without the ended tasks of `others`.
    const fn without(self, others: Self) -> Self {
        Self {
            failed: self.failed.saturating_sub(others.failed),
            ended: self.ended.saturating_sub(others.ended),
            running: self.running,
        }
    }
}

/// The devices of a node that have failed a task.
#[derive(Debug, Default)]
pub struct Devices {
    records: BTreeMap<String, DeviceRecord>,
    /// See [`Self::count_here`]; the run that had a task last comes first.
    counted: VecDeque<(String, Outcomes)>,
}

#[derive(Debug, Default)]
struct DeviceRecord {
    sum: f64,
    /// The run whose tasks are compared; empty if there is none.
    run: String,
    /// The tasks of the run that had ended when the comparison began.
    before: Outcomes,
    /// Those that ended on this device since then.
    here: Outcomes,
    /// Failures of other runs on this device since its last task of this one.
    others: u32,
    /// How often it has rested, until when, and why.
    rests: u32,
    rests_until: Span,
    reason: String,
}

impl Devices {
    /// Counts a first attempt on any device of this node, and returns those of its run. The cluster does not count failed attempts
    /// that are followed by another one, so for runs with several attempts the devices of one node are compared.
    pub fn count_here(&mut self, run: &str, has_failed: bool, running: u64) -> Outcomes {
        let at = self.counted.iter().position(|(known, _)| known == run);
        let known = at.and_then(|at| self.counted.remove(at));
        let (run, mut all) = known.unwrap_or_else(|| (run.to_string(), Outcomes::default()));
        all.running = running;
        all.ended += 1;
        all.failed += u64::from(has_failed);
        self.counted.push_front((run, all));
        self.counted.truncate(RUNS_COUNTED_MAX);
        all
    }

    /// Whether the outcome of a task matters for its device. A success matters only after a failure in the same run.
    #[must_use]
    pub fn is_of_interest(&self, device: &str, run: &str, has_failed: bool) -> bool {
        has_failed || self.records.get(device).is_some_and(|record| record.run == run)
    }

    /// Notes the end of a task. `all` are the tasks of its run, on all devices. Returns whether the device
    /// rests from now on.
    pub fn note(
        &mut self,
        device: &str,
        run: &str,
        has_failed: bool,
        all: Outcomes,
        now: Span,
    ) -> bool {
        let record = self.records.entry(device.to_string()).or_default();
        if record.run != run {
            record.others += 1;
            if record.run.is_empty() || record.others > OTHERS_MAX {
                record.run = run.to_string();
                record.before = all;
                record.here = Outcomes::default();
                record.others = 0;
            }
            return false;
        }
        record.others = 0;
        record.here.ended += 1;
        record.here.failed += u64::from(has_failed);
        let elsewhere = all.without(record.before).without(record.here);
        record.sum = sum_after(record.sum, has_failed, elsewhere);
        if record.sum == 0.0 && !has_failed {
            // The next failure begins a new comparison, with the tasks that end then.
            record.run = String::new();
        }
        if record.sum < ALARM {
            return false;
        }
        record.rest(elsewhere, now);
        true
    }

    /// Why a device rests at this time; `None` if it does not.
    #[must_use]
    pub fn rests(&self, device: &str, now: Span) -> Option<&str> {
        let record = self.records.get(device).filter(|record| record.rests_until > now)?;
        Some(&record.reason)
    }

    /// The time until the next device has rested; `None` if none rests.
    #[must_use]
    pub fn next_return(&self, now: Span) -> Option<Span> {
        let ends = self.records.values().map(|record| record.rests_until);
        ends.filter(|end| *end > now).min().map(|end| Span(end.0 - now.0))
    }
}

impl DeviceRecord {
    fn rest(&mut self, elsewhere: Outcomes, now: Span) {
        let rest = Span(REST_FIRST.0 << self.rests.min(16)).min(REST_MAX);
        self.rests += 1;
        self.rests_until = Span(now.0 + rest.0);
        self.reason = format!(
            "{} of its last {} tasks failed, and elsewhere {} of {}; it gets no tasks for {} minutes",
            self.here.failed,
            self.here.ended,
            elsewhere.failed,
            elsewhere.ended + elsewhere.running,
            rest.0 / 60_000
        );
        self.sum = AFTER_REST;
        self.run = String::new();
    }
}

/// While there are no tasks `elsewhere`, the program may be at fault as well, and the sum stays.
fn sum_after(sum: f64, has_failed: bool, elsewhere: Outcomes) -> f64 {
    // One failure and one success more than were seen: few outcomes prove little.
    let others = elsewhere.ended.saturating_add(elsewhere.running);
    let usual = (elsewhere.failed as f64 + 1.0) / (others as f64 + 2.0);
    let usual = usual.clamp(USUAL_MIN, BROKEN);
    let ratio = if has_failed { BROKEN / usual } else { (1.0 - BROKEN) / (1.0 - usual) };
    (sum + log(ratio)).max(0.0)
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const NAMES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

    /// Runs tasks on devices in turn. `fails` says whether a task fails, by its number and its device. Returns the devices
    /// that rest at some time, each with the number of its tasks that had failed by then.
    fn resting(
        names: &[&'static str],
        tasks: usize,
        mut fails: impl FnMut(usize, &str) -> bool,
    ) -> BTreeMap<&'static str, u64> {
        let mut devices = Devices::default();
        let mut all = Outcomes { running: names.len() as u64 - 1, ..Outcomes::default() };
        let mut failed = BTreeMap::<_, u64>::new();
        let mut found = BTreeMap::new();
        for (number, device) in names.iter().copied().cycle().take(tasks).enumerate() {
            let has_failed = fails(number, device);
            all.ended += 1;
            all.failed += u64::from(has_failed);
            *failed.entry(device).or_default() += u64::from(has_failed);
            if devices.is_of_interest(device, "sweep", has_failed)
                && devices.note(device, "sweep", has_failed, all, Span(0))
            {
                found.entry(device).or_insert(failed[device]);
            }
        }
        found
    }

    #[test]
    fn a_broken_device_is_found_after_few_failures() {
        for usual in [0.0, 0.01, 0.05] {
            let mut chance = StdRng::seed_from_u64(7);
            let mut fails = |_, device: &str| device == "c" || chance.random_bool(usual);
            let found = resting(&NAMES, 4_000, &mut fails);
            assert_eq!(Vec::from_iter(found.keys()), [&"c"], "{usual} fail elsewhere");
            assert!(found["c"] <= 12, "{usual}: {} failures", found["c"]);
        }
    }

    #[test]
    fn a_device_is_found_while_others_still_run_their_first_tasks() {
        let mut devices = Devices::default();
        let all = |failed| Outcomes { failed, ended: failed, running: 7 };
        let rests = |failed: &u64| devices.note("c", "train", true, all(*failed), Span(0));
        assert_eq!((1..1_000).find(rests), Some(14));
        let rests = |_: &u64| {
            let all = devices.count_here("retried", true, 7);
            devices.note("d", "retried", true, all, Span(0))
        };
        assert_eq!((1..1_000).find(rests), Some(14), "by the counts of its own node");
    }

    #[test]
    fn a_device_is_found_although_two_runs_take_turns_on_it() {
        let mut devices = Devices::default();
        let mut note = |run, number| {
            let all = Outcomes { failed: number, ended: 8 * number, running: 7 };
            devices.note("c", run, true, all, Span(0))
        };
        assert!((1..30).any(|number| note("a", number) | note("b", number)));
        let mut devices = Devices::default();
        let all = Outcomes { failed: 1, ended: 9, running: 7 };
        assert!((1..30).all(|run| !devices.note("c", &run.to_string(), true, all, Span(0))));
    }

    #[test]
    fn good_devices_do_not_rest() {
        for usual in [0.01, 0.05, 0.2, 0.5, 0.9] {
            let mut chance = StdRng::seed_from_u64(7);
            let found = resting(&NAMES, 100_000, |_, _| chance.random_bool(usual));
            assert!(found.is_empty(), "{usual} fail everywhere: {found:?}");
        }
        let sorted = |number, _: &str| number % 100 == 3 || number >= 4_000;
        assert!(resting(&NAMES, 5_000, sorted).is_empty(), "the last tasks fail everywhere");
        assert!(resting(&NAMES[..1], 5_000, sorted).is_empty(), "there is no other device");
    }

    #[test]
    fn a_device_rests_longer_each_time() {
        let mut devices = Devices::default();
        let mut all = Outcomes::default();
        let mut fail = |devices: &mut Devices, now| {
            (1..40).find(|_| {
                all.ended += 11;
                all.failed += 1;
                devices.note("a", "sweep", true, all, now)
            })
        };
        let begun = Span::seconds(1_000);
        let first = fail(&mut devices, begun);
        let reason = devices.rests("a", begun).unwrap();
        assert!(reason.ends_with("it gets no tasks for 10 minutes"), "{reason}");
        assert_eq!(
            (devices.rests("b", begun), devices.next_return(begun)),
            (None, Some(REST_FIRST))
        );
        let again = Span(begun.0 + REST_FIRST.0);
        assert_eq!((devices.rests("a", again), devices.next_return(again)), (None, None));
        assert!(fail(&mut devices, again) < first, "it is on trial");
        assert_eq!(devices.next_return(again), Some(Span(2 * REST_FIRST.0)));
    }
}
