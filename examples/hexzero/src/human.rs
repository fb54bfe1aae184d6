//! A game between a person and a net. The person moves first, and joins the top row to the bottom row.

use std::io::{self, BufRead, Write};

use crate::net::Net;
use crate::rules::{Position, SIDE, cells, name};
use crate::search::Tree;

/// The tries of each search: a fraction of a second.
const TRIES: usize = 2_000;

fn board(position: Position) -> String {
    let letters: String = ('a'..).take(SIDE).flat_map(|letter| [' ', letter]).collect();
    let row = |row: usize| {
        let sign = |cell: usize| {
            [" .", " X", " O"]
                [(position.own >> cell & 1 | (position.other >> cell & 1) << 1) as usize]
        };
        format!(
            "{:width$}{}\n",
            row + 1,
            (row * SIDE..(row + 1) * SIDE).map(sign).collect::<String>(),
            width = row + 2
        )
    };
    format!(" {letters}\n{}", (0..SIDE).map(row).collect::<String>())
}

/// Plays until one side has won, or the person gives an empty line.
///
/// # Errors
/// Those of the terminal.
pub fn play(net: &Net, input: impl BufRead, mut output: impl Write) -> io::Result<()> {
    let mut position = Position::default();
    writeln!(
        output,
        "{}You are X: join the top row to the bottom row. Type a cell such as c3, or Enter to stop.",
        board(position)
    )?;
    for line in input.lines() {
        let line = line?.trim().to_lowercase();
        if line.is_empty() {
            break;
        }
        let Some(cell) = cells(position.empty()).find(|cell| name(0, *cell) == line) else {
            writeln!(output, "{line} is not an empty cell.")?;
            continue;
        };
        let Some(theirs) = position.play(cell) else { return writeln!(output, "You have won.") };
        let reply = Tree::new(net, theirs).grown(net, TRIES).favourite();
        position = Position { own: theirs.own | 1 << reply, ..theirs }.passed();
        writeln!(output, "{}The net plays {}.", board(position), name(1, reply))?;
        if theirs.play(reply).is_none() {
            return writeln!(output, "It has joined left and right, and has won.");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::CELLS;
    use crate::train::Checkpoint;

    #[test]
    fn a_person_who_tries_each_cell_comes_to_an_end() {
        let typed: String = (0..CELLS).map(|cell| name(0, cell) + "\n").collect();
        let mut shown = Vec::new();
        play(
            &Net::new(&Checkpoint::random(1).weights),
            format!("z9\n{typed}").as_bytes(),
            &mut shown,
        )
        .unwrap();
        let shown = String::from_utf8(shown).unwrap();
        assert!(
            shown.contains("z9 is not an empty cell")
                && shown.contains("\n 1 X X")
                && shown.ends_with(" won.\n"),
            "{shown}"
        );
    }
}
