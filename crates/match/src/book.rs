//! Opening books: from an EPD or PGN file to an indexed list in which no position occurs twice.

mod indexed;
#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::io::Read;

use ringrift_spec::limits::PLIES_MAX;
use ringrift_wire::rules::Variant;

use self::indexed::BookWriter;
pub use self::indexed::IndexedBook;
use crate::chess::Game;
use crate::reader::{self, PgnGame, TextFormat};

/// One in so many openings may be a finished game, as happens with random moves. With more, the file is no book.
const OPENINGS_PER_FINISHED_MIN: u64 = 20;

/// How a file is read.
#[derive(Debug, Clone, Copy, Default)]
pub struct BookSettings {
    /// Its kind of chess.
    pub variant: Variant,
    /// Plies to take from each game; `None` for all.
    pub plies: Option<usize>,
    /// Bytes of unpacked text at which it is refused; `None` for no limit.
    pub text_bytes_max: Option<u64>,
}

/// A book that is ready to be stored.
#[derive(Debug, PartialEq, Eq)]
pub struct PreparedBook {
    /// The content of an [`IndexedBook`]. Equal openings give equal bytes.
    pub bytes: Vec<u8>,
    /// Its openings.
    pub count: u32,
    /// Openings that were left out, since an earlier one reaches the same position.
    pub duplicates: u64,
    /// Openings that were left out, since the game is over there.
    pub finished: u64,
    /// Plies of the longest opening.
    pub plies_max: usize,
}

/// Reads a book. PGN gives the moves of each game, and EPD the position of each line.
///
/// # Errors
/// The first line that gives no position, or the first finished game if there are many.
pub fn prepare(source: impl Read, settings: BookSettings) -> Result<PreparedBook, String> {
    let BookSettings { variant, plies, text_bytes_max } = settings;
    let mut writer = BookWriter::new();
    let mut seen = HashSet::new();
    let mut duplicates = 0;
    let mut plies_max = 0;
    let mut finished = 0;
    let mut first_finished = None;
    let mut add = |line: usize, opening: Game| {
        if let Some(ending) = opening.ending() {
            finished += 1;
            let remedy = if opening.plies() > 0 { ": take fewer plies of each game" } else { "" };
            first_finished.get_or_insert_with(|| {
                format!("line {line}: the game is over ({ending:?}){remedy}")
            });
            return Ok(());
        }
        // Hashes take a tenth of the memory of texts, and a collision would cost only one opening.
        if !seen.insert(opening.key()) {
            duplicates += 1;
            return Ok(());
        }
        plies_max = opening.plies().max(plies_max);
        writer.push(&opening)
    };
    let most = text_bytes_max.unwrap_or(u64::MAX);
    let mut left = most;
    reader::for_each_text(source, |format, text| {
        let mut text = Read::take(text, left);
        let read = match format {
            TextFormat::Epd | TextFormat::Genfens => {
                reader::for_each_position(&mut text, format, |line, fen| {
                    add(
                        line,
                        Game::in_position(fen, variant)
                            .map_err(|error| format!("line {line}: {error}"))?,
                    )
                })
            }
            TextFormat::Pgn => reader::for_each_game(&mut text, |game| {
                add(game.line, opening(game, variant, plies)?)
            }),
            TextFormat::Other => reader::for_each_game(&mut text, |game| {
                add(game.line, opening(game, variant, plies)?)
            })
            .map_err(|cause| format!("{cause}; a book must be EPD or PGN")),
        };
        left = text.limit();
        if left == 0 {
            Err(format!("it has {most} bytes or more; store it with `ringrift data book`"))
        } else {
            read
        }
    })?;
    let (bytes, count) = writer.finish()?;
    let is_book = u64::from(count) + duplicates + finished >= finished * OPENINGS_PER_FINISHED_MIN;
    match first_finished {
        Some(cause) if !is_book => Err(cause),
        _ if count == 0 => Err("it has no position".to_owned()),
        _ => Ok(PreparedBook { bytes, count, duplicates, finished, plies_max }),
    }
}

fn opening(pgn: &PgnGame, variant: Variant, plies: Option<usize>) -> Result<Game, String> {
    let mut game = start_of(pgn, variant)?;
    for (line, played) in pgn.moves().take(plies.unwrap_or(usize::MAX)) {
        if game.plies() >= usize::from(PLIES_MAX) {
            return Err(format!("line {line}: a game has at most {PLIES_MAX} plies"));
        }
        game.play_lenient(played).map_err(|error| format!("line {line}: {error}"))?;
    }
    Ok(game)
}

fn start_of(pgn: &PgnGame, variant: Variant) -> Result<Game, String> {
    match pgn.tag("FEN") {
        Some(fen) => {
            Game::in_position(fen, variant).map_err(|error| format!("line {}: {error}", pgn.line))
        }
        None => Ok(Game::new(variant)),
    }
}

/// Replays a game of PGN up to its first move that is not legal. Returns its moves, and the position before each of them and
/// after the last.
#[must_use]
pub fn replay(text: &str) -> (Vec<String>, Vec<String>) {
    let mut game = Game::default();
    let mut positions = vec![game.position()];
    let _ends_early = reader::for_each_game(text.as_bytes(), |pgn| {
        game =
            start_of(pgn, pgn.tag("Variant").and_then(|it| it.parse().ok()).unwrap_or_default())?;
        positions = vec![game.position()];
        for (_, played) in pgn.moves() {
            game.play_lenient(played).map_err(|error| error.to_string())?;
            positions.push(game.position());
        }
        Ok(())
    });
    (game.played().iter().map(|it| it.san.clone()).collect(), positions)
}
