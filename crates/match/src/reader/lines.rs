//! The lines of a text in UTF-8, UTF-16 or Latin-1. They end with LF, CRLF or CR.

use std::io::{self, BufRead};

/// A line of PGN may hold a whole game with its comments.
pub(super) const LINE_BYTES_MAX: usize = 16 * 1024 * 1024;

type ByteOrder = fn([u8; 2]) -> u16;

pub(super) struct TextLines<R> {
    source: R,
    utf16: Option<ByteOrder>,
    number: usize,
    is_after_cr: bool,
    bytes: Vec<u8>,
    line: String,
}

impl<R: BufRead> TextLines<R> {
    pub(super) fn new(mut source: R) -> Self {
        let utf16: Option<ByteOrder> = match source.fill_buf() {
            Ok([0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..]) => Some(u16::from_le_bytes),
            Ok([0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..]) => Some(u16::from_be_bytes),
            Ok(_) | Err(_) => None,
        };
        Self {
            source,
            utf16,
            number: 0,
            is_after_cr: false,
            bytes: Vec::new(),
            line: String::new(),
        }
    }

    /// The next line with its number, trimmed.
    pub(super) fn next_line(&mut self) -> Result<Option<(usize, &str)>, String> {
        self.number += 1;
        let number = self.number;
        let at_line = |error: io::Error| format!("line {number}: {error}");
        let mut end = self.read_to_line_end().map_err(at_line)?;
        if self.is_after_cr && end == Some(b'\n') && self.bytes.is_empty() {
            end = self.read_to_line_end().map_err(at_line)?;
        }
        self.is_after_cr = end == Some(b'\r');
        if end.is_none() && self.bytes.is_empty() {
            return Ok(None);
        }
        self.line.clear();
        match (self.utf16, str::from_utf8(&self.bytes)) {
            (Some(order), _) => {
                let units = self.bytes.as_chunks::<2>().0.iter().copied().map(order);
                self.line.extend(
                    char::decode_utf16(units).map(|it| it.unwrap_or(char::REPLACEMENT_CHARACTER)),
                );
            }
            (None, Ok(text)) => self.line.push_str(text),
            // The standard of PGN has Latin-1, and newer programs write UTF-8. Joined files have both.
            (None, Err(_)) => self.line.extend(self.bytes.iter().copied().map(char::from)),
        }
        // They also have byte order marks in the middle, and DOS ends a file with Ctrl-Z.
        let is_padding = |it: char| it.is_whitespace() || matches!(it, '\u{feff}' | '\u{1a}');
        Ok(Some((number, self.line.trim_matches(is_padding))))
    }

    /// Fills `bytes`, and returns the character after them; `None` at the end of the text.
    fn read_to_line_end(&mut self) -> io::Result<Option<u8>> {
        let is_end = |byte: &u8| matches!(byte, b'\n' | b'\r');
        self.bytes.clear();
        while self.bytes.len() <= LINE_BYTES_MAX {
            let buffer = self.source.fill_buf()?;
            if buffer.is_empty() {
                return Ok(None);
            }
            let end = if let Some(order) = self.utf16 {
                let mut unit = [0; 2];
                self.source.read_exact(&mut unit)?;
                let end = u8::try_from(order(unit)).ok().filter(is_end);
                if end.is_none() {
                    self.bytes.extend_from_slice(&unit);
                }
                end
            } else {
                let length = buffer.iter().position(is_end).unwrap_or(buffer.len());
                let end = buffer.get(length).copied();
                self.bytes.extend_from_slice(&buffer[..length]);
                self.source.consume(length + usize::from(end.is_some()));
                end
            };
            if end.is_some() {
                return Ok(end);
            }
        }
        Err(io::Error::other(format!("it is longer than {LINE_BYTES_MAX} bytes")))
    }
}
