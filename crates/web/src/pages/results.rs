//! The results of a Job as a table with all columns, sorted and in pages.

use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::task::columns::{self, COLUMNS_MAX, TASK};

use crate::figures::{SIGNIFICANT_DIGITS, amount, rounded, shortened};
use crate::frame::Made;
use crate::parts::pager::Pager;
use crate::parts::table::{Cell, SortLink, Table};
use crate::parts::{Link, Part};
use crate::survey::{EndedTasks, Sort, Survey};

/// Characters of a cell.
const CELL_CHARS_MAX: usize = 60;

pub(super) fn section(
    id: &str,
    ended: &EndedTasks,
    survey: &Survey,
    page: usize,
    made: Made,
) -> Vec<Part> {
    let Survey { header, has_more_columns, sort, order, .. } = survey;
    if order.is_empty() {
        return Vec::new();
    }
    let pager = Pager::new(page, order.len(), made.is_report);
    let read = |index: &u32| Some((*index, ended.row(*index, ended.tasks.done.get(index)?)));
    let rows: Vec<(u32, Fields)> = pager.shown(order).iter().filter_map(read).collect();
    let cells = |(index, row): &(u32, Fields)| {
        let of_column = |name: &String| match row.get(name).filter(|value| !value.is_null()) {
            _ if name == TASK => {
                Cell::link(Link::new(index.to_string(), format!("/ui/work/{id}/{index}")))
            }
            Some(value) => cell(value, columns::is_parameter(name, &ended.parameters.names)),
            None => Cell::of("–"),
        };
        header.iter().map(of_column).collect()
    };
    let column = |name: &String| {
        let mut values = rows.iter().filter_map(|(_, row)| row.get(name));
        let is_numeric = values.all(|it| it.is_null() || it.text().parse::<f64>().is_ok());
        (shortened(name, CELL_CHARS_MAX), if is_numeric { "n" } else { "" })
    };
    let table = Table {
        class: "",
        columns: header.iter().map(column).collect(),
        rows: rows.iter().map(cells).collect(),
    };
    let sorts = header.iter().map(|name| sort_link(id, name, sort)).collect();
    let exact = if made.is_report {
        format!("ringrift results {id} --csv prints all rows with all digits.")
    } else {
        "Select a column's name to sort all results. The CSV file has all digits, and an apostrophe before text that a spreadsheet would run as a formula.".to_owned()
    };
    let width = if *has_more_columns {
        format!("only {COLUMNS_MAX} of the columns; ringrift results {id} --json prints all")
    } else {
        amount(header.len() as u64, "column")
    };
    vec![
        Part::heading("Results", format!("{}; {width}", pager.remark())),
        Part::Sheet(table, sorts),
        pager.buttons(|page| path(id, &sort.column, sort.is_descending, page)),
        Part::Note(format!(
            "Long fractions are rounded to {SIGNIFICANT_DIGITS} significant digits; hover for the exact value. {exact}"
        )),
    ]
}

/// Parameters identify a task, so they are never rounded.
fn cell(value: &ExactJson, is_parameter: bool) -> Cell {
    if !is_parameter && let Some(short) = rounded(value.json()) {
        Cell { tooltip: Some(value.text()), ..Cell::of(short) }
    } else {
        Cell::verbatim(&value.text(), CELL_CHARS_MAX)
    }
}

fn sort_link(id: &str, name: &str, Sort { column, is_descending }: &Sort) -> SortLink {
    let direction = if *is_descending { ("descending", "↓") } else { ("ascending", "↑") };
    let is_current = name == column;
    SortLink {
        to: path(id, name, is_current && !is_descending, 1),
        current: is_current.then_some(direction),
    }
}

/// The fragment scrolls the sorted column into view.
fn path(id: &str, column: &str, is_descending: bool, page: usize) -> String {
    let column: String = form_urlencoded::byte_serialize(column.as_bytes()).collect();
    let order = if is_descending { "desc" } else { "asc" };
    format!("/ui/runs/{id}?sort={column}&order={order}&page={page}#sorted")
}
