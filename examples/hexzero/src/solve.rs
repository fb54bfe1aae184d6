//! Solves late positions exactly: a measure of strength that needs no opponent.

use crate::net::Net;
use crate::play::TRIES;
use crate::random::Random;
use crate::rules::{CELLS, Position, cells, mirrored};
use crate::search::{Tree, best};

/// Stones on the board of a question.
const STONES: usize = CELLS - 11;

/// A position where some moves win and others lose, and the set of those that win.
pub type Question = (Position, u64);

/// Whether the side to move can force a win. Hex has no draws.
pub fn wins(position: Position) -> bool {
    if winning_at_once(position) != 0 {
        return true;
    }
    // Where the other side would win at once, a stone is needed now; two such cells are too many.
    let threats = mirrored(winning_at_once(position.passed()));
    match threats.count_ones() {
        0 => winning(position, position.empty()).next().is_some(),
        1 => winning(position, threats).next().is_some(),
        _ => false,
    }
}

/// The moves of a set after which the other side cannot win.
fn winning(position: Position, set: u64) -> impl Iterator<Item = usize> {
    cells(set).filter(move |cell| position.play(*cell).is_none_or(|next| !wins(next)))
}

fn winning_at_once(position: Position) -> u64 {
    to_set(cells(position.empty()).filter(|cell| position.play(*cell).is_none()))
}

fn to_set(cells: impl Iterator<Item = usize>) -> u64 {
    cells.fold(0, |set, cell| set | 1 << cell)
}

/// Random questions.
pub fn questions(count: usize, seed: u64) -> Vec<Question> {
    let mut random = Random::new(seed);
    let positions = std::iter::repeat_with(|| Position::random(STONES, &mut random).1);
    let solved = positions.map(|position| (position, to_set(winning(position, position.empty()))));
    solved
        .filter(|(position, right)| *right != 0 && *right != position.empty())
        .take(count)
        .collect()
}

/// The number of questions in which a net finds a winning move: without a search, and with one.
pub fn right_answers(net: &Net, questions: &[Question]) -> [usize; 2] {
    let mut count = [0; 2];
    for (position, right) in questions {
        let tree = Tree::new(net, *position).grown(net, TRIES);
        let thought = best(position.empty(), &net.evaluate(*position).priors);
        for (count, cell) in count.iter_mut().zip([thought, tree.favourite()]) {
            *count += usize::from(right >> cell & 1 == 1);
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses only the rules.
    fn wins_slowly(position: Position) -> bool {
        let mut moves = cells(position.empty());
        moves.any(|cell| position.play(cell).is_none_or(|next| !wins_slowly(next)))
    }

    #[test]
    fn short_cuts_change_no_answer() {
        let mut random = Random::new(3);
        for _ in 0..300 {
            let (_, position) = Position::random(CELLS - 8, &mut random);
            assert_eq!(wins(position), wins_slowly(position));
        }
    }
}
