//! The openings of runs without a book: each side has moved some of its pawns and knights, each of them
//! once, and no piece has met another.
//!
//! Such a position is given by two independent choices, White's and Black's. So the list is long, its
//! length is a product, any of its positions is found without the others, and none comes twice.
//!
//! The pawn before the king's bishop stays, since it covers the king. Of 300 such openings of 8 plies
//! Stockfish 15.1 calls 7 % decided (two pawns or more), and 22 % of as many random legal moves.

use crate::limits;

/// The pieces of one side that move in an opening, in the order of their moves, and the possible target
/// squares. These are White's; Black's are mirrored. Pawns move first, since a knight could block them.
const PIECES: [(&str, [&str; 2]); 9] = [
    ("a2", ["a3", "a4"]),
    ("b2", ["b3", "b4"]),
    ("c2", ["c3", "c4"]),
    ("d2", ["d3", "d4"]),
    ("e2", ["e3", "e4"]),
    ("g2", ["g3", "g4"]),
    ("h2", ["h3", "h4"]),
    ("b1", ["a3", "c3"]),
    ("g1", ["f3", "h3"]),
];
/// Numbers of nine digits in base three: a digit for each piece.
const NUMBERS: usize = 3_usize.pow(9);
/// Number of ways in which one side can move 0, 1, 2, ... of these pieces to different squares.
const CHOICES: [u64; 10] = [1, 18, 141, 630, 1_766, 3_212, 3_776, 2_752, 1_120, 192];

const _: () = assert!(limits::OPENING_PLIES_MAX as usize == 2 * (CHOICES.len() - 1));

/// Returns the number of openings with this number of plies.
#[must_use]
pub fn available(plies: u16) -> u64 {
    let [white, black] = shares(plies);
    choices(white) * choices(black)
}

/// The moves of one of them in UCI notation, White's first. `place` counts from 0 and is below
/// [`available`].
#[must_use]
pub fn moves(plies: u16, place: u64) -> Vec<String> {
    let [white, black] = shares(plies);
    let of_black = choices(black).max(1);
    let whites = choice(white, place / of_black);
    let mut blacks = choice(black, place % of_black).into_iter().map(|text| mirrored(&text));
    whites.into_iter().flat_map(|text| [Some(text), blacks.next()]).flatten().collect()
}

/// Plies of White and of Black.
const fn shares(plies: u16) -> [u16; 2] {
    [plies.div_ceil(2), plies / 2]
}

fn choices(plies: u16) -> u64 {
    CHOICES.get(usize::from(plies)).copied().unwrap_or(0)
}

/// Returns White's moves of choice number `place` among all choices with this number of plies.
fn choice(plies: u16, place: u64) -> Vec<String> {
    let all = (0..NUMBERS).map(moved);
    let mut fitting = all.filter(|moved| moved.len() == usize::from(plies) && is_possible(moved));
    let place = usize::try_from(place).unwrap_or(usize::MAX);
    fitting.nth(place).unwrap_or_default().iter().map(|(from, to)| [*from, *to].concat()).collect()
}

/// Reads a number in base three: each digit is one piece, which stays (0) or moves to its first or second
/// square.
fn moved(mut number: usize) -> Vec<(&'static str, &'static str)> {
    let mut moved = Vec::new();
    for (from, squares) in PIECES {
        let digit = number % 3;
        number /= 3;
        if let Some(to) = digit.checked_sub(1).and_then(|at| squares.get(at)) {
            moved.push((from, *to));
        }
    }
    moved
}

fn is_possible(moved: &[(&str, &str)]) -> bool {
    (1..moved.len()).all(|at| moved[..at].iter().all(|(_, to)| *to != moved[at].1))
}

/// White's move as Black makes it.
fn mirrored(text: &str) -> String {
    let mirror = |letter: char| match letter.to_digit(10) {
        Some(rank) => char::from_digit(9 - rank, 10).unwrap_or(letter),
        None => letter,
    };
    text.chars().map(mirror).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_choices_are_counted_right() {
        let mut counts = [0; CHOICES.len()];
        let all = (0..NUMBERS).map(moved);
        for possible in all.filter(|moved| is_possible(moved)) {
            counts[possible.len()] += 1;
        }
        assert_eq!(counts, CHOICES);
        assert_eq!([0, 1, 2, 3, 4].map(available), [1, 18, 324, 2_538, 19_881]);
        assert_eq!((available(8), available(18)), (3_118_756, 36_864));
        assert_eq!(available(19), 0);
    }

    #[test]
    fn every_place_has_its_own_moves() {
        let all: BTreeSet<Vec<String>> = (0..324).map(|place| moves(2, place)).collect();
        assert_eq!(all.len(), 324);
        assert_eq!(moves(0, 0), Vec::<String>::new());
        assert_eq!(moves(1, 0).len(), 1);
        let last = moves(3, available(3) - 1);
        assert_eq!(last.len(), 3);
        assert!(last[1].contains('7') || last[1].contains('8'), "Black moves second: {last:?}");
    }
}
