//! Finds the separator and the header of a CSV file.
//!
//! Each of the first records is tried with each separator. Of `Sweep, May` and `lr;seed`, the
//! second is the header if the caller wants the column `lr`, or if a blank line is between them.

use std::cmp::Reverse;

use super::records::{self, Record};
use crate::input::text;
use crate::output;

/// A title and the details of an export take a few lines. Later records are data.
const RECORDS_TRIED_MAX: usize = 20;

/// The evidence that a record is the header, strongest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Likelihood {
    wanted_names: usize,
    has_separator: bool,
    next_record_fits: bool,
    names: usize,
}

/// `None` if the text is blank. The first of `separators` is that of a table with one column.
pub(super) fn find<'a>(
    text: &'a str,
    separators: &[u8],
    wanted: &[&str],
) -> Result<Option<(u8, Record<'a>)>, String> {
    // Excel's way to declare the separator.
    let first_line = text::lines(text).next().and_then(|(_, line)| line.strip_prefix("sep="));
    let declared = first_line.map(str::as_bytes).filter(|separator| separator.len() == 1);
    let declaration_lines = if declared.is_some() { 1 } else { 0 };
    let mut found = Vec::new();
    let mut table_below = None;
    for &separator in declared.unwrap_or(separators) {
        let records = records::split(text, separator).skip(declaration_lines);
        let records: Vec<_> = records.take(RECORDS_TRIED_MAX).collect();
        for (at, record) in records.iter().enumerate() {
            let likelihood = likelihood(&records[..at], record, records.get(at + 1), wanted);
            found.extend(
                likelihood.map(|likelihood| (likelihood, separator, record.clone(), at > 0)),
            );
        }
        let second = records.get(1).filter(|record| record.filled() > 1 && has_only_names(record));
        table_below = table_below.or(second.map(|record| record.line));
    }
    found.sort_by_key(|(likelihood, _, _, has_title)| (Reverse(*likelihood), *has_title));
    let mut found = found.into_iter();
    let Some((best, separator, header, has_title)) = found.next() else { return Ok(None) };
    let line = header.line;
    if best.has_separator
        && let Some((_, other, ..)) = found.find(|rival| rival.0 == best && rival.2.line == line)
    {
        let one = char::from(separator);
        let other = char::from(other);
        return Err(format!(
            "line {line}: the separator may be {one:?} or {other:?}; name it in a first line such as sep=;"
        ));
    }
    if best.wanted_names == 0
        && best.names == 1
        && let Some(below) = table_below
    {
        return Err(format!(
            "line {below}: it may be the header or a value; put a blank line below a title, or the value in quotes"
        ));
    }
    if has_title {
        output::note(&format!(
            "line {line} is the header of the table; the lines above it are skipped"
        ));
    }
    Ok(Some((separator, header)))
}

/// `None` if the records above cannot be a title, so that taking this one would drop data.
fn likelihood(
    above: &[Record<'_>],
    record: &Record<'_>,
    next: Option<&Record<'_>>,
    wanted: &[&str],
) -> Option<Likelihood> {
    let is_wanted = |name: &&str| wanted.iter().any(|it| it.eq_ignore_ascii_case(name.trim()));
    let count_wanted = |it: &Record<'_>| it.texts().filter(is_wanted).count();
    let wanted_names = count_wanted(record);
    let names = record.filled();
    let is_comment = |it: &Record<'_>| it.texts().next().is_some_and(|it| it.starts_with('#'));
    let is_set_apart = above.last().is_some_and(|it| it.line + 1 < record.line || is_comment(it));
    let is_widest = above.iter().all(|it| it.filled() < names);
    let is_below_title = match wanted_names {
        0 => is_set_apart && is_widest && has_only_names(record),
        _ => (is_set_apart || is_widest) && above.iter().all(|it| count_wanted(it) < wanted_names),
    };
    (above.is_empty() || is_below_title).then(|| Likelihood {
        wanted_names,
        has_separator: record.cells.len() > 1,
        // One column fits any record that lacks the separator, which is no evidence.
        next_record_fits: names > 1 && next.is_some_and(|it| it.cells.len() == record.cells.len()),
        names,
    })
}

fn has_only_names(record: &Record<'_>) -> bool {
    let is_plain = |letter: char| letter.is_alphanumeric() || "_-. ".contains(letter);
    let is_name = |text: &str| text.starts_with(char::is_alphabetic) && text.chars().all(is_plain);
    record.texts().all(|text| text.is_empty() || is_name(text))
}
