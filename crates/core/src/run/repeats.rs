//! Pairs with the moves of an earlier pair. They are no new evidence, and small games have many of them.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use ringrift_stats::Pentanomial;

use crate::run::{Pair, Pairs, Run, Tally};

/// After so many repeats in a row, further pairs would rarely bring a new game.
const REPEATS_IN_A_ROW_MAX: u32 = 32;

/// Reads the pairs of one match-up in the order of their indexes. It lets all of them count unless the run has
/// [`crate::run::Play::counts_repeats_once`].
pub(crate) struct RepeatFilter {
    seen: Option<BTreeSet<[u64; 2]>>,
    in_a_row: u32,
}

impl RepeatFilter {
    pub(crate) fn new(run: &Run) -> Self {
        Self { seen: run.counts_repeats_once().then(BTreeSet::new), in_a_row: 0 }
    }

    /// Whether the next pair counts. One without moves always does.
    pub(crate) fn admits(&mut self, Pair { games, .. }: &Pair) -> bool {
        let Some(seen) = &mut self.seen else { return true };
        let is_new = games.iter().all(|game| game.plies == 0)
            || seen.insert(games.each_ref().map(|game| game.moves_hash));
        self.in_a_row = if is_new { 0 } else { self.in_a_row.saturating_add(1) };
        is_new
    }

    /// Whether the contestants seem to have played all their games.
    pub(crate) const fn is_exhausted(&self) -> bool {
        self.in_a_row >= REPEATS_IN_A_ROW_MAX
    }

    /// Reads the first pairs of a match-up, and returns those that count.
    pub(crate) fn read(&mut self, run: &Run, matchup: usize, pairs: u32) -> Pentanomial {
        let mut counts = Pentanomial::default();
        let accepted = run.ledger.pairs.get(matchup).into_iter().flat_map(Pairs::iter);
        for (_, pair) in accepted.take_while(|(index, _)| *index < pairs) {
            if self.admits(pair) {
                counts.add(pair.scores());
            }
        }
        counts
    }
}

impl Run {
    pub(crate) fn counts_repeats_once(&self) -> bool {
        self.spec.play().is_some_and(|play| play.counts_repeats_once)
    }

    /// The results that count among the first pairs of a match-up.
    #[must_use]
    pub fn counts(&self, matchup: usize, pairs: u32) -> Pentanomial {
        self.tallies(matchup, &[pairs]).pop().unwrap_or_default().pairs
    }

    /// The results that count in prefixes of these ascending lengths. Only the search for repeats has to read all pairs.
    pub(crate) fn tallies(&self, matchup: usize, lengths: &[u32]) -> Vec<Tally> {
        let Some(pairs) = self.ledger.pairs.get(matchup) else { return Vec::new() };
        if !self.counts_repeats_once() {
            return lengths.iter().map(|length| pairs.tally(*length)).collect();
        }
        let mut repeats = RepeatFilter::new(self);
        let mut tally = Tally::default();
        let mut rest = pairs.iter().peekable();
        let up_to = |length: &u32| {
            while let Some((_, pair)) = rest.next_if(|(index, _)| index < length) {
                if repeats.admits(pair) {
                    tally.add(pair);
                }
            }
            tally
        };
        lengths.iter().map(up_to).collect()
    }
}
