//! The ledger of a run: append-only, first accepted result wins, keyed by match-up and index.

mod checks;
mod pair;
mod pairs;
mod tally;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

pub use self::checks::RunnerChecks;
pub use self::pair::{Ending, GameResult, Pair, ScoredGame};
pub use self::pairs::Pairs;
pub use self::tally::{Faults, Tally};
use crate::run::games::Games;
use crate::run::tasks::Tasks;

/// The accepted results so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// For each match-up its pairs by index. Empty for a Job.
    pub pairs: Vec<Pairs>,
    /// For a Job, the tasks that ended well.
    pub tasks_done: u32,
    /// For a Job, the tasks that failed.
    pub tasks_failed: u32,
    /// For a Job, how each task ended. Format 1 does not have it, so a snapshot holds it behind all runs.
    #[serde(skip)]
    pub tasks: Tasks,
    /// The reports of the pairs. Format 10 added them, also behind all runs.
    #[serde(skip)]
    pub games: Games,
    /// Format 11 added these, likewise.
    #[serde(skip)]
    pub checks: RunnerChecks,
}

impl Ledger {
    /// Tasks of a Job that ended, well or not.
    #[must_use]
    pub const fn tasks_ended(&self) -> u32 {
        self.tasks_done.saturating_add(self.tasks_failed)
    }

    /// Tasks of a Job before the index `next` that are not outstanding: they ended, or must run again.
    #[must_use]
    pub fn tasks_settled(&self, next: u32) -> u32 {
        let again = u32::try_from(self.tasks.again.len()).unwrap_or(u32::MAX);
        let cancelled_early = self.tasks.failed.count_from(next);
        self.tasks_ended().saturating_add(again).saturating_sub(cancelled_early)
    }

    /// Counts the faults of both contestants of a match-up in its first `pairs` pairs.
    #[must_use]
    pub fn faults(&self, matchup: usize, pairs: u32) -> [Faults; 2] {
        self.pairs.get(matchup).map(|all| all.tally(pairs).faults).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use ringrift_stats::Score;

    use super::*;
    use crate::plan::tests::world::pair;

    #[test]
    fn a_fault_is_counted_for_whoever_lost_by_it() {
        let mut ledger = Ledger { pairs: vec![Pairs::default()], ..Ledger::default() };
        let endings = [
            [(Score::Loss, Ending::Crash), (Score::Win, Ending::Hang)],
            [(Score::Win, Ending::Hang), (Score::Loss, Ending::Checkmate)],
            [(Score::Loss, Ending::TimeLoss), (Score::Draw, Ending::Repetition)],
            [(Score::Loss, Ending::IllegalMove), (Score::Win, Ending::Checkmate)],
        ];
        for (index, games) in (0..).zip(endings) {
            let mut played = pair(games.map(|(score, _)| score));
            for (game, (_, ending)) in played.games.iter_mut().zip(games) {
                game.ending = ending;
            }
            ledger.pairs[0].insert(index, played);
        }
        let [first, second] = ledger.faults(0, 3);
        assert_eq!(first, Faults { crashes: 1, time_losses: 1, ..Faults::default() });
        assert_eq!(second, Faults { hangs: 2, ..Faults::default() });
        assert_eq!(ledger.faults(0, 4)[0].illegal_moves, 1);
        assert_eq!(ledger.faults(1, 4), [Faults::default(); 2]);
    }
}
