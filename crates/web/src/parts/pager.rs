//! One page of a long list, and the links to its other pages.

use super::{Link, Part};
use crate::figures::count;

/// Rows of a page. A report has no further pages, so it gets more.
const ROWS: usize = 50;
const REPORT_ROWS: usize = 200;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Pager {
    /// Pages count from 1.
    page: usize,
    last: usize,
    rows: usize,
    total: usize,
}

impl Pager {
    /// A page beyond either end becomes the nearest one.
    pub(crate) fn new(page: usize, total: usize, is_report: bool) -> Self {
        let rows = if is_report { REPORT_ROWS } else { ROWS };
        let last = total.div_ceil(rows).max(1);
        Self { page: page.clamp(1, last), last, rows, total }
    }

    pub(crate) fn shown<T>(self, all: &[T]) -> &[T] {
        all.chunks(self.rows).nth(self.page - 1).unwrap_or_default()
    }

    /// `51 to 100 of 1,200`, or `24 in all`.
    pub(crate) fn remark(self) -> String {
        let Self { page, last, rows, total } = self;
        let from = count(((page - 1) * rows + 1) as u64);
        let to = count(total.min(page * rows) as u64);
        let total = count(total as u64);
        if last == 1 { format!("{total} in all") } else { format!("{from} to {to} of {total}") }
    }

    pub(crate) fn buttons(self, path: impl Fn(usize) -> String) -> Part {
        let Self { page, last, .. } = self;
        let targets = [("First", 1), ("Previous", page - 1), ("Next", page + 1), ("Last", last)];
        let others = targets.into_iter().filter(|(_, to)| *to != page && (1..=last).contains(to));
        Part::Buttons(others.map(|(text, to)| Link::new(text, path(to))).collect())
    }
}
