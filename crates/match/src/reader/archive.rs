//! Unpacks gzip and zip.

use std::io::{Cursor, Read};

use flate2::read::MultiGzDecoder;
use zip::ZipArchive;

/// A zip archive has its index at the end, so it is in memory whole. The largest public books have a twentieth of this.
const ZIP_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The members to read if an archive has several, such as a README beside a book.
const ENDINGS: [&str; 6] = [".pgn", ".epd", ".fen", ".csv", ".tsv", ".jsonl"];

type VisitMember<'a> = &'a mut dyn FnMut(&mut dyn Read) -> Result<(), String>;

/// Reads up to `bytes`, however few a pipe delivers at once.
pub(super) fn head(source: &mut dyn Read, bytes: u64) -> Result<Vec<u8>, String> {
    let mut head = Vec::new();
    source.take(bytes).read_to_end(&mut head).map_err(|error| error.to_string())?;
    Ok(head)
}

pub(super) fn unpack(mut source: impl Read, visit: VisitMember<'_>) -> Result<(), String> {
    let magic = head(&mut source, 4)?;
    let mut source = magic.as_slice().chain(source);
    match magic[..] {
        [0x1f, 0x8b, ..] => visit(&mut MultiGzDecoder::new(source)),
        [b'P', b'K', 3, 4] => members(head(&mut source, ZIP_BYTES_MAX)?, visit),
        [0x28, 0xb5, 0x2f, 0xfd]
        | [0xfd, b'7', b'z', b'X']
        | [b'7', b'z', 0xbc, 0xaf]
        | [b'B', b'Z', b'h', b'1'..=b'9'] => {
            Err("it is compressed, but not as gzip or zip; unpack it".to_owned())
        }
        _ => visit(&mut source),
    }
}

fn members(bytes: Vec<u8>, visit: VisitMember<'_>) -> Result<(), String> {
    if bytes.len() as u64 >= ZIP_BYTES_MAX {
        return Err(format!("a zip archive must be smaller than {ZIP_BYTES_MAX} bytes; unpack it"));
    }
    let damaged = |error: zip::result::ZipError| format!("cannot unpack it: {error}");
    let mut archive = ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    let mut files = Vec::new();
    for at in 0..archive.len() {
        let member = archive.by_index_raw(at).map_err(damaged)?;
        let name = String::from_utf8_lossy(member.name_raw()).into_owned();
        if !member.is_dir() && !name.starts_with("__MACOSX/") {
            files.push((at, name));
        }
    }
    if files.len() > 1 {
        files.retain(|(_, name)| ENDINGS.iter().any(|it| name.to_lowercase().ends_with(it)));
    }
    if files.is_empty() {
        return Err("it is a workbook or an archive without a PGN, EPD or CSV file".to_owned());
    }
    for (at, name) in files {
        visit(&mut archive.by_index(at).map_err(damaged)?)
            .map_err(|cause| format!("{name:?}: {cause}"))?;
    }
    Ok(())
}
