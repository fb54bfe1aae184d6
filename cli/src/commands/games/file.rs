//! Appends games to a file, unless it has them: a repeated command must not make them count twice in ratings.

use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{DefaultHasher, Hasher as _};
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use flate2::Compression;
use flate2::read::{GzEncoder, MultiGzDecoder};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

pub(super) struct GameFile {
    file: File,
    is_gzip: bool,
    /// The length up to which this command has read or written the file.
    known: u64,
    /// How often others have written each record, less those that were skipped for it. Two games of a run may be equal.
    present: BTreeMap<u64, u32>,
    pub(super) skipped: u64,
}

impl GameFile {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).append(true).create(true).open(path)?;
        let mut start = [0; GZIP_MAGIC.len()];
        let is_gzip = match file.read_exact_at(&mut start, 0) {
            Ok(()) => start == GZIP_MAGIC,
            Err(_) => path.extension().is_some_and(|extension| extension == "gz"),
        };
        Ok(Self { file, is_gzip, known: 0, present: BTreeMap::new(), skipped: 0 })
    }

    pub(super) fn append(&mut self, games: &[String]) -> io::Result<()> {
        // Other commands may share the file. Not every file system has locks.
        let _unsupported = self.file.lock();
        let appended = self.append_locked(games);
        let _unsupported = self.file.unlock();
        appended
    }

    fn append_locked(&mut self, games: &[String]) -> io::Result<()> {
        let length = self.file.metadata()?.len();
        if length > self.known {
            self.file.seek(SeekFrom::Start(self.known))?;
            let records = if self.is_gzip {
                hashes(BufReader::new(MultiGzDecoder::new(&self.file)))?
            } else {
                hashes(BufReader::new(&self.file))?
            };
            for record in records {
                *self.present.entry(record).or_default() += 1;
            }
        }
        let mut text = String::new();
        for game in games {
            if !self.skips(game)? {
                text += game;
            }
        }
        if text.is_empty() {
            self.known = length;
            return Ok(());
        }
        text.insert_str(0, &self.separator(length, &text)?);
        let bytes = if self.is_gzip { compressed(&text) } else { text.into_bytes() };
        if let Err(error) = self.file.write_all(&bytes) {
            // A full disk must not leave half a game.
            let _is_no_regular_file = self.file.set_len(length);
            self.known = Default::default();
            self.present = Default::default();
            return Err(error);
        }
        self.known = length + bytes.len() as u64;
        Ok(())
    }

    fn skips(&mut self, game: &str) -> io::Result<bool> {
        let records = hashes(game.as_bytes())?;
        let is_present = records.iter().all(|record| self.present.get(record) > Some(&0));
        if is_present {
            self.skipped += 1;
            for record in records {
                self.present.entry(record).and_modify(|count| *count = count.saturating_sub(1));
            }
        }
        Ok(is_present)
    }

    /// PGN needs a blank line between games, and JSON lines a line end.
    fn separator(&self, length: u64, text: &str) -> io::Result<String> {
        if length == 0 {
            return Ok(String::new());
        }
        if self.is_gzip {
            // Its end is not at hand, and another program may have left its last line open.
            return Ok(if self.known == 0 { "\n" } else { "" }.to_owned());
        }
        let line_ends = |text: &[u8]| text.iter().rev().take_while(|byte| **byte == b'\n').count();
        let needed = line_ends(text.as_bytes());
        let mut end = vec![0; needed.min(usize::try_from(length).unwrap_or(usize::MAX))];
        self.file.read_exact_at(&mut end, length.saturating_sub(needed as u64))?;
        Ok("\n".repeat(needed - line_ends(&end)))
    }
}

/// One member of a gzip file. Readers take any number of them in a row.
pub(super) fn compressed(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let _is_in_memory =
        GzEncoder::new(text.as_bytes(), Compression::default()).read_to_end(&mut bytes);
    bytes
}

/// A hash of each record: a line of JSON, or a paragraph with the PGN tags before it.
fn hashes(text: impl BufRead) -> io::Result<Vec<u64>> {
    let mut all = Vec::new();
    let mut open = None::<DefaultHasher>;
    let mut follows_tag = false;
    for line in text.split(b'\n') {
        let line = line?;
        let line = line.trim_ascii();
        let begins = line.starts_with(b"{\"") || line.starts_with(b"[Event ");
        if begins || line.is_empty() && !follows_tag {
            all.extend(open.take().map(|record| record.finish()));
        }
        if !line.is_empty() {
            open.get_or_insert_default().write(line);
            follows_tag = line.starts_with(b"[") && line.ends_with(b"]");
        }
    }
    all.extend(open.map(|record| record.finish()));
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gzip_file_gets_each_game_once_too() {
        let games = ["1", "2", "3"].map(|round| format!("[Event \"x\"]\n\n{round}. e4 1-0\n\n"));
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("games.pgn.gz");
        let mut first = GameFile::open(&path).unwrap();
        first.append(&games[..1]).unwrap();
        first.append(&games[1..2]).unwrap();
        GameFile::open(&path).unwrap().append(&games).unwrap();
        let text = io::read_to_string(MultiGzDecoder::new(File::open(&path).unwrap())).unwrap();
        assert_eq!(text, format!("{}\n{}", games[..2].concat(), games[2]));
    }

    #[test]
    fn two_commands_that_save_one_run_write_each_game_once() {
        for (pattern, gap) in [
            ("[Event \"x\"]\n[Round \"#\"]\n\n1. e4 1-0\n\n", "\n\n"),
            ("[Event \"x\"]\n\n1. e4\ne5 {#} 1-0\n\n", "\n\n"),
            ("(;FF[4]\n;B[#])\n\n", "\n\n"),
            ("{\"index\":#}\n", "\n"),
        ] {
            let games = ["1", "2", "2", "3"].map(|number| pattern.replace('#', number));
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, "x").unwrap();
            let mut one = GameFile::open(file.path()).unwrap();
            let mut other = GameFile::open(file.path()).unwrap();
            one.append(&games[..2]).unwrap();
            other.append(&games[..3]).unwrap();
            one.append(&games[2..]).unwrap();
            other.append(&games[3..]).unwrap();
            assert_eq!(
                std::fs::read_to_string(&file).unwrap(),
                format!("x{gap}{}", games.concat())
            );
            assert_eq!([one.skipped, other.skipped], [1, 3]);
        }
    }
}
