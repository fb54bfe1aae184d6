//! Tables. The first cell of a row names its thing.

use super::{Link, Mark, Part};
use crate::figures::shortened;

/// Browsers cut longer tooltips.
const TOOLTIP_CHARS_MAX: usize = 1_000;

#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) class: &'static str,
    /// Each has a name and its classes: `n` for numbers, `w` to leave it out in narrow windows, and `m` on phones.
    pub(crate) columns: Vec<(String, &'static str)>,
    pub(crate) rows: Vec<Vec<Cell>>,
}

impl Table {
    pub(crate) fn new<const N: usize>(
        columns: [(&str, &'static str); N],
        rows: impl IntoIterator<Item = [Cell; N]>,
    ) -> Self {
        let columns = columns.map(|(name, class)| (name.to_owned(), class)).into();
        Self { class: "", columns, rows: rows.into_iter().map(Vec::from).collect() }
    }

    /// For few short columns.
    pub(crate) fn slim(self) -> Self {
        Self { class: "slim", ..self }
    }

    /// The table below a heading. An empty table tells nothing, so there is neither then.
    pub(crate) fn under(self, heading: &str, remark: impl Into<String>) -> Vec<Part> {
        if self.rows.is_empty() {
            Vec::new()
        } else {
            vec![Part::heading(heading, remark), Part::Table(self)]
        }
    }

    /// The cells of a row, each with its element and its classes.
    pub(crate) fn cells<'a>(&self, row: &'a [Cell]) -> Vec<(&'static str, &'static str, &'a Cell)> {
        let tags = std::iter::once("th").chain(std::iter::repeat("td"));
        tags.zip(&self.columns)
            .zip(row)
            .map(|((tag, (_, class)), cell)| (tag, *class, cell))
            .collect()
    }
}

/// Sorts a table by one column.
#[derive(Debug)]
pub(crate) struct SortLink {
    pub(crate) to: String,
    /// The direction as a word and an arrow, if the table is sorted by this column.
    pub(crate) current: Option<(&'static str, &'static str)>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Cell {
    pub(crate) mark: Option<Mark>,
    pub(crate) text: String,
    pub(crate) link: Option<String>,
    pub(crate) is_code: bool,
    /// The full value. A cell that has one does not read backticks as code.
    pub(crate) tooltip: Option<String>,
    /// Small text below.
    pub(crate) more: String,
    pub(crate) plot: Option<CellPlot>,
}

/// A small plot. Its places are in percent, and its figure stands in another cell.
#[derive(Debug, Clone)]
pub(crate) enum CellPlot {
    Bar(String),
    /// The place of a gauntlet between rejection and promotion.
    Gauge(String),
    /// The lower end, the estimate and the upper end.
    Range(String, String, String),
}

impl Cell {
    pub(crate) fn of(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    /// A user's text, shortened to `most` characters.
    pub(crate) fn verbatim(text: &str, most: usize) -> Self {
        let short = shortened(text, most);
        let needs_tooltip = short != text || text.contains(['`', '\n']);
        Self {
            tooltip: needs_tooltip.then(|| shortened(text, TOOLTIP_CHARS_MAX)),
            ..Self::of(short)
        }
    }

    pub(crate) fn link(Link { text, to, is_current: _ }: Link) -> Self {
        Self { text, link: Some(to), ..Self::default() }
    }

    pub(crate) fn plot(plot: Option<CellPlot>) -> Self {
        Self { plot, ..Self::default() }
    }

    pub(crate) fn more(self, more: impl Into<String>) -> Self {
        Self { more: more.into(), ..self }
    }

    pub(crate) fn marked(self, mark: Option<Mark>) -> Self {
        Self { mark, ..self }
    }
}
