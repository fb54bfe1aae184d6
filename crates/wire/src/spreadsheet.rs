//! Keeps users' text from running as a formula when a CSV file is opened in a spreadsheet.

use std::borrow::Cow;

/// The first characters of formulas. East Asian locales also accept their full-width forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Whether a spreadsheet would evaluate the cell. A number such as `-0.5` and a lone sign are not formulas.
#[must_use]
pub fn is_formula(cell: &str) -> bool {
    // Some importers trim cells.
    let cell = cell.trim();
    cell.strip_prefix(FORMULA_STARTS).is_some_and(|rest| !rest.is_empty())
        && cell.parse::<f64>().is_err()
}

/// Puts an apostrophe before a formula, which makes it text. The cells of a header need this too.
#[must_use]
pub fn guarded(cell: &str) -> Cow<'_, str> {
    if is_formula(cell) { Cow::Owned(format!("'{cell}")) } else { Cow::Borrowed(cell) }
}

/// The text of a cell that may have been [`guarded`].
#[must_use]
pub fn unguarded(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|rest| is_formula(rest)).unwrap_or(cell)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_become_text_and_numbers_stay() {
        for cell in ["=1+1", "+A1", "-2+3", "@SUM(A1)", "--fast", "\t=1", "\r\n =1", "＝1"] {
            assert_eq!(guarded(cell), format!("'{cell}"));
            assert_eq!(unguarded(&guarded(cell)), cell);
        }
        for cell in ["", "-", "-3.10", "+1", "-1e-05", "-Infinity", "a=1", "'a", "[-1]"] {
            assert_eq!([&guarded(cell), unguarded(cell)], [cell; 2]);
        }
    }
}
