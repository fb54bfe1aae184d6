//! The model's tests, which share the slots. It has no runs of Trainings or Optimizations.

use std::collections::BTreeMap;

use ringrift_core::id::RunId;
use ringrift_core::run::RunSpec;

use super::{Model, Row, Standing};

/// The CPU time of the tests of one queue and priority, and the most that one has had.
#[derive(Debug, Clone, Default)]
pub(super) struct Times {
    most: u64,
    of_test: BTreeMap<RunId, u64>,
}

fn cpu_time(row: &Row, milliseconds: u64) -> u64 {
    milliseconds * u64::from(row.request.needs.demand.cpu_milli.max(1_000)) / 1_000
}

fn group(row: &Row) -> (String, u8) {
    (row.request.queue.to_string(), row.request.priority)
}

impl Model {
    /// The run of a row that is the pair of an active test.
    fn test_of(&self, row: &Row) -> Option<RunId> {
        let id = row.origin()?.run;
        let run = self.runs.iter().find(|run| run.id == id && run.outcome.is_none())?;
        let is_pair = row.request.work_type == "pair" && !matches!(run.spec, RunSpec::Job(_));
        (self.format >= 12 && is_pair).then_some(id)
    }

    pub(super) fn are_rivals(&self, one: &Row, other: &Row) -> bool {
        let shares = |row: &Row| row.past.avoids.is_none() && self.test_of(row).is_some();
        group(one) == group(other) && shares(one) && shares(other)
    }

    pub(super) fn held_by_test(&self, row: &Row) -> u64 {
        let test = self.test_of(row);
        let held = self.rows.iter().filter(|other| other.is_held());
        held.filter(|other| other.origin().map(|part| part.run) == test).count() as u64
    }

    /// The service that the test of a pair would have with it and `more` others.
    pub(super) fn served(&self, row: &Row, more: u64) -> u64 {
        let test = self.test_of(row).expect("a pair");
        let times = self.playing_times.get(&group(row));
        let time = times.map_or(0, |times| {
            let played = *times.of_test.get(&test).unwrap_or(&times.most);
            let mut turn = 2_048;
            while turn < 262_144 && 8 * 2 * turn <= times.most {
                turn *= 2;
            }
            let whole_turns = played / turn;
            let left_of_turn = turn - played % turn;
            whole_turns * turn + left_of_turn
        });
        time + (self.held_by_test(row) + more + 1) * cpu_time(row, 600_000)
    }

    pub(super) fn count_playing_time(&mut self, at: usize) {
        let row = &self.rows[at];
        let (Some(test), Standing::Held { started, .. }) = (self.test_of(row), &row.standing)
        else {
            return;
        };
        let mut times = self.playing_times.get(&group(row)).cloned().unwrap_or_default();
        let mut lag_max = 0;
        let is_waiting = |other: &&Row| {
            matches!(other.standing, Standing::Open { .. }) && group(other) == group(row)
        };
        for pair in self.rows.iter().filter(is_waiting).chain([row]) {
            if let Some(rival) = self.test_of(pair) {
                times.of_test.entry(rival).or_insert(times.most);
                lag_max = lag_max.max(cpu_time(pair, 3_600_000));
            }
        }
        let played = (self.now - started.unwrap_or(self.now)).max(1);
        times.of_test.entry(test.clone()).and_modify(|time| *time += cpu_time(row, played));
        times.most = times.most.max(times.of_test[&test]);
        for time in times.of_test.values_mut() {
            *time = (*time).max(times.most.saturating_sub(lag_max));
        }
        self.playing_times.insert(group(row), times);
    }

    pub(super) fn forget_playing_time(&mut self, test: &RunId) {
        self.playing_times.retain(|_group, times| {
            times.of_test.remove(test);
            !times.of_test.is_empty()
        });
    }
}
