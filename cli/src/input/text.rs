//! Text files in the encodings and with the line ends that editors and spreadsheets write.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::output;

/// Western languages have at most this many accented letters in a row. More indicate another legacy
/// encoding, such as Windows-1251 or GBK.
const ACCENTS_IN_A_ROW_MAX: usize = 3;

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path, bytes_max: u64) -> Result<String, String> {
    if path.metadata().is_ok_and(|file| file.len() > bytes_max) {
        return Err(format!("it is larger than {bytes_max} bytes"));
    }
    bounded(open(path)?, bytes_max)
}

/// Opens a file, or standard input for `-`.
pub(crate) fn open(path: &Path) -> Result<Box<dyn Read>, String> {
    if path == Path::new("-") {
        return Ok(Box::new(std::io::stdin()));
    }
    Ok(Box::new(File::open(path).map_err(|error| error.to_string())?))
}

/// Reads a text of at most this many bytes.
pub(crate) fn bounded(source: impl Read, bytes_max: u64) -> Result<String, String> {
    let mut bytes = Vec::new();
    source.take(bytes_max + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > bytes_max {
        return Err(format!("it is larger than {bytes_max} bytes"));
    }
    let text = decode(bytes)?;
    if text.contains('\0') {
        return Err(format!("line {}: it has a zero byte (NUL)", line_of('\0', &text)));
    }
    Ok(text)
}

/// The lines with their numbers. A line ends with LF, CRLF or CR.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.split('\n').flat_map(|it| it.strip_suffix('\r').unwrap_or(it).split('\r')))
}

/// The [`lines`] that are not blank.
pub(crate) fn filled_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    lines(text).filter(|(_, line)| !line.trim().is_empty())
}

fn line_of(letter: char, text: &str) -> usize {
    lines(text).find(|(_, line)| line.contains(letter)).map_or(1, |(number, _)| number)
}

fn decode(bytes: Vec<u8>) -> Result<String, String> {
    let encoding = match bytes[..] {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            return Err("it is a workbook or an archive; save it as CSV, or unpack it".to_owned());
        }
        [1..=255, 0, 1..=255, 0, ..] => Some(UTF_16LE),
        [0, 1..=255, 0, 1..=255, ..] => Some(UTF_16BE),
        _ => Encoding::for_bom(&bytes).map(|(encoding, _)| encoding),
    };
    match encoding {
        Some(encoding) => decode_as(encoding, &bytes),
        None => String::from_utf8(bytes).or_else(|error| decode_legacy(error.as_bytes())),
    }
}

fn decode_as(encoding: &'static Encoding, bytes: &[u8]) -> Result<String, String> {
    let (text, is_malformed) = encoding.decode_with_bom_removal(bytes);
    if is_malformed {
        let line = line_of(char::REPLACEMENT_CHARACTER, &text);
        let name = encoding.name();
        return Err(format!("line {line}: it is not valid {name}; save the file as UTF-8"));
    }
    Ok(text.into_owned())
}

/// Any bytes are valid Windows-1252, so damaged UTF-8 and other scripts must be ruled out first.
fn decode_legacy(bytes: &[u8]) -> Result<String, String> {
    let has_utf8 = bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii());
    if has_utf8 || bytes.split(u8::is_ascii).any(|run| run.len() > ACCENTS_IN_A_ROW_MAX) {
        return decode_as(UTF_8, bytes);
    }
    output::note("the file is not UTF-8, so it is read as Windows-1252");
    decode_as(WINDOWS_1252, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        let text = "name\nLéko €\n";
        let mut files = vec![b"name\nL\xe9ko \x80\n".to_vec()];
        for text in [text.to_owned(), format!("\u{feff}{text}")] {
            files.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
            files.push(text.into_bytes());
        }
        for bytes in files {
            assert_eq!(bounded(&bytes[..], 99).unwrap(), text, "{bytes:?}");
        }
    }

    #[test]
    fn damaged_text_is_refused_with_its_line() {
        for (bytes, expected) in [
            (&b"a\nL\xc3\xa9ko\nL\xe9ko"[..], "line 3: it is not valid UTF-8"),
            (b"a\r\n\xcf\xf0\xe8\xe2\xe5\xf2", "line 2: it is not valid UTF-8"),
            (b"\xff\xfea\0\n\0b", "line 2: it is not valid UTF-16LE"),
            (b"a\rb\0", "line 2: it has a zero byte"),
            (b"PK\x03\x04", "it is a workbook"),
            (&[b'a'; 100], "it is larger than 99 bytes"),
        ] {
            let refusal = bounded(bytes, 99).unwrap_err();
            assert!(refusal.starts_with(expected), "{refusal}");
        }
    }
}
