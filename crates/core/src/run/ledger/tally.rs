//! Sums over pairs.

use ringrift_stats::{Pentanomial, Score};

use super::pair::{Ending, Pair};

/// The results of some pairs, from the first contestant's side.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// The pairs by their scores.
    pub pairs: Pentanomial,
    /// Games won.
    pub wins: u32,
    /// Games drawn.
    pub draws: u32,
    /// Games lost.
    pub losses: u32,
    /// The faults of each contestant.
    pub faults: [Faults; 2],
    /// Pairs with at least one fault.
    pub faulty_pairs: u32,
    /// Pairs whose two games have the same moves.
    pub mirrored_pairs: u32,
    /// Games that reached the ply limit.
    pub cut_games: u32,
}

impl Tally {
    /// The number of pairs.
    #[must_use]
    pub fn count(&self) -> u32 {
        u32::try_from(self.pairs.total()).unwrap_or(u32::MAX)
    }

    pub(crate) fn add(&mut self, pair: &Pair) {
        self.pairs.add(pair.scores());
        for game in pair.games {
            self.cut_games += u32::from(game.ending == Ending::PlyLimit);
            match game.score {
                Score::Win => {
                    self.wins += 1;
                    self.faults[1].count(game.ending);
                }
                Score::Draw => self.draws += 1,
                Score::Loss => {
                    self.losses += 1;
                    self.faults[0].count(game.ending);
                }
            }
        }
        self.faulty_pairs += u32::from(pair.has_fault());
        let [first, second] = pair.games;
        self.mirrored_pairs += u32::from(first.plies > 0 && first.moves_hash == second.moves_hash);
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
    /// The games of all kinds.
    #[must_use]
    pub const fn total(&self) -> u32 {
        let Self { crashes, hangs, illegal_moves, time_losses } = *self;
        crashes + hangs + illegal_moves + time_losses
    }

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
