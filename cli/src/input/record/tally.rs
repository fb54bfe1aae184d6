//! Counts the results of each two players, and finds the pairs among single games.

use std::collections::{BTreeMap, HashMap};

use ringrift_stats::rating::{Meeting, Results};

use super::{Entry, Names};

/// Games that wait for the other game of their pair. With more, the file has no pairs, and they count as single games.
const WAITING_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct Tally {
    names: Names,
    games: BTreeMap<[usize; 2], [u32; 3]>,
    /// The player with the lower number is the first.
    pairs: BTreeMap<[usize; 2], [u32; 5]>,
    /// The half points of the first player, by round and players.
    waiting: HashMap<(String, [usize; 2]), u8>,
}

impl Tally {
    /// Two games of one round in which the same players have swapped sides count as a pair.
    pub(crate) fn add(&mut self, entry: Entry) -> Result<(), String> {
        let game = match entry {
            Entry::Game(game) => game,
            Entry::Counted([first, second], results) => {
                let players = [self.names.number(&first)?, self.names.number(&second)?];
                self.count(players, results);
                return Ok(());
            }
        };
        let ([first, second], own) = self.names.of_two(&game)?;
        if !game.has_sides {
            return Err("this rating must know which player moved first; give `first`, `second` and `score`".to_owned());
        }
        let Some(round) = game.round else {
            self.count([first, second], Results::Games(one(own).into()));
            return Ok(());
        };
        if let Some(other) = self.waiting.remove(&(round.clone(), [second, first])) {
            self.count([first, second], Results::Pairs(one(own + 2 - other).into()));
        } else if let Some(earlier) = self.waiting.insert((round, [first, second]), own) {
            self.count([first, second], Results::Games(one(earlier).into()));
        } else if self.waiting.len() > WAITING_MAX {
            self.end_pairs();
        }
        Ok(())
    }

    /// Counts the games that still wait as single ones. Rounds of the next file have nothing to do with them.
    pub(crate) fn end_pairs(&mut self) {
        for ((_, players), half_points) in std::mem::take(&mut self.waiting) {
            self.count(players, Results::Games(one(half_points).into()));
        }
    }

    fn count(&mut self, [first, second]: [usize; 2], results: Results) {
        fn add<const K: usize>(sums: &mut [u32; K], counts: [u32; K]) {
            sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum = sum.saturating_add(count));
        }
        match results {
            Results::Games(counts) => {
                add(self.games.entry([first, second]).or_default(), counts.into())
            }
            Results::Pairs(counts) if first <= second => {
                add(self.pairs.entry([first, second]).or_default(), counts.into())
            }
            Results::Pairs(counts) => {
                add(self.pairs.entry([second, first]).or_default(), counts.mirrored().into())
            }
        }
    }

    pub(crate) fn finish(mut self) -> (Names, Vec<Meeting>) {
        self.end_pairs();
        let pairs = self
            .pairs
            .into_iter()
            .map(|(players, counts)| Meeting { players, results: Results::Pairs(counts.into()) });
        let games = self
            .games
            .into_iter()
            .map(|(players, counts)| Meeting { players, results: Results::Games(counts.into()) });
        (self.names, pairs.chain(games).collect())
    }
}

/// The counts of one game or pair.
fn one<const K: usize>(half_points: u8) -> [u32; K] {
    std::array::from_fn(|at| u32::from(at == usize::from(half_points)))
}
