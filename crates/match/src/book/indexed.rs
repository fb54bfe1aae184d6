//! The format of a stored book, in which any opening can be read without the others.
//!
//! ```text
//! ringrift book 1\n
//! FEN;MOVES\n     for each opening: its start position unless it is the usual one, and its moves as UCI
//! offsets         of each opening, and of the end of the last one
//! count           like the offsets, 32 bits in little-endian order
//! ```

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use ringrift_spec::limits::BOOK_BYTES_MAX;
use ringrift_wire::rules::Variant;

use crate::chess::Game;

const MAGIC: &[u8; 16] = b"ringrift book 1\n";
const NUMBER_BYTES: u64 = 4;
/// A position and the moves of the longest game fit.
const OPENING_BYTES_MAX: u32 = 16 * 1024;

/// A book that is being written.
pub(super) struct BookWriter {
    bytes: Vec<u8>,
    offsets: Vec<u32>,
}

impl BookWriter {
    pub(super) fn new() -> Self {
        Self { bytes: MAGIC.to_vec(), offsets: Vec::new() }
    }

    pub(super) fn push(&mut self, opening: &Game) -> Result<(), String> {
        self.offsets.push(bounded(self.bytes.len())?);
        self.bytes.extend_from_slice(
            format!("{};{opening}\n", opening.start().unwrap_or_default()).as_bytes(),
        );
        Ok(())
    }

    /// The content, and the number of openings.
    pub(super) fn finish(mut self) -> Result<(Vec<u8>, u32), String> {
        let end = bounded(self.bytes.len())?;
        let count = bounded(self.offsets.len())?;
        self.bytes.extend(self.offsets.into_iter().chain([end, count]).flat_map(u32::to_le_bytes));
        Ok((self.bytes, count))
    }
}

fn bounded(number: usize) -> Result<u32, String> {
    if number <= BOOK_BYTES_MAX
        && let Ok(fitting) = u32::try_from(number)
    {
        return Ok(fitting);
    }
    Err(format!("a book has at most {BOOK_BYTES_MAX} bytes of openings"))
}

/// A stored book on this machine.
#[derive(Debug)]
pub struct IndexedBook {
    file: File,
    offsets_at: u64,
    /// The number of its openings.
    pub count: u32,
}

impl IndexedBook {
    /// # Errors
    /// The file is unreadable or has another format.
    pub fn open(file: File) -> io::Result<Self> {
        let mut magic = [0; MAGIC.len()];
        file.read_exact_at(&mut magic, 0)?;
        let count_at = file.metadata()?.len().saturating_sub(NUMBER_BYTES);
        let count = number_at(&file, count_at)?;
        if magic != *MAGIC {
            return Err(damaged());
        }
        let offsets_at = count_at.checked_sub((u64::from(count) + 1) * NUMBER_BYTES);
        Ok(Self { file, offsets_at: offsets_at.ok_or_else(damaged)?, count })
    }

    /// The opening with this number.
    ///
    /// # Errors
    /// It is missing, damaged, or not legal in this variant.
    pub fn opening(&self, place: u64, variant: Variant) -> io::Result<Game> {
        if place >= self.count.into() {
            return Err(io::Error::other(format!("it has only {} openings", self.count)));
        }
        let offset = |place: u64| number_at(&self.file, self.offsets_at + place * NUMBER_BYTES);
        let start = offset(place)?;
        let length = offset(place + 1)?.checked_sub(start).filter(|it| *it <= OPENING_BYTES_MAX);
        let mut line = vec![0; length.ok_or_else(damaged)? as usize];
        self.file.read_exact_at(&mut line, start.into())?;
        let (position, moves) =
            str::from_utf8(&line).ok().and_then(|it| it.split_once(';')).ok_or_else(damaged)?;
        let mut game = match position {
            "" => Game::new(variant),
            fen => Game::from_fen(fen, variant).map_err(io::Error::other)?,
        };
        moves
            .split_whitespace()
            .try_for_each(|it| game.play_lenient(it))
            .map_err(io::Error::other)?;
        Ok(game)
    }
}

fn number_at(file: &File, at: u64) -> io::Result<u32> {
    let mut bytes = [0; 4];
    file.read_exact_at(&mut bytes, at).map(|()| u32::from_le_bytes(bytes))
}

fn damaged() -> io::Error {
    io::Error::other("it is not a book that `ringrift data book` has stored")
}
