//! Recognizes the rows that reports have besides their data.
//!
//! `Total` and `[CLS]` can be values, so the numbers of the other rows decide.

use super::records::{Cell, Record};
use crate::output;

/// The labels that spreadsheets give to a row of totals.
const TOTALS: [&str; 4] = ["Total", "TOTAL", "Totals", "Grand Total"];
/// The relative error of a sum of floating-point numbers stays below this.
const SUM_ERROR_MAX: f64 = 1e-9;

#[derive(Clone, Default)]
struct Column {
    numbers: usize,
    sum: f64,
    has_text: bool,
}

impl Column {
    const fn is_numeric(&self) -> bool {
        self.numbers > 0 && !self.has_text
    }

    /// A repeated number, or zero below zeros, is no evidence of a sum.
    fn adds_up_to(&self, text: &str) -> bool {
        let is_sum = |total: f64| (total - self.sum).abs() < total.abs() * SUM_ERROR_MAX;
        self.numbers > 1 && !self.has_text && number(text).is_some_and(is_sum)
    }
}

/// `None` for data. A doubtful row is data, and gets a note.
pub(super) fn kind<'a, Rows: Iterator<Item = Record<'a>>>(
    record: &Record<'_>,
    header: &Record<'_>,
    is_first: bool,
    is_last: bool,
    rows: impl Fn() -> Rows,
) -> Option<&'static str> {
    let [Cell { is_quoted: false, .. }, _, ..] = &record.cells[..] else { return None };
    let cells = || record.texts().zip(columns(rows(), record.cells.len()));
    let (kind, is_evident) = if record.texts().eq(header.texts()) {
        ("a second header", true)
    } else if is_first && !is_last && may_be_units(record) {
        ("a row of units", cells().any(|(text, column)| is_unit(text) && column.is_numeric()))
    } else if is_last && !is_first && may_be_totals(record) {
        let is_evident = cells().any(|(text, column)| {
            column.adds_up_to(text) || (TOTALS.contains(&text) && column.is_numeric())
        });
        ("a row of totals", is_evident)
    } else {
        return None;
    };
    if !is_evident {
        output::note(&format!("line {} is read as data; delete it if it is {kind}", record.line));
    }
    is_evident.then_some(kind)
}

/// Sums up the rows that are certainly data.
fn columns<'a>(rows: impl Iterator<Item = Record<'a>>, width: usize) -> Vec<Column> {
    let mut columns = vec![Column::default(); width];
    for row in rows.filter(|row| !may_be_units(row) && !may_be_totals(row)) {
        for (column, text) in columns.iter_mut().zip(row.texts()) {
            if let Some(value) = number(text) {
                column.numbers += 1;
                column.sum += value;
            } else {
                column.has_text |= !text.is_empty();
            }
        }
    }
    columns
}

fn number(text: &str) -> Option<f64> {
    text.replace(',', ".").parse().ok()
}

fn may_be_totals(record: &Record<'_>) -> bool {
    record.texts().next().is_some_and(|label| TOTALS.contains(&label))
}

fn may_be_units(record: &Record<'_>) -> bool {
    record.texts().all(|text| matches!(text, "" | "-") || is_unit(text))
}

/// `(ms)` or `[%]`.
fn is_unit(text: &str) -> bool {
    let inner = text.strip_prefix(['(', '[']).and_then(|it| it.strip_suffix([')', ']']));
    inner.is_some_and(|it| !it.is_empty() && !it.contains(char::is_numeric))
}
