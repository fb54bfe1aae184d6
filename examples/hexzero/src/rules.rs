//! Hex. A board is a set of cells, one bit each; cell = `SIDE` * row + column.
//!
//! The side to move always joins the top row to the bottom row: after each move the board is
//! mirrored at its diagonal and the colours change places. So no other module knows colours.

use crate::random::Random;

/// Cells in a row. At most 8, since a board has 64 bits.
pub const SIDE: usize = if cfg!(feature = "five") { 5 } else { 7 };
/// Cells of the board.
pub const CELLS: usize = SIDE * SIDE;

const BOARD: u64 = u64::MAX >> (64 - CELLS);
const TOP: u64 = (1 << SIDE) - 1;
const BOTTOM: u64 = TOP << (CELLS - SIDE);
const LEFT: u64 = BOARD / TOP;
const RIGHT: u64 = LEFT << (SIDE - 1);

/// The board as the side to move sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Position {
    /// Stones of the side to move, which joins top and bottom.
    pub own: u64,
    /// Stones of the other side, which joins left and right.
    pub other: u64,
}

impl Position {
    /// The cells without a stone.
    pub fn empty(self) -> u64 {
        BOARD & !(self.own | self.other)
    }

    /// Whether no cell is taken twice, and none is outside the board.
    pub fn is_sound(self) -> bool {
        self.own & self.other == 0 && (self.own | self.other) & !BOARD == 0
    }

    /// The position of the other side after a move to an empty cell; `None` if the move wins.
    pub fn play(self, cell: usize) -> Option<Self> {
        let own = self.own | 1 << cell;
        (!joins(own)).then(|| Self { own, ..self }.passed())
    }

    /// The same stones with the other side to move.
    pub fn passed(self) -> Self {
        Self { own: mirrored(self.other), other: mirrored(self.own) }
    }

    /// The board turned by half a circle, which changes nothing in the game.
    pub fn turned(self) -> Self {
        let turn = |set: u64| set.reverse_bits() >> (64 - CELLS);
        Self { own: turn(self.own), other: turn(self.other) }
    }

    /// Some random moves that leave the game open, and the position after them.
    pub fn random(plies: usize, random: &mut Random) -> (Vec<usize>, Self) {
        let mut moves = Vec::new();
        let mut position = Self::default();
        while moves.len() < plies {
            let choice = random.below(position.empty().count_ones() as usize);
            let cell = cells(position.empty()).nth(choice).unwrap_or_default();
            moves.push(cell);
            position = position.play(cell).unwrap_or_else(|| {
                moves.clear();
                Self::default()
            });
        }
        (moves, position)
    }
}

/// The cells of a set in rising order.
pub fn cells(mut set: u64) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let cell = (set != 0).then(|| set.trailing_zeros() as usize);
        set &= set.wrapping_sub(1);
        cell
    })
}

/// A move's name for people: column and row as the first side sees them.
pub fn name(ply: usize, cell: usize) -> String {
    let row = cell / SIDE;
    let column = cell % SIDE;
    let (row, column) = if ply.is_multiple_of(2) { (row, column) } else { (column, row) };
    format!("{}{}", char::from(b'a' + column as u8), row + 1)
}

/// Rows become columns.
pub fn mirrored(set: u64) -> u64 {
    (0..SIDE).fold(0, |columns, row| {
        let bits = set >> (row * SIDE) & TOP;
        // Bit c belongs at place c * SIDE. The copy that is moved by c * (SIDE - 1) has it there.
        let copies = (0..SIDE).fold(0, |copies, column| copies | bits << (column * (SIDE - 1)));
        columns | (copies & LEFT) << row
    })
}

/// Whether these stones join the top row to the bottom row.
fn joins(stones: u64) -> bool {
    let mut reached = stones & TOP;
    loop {
        let may_go_right = reached & !RIGHT;
        let may_go_left = reached & !LEFT;
        let beside = may_go_right << 1 | may_go_left >> 1;
        let below = reached << SIDE | may_go_left << (SIDE - 1);
        let above = reached >> SIDE | may_go_right >> (SIDE - 1);
        let next = reached | stones & (beside | below | above);
        if next == reached {
            return reached & BOTTOM != 0;
        }
        reached = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirroring_moves_each_cell_to_its_place() {
        for cell in 0..CELLS {
            assert_eq!(mirrored(1 << cell), 1 << (cell % SIDE * SIDE + cell / SIDE));
        }
    }

    #[test]
    fn one_diagonal_joins_and_the_other_does_not() {
        let diagonal =
            |first: usize, step: usize| (0..SIDE).map(|row| 1 << (first + row * step)).sum();
        assert!(joins(diagonal(SIDE - 1, SIDE - 1)));
        assert!(!joins(diagonal(0, SIDE + 1)));
    }

    #[test]
    fn a_full_board_has_exactly_one_winner() {
        let mut random = Random::new(1);
        for _ in 0..10_000 {
            let own = random.bits() & BOARD;
            assert_ne!(joins(own), joins(mirrored(BOARD & !own)));
            assert_eq!(joins(own), joins(Position { own, other: 0 }.turned().own));
        }
    }
}
