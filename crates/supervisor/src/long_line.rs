//! Follows the standard output, so that a long line which may be a result goes to a file instead of into memory.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use ringrift_supervisor::{LONG_LINE_BYTES_MAX, TAIL_BYTES};

/// A shorter line fits into a report, also with some blank lines after it.
const IN_MEMORY_BYTES_MAX: usize = TAIL_BYTES - 4 * 1024;

/// A change of the file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Spill {
    Create(Vec<u8>),
    Append(Vec<u8>),
    Remove,
}

#[derive(Default)]
pub(crate) struct LongLine {
    /// The first byte of the current line that is not blank.
    first: Option<u8>,
    unwritten: Vec<u8>,
    written: u64,
    /// The output after a reply must not replace it.
    pub(crate) has_replied: bool,
}

const fn is_end(byte: &u8) -> bool {
    matches!(byte, b'\n' | b'\r')
}

/// Splits after each line end. Most chunks of a large result have none, and `contains` finds that out much faster.
pub(crate) fn lines(chunk: &[u8]) -> impl Iterator<Item = &[u8]> {
    let has_end = chunk.contains(&b'\n') || chunk.contains(&b'\r');
    let (split, whole) = chunk.split_at(if has_end { chunk.len() } else { 0 });
    split.split_inclusive(is_end).chain(Some(whole).filter(|it| !it.is_empty()))
}

impl LongLine {
    /// Takes the next chunk, and returns at most two changes.
    pub(crate) fn push(&mut self, chunk: &[u8]) -> Vec<Spill> {
        let mut changes = Vec::new();
        for part in lines(chunk) {
            if self.first.is_none() {
                if self.has_replied {
                    break;
                }
                self.first = part.trim_ascii_start().first().copied();
                if self.first.is_some() && std::mem::take(&mut self.written) > 0 {
                    changes.push(Spill::Remove);
                }
            }
            let has_ended = part.last().is_some_and(is_end);
            if self.first == Some(b'{') && self.written <= LONG_LINE_BYTES_MAX {
                self.unwritten.extend_from_slice(part);
                if self.written > 0 || self.unwritten.len() > IN_MEMORY_BYTES_MAX {
                    let change = if self.written == 0 { Spill::Create } else { Spill::Append };
                    self.written += self.unwritten.len() as u64;
                    changes.push(change(std::mem::take(&mut self.unwritten)));
                }
            }
            if has_ended {
                self.first = None;
                self.unwritten.clear();
            }
        }
        changes
    }
}

impl Spill {
    /// After an error there is no file, so the agent never reads a line with a gap.
    pub(crate) fn apply(self, path: &Path) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let (options, bytes) = match self {
            Self::Create(bytes) => {
                (options.write(true).create(true).truncate(true).mode(0o600), bytes)
            }
            Self::Append(bytes) => (options.append(true), bytes),
            Self::Remove => return std::fs::remove_file(path),
        };
        options
            .open(path)
            .and_then(|mut file| file.write_all(&bytes))
            .inspect_err(|_| drop(std::fs::remove_file(path)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_last_line_that_begins_like_an_object_is_kept() {
        let long = format!("{{{}", "x".repeat(TAIL_BYTES));
        for (output, expected) in [
            (format!("a\r{long}"), long.clone()),
            (format!("{long}1\n{long}2\n \n"), format!("{long}2\n")),
            (format!("{long}\n{{}}\n"), String::new()),
            (format!("a{long}\n"), String::new()),
        ] {
            let mut line = LongLine::default();
            let mut file = Vec::new();
            for change in output.as_bytes().chunks(1_000).flat_map(|chunk| line.push(chunk)) {
                match change {
                    Spill::Create(bytes) => file = bytes,
                    Spill::Append(bytes) => file.extend(bytes),
                    Spill::Remove => file.clear(),
                }
            }
            assert!(
                file == expected.as_bytes(),
                "{} bytes instead of {}",
                file.len(),
                expected.len()
            );
        }
    }
}
