//! The reader of all tables: CSV with commas, semicolons or tabs, and JSON lines.
//!
//! The content decides the format, and each cell keeps its text: `3.10` stays `3.10`.

mod decoration;
mod header;
mod json;
mod records;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use self::records::Record;

/// The cells of a row, each with the name of its column.
pub(crate) type Cells<'a> = &'a [(&'a str, &'a str)];
/// Gets each row, and may refuse it with a reason.
type Visit<'a> = &'a mut dyn FnMut(Cells<'_>) -> Result<(), String>;

/// Calls `visit` with each row of the file's text. A refusal names its line.
///
/// `wanted` are the columns that the caller will use. They tell the header from a title above it,
/// and match in any letter case.
pub(crate) fn read(
    path: &Path,
    text: &str,
    wanted: &[&str],
    visit: Visit<'_>,
) -> Result<(), String> {
    let ending = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let mut letters = text.chars().filter(|letter| !letter.is_whitespace());
    match (letters.next(), letters.next(), ending.as_str()) {
        (Some('['), Some('{'), _) => {
            Err("it is a JSON list; write one object on each line".to_owned())
        }
        (Some('{'), _, _) | (_, _, "json" | "jsonl" | "ndjson") => json::read(text, visit),
        (_, _, "tsv" | "tab") => separated(text, b"\t,;", wanted, visit),
        _ => separated(text, b",;\t", wanted, visit),
    }
}

fn separated(
    text: &str,
    separators: &[u8],
    wanted: &[&str],
    visit: Visit<'_>,
) -> Result<(), String> {
    let Some((separator, header)) = header::find(text, separators, wanted)? else { return Ok(()) };
    let names = names(&header, wanted).map_err(|cause| format!("line {}: {cause}", header.line))?;
    let rows = || records::split(text, separator).skip_while(|record| record.line <= header.line);
    let mut records = rows().enumerate().peekable();
    while let Some((index, record)) = records.next() {
        let at_line = |cause: String| format!("line {}: {cause}", record.line);
        check_shape(&record, &names).map_err(at_line)?;
        let is_first = index == 0;
        let is_last = records.peek().is_none();
        if let Some(kind) = decoration::kind(&record, &header, is_first, is_last, rows) {
            return Err(at_line(format!(
                "it looks like {kind}; delete it, or put its first cell in quotes if it is data"
            )));
        }
        let cells = names.iter().copied().zip(record.texts());
        visit(&cells.filter(|cell| *cell != ("", "")).collect::<Vec<_>>()).map_err(at_line)?;
    }
    Ok(())
}

/// The names of the columns, in the caller's letter case, without empty ones at the end.
fn names<'a>(header: &'a Record<'_>, wanted: &[&'a str]) -> Result<Vec<&'a str>, String> {
    header.check_quotes()?;
    let given: Vec<&str> = header.texts().take(header.width()).map(str::trim).collect();
    let spelled = |name: &&'a str| {
        if wanted.contains(name) {
            return *name;
        }
        let other = wanted
            .iter()
            .find(|spelling| spelling.eq_ignore_ascii_case(name) && !given.contains(spelling));
        *other.unwrap_or(name)
    };
    let names: Vec<&str> = given.iter().map(spelled).collect();
    let mut seen = BTreeSet::new();
    match names.iter().find(|name| !name.is_empty() && !seen.insert(**name)) {
        Some(name) => Err(format!("two columns have the name {name:?}")),
        None => Ok(names),
    }
}

fn check_shape(record: &Record<'_>, names: &[&str]) -> Result<(), String> {
    record.check_quotes()?;
    let cells = record.cells.len();
    let columns = names.len();
    if cells < columns {
        return Err(format!("it has only {cells} of the header's {columns} cells"));
    }
    // pandas and R write their row numbers into a first column without a name.
    let is_unnamed = |at: usize| at > 0 && names.get(at).is_none_or(|name| name.is_empty());
    match record.texts().enumerate().find(|(at, text)| is_unnamed(*at) && !text.is_empty()) {
        Some((at, text)) => Err(format!(
            "cell {} ({text:?}) has no name in the header; a value that contains the separator needs quotes",
            at + 1
        )),
        None => Ok(()),
    }
}
