//! The results of PGN games. The moves are not played, so any game with two players will do.

use std::io::BufRead;
use std::path::Path;

use ringrift_match::reader::{self, PgnGame};

use super::{Entry, Game, Take, date};
use crate::output;

/// Gives the finished games to `take`, and notes those that cannot be rated.
pub(super) fn read(path: &Path, text: impl BufRead, take: Take<'_>) -> Result<(), String> {
    let mut skipped = 0;
    let mut first = None;
    reader::for_each_game(text, |pgn| {
        let at_line = |cause: String| format!("line {}: {cause}", pgn.line);
        match finished(pgn) {
            Ok(game) => game.map_or(Ok(()), |game| take(Entry::Game(game)).map_err(at_line)),
            Err(cause) => {
                skipped += 1;
                first.get_or_insert_with(|| at_line(cause));
                Ok(())
            }
        }
    })?;
    if let Some(first) = first {
        output::note(&format!(
            "skipped {} of {}; {first}",
            output::amount(skipped, "game"),
            path.display()
        ));
    }
    Ok(())
}

/// `None` for a game that goes on.
fn finished(pgn: &PgnGame) -> Result<Option<Game>, String> {
    let ranks = match pgn.result() {
        Some("1-0") => [0, 1],
        Some("0-1") => [1, 0],
        Some("1/2-1/2" | "1/2" | "½-½" | "0.5-0.5") => [0, 0],
        Some("*") | None => return Ok(None),
        Some(other) => {
            return Err(format!("the result {other:?} is none of 1-0, 0-1, 1/2-1/2 and *"));
        }
    };
    // As one player, all unknown ones would shift the ratings of the others.
    let player = |side: &str| {
        let name = pgn.tag(side).filter(|name| !matches!(*name, "" | "?"));
        name.map(str::to_owned).ok_or_else(|| format!("{side} has no name"))
    };
    // RingRift numbers the games of a pair 7.1 and 7.2. fastchess and cutechess give both the round 7.
    let round = pgn.tag("Round").and_then(|round| round.split('.').next()?.parse::<u64>().ok());
    Ok(Some(Game {
        places: [player("White")?, player("Black")?].into_iter().zip(ranks).collect(),
        has_sides: true,
        day: pgn.tag("Date").and_then(|text| date::day(text).ok()),
        round: round.map(|it| it.to_string()),
    }))
}
