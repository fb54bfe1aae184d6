//! Draws gauntlets of several sizes that compete for a few nodes, and runs that wait for their verdicts.

use ringrift_core::command::{Command, WorkResult};
use ringrift_core::fixtures::{gauntlet, job, pair_result, task};
use ringrift_core::queue::resources::{Capacity, ReportedBy};
use ringrift_core::run::{RunOutcome, Verdict};

use super::{Dice, GAUNTLET};
use crate::property::history::{Op, PlannedPart, run_id};

const TESTS: usize = 3;

impl Dice<'_> {
    pub(super) fn tests_in_line(&self) -> Command {
        let number = GAUNTLET + self.below::<usize>(TESTS);
        let run = run_id(number);
        let node = self.node();
        if self.state.machine.run(&run).is_none() {
            let mut spec = gauntlet();
            spec.play_mut().expect("games").demand.cpu_milli =
                self.of(&[0, 1_000, 1_000, 1_000, 2_000, 2_000, 3_000]);
            return Command::SubmitRun { run, queue: Default::default(), spec };
        }
        match self.below(40) {
            0..5 => {
                let cpu_milli = self.of(&[2_000, 3_000, 4_000]);
                let capacity = Some(Capacity { cpu_milli, ..Capacity::default() });
                Command::SetCapacity { node, capacity, by: ReportedBy::Operator }
            }
            5 => Command::Enqueue(vec![task(self.of(&["pair", "training"]))]),
            6..9 => Command::SubmitRunAfterTests {
                run: run_id(self.below(GAUNTLET)),
                queue: Default::default(),
                spec: job(),
                owner: None,
                after: vec![run.clone(), run_id(GAUNTLET)],
                tests: vec![run],
            },
            9..17 => self.more_pairs(number),
            17..23 => {
                let (work_id, token) = self.held();
                Command::Start { work_id, token }
            }
            23..30 => {
                let (work_id, token) = self.held();
                let result = WorkResult { text: "{}".into(), pair: Some(pair_result(true)) };
                Command::Complete { work_id, token, result, then: vec![] }
            }
            _ => self.claim(),
        }
    }

    fn more_pairs(&self, run: usize) -> Command {
        let part = |_| PlannedPart {
            matchup: 0,
            index: self.below(1_000),
            replay: 0,
            own_queue: true,
            own_needs: true,
        };
        let parts = (0..=self.below::<u8>(4)).map(part).collect();
        let op = Op::Advance { run, stale: false, parts, handle: true, close: None, end: false };
        let mut command = self.state.concrete(&op);
        if let Command::AdvanceRun { advance, .. } = &mut command {
            // A run's pairs have one priority. The last test sometimes has its own.
            let is_apart = run == GAUNTLET + TESTS - 1
                && self.state.machine.run(&run_id(run)).is_some_and(|own| own.submitted.0 % 3 == 1);
            let priority = 50 + u8::from(is_apart);
            advance.enqueue.iter_mut().for_each(|item| item.priority = priority);
            if self.one_in(25) {
                let verdict = self.of(&[Verdict::Promote, Verdict::Reject, Verdict::Inconclusive]);
                advance.outcome = Some(RunOutcome::Verdict(verdict));
            }
        }
        command
    }
}
