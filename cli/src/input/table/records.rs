//! Splits CSV into records.
//!
//! `csv_core` finds where each cell ends. The `csv` crate on top of it cannot be used: it accepts
//! an unclosed quote, and does not tell blanks inside quotes from blanks around a cell.

use std::borrow::Cow;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

#[derive(Debug, Clone)]
pub(super) struct Cell<'a> {
    /// Without its quotes, and without the blanks outside of them.
    pub(super) text: Cow<'a, str>,
    pub(super) is_quoted: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Record<'a> {
    /// The line on which it begins.
    pub(super) line: usize,
    pub(super) cells: Vec<Cell<'a>>,
    /// The number of the first cell whose quotes do not match.
    misquoted: Option<usize>,
}

impl<'a> Record<'a> {
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().map(|cell| &*cell.text)
    }

    /// The number of cells that are not empty.
    pub(super) fn filled(&self) -> usize {
        self.texts().filter(|text| !text.is_empty()).count()
    }

    /// The number of cells up to the last one that is not empty.
    pub(super) fn width(&self) -> usize {
        self.cells.iter().rposition(|cell| !cell.text.is_empty()).map_or(0, |at| at + 1)
    }

    pub(super) fn check_quotes(&self) -> Result<(), String> {
        self.misquoted.map_or(Ok(()), |cell| {
            Err(format!(
                "the quote that opens cell {cell} is not closed at the cell's end; inside quotes, write \"\" for \""
            ))
        })
    }

    /// A table with one column writes an empty value as `""`.
    fn is_blank(&self) -> bool {
        self.width() == 0 && !matches!(self.cells[..], [Cell { is_quoted: true, .. }])
    }

    fn push(&mut self, written: &'a str) {
        let is_quoted = written.starts_with('"');
        let inner = written.trim_end().strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        let inner = inner.filter(|it| it.split("\"\"").all(|part| !part.contains('"')));
        if is_quoted && inner.is_none() {
            self.misquoted.get_or_insert(self.cells.len() + 1);
        }
        let text = inner.map_or(written.trim_ascii().into(), |it| it.replace("\"\"", "\"").into());
        self.cells.push(Cell { text, is_quoted });
    }
}

/// The records that are not blank.
pub(super) fn split(text: &str, separator: u8) -> impl Iterator<Item = Record<'_>> {
    let mut reader = ReaderBuilder::new().delimiter(separator).build();
    let is_padding = move |it: char| matches!(it, ' ' | '\t') && it != char::from(separator);
    // `line` is the line on which `counted` begins.
    let mut rest = text;
    let mut counted = text;
    let mut line = 1;
    let records = std::iter::from_fn(move || {
        rest = rest.trim_start_matches(|it: char| is_padding(it) || matches!(it, '\r' | '\n'));
        if rest.is_empty() {
            return None;
        }
        let passed = &counted[..counted.len() - rest.len()];
        line += passed.matches(['\r', '\n']).count() - passed.matches("\r\n").count();
        counted = rest;
        let mut record = Record { line, ..Record::default() };
        let mut has_ended = false;
        while !has_ended {
            let written;
            (written, rest, has_ended) =
                first_cell(&mut reader, rest.trim_start_matches(is_padding));
            record.push(written);
        }
        Some(record)
    });
    records.filter(|record| !record.is_blank())
}

/// The first cell as it is written, the text after its separator, and whether it ends a record.
fn first_cell<'a>(reader: &mut Reader, text: &'a str) -> (&'a str, &'a str, bool) {
    let mut end = 0;
    while end < text.len() {
        let (result, bytes, _) = reader.read_field(&text.as_bytes()[end..], &mut [0; 64]);
        end += bytes;
        if let ReadFieldResult::Field { record_end } = result {
            return (&text[..end - 1], &text[end..], record_end);
        }
    }
    (text, "", true)
}
