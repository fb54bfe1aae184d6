//! Files with the results of games: PGN, CSV or JSON lines. The content decides the format.

mod date;
mod names;
mod pgn;
mod row;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

pub(crate) use names::Names;
use ringrift_match::reader::{self, TextFormat};
use ringrift_stats::rating::Results;
pub(crate) use row::ResultRow;
pub(crate) use tally::Tally;

use super::{file, table, text};
use crate::output::Failure;

/// A table is in memory whole. This holds some 30 million games as CSV.
const TABLE_BYTES_MAX: u64 = 1024 * 1024 * 1024;

/// One game.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Game {
    /// The players with their ranks: the lowest has won, and equal ones have drawn.
    pub(crate) places: Vec<(String, u32)>,
    /// Whether the first of two places had the first move. A finish does not say that.
    pub(crate) has_sides: bool,
    pub(crate) day: Option<u32>,
    /// Both games of a pair have the same round.
    pub(crate) round: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Entry {
    Game(Game),
    /// The results of many games of two players.
    Counted([String; 2], Results),
}

/// Gets each entry of a file, and may refuse it with a reason.
pub(crate) type Take<'a> = &'a mut dyn FnMut(Entry) -> Result<(), String>;

/// The paths in their order, so that a file that is named twice counts once.
pub(crate) fn distinct(paths: &[PathBuf]) -> impl Iterator<Item = &PathBuf> {
    let mut seen = BTreeSet::new();
    paths.iter().filter(move |path| seen.insert(*path))
}

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path, take: Take<'_>) -> Result<(), Failure> {
    let read = text::open(path).and_then(|source| entries(path, source, take));
    read.map_err(|cause| file::unreadable(path, &cause))
}

fn entries(path: &Path, source: impl Read, take: Take<'_>) -> Result<(), String> {
    let mut is_empty = true;
    let take: Take<'_> = &mut |entry| {
        is_empty = false;
        take(entry)
    };
    reader::for_each_text(source, |format, source| match format {
        TextFormat::Pgn => pgn::read(path, source, take),
        TextFormat::Epd | TextFormat::Genfens => Err("it has positions, not games".to_owned()),
        TextFormat::Other => {
            let text = text::bounded(source, TABLE_BYTES_MAX)?;
            table::read(path, &text, &row::COLUMNS, &mut |cells| ResultRow::read(cells)?.give(take))
        }
    })?;
    if is_empty { Err("it has no finished game".to_owned()) } else { Ok(()) }
}
