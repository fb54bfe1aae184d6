//! Decides which namespaces have a watch of events. It bounds the connections, and the lists with which watches begin.
//!
//! Example: 300 namespaces need a watch. 32 begin each second until 256 run. The other 44 then replace the oldest watches.
//! A replaced watch begins again after a minute.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::backoff;

/// Namespaces that are watched at once. Each takes a connection, and many machines allow a process 1,024.
const WATCHES_MAX: usize = 256;
/// Watches that begin in one [`START_PERIOD`]. So all 256 run after 8 rounds.
const STARTS_MAX: usize = 32;
const START_PERIOD: Duration = Duration::from_secs(1);
/// A watch has this long to read its list before another namespace may replace it.
const TURN_MIN: Duration = Duration::from_secs(10);
/// The pause of a watch that was replaced. Its namespace keeps the causes that were found.
const PAUSE_AFTER_TURN: Duration = Duration::from_secs(60);
/// The pause after an error begins at the first time, and doubles up to the second.
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// After this time without an error, the count of errors restarts. It is longer than the timeout of a list.
const SOUND_AFTER: Duration = Duration::from_secs(120);

/// The watch of one namespace.
#[derive(Debug)]
struct Shift {
    is_running: bool,
    /// The start of the watch. While it does not run, this is the earliest start.
    start: Duration,
    /// Errors in a row.
    errors: u32,
}

/// The namespaces that need a watch.
#[derive(Debug, Default)]
pub(super) struct Rota {
    shifts: BTreeMap<String, Shift>,
    /// No watch begins before this time.
    next_starts: Duration,
}

impl Rota {
    /// Records that a watch has ended with an error.
    pub(super) fn fail(&mut self, namespace: &str, now: Duration) {
        let Some(shift) = self.shifts.get_mut(namespace) else { return };
        let before = if now.saturating_sub(shift.start) < SOUND_AFTER { shift.errors } else { 0 };
        let errors = before.saturating_add(1);
        let start = now + backoff::pause(namespace, errors, PAUSE_MIN, PAUSE_MAX);
        *shift = Shift { is_running: false, start, errors };
    }

    /// Forgets all namespaces but the `wanted` ones, and starts those that have waited longest.
    pub(super) fn advance(&mut self, wanted: &BTreeSet<&str>, now: Duration) {
        self.shifts.retain(|namespace, _| wanted.contains(namespace.as_str()));
        for namespace in wanted {
            let new = Shift { is_running: false, start: now, errors: 0 };
            self.shifts.entry((*namespace).to_owned()).or_insert(new);
        }
        if now < self.next_starts {
            return;
        }
        let mut shifts: Vec<&mut Shift> = self.shifts.values_mut().collect();
        shifts.sort_by_key(|shift| shift.start);
        let (running, waiting): (Vec<_>, Vec<_>) = shifts.into_iter().partition(|it| it.is_running);
        let free = WATCHES_MAX.saturating_sub(running.len());
        let mut oldest = running.into_iter().filter(|shift| shift.start + TURN_MIN <= now);
        let due = waiting.into_iter().filter(|shift| shift.start <= now);
        for (started, shift) in due.take(STARTS_MAX).enumerate() {
            if started >= free {
                let Some(replaced) = oldest.next() else { break };
                *replaced = Shift { is_running: false, start: now + PAUSE_AFTER_TURN, errors: 0 };
            }
            shift.is_running = true;
            shift.start = now;
            self.next_starts = now + START_PERIOD;
        }
    }

    /// The namespaces that must have a watch now.
    pub(super) fn running(&self) -> BTreeSet<&str> {
        let running = self.shifts.iter().filter(|(_, shift)| shift.is_running);
        running.map(|(namespace, _)| namespace.as_str()).collect()
    }

    /// One word for each namespace, as a label of a metric.
    pub(super) fn states(&self) -> impl Iterator<Item = &'static str> {
        self.shifts.values().map(|shift| match (shift.is_running, shift.errors) {
            (true, _) => "running",
            (false, 0) => "waiting",
            (false, _) => "broken",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which the watch of each namespace began. There are five rounds a second, and `fails` is asked in each.
    fn begins(count: usize, seconds: u64, fails: impl Fn(u64) -> bool) -> Vec<Vec<u64>> {
        let names: Vec<String> = (0..count).map(|number| format!("lab-{number:04}")).collect();
        let wanted = names.iter().map(String::as_str).collect();
        let mut rota = Rota::default();
        let mut begins = vec![Vec::new(); count];
        let mut running: BTreeSet<String> = BTreeSet::new();
        for round in 0..seconds * 5 {
            let now = Duration::from_millis(round * 200);
            running.extract_if(.., |_| fails(now.as_secs())).for_each(|it| rota.fail(&it, now));
            rota.advance(&wanted, now);
            let next: BTreeSet<String> = rota.running().into_iter().map(str::to_owned).collect();
            assert!(next.len() <= WATCHES_MAX);
            for name in next.difference(&running) {
                begins[names.binary_search(name).unwrap()].push(now.as_secs());
            }
            running = next;
        }
        begins
    }

    fn most_in_one_second(begins: &[Vec<u64>]) -> usize {
        let mut all = begins.concat();
        all.sort_unstable();
        all.chunk_by(u64::eq).map(<[u64]>::len).max().unwrap()
    }

    #[test]
    fn watches_without_errors_start_only_once_and_at_most_32_per_second() {
        let begins = begins(WATCHES_MAX, 200, |_| false);
        assert!(begins.iter().all(|times| matches!(times[..], [0..8])));
        assert_eq!(most_in_one_second(&begins), STARTS_MAX);
    }

    #[test]
    fn more_namespaces_than_watches_take_turns() {
        let begins = begins(300, 200, |_| false);
        assert!(begins.iter().all(|times| times.first().is_some_and(|first| *first < 12)));
        assert!(begins.concat().len() <= 300 + 3 * 44, "each of 44 returns once a minute");
    }

    #[test]
    fn pauses_after_errors_grow_and_differ_between_namespaces() {
        let begins = begins(STARTS_MAX, 300, |_| true);
        for times in &begins {
            let pauses: Vec<u64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
            assert!(
                matches!(pauses[..], [2..=7, 5..=12, 10..=22, 20..=42, 30..=62, ..]),
                "{times:?}"
            );
        }
        assert!(begins.iter().map(|times| times[4]).collect::<BTreeSet<_>>().len() > 8);
    }

    #[test]
    fn the_pause_is_short_again_only_after_a_watch_has_held() {
        let last_pause = |second: u64| {
            let begins = begins(1, second + 70, |now| now < 100 || now == second);
            begins[0].last().unwrap() - second
        };
        assert!(last_pause(170) >= 30);
        assert!(last_pause(400) <= 5);
    }

    #[test]
    fn a_namespace_without_a_slow_pod_loses_its_watch() {
        let mut rota = Rota::default();
        rota.advance(&["a", "b", "c"].into(), Duration::ZERO);
        rota.fail("b", Duration::ZERO);
        rota.advance(&["b", "c", "d"].into(), Duration::ZERO);
        assert_eq!(rota.running(), ["c"].into());
        assert_eq!(rota.states().collect::<Vec<_>>(), ["broken", "running", "waiting"]);
    }
}
