//! The ledger of a run: append-only, first accepted result wins, keyed by match-up and index.

use alloc::string::String;
use alloc::vec::Vec;

use ringrift_stats::Score;
use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::id::{NodeId, WorkId};
use crate::run::tasks::Tasks;
use crate::time::Moment;

/// The accepted results so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// For each match-up its pairs by index. Empty for a Job.
    pub pairs: Vec<CowMap<u32, Pair>>,
    /// For a Job, the tasks that ended well.
    pub tasks_done: u32,
    /// For a Job, the tasks that failed.
    pub tasks_failed: u32,
    /// For a Job, how each task ended. Format 1 does not have it, so a snapshot holds it behind all runs.
    #[serde(skip)]
    pub tasks: Tasks,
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
        let [mut first, mut second] = [Faults::default(); 2];
        let accepted = self.pairs.get(matchup).into_iter().flatten();
        for (_, pair) in accepted.take_while(|(index, _)| *index < pairs) {
            for game in &pair.games {
                match game.score {
                    Ok(Score::Loss) => first.count(game.ending),
                    Ok(Score::Win) => second.count(game.ending),
                    Ok(Score::Draw) | Err(_) => {}
                }
            }
        }
        [first, second]
    }
}

/// Games that one contestant lost by its own fault, by kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Faults {
    /// Its process ended.
    pub crashes: u32,
    /// It did not reply within the reply timeout.
    pub hangs: u32,
    /// It played a move that is not legal.
    pub illegal_moves: u32,
    /// It exceeded its move time.
    pub time_losses: u32,
}

impl Faults {
    /// Counts a game that the contestant lost.
    fn count(&mut self, lost_by: Ending) {
        match lost_by {
            Ending::Crash => self.crashes += 1,
            Ending::Hang => self.hangs += 1,
            Ending::IllegalMove => self.illegal_moves += 1,
            Ending::TimeLoss => self.time_losses += 1,
            Ending::Checkmate
            | Ending::Stalemate
            | Ending::Repetition
            | Ending::FiftyMoves
            | Ending::InsufficientMaterial
            | Ending::PlyLimit
            | Ending::Infrastructure
            | Ending::Rules => {}
        }
    }
}

/// One accepted pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    /// The work item that reported it.
    pub work_id: WorkId,
    /// The node that played it.
    pub node: NodeId,
    /// When it was accepted.
    pub at: Moment,
    /// The games, from the first contestant's side; both are scored, or the pair would not be here.
    pub games: [GameResult; 2],
}

impl Pair {
    /// Both scores, in order of play; `None` for a pair that should not be in the ledger.
    #[must_use]
    pub fn scores(&self) -> Option<[Score; 2]> {
        let [first, second] = &self.games;
        Some([*first.score.as_ref().ok()?, *second.score.as_ref().ok()?])
    }
}

/// One game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GameResult {
    /// The first contestant's score, or why there is none.
    pub score: Result<Score, String>,
    /// How it ended.
    pub ending: Ending,
    /// Plies played after the opening.
    pub plies: u16,
    /// Hash of all moves: the same pair played twice at fixed nodes must give the same.
    pub moves_hash: u64,
}

/// How a game ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Mate.
    Checkmate,
    /// No legal move, no check.
    Stalemate,
    /// Threefold repetition.
    Repetition,
    /// Fifty moves without progress.
    FiftyMoves,
    /// Neither side can mate.
    InsufficientMaterial,
    /// Adjudicated at the ply limit.
    PlyLimit,
    /// An engine played an illegal move and lost.
    IllegalMove,
    /// An engine exceeded its move time: its loss.
    TimeLoss,
    /// An engine's process ended: its loss.
    Crash,
    /// An engine did not reply within the reply timeout and lost.
    Hang,
    /// The game was not played to an end through no fault of a player: no score.
    Infrastructure,
    /// A rule ended it that has no word here: a resignation, or a rule of another game than chess.
    Rules,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::world::pair;

    #[test]
    fn a_fault_is_counted_for_whoever_lost_by_it() {
        let mut ledger = Ledger { pairs: vec![CowMap::default()], ..Ledger::default() };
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
