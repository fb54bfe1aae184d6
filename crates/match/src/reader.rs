//! The reader of PGN and EPD files, for books and for ratings. It streams, and knows no rules of chess.
//!
//! The content decides the compression, the encoding and the format, so standard input works like a file.

mod archive;
mod games;
mod lines;
#[cfg(test)]
mod tests;

use std::io::{BufRead, BufReader, Cursor, Read};

pub use self::games::{PgnGame, for_each_game};
use self::lines::TextLines;

/// The format is told from this many bytes. Comments above the first game are far shorter.
const HEAD_BYTES: u64 = 64 * 1024;

/// The format of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextFormat {
    /// Games.
    Pgn,
    /// One position on each line.
    Epd,
    /// The output of an engine's `genfens`: positions among other lines.
    Genfens,
    /// Anything else, such as a table.
    Other,
}

/// Visits the text of a plain or gzip file, or each text of a zip archive.
///
/// # Errors
/// The file cannot be read or unpacked, or `visit` refuses it.
pub fn for_each_text(
    source: impl Read,
    mut visit: impl FnMut(TextFormat, &mut dyn BufRead) -> Result<(), String>,
) -> Result<(), String> {
    archive::unpack(source, &mut |text| {
        let head = archive::head(text, HEAD_BYTES)?;
        visit(format_of(&head), &mut BufReader::new(Cursor::new(head).chain(text)))
    })
}

/// Visits the positions of an EPD text or of `genfens`, each with the number of its line.
///
/// # Errors
/// The first line that is unreadable, or the refusal of `visit`.
pub fn for_each_position(
    text: impl BufRead,
    format: TextFormat,
    mut visit: impl FnMut(usize, &str) -> Result<(), String>,
) -> Result<(), String> {
    let mut lines = TextLines::new(text);
    while let Some((number, line)) = lines.next_line()? {
        if !has_content(line) {
            continue;
        }
        if let Some(position) = position_of_genfens(line) {
            visit(number, position)?;
        } else if format == TextFormat::Epd {
            visit(number, line)?;
        }
    }
    Ok(())
}

/// OpenBench's `genfens` prints each position behind `info string genfens`. A log may put a time before that.
fn position_of_genfens(line: &str) -> Option<&str> {
    let (before, after) = line.split_once("genfens")?;
    let position = after.strip_prefix(char::is_whitespace)?;
    before.trim_end().ends_with("string").then(|| position.trim_start())
}

fn has_content(line: &str) -> bool {
    !line.is_empty() && !line.starts_with([';', '%', '#'])
}

fn format_of(head: &[u8]) -> TextFormat {
    let mut lines = TextLines::new(head);
    while let Ok(Some((_, line))) = lines.next_line() {
        let first = line.split_whitespace().next().unwrap_or_default();
        let is_json = line.strip_prefix('{').is_some_and(|it| it.trim_start().starts_with('"'));
        match first.matches('/').count() {
            _ if !has_content(line) => {}
            _ if is_json => break,
            _ if position_of_genfens(line).is_some() => return TextFormat::Genfens,
            _ if games::tag(line).is_some() => return TextFormat::Pgn,
            7 if first.chars().all(|it| it == '/' || it.is_ascii_alphanumeric())
                && !line.starts_with('/') =>
            {
                return TextFormat::Epd;
            }
            _ if line.starts_with('{') => return TextFormat::Pgn,
            // A title may precede the first game.
            _ => {}
        }
    }
    TextFormat::Other
}
